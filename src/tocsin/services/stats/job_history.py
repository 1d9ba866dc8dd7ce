"""Recent executions and daily execution counts of jobs, for the web UI.

Each query reads a bounded number of rows; daily counts indicate if they are incomplete.
"""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime, timedelta
from typing import Protocol

from tocsin.domain.executions.missed_runs import count_missed
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import Millis
from tocsin.domain.schedule.zones import to_local_datetime, zone_offsets
from tocsin.services.common.scope import ScopedService
from tocsin.services.stats.service import Percentiles, percentiles
from tocsin.store.port import (
    DeferredStore,
    ExecutionQuery,
    ExecutionStore,
    JobStore,
    MaintenanceStore,
)

DAY_SAMPLE = 100
"""How many of a day's newest executions are counted."""


class _Store(DeferredStore, ExecutionStore, JobStore, MaintenanceStore, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class RecentExecutions:
    """A job's latest executions, newest first, with statistics."""

    job_id: str
    executions: Sequence[Execution]
    waiting: Collection[str]
    """The ids of the claimed executions that no runner has taken yet."""
    succeeded: int
    failed: int
    missed: int
    duration: Percentiles
    last_success: Execution | None
    """It may be older than ``executions``."""


@dataclass(frozen=True, kw_only=True, slots=True)
class CalendarDay:
    """Execution counts for one local day."""

    day: date
    counts: dict[State, int]
    more: bool
    """Whether there are more than ``DAY_SAMPLE``: the counts are of the newest then."""
    failed: bool
    """Whether any failed, counted or not."""


class JobHistoryService(ScopedService):
    """Reads the recent executions and daily execution counts of jobs."""

    def __init__(self, *, store: _Store, now: Callable[[], Millis], retention: Millis) -> None:
        self._store = store
        self._now = now
        self._keep = retention

    async def recent_executions(
        self, job_ids: Sequence[str], count: int
    ) -> Sequence[RecentExecutions]:
        """Return the newest ``count`` executions of each job, in the order of ``job_ids``."""
        return [await self._summarize_recent(job_id, count) for job_id in dict.fromkeys(job_ids)]

    async def _summarize_recent(self, job_id: str, count: int) -> RecentExecutions:
        query = ExecutionQuery(namespace=self._scope.namespace, job_id=job_id, limit=count)
        page = (await self._store.list_executions(query)).items
        durations = [execution.duration_ms for execution in page if execution.state.final]
        deferred = [execution for execution in page if execution.deferred]
        described = await self._store.describe_executions(deferred) if deferred else {}
        successes: Sequence[Execution] = [run for run in page if run.state is State.SUCCEEDED]
        if not successes and len(page) == count:
            older = replace(query, states=(State.SUCCEEDED,), limit=1)
            successes = (await self._store.list_executions(older)).items
        return RecentExecutions(
            job_id=job_id,
            last_success=next(iter(successes), None),
            executions=page,
            waiting={key for key, detail in described.items() if detail.waiting_for},
            succeeded=sum(execution.state is State.SUCCEEDED for execution in page),
            failed=sum(execution.state is State.FAILED for execution in page),
            missed=sum(map(count_missed, page)),
            duration=percentiles([duration for duration in durations if duration is not None]),
        )

    async def history_limits(self, job_id: str) -> tuple[Millis, Millis]:
        """Return the times before which a job's executions, and its successes, may be deleted."""
        job = (await self._store.get_jobs([job_id])).get(job_id)
        cutoff = self._now() - ((job and job.spec.retention) or self._keep)
        return cutoff, max(cutoff, await self._store.successes_complete_since(job_id))

    async def daily_counts(self, job_id: str, days: int, timezone: str) -> Sequence[CalendarDay]:
        """Return a job's execution counts for ``days`` local days up to today, oldest first.

        The caller of this method must check that the job is in its scope.
        """
        today = to_local_datetime(self._now(), timezone).date()
        dates = [today - timedelta(days=back) for back in reversed(range(days))]
        samples = await self._store.sample_buckets(
            job_id,
            [_start_of_day(day, timezone) for day in dates],
            until=_start_of_day(today + timedelta(days=1), timezone),
            limit=DAY_SAMPLE,
        )
        return [
            CalendarDay(day=day, counts=dict(sample.counts), more=sample.more, failed=sample.failed)
            for day, sample in zip(dates, samples, strict=True)
        ]


def _start_of_day(day: date, timezone: str) -> Millis:
    zone = zone_offsets(timezone).zone
    midnight = datetime(day.year, day.month, day.day, tzinfo=zone)
    return round(midnight.astimezone(UTC).timestamp()) * 1_000
