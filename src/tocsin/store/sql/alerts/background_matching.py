"""Matching of the subjects that transactions have postponed, in short turns on the event loop."""

import asyncio
from collections.abc import Callable

from sqlalchemy import Connection

from tocsin.domain.alerts.policy_matching import MAX_WAITING, Selectors
from tocsin.domain.instant import Millis
from tocsin.pacing import Pacer
from tocsin.store.sql.alerts.policy_cache import PolicyCache
from tocsin.store.sql.alerts.signals import subjects_with_deferred_signals


class BackgroundMatcher:
    """Gives each namespace with waiting subjects a turn, until none is left."""

    def __init__(self, cache: PolicyCache, on_matched: Callable[[], None]) -> None:
        self._cache = cache
        self._on_matched = on_matched
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Begin if a subject is waiting."""
        if (self._task is None or self._task.done()) and self._list_busy():
            self._task = asyncio.create_task(self._run(), name="alert-matching")

    async def stop(self) -> None:
        """Stop matching. What was postponed is stored, and will be tried again."""
        if (task := self._task) is not None:
            self._task = None
            task.cancel()
            await asyncio.wait([task])

    def expire_provisional(self, now: Millis) -> None:
        """Forget the results that no postponed work needs any more."""
        for cached in self._cache.copy().values():
            cached.policy.selectors.expire_provisional(now)

    def find_ready_subjects(self, conn: Connection, limit: int) -> list[str]:
        """Like ``subjects_with_deferred_signals``, without those that have yet to be matched."""
        busy = self._list_busy()
        ids = subjects_with_deferred_signals(conn, limit + MAX_WAITING * len(busy))
        return [key for key in ids if not any(other.is_waiting(key) for other in busy)][:limit]

    def _list_busy(self) -> list[Selectors]:
        """Return the filters of each namespace that has waiting subjects."""
        filters = (cached.policy.selectors for cached in self._cache.copy().values())
        return [selectors for selectors in filters if selectors.has_backlog]

    async def _run(self) -> None:
        pacer = Pacer()
        while busy := self._list_busy():
            for selectors in busy:
                if selectors.match_backlog():
                    self._on_matched()
                await pacer.pause()
