"""The check of API keys that expire while they are in use."""

from collections.abc import Sequence
from dataclasses import replace

from tocsin.domain.components.keys import IN_USE_FOR, WARN_BEFORE, check_key
from tocsin.domain.components.problem import KEY_EXPIRING, Problem
from tocsin.domain.instant import MINUTE, Millis
from tocsin.store.port import ComponentStore

QUIET_INTERVAL: Millis = 15 * MINUTE


class KeyExpiryCheck:
    """Finds expiring keys. While there are none, it looks only once in ``QUIET_INTERVAL``."""

    def __init__(self, store: ComponentStore) -> None:
        self._store = store
        self._quiet_at: Millis | None = None

    async def __call__(self, known: Sequence[Problem], now: Millis) -> list[Problem]:
        """Return the present problems."""
        # An open problem is checked in every round, so that all nodes agree about it.
        reported = [problem for problem in known if problem.kind == KEY_EXPIRING.name]
        is_quiet = self._quiet_at is not None and 0 <= now - self._quiet_at < QUIET_INTERVAL
        if is_quiet and not reported:
            return []
        keys = await self._store.list_expiring_keys(
            until=now + WARN_BEFORE, used_since=now - IN_USE_FOR
        )
        found = {problem.id: problem for key in keys if (problem := check_key(key, now))}
        self._quiet_at = None if found else now
        for problem in reported:  # A key that is revoked or no longer used has not recovered.
            found.setdefault(problem.id, replace(problem, dismissed=True))
        return list(found.values())
