"""Service statistics, job statistics and health."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.executions.missed_runs import count_missed
from tocsin.domain.executions.model import State
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.stats.counters import floor_to_minute, lateness
from tocsin.services.common.scope import ScopedService
from tocsin.store.port import (
    ExecutionQuery,
    ExecutionStore,
    JobStore,
    MaintenanceStore,
    Stats,
    StorageLimits,
    StorageUsage,
)

HEALTH_WINDOW: Millis = 10 * MINUTE
"""The period that ``/healthz`` covers."""

SAMPLE = 5_000
"""How many of a job's newest executions its statistics use."""

_PAGE = 500
_HEALTH_KEPT: Millis = 1_000


class _Store(ExecutionStore, JobStore, MaintenanceStore, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class FailureRate:
    """The recent failure rate of executions."""

    succeeded: int
    failed: int
    ratio: float | None
    """The failure ratio; ``None`` without data."""
    threshold: float

    @property
    def degraded(self) -> bool:
        """Whether the share of failed executions exceeds the threshold."""
        return self.ratio is not None and self.ratio > self.threshold


@dataclass(frozen=True, kw_only=True, slots=True)
class Overview:
    """A namespace's job and execution statistics over a time window."""

    stats: Stats
    since: Millis
    until: Millis
    recent: FailureRate
    """Within the last ``HEALTH_WINDOW`` of the window."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Percentiles:
    """Percentiles in milliseconds; ``None`` without data."""

    p50: float | None
    p95: float | None
    p99: float | None
    max: float | None
    mean: float | None


@dataclass(frozen=True, kw_only=True, slots=True)
class JobStats:
    """Statistics of a job's executions in a time window."""

    since: Millis
    until: Millis
    counts: dict[State, int]
    """A skipped range counts each of its fire times."""
    missed: int
    attempts: int
    duration: Percentiles
    """From the first attempt's start to the last attempt's end."""
    attempt_duration: Percentiles
    """Of single attempts, without the waits between them."""
    lateness: Percentiles
    complete: bool
    """False where the window holds more than ``SAMPLE`` executions, or has lost successes to
    retention; ``since`` says how far back these go."""


class StatsService(ScopedService):
    """Reads statistics at a bounded cost. Health, usage and metrics span all namespaces."""

    def __init__(
        self,
        *,
        store: _Store,
        now: Callable[[], Millis],
        limits: StorageLimits,
        degraded_ratio: float = 0.1,
    ) -> None:
        self._store = store
        self._now = now
        self.limits = limits
        self.degraded_ratio = degraded_ratio
        self._health: tuple[Millis, FailureRate] | None = None

    async def overview(self, window: Millis, *, next_fires: int = 10) -> Overview:
        """Return the namespace's execution counts, lateness and upcoming fire times."""
        now = self._now()
        since = max(0, now - window)
        stats = await self._store.stats(
            since=since, now=now, next_fires=next_fires, namespace=self._scope.namespace
        )
        start = floor_to_minute(now - HEALTH_WINDOW)
        recent = [counters for minute, counters in stats.minutes if minute >= start]
        rate = self._failure_rate(
            sum(minute.succeeded for minute in recent), sum(minute.failed for minute in recent)
        )
        return Overview(stats=stats, since=since, until=now, recent=rate)

    async def health(self) -> FailureRate:
        """Return the failure rate of the last ten minutes, cached for a second."""
        now = self._now()
        if self._health is not None and 0 <= now - self._health[0] < _HEALTH_KEPT:
            return self._health[1]
        stats = await self._store.stats(since=now - HEALTH_WINDOW, now=now, next_fires=0)
        health = self._failure_rate(stats.totals.succeeded, stats.totals.failed)
        self._health = (now, health)
        return health

    def _failure_rate(self, succeeded: int, failed: int) -> FailureRate:
        ended = succeeded + failed
        return FailureRate(
            succeeded=succeeded,
            failed=failed,
            ratio=failed / ended if ended else None,
            threshold=self.degraded_ratio,
        )

    async def usage(self) -> StorageUsage:
        """Return the current storage usage, for comparison with the configured limits."""
        return await self._store.storage_usage()

    async def read_for_metrics(self) -> tuple[Stats, StorageUsage]:
        """Return the current job statistics and storage usage, for export as metrics."""
        now = self._now()
        stats = await self._store.stats(since=now, now=now, next_fires=0)
        return stats, await self._store.storage_usage()

    async def job_stats(self, job_id: str, window: Millis) -> JobStats:
        """Compute a job's statistics from its newest executions."""
        now = self._now()
        # Failures without the successes beside them would distort every figure.
        kept_since = await self._store.successes_complete_since(job_id)
        since = max(now - window, kept_since)
        counts = dict.fromkeys(State, 0)
        durations: list[float] = []
        attempt_durations: list[float] = []
        late: list[float] = []
        seen = missed = 0
        oldest = now
        cursor = None
        while True:
            page = await self._store.list_executions(
                ExecutionQuery(
                    namespace=self._scope.namespace,
                    job_id=job_id,
                    since=since,
                    limit=_PAGE,
                    cursor=cursor,
                )
            )
            for execution in page.items:
                counts[execution.state] += execution.skipped_count or 1
                missed += count_missed(execution)
                attempt_durations += (
                    attempt.duration_ms for attempt in execution.attempts if attempt.started
                )
                oldest = min(oldest, execution.fire_time)
                delay = lateness(execution)
                if delay is not None:
                    late.append(delay)
                if execution.state.final and (duration := execution.duration_ms) is not None:
                    durations.append(duration)
            seen += len(page.items)
            cursor = page.next
            if cursor is None or seen >= SAMPLE:
                break
        return JobStats(
            since=since if cursor is None else oldest,
            until=now,
            counts=counts,
            missed=missed,
            attempts=len(attempt_durations),
            duration=percentiles(durations),
            attempt_duration=percentiles(attempt_durations),
            lateness=percentiles(late),
            complete=cursor is None and kept_since <= max(0, now - window),
        )


def percentiles(values: Sequence[float]) -> Percentiles:
    """Compute percentiles by the nearest-rank method, plus the maximum and mean."""
    if not values:
        return Percentiles(p50=None, p95=None, p99=None, max=None, mean=None)
    ordered = sorted(values)

    def at(part: float) -> float:
        # ceil(part * n) - 1, in whole numbers so that 0.95 * 20 is 19 and not 19.000000000000004.
        rank = -(-round(part * 100) * len(ordered) // 100)
        return ordered[max(0, rank - 1)]

    return Percentiles(
        p50=at(0.50),
        p95=at(0.95),
        p99=at(0.99),
        max=ordered[-1],
        mean=sum(ordered) / len(ordered),
    )
