"""A shared poll for maintenance work, so that an idle node queries once a second."""

import asyncio
from collections.abc import Callable

from tocsin.domain.instant import Millis
from tocsin.engine.clock import Clock
from tocsin.engine.idleness import Idleness
from tocsin.engine.loop import LoopBackoff, WorkPredicate
from tocsin.engine.maintenance.zone_rules import RULES
from tocsin.engine.metrics import EngineMetrics
from tocsin.store.port import MaintenanceStore
from tocsin.store.port.maintenance import PendingWork

FAST_POLL_FACTOR = 4
"""How many times as often to poll, at most, after ``wake`` or while notifications are due."""


class WorkPoller:
    """Polls the store and wakes the maintenance tasks that have work; wakes all on an error."""

    def __init__(
        self,
        *,
        store: MaintenanceStore,
        clock: Clock,
        meter: EngineMetrics,
        idleness: Idleness,
        interval: Millis,
        on_result: Callable[[PendingWork], None],
    ) -> None:
        self._store = store
        self._clock = clock
        # Poll at least once a second. These polls also wake the task that records that Tocsin is
        # running, and a long gap in that record would count as an outage.
        self._interval = min(1.0, interval / 1_000)
        self._backoff = LoopBackoff("lookout", meter)
        self._waiting: dict[asyncio.Future[None], WorkPredicate] = {}
        self._wake = asyncio.Event()
        self._idleness = idleness
        self._on_result = on_result
        self._pending: PendingWork | None = None
        self._polled_at = float("-inf")

    def latest_result(self) -> PendingWork | None:
        """Return the last poll's result, unless it is stale."""
        fresh = self._clock.monotonic() - self._polled_at < 1.5 * self._interval
        return self._pending if fresh else None

    def wake(self) -> None:
        """Request an early poll."""
        self._wake.set()

    def release(self, predicate: WorkPredicate) -> None:
        """Wake the task that waits with ``predicate`` now, because it is known to have work."""
        for waiter, has_work in self._waiting.items():
            if has_work == predicate and not waiter.done():
                waiter.set_result(None)

    async def wait_for_work(self, predicate: WorkPredicate) -> None:
        """Wait until a poll's result satisfies ``predicate``, or a poll fails."""
        woken: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiting[woken] = predicate
        try:
            await woken
        finally:
            del self._waiting[woken]

    async def step(self, now: Millis) -> None:
        """Poll the store once, and wake the maintenance tasks that have work."""
        self._polled_at = self._clock.monotonic()
        try:
            pending = self._pending = await self._store.pending_work(now, key=RULES)
            due = [waiter for waiter, has_work in self._waiting.items() if has_work(pending, now)]
        except Exception as error:  # noqa: BLE001
            # Without a result, wake all tasks. Each then runs its own query, and reports its own
            # error.
            self._backoff.record_failure(error)
            self._pending, due = None, list(self._waiting)
        else:
            self._backoff.record_success()
            self._idleness.note_poll(pending, self._polled_at)
            self._on_result(pending)
            if pending.outbox_at is not None and pending.outbox_at <= now:
                self.wake()
        for waiter in due:
            if not waiter.done():
                waiter.set_result(None)

    async def run(self) -> None:
        """Poll the store for maintenance work until cancelled."""
        while True:
            self._wake.clear()
            await self.step(self._clock.now())
            delay = self._idleness.align(self._interval)
            timer = asyncio.get_running_loop().call_later(delay, self._wake.set)
            try:
                await self._wake.wait()
            finally:
                timer.cancel()
            rest = self._polled_at + self._interval / FAST_POLL_FACTOR - self._clock.monotonic()
            if rest > 0:
                await asyncio.sleep(rest)
