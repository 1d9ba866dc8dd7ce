"""Whether the key that owns something can still be used."""

from tocsin.domain.access.keys import KeyStatus
from tocsin.domain.instant import Millis
from tocsin.store.port import KeyReader


async def is_key_retired(store: KeyReader, namespace: str, name: str | None, now: Millis) -> bool:
    """Whether a namespace has keys of this name, and all of them are revoked or expired."""
    statuses = {
        key.status(now)
        for key in await store.list_keys()
        if key.name == name and key.grant.allows_namespace(namespace)
    }
    return bool(statuses) and KeyStatus.ACTIVE not in statuses
