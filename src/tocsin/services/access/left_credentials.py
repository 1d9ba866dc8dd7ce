"""Notices for the admins of namespaces in which a leaver still holds credentials."""

from collections.abc import Sequence
from typing import NamedTuple

import msgspec

from tocsin.domain.components.problem import CREDENTIALS_LEFT, Problem
from tocsin.domain.instant import HOUR, Millis
from tocsin.store.port import MaintenanceStore

WARNING_LASTS: Millis = 23 * HOUR
"""It ends before a closed incident would be opened again."""

_KEY = "left_credentials"


class Notice(NamedTuple):
    """What somebody holds in a namespace that their remover could not see."""

    namespace: str | None
    """``None`` for credentials of all namespaces."""
    person: str
    credentials: list[str]
    at: Millis


async def add_notices(store: MaintenanceStore, notices: Sequence[Notice], now: Millis) -> None:
    """Store notices in place of those that have expired."""
    while notices:
        stored = await store.get_metadata(_KEY)
        value = msgspec.json.encode([*_read_current(stored, now), *notices]).decode()
        if await store.set_metadata(_KEY, value, if_value=stored):
            return


async def check_left_credentials(
    store: MaintenanceStore, known: Sequence[Problem], now: Millis
) -> list[Problem]:
    """Return the warnings. Each ends without a recovery, because the credentials may stay valid."""
    problems = {
        problem.id: msgspec.structs.replace(problem, dismissed=True)
        for problem in known
        if problem.kind == CREDENTIALS_LEFT.name
    }
    for namespace, person, credentials, at in _read_current(await store.get_metadata(_KEY), now):
        problem = CREDENTIALS_LEFT.problem(
            person,
            namespace=namespace,
            cause="Another team removed or demoted this person, who has no role for these "
            f"credentials ({len(credentials):,}), but was shown them: {', '.join(credentials)}",
            remedy="Have an admin revoke or rotate them, and then close this incident.",
            since=at,
        )
        problems[problem.id] = problem
    return [*problems.values()]


def _read_current(stored: str | None, now: Millis) -> list[Notice]:
    notices = msgspec.json.decode(stored or "[]", type=list[Notice])
    return [notice for notice in notices if now - notice.at <= WARNING_LASTS]
