"""Notices for the admins of namespaces in which a leaver still holds credentials."""

import shlex
from collections import defaultdict
from collections.abc import Mapping, Sequence, Set
from typing import NamedTuple, Protocol

import msgspec

from tocsin.domain.access.credentials import Credential, CredentialKind
from tocsin.domain.access.permissions import ALL_NAMESPACES
from tocsin.domain.components.problem import CREDENTIALS_LEFT, Problem
from tocsin.domain.instant import Millis
from tocsin.store.port import MaintenanceStore, RestoreStore

_KEY = "left_credentials"


class NoticeStore(MaintenanceStore, RestoreStore, Protocol):
    """The store methods that keep notices, and list the valid credentials."""


class Notice(NamedTuple):
    """A value that somebody holds beyond their role, and that no admin has been asked about."""

    hash: str
    person: str


async def load_notices(store: NoticeStore) -> set[Notice]:
    """Return the stored notices, including those whose value has just stopped working."""
    return _decode(await store.get_metadata(_KEY))


async def update_notices(
    store: NoticeStore, *, add: Set[Notice] = frozenset(), remove: Set[Notice] = frozenset()
) -> None:
    """Store some notices, and delete others."""
    while add or remove:
        stored = await store.get_metadata(_KEY)
        notices = _decode(stored).union(add) - remove
        if await store.set_metadata(_KEY, _encode(notices), if_value=stored):
            return


async def find_warned_namespaces(store: NoticeStore, now: Millis) -> Mapping[str, Set[str]]:
    """Return the namespaces that have a warning about somebody, by that person's name."""
    warned = defaultdict(set)
    if notices := await load_notices(store):
        valid = _by_hash(await store.list_credentials(now))
        for value, person in notices:
            if value in valid:
                warned[person].add(valid[value].namespace)
    return warned


async def check_left_credentials(
    store: NoticeStore, _known: Sequence[Problem], now: Millis
) -> list[Problem]:
    """Warn of the values that still work, and forget the others."""
    if not (notices := await load_notices(store)):
        return []
    credentials = await store.list_credentials(now)
    valid = _by_hash(credentials)
    ended = {notice for notice in notices if notice.hash not in valid}
    await update_notices(store, remove=ended)
    people = {found.name for found in credentials if found.kind is CredentialKind.PERSON}
    known = defaultdict(set)
    for value, person in notices - ended:
        kind, namespace, name, *_ = valid[value]
        known[namespace, person].add(f"{kind.replace('_', ' ')} {name}")
    return [
        CREDENTIALS_LEFT.problem(
            person,
            namespace=None if namespace == ALL_NAMESPACES else namespace,
            cause="This person was removed or demoted, and still knows credentials beyond their "
            f"role here: {', '.join(sorted(names))}",
            remedy=_describe_remedy(person, is_deleted=person not in people),
        )
        for (namespace, person), names in sorted(known.items())
    ]


def _describe_remedy(person: str, *, is_deleted: bool) -> str:
    remedy = "Have an admin revoke or rotate them."
    if is_deleted:
        return remedy
    return (
        f"{remedy} If the person has left this team, `tocsin people remove {shlex.quote(person)} "
        "--dry-run` shows what `--revoke` would stop."
    )


def _by_hash(credentials: Sequence[Credential]) -> dict[str, Credential]:
    return {value: found for found in credentials for value in found.hashes}


def _decode(stored: str | None) -> set[Notice]:
    return msgspec.json.decode(stored or "[]", type=set[Notice])


def _encode(notices: set[Notice]) -> str:
    return msgspec.json.encode(sorted(notices)).decode()
