"""A cached check that the store is writable."""

import asyncio
import time
from collections.abc import Callable

from tocsin.domain.errors import StoreError
from tocsin.store.port import MaintenanceStore

CACHE_TTL = 0.5
"""Seconds to cache the result: a check is a priority write that anyone can request."""

PROBE_TIMEOUT = 1.8
"""Seconds until the store counts as down; probes and proxies need a quick response."""


class StoreProbe:
    """Checks whether the store is writable. Concurrent callers share one check."""

    def __init__(
        self, store: MaintenanceStore, *, monotonic: Callable[[], float] = time.monotonic
    ) -> None:
        self._store = store
        self._monotonic = monotonic
        self._probe_task: asyncio.Task[str] | None = None
        self._last: tuple[float, str] | None = None

    async def check_writable(self) -> str:
        """Return why the store is not writable, or an empty string if it is."""
        last = self._last
        if last is not None and self._monotonic() - last[0] < CACHE_TTL:
            return last[1]
        if self._probe_task is None:
            self._probe_task = asyncio.create_task(self._ping_store())
        # Cancelling one caller must not cancel the shared check.
        done, _ = await asyncio.wait({self._probe_task}, timeout=PROBE_TIMEOUT)
        if not done:
            return f"the store has not responded for {PROBE_TIMEOUT:g} s: it is busy or unreachable"
        return done.pop().result()

    async def _ping_store(self) -> str:
        try:
            await self._store.ping()
            found = ""
        except StoreError as error:
            found = str(error)
        finally:
            self._probe_task = None
        self._last = (self._monotonic(), found)
        return found
