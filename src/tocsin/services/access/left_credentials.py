"""Notices for the admins of namespaces in which a leaver still holds credentials."""

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple, Protocol

import msgspec

from tocsin.domain.access.permissions import ALL_NAMESPACES
from tocsin.domain.components.problem import CREDENTIALS_LEFT, Problem
from tocsin.domain.instant import Millis
from tocsin.store.port import MaintenanceStore, RestoreStore

_KEY = "left_credentials"


class NoticeStore(MaintenanceStore, RestoreStore, Protocol):
    """The store methods that keep notices, and list the valid credentials."""


class Notice(NamedTuple):
    """A value that somebody holds in a namespace that their remover could not see."""

    hash: str
    person: str


async def add_notices(store: NoticeStore, notices: set[Notice]) -> None:
    """Store further notices."""
    while notices:
        stored = await store.get_metadata(_KEY)
        if await store.set_metadata(_KEY, _encode(_decode(stored) | notices), if_value=stored):
            return


async def check_left_credentials(
    store: NoticeStore, _known: Sequence[Problem], now: Millis
) -> list[Problem]:
    """Warn of the values that still work, and forget the others."""
    if not (notices := _decode(stored := await store.get_metadata(_KEY))):
        return []
    valid = {value: found for found in await store.list_credentials(now) for value in found.hashes}
    if (current := {notice for notice in notices if notice.hash in valid}) != notices:
        await store.set_metadata(_KEY, _encode(current), if_value=stored)
    held = defaultdict(set)
    for value, person in current:
        kind, namespace, name, *_ = valid[value]
        held[namespace, person].add(f"{kind.replace('_', ' ')} {name}")
    return [
        CREDENTIALS_LEFT.problem(
            person,
            namespace=None if namespace == ALL_NAMESPACES else namespace,
            cause="Another team removed or demoted this person, who was shown credentials beyond "
            f"their role here: {', '.join(sorted(names))}",
            remedy="Have an admin revoke or rotate them.",
        )
        for (namespace, person), names in sorted(held.items())
    ]


def _decode(stored: str | None) -> set[Notice]:
    return msgspec.json.decode(stored or "[]", type=set[Notice])


def _encode(notices: set[Notice]) -> str:
    return msgspec.json.encode(sorted(notices)).decode()
