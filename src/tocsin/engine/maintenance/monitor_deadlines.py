"""Check the deadlines of monitors, and record Tocsin's own outages."""

from collections.abc import Awaitable, Callable, Collection
from functools import partial
from typing import Protocol, TypeAlias

import structlog

from tocsin.domain.duration import format_duration
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.monitors.deadlines import check_unless_queued
from tocsin.domain.monitors.model import SHORTEST_OUTAGE
from tocsin.domain.monitors.pauses_and_edits import apply_clock_reset
from tocsin.engine.clock import Clock
from tocsin.store.port import MetadataReader, MonitorStore
from tocsin.store.port.maintenance import PendingWork
from tocsin.store.port.monitors import LAST_AVAILABLE_AT

log = structlog.stdlib.get_logger("tocsin.engine")

HEARTBEAT_INTERVAL: Millis = 5 * SECOND
"""How often the node records that it can receive reports."""

MIN_CLOCK_STEP: Millis = SECOND
"""A clock that goes back by this much was corrected."""

ListFailingQueues: TypeAlias = Callable[[Millis], Awaitable[Collection[str]]]
"""Returns the URLs of the queues in which reports may be waiting."""


class _Store(MetadataReader, MonitorStore, Protocol): ...


class MonitorDeadlines:
    """Marks monitors down when their deadlines pass."""

    def __init__(
        self, *, store: _Store, clock: Clock, list_failing_queues: ListFailingQueues | None = None
    ) -> None:
        self._store = store
        self._clock = clock
        self._list_failing_queues = list_failing_queues
        self._heartbeat_at: Millis | None = None
        """When this node last recorded that it can receive reports."""
        self._only_records = False
        """Whether the poll that causes the next step has found no deadline to check."""
        self._cursor: str | None = None
        """The last monitor that was adjusted after a clock correction."""

    def has_work(self, pending_work: PendingWork, now: Millis) -> bool:
        """Return whether a monitor check or an update of Tocsin's uptime record is due."""
        recent = (
            self._heartbeat_at is not None
            and -MIN_CLOCK_STEP < now - self._heartbeat_at < HEARTBEAT_INTERVAL
        )
        is_due = pending_work.monitors_at is not None and pending_work.monitors_at <= now
        self._only_records = not (is_due or recent)
        return is_due or not recent

    async def step(self, now: Millis) -> int:
        """Check the deadlines that have passed; returns how many monitors were changed."""
        only_records, self._only_records = self._only_records, False
        if not self._clock.ready:
            return 0
        if self._heartbeat_at is None:
            # While no node ran the clock may have been set back.
            stored = await self._store.get_metadata(LAST_AVAILABLE_AT)
            self._heartbeat_at = None if stored is None else int(stored)
        last = self._heartbeat_at
        if last is not None and last - now >= MIN_CLOCK_STEP:
            await self._handle_clock_set_back(now)
            last = None
        if last is None or now - last >= HEARTBEAT_INTERVAL:
            # Record an outage first, because it excuses missing reports.
            await self._record_availability(now)
        due = None if only_records else await self._store.next_monitor_check()
        count = 0
        failing = await self._list_failing_queues(now) if self._list_failing_queues else ()
        check = partial(check_unless_queued, failing)
        while due is not None and due <= now:
            changed, due = await self._store.check_monitors(check, now=now)
            count += changed
        return count

    def clear_cache(self) -> None:
        """Forget the cached time at which Tocsin was last up; another leader may have moved it."""
        self._heartbeat_at = None

    async def _handle_clock_set_back(self, now: Millis) -> None:
        while True:
            self._cursor = await self._store.rewind_monitors(
                apply_clock_reset, after=self._cursor, now=now
            )
            if self._cursor is None:
                return

    async def _record_availability(self, now: Millis) -> None:
        outage = await self._store.record_availability(now, gap=SHORTEST_OUTAGE)
        self._heartbeat_at = now
        if outage is not None and outage.exceeds_threshold():
            log.warning(
                "reports.not_heard",
                since=outage.start,
                duration=format_duration(outage.end - outage.start),
                meaning="monitors that were due meanwhile get extra time before an alert",
            )
