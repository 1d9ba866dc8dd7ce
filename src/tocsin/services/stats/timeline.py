"""The timeline of past and future fires, in total and per job.

Query cost grows with the number of jobs and time steps, not of fires. Results indicate truncation.
"""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from heapq import heapify, heappop, heapreplace
from operator import add
from typing import Protocol

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.period_report.summary import Report
from tocsin.domain.schedule.zones import zone_names
from tocsin.domain.stats.counters import ExecutionCounters
from tocsin.domain.stats.fire_counts import FireCounter
from tocsin.pacing import cooperatively
from tocsin.services.common.scope import CallerScope, ScopedService
from tocsin.services.stats.timeline_monitors import MonitorRows, read_monitor_rows
from tocsin.services.stats.timeline_rows import TimeAxis, TimelineRows, read_timeline_rows
from tocsin.store.port import (
    ExecutionQuery,
    ExecutionStore,
    JobQuery,
    JobStore,
    MaintenanceStore,
    MonitorDefinitionStore,
    ScheduledJobList,
)
from tocsin.store.port.monitors import MonitorQuery

MAX_JOBS = 10_000
"""Maximum jobs examined: the next to fire, then the newest."""

MAX_LISTED_FIRES = 1_000
"""Maximum future fires listed, one per job and step."""

MAX_COUNTED = 5_000
"""How many of the newest executions are counted for a key limited to tags."""

_PAGE = 500

_CACHE_TTL: Millis = 2_000
_SCOPES = 100


class _Store(ExecutionStore, JobStore, MaintenanceStore, MonitorDefinitionStore, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class ListedFire:
    """A job and one of its upcoming fire times."""

    job: Job
    fire_time: Millis


@dataclass(frozen=True, kw_only=True, slots=True)
class RunCounts:
    """Counts of finished executions per time step of the timeline."""

    steps: dict[Millis, ExecutionCounters]
    complete_since: Millis
    """Counts are complete from this instant."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Timeline:
    """Counts of past executions and upcoming fires in equal time steps."""

    since: Millis
    until: Millis
    now: Millis
    step: Millis
    past: Sequence[tuple[Millis, ExecutionCounters]]
    """By the start of the step; steps without anything are left out."""
    ahead: Sequence[tuple[Millis, int]]
    """Future fires per non-empty step."""
    fires: Sequence[ListedFire]
    """Each job's first fire per step, up to ``MAX_LISTED_FIRES``."""
    complete_since: Millis
    complete_until: Millis


async def load_scheduled_jobs(
    store: JobStore, scope: CallerScope, text: str | None
) -> ScheduledJobList:
    """Return the visible jobs with their next fire times, except those in unknown time zones."""
    query = JobQuery(
        namespace=scope.namespace,
        any_tags=scope.any_tags,
        text=text,
        statuses=tuple(JobStatus),
        limit=MAX_JOBS,
    )
    found, zones = await store.list_scheduled_jobs(query), zone_names()
    known = [(job, fire_at) for job, fire_at in found.jobs if job.spec.schedule.timezone in zones]
    return replace(found, jobs=known)


class TimelineService(ScopedService):
    """Reads the data for the timeline."""

    def __init__(self, *, store: _Store, now: Callable[[], Millis]) -> None:
        self._store = store
        self._now = now
        # Keyed by scope, and shared by all scoped copies.
        self._cached_jobs: dict[object, tuple[Millis, ScheduledJobList]] = {}
        self._reading = asyncio.Lock()

    async def scheduled_jobs(self, text: str | None = None) -> ScheduledJobList:
        """Return the visible jobs with their next fire times, cached for two seconds."""
        scope = self._scope
        cache_key = (scope.namespace, scope.any_tags, text)
        async with self._reading:
            now = self._now()
            # Each list can have 64 MB.
            for key, (made, _) in list(self._cached_jobs.items()):
                if not 0 <= now - made < _CACHE_TTL:
                    del self._cached_jobs[key]
            if cache_key in self._cached_jobs:
                return self._cached_jobs[cache_key][1]
            found = await load_scheduled_jobs(self._store, scope, text)
            if len(self._cached_jobs) >= _SCOPES:
                self._cached_jobs.clear()
            self._cached_jobs[cache_key] = (now, found)
            return found

    async def timeline(self, since: Millis, until: Millis, step: Millis) -> Timeline:
        """Count past and future fires in time steps that begin at ``since``.

        Past executions are grouped by the minute they ended. If the caller's API key is limited to
        tags, they are grouped by fire time instead.
        """
        now = self._now()
        past = RunCounts(steps={}, complete_since=since)
        if since < now:
            count_past = self._count_runs if self._scope.sees_all_jobs else self._count_runs_by_tags
            past = await count_past(since, until, step)
        ahead: Mapping[Millis, int] = {}
        fires: Sequence[ListedFire] = []
        reach = until
        if until > now:
            scheduled = await self.scheduled_jobs()
            timed = [(job, fire_at) for job, fire_at in scheduled.jobs if fire_at is not None]
            if len(timed) == len(scheduled.jobs) < scheduled.total:
                # Jobs that were not read may fire after the last timer.
                reach = min(until, timed[-1][1]) if timed else now
            jobs, first = [job for job, _ in timed], max(since, now + 1)
            ahead = await _count_fires(jobs, first, reach, since, step)
            # Only the next jobs to fire can have the earliest fires.
            soonest = jobs if since > now else jobs[:MAX_LISTED_FIRES]
            fires = await _list_fires(soonest, first, reach, since, step)
        return Timeline(
            since=since,
            until=until,
            now=now,
            step=step,
            past=sorted(past.steps.items(), key=lambda pair: pair[0]),
            ahead=sorted(ahead.items()),
            fires=fires,
            complete_since=past.complete_since,
            complete_until=reach,
        )

    async def lanes(
        self,
        report: Report,
        since: Millis,
        until: Millis,
        step: Millis,
        *,
        text: str | None,
        limit: int,
    ) -> tuple[TimelineRows, MonitorRows]:
        """Return the lanes of the jobs and monitors in a report, and of others that will run."""
        store, scope = self._store, self._scope
        axis = TimeAxis(since=since, until=until, now=self._now(), step=step)
        jobs = await read_timeline_rows(
            store, report.rows, await self.scheduled_jobs(text), axis, limit
        )
        query = MonitorQuery(
            namespace=scope.namespace, any_tags=scope.any_tags, text=text, limit=limit
        )
        return jobs, await read_monitor_rows(store, report.rows, query, axis)

    async def _count_runs(self, since: Millis, until: Millis, step: Millis) -> RunCounts:
        steps: dict[Millis, ExecutionCounters] = {}
        stats = await self._store.stats(
            since=since, until=until, now=self._now(), next_fires=0, namespace=self._scope.namespace
        )
        for minute, counters in stats.minutes:
            start = since + max(0, minute - since) // step * step
            steps.setdefault(start, ExecutionCounters()).merge(counters)
        return RunCounts(steps=steps, complete_since=since)

    async def _count_runs_by_tags(self, since: Millis, until: Millis, step: Millis) -> RunCounts:
        steps: dict[Millis, ExecutionCounters] = {}
        query = ExecutionQuery(
            namespace=self._scope.namespace,
            any_tags=self._scope.any_tags,
            since=since,
            until=until,
            limit=_PAGE,
        )
        counted, reach = 0, since
        while True:
            page = await self._store.list_executions(query)
            for execution in page.items:
                start = since + (execution.fire_time - since) // step * step
                steps.setdefault(start, ExecutionCounters()).add(execution)
            counted += len(page.items)
            if page.next is None:
                break
            if counted >= MAX_COUNTED:
                reach = page.items[-1].fire_time
                break
            query = replace(query, cursor=page.next)
        # Drop steps that have only unfinished executions.
        return RunCounts(
            steps={
                start: counters
                for start, counters in steps.items()
                if counters != ExecutionCounters()
            },
            complete_since=reach,
        )


async def _count_fires(
    jobs: Sequence[Job], since: Millis, until: Millis, origin: Millis, step: Millis
) -> dict[Millis, int]:
    first = origin + (since - origin) // step * step
    starts = range(first, until, step)
    if since >= until:
        return {}
    counter = FireCounter([since, *starts[1:], until])
    async for job in cooperatively(jobs):
        counter.add(job.spec.schedule)
    totals = [0] * len(starts)
    async for counts in cooperatively(counter.counts()):
        totals = list(map(add, totals, counts, strict=True))
    return {start: total for start, total in zip(starts, totals, strict=True) if total}


async def _list_fires(
    jobs: Sequence[Job], since: Millis, until: Millis, origin: Millis, step: Millis
) -> Sequence[ListedFire]:
    """List each job's first fire time in each timeline interval, up to ``MAX_LISTED_FIRES``."""
    queue: list[tuple[Millis, int, Job]] = []
    async for number, job in cooperatively(enumerate(jobs)):
        fire_time = job.spec.schedule.next_after(since - 1)
        if fire_time is not None and fire_time < until:
            queue.append((fire_time, number, job))
    heapify(queue)
    fires: list[ListedFire] = []
    while queue and len(fires) < MAX_LISTED_FIRES:
        fire_time, number, job = queue[0]
        fires.append(ListedFire(job=job, fire_time=fire_time))
        end = origin + ((fire_time - origin) // step + 1) * step
        following = job.spec.schedule.next_after(end - 1)
        if following is None or following >= until:
            heappop(queue)
        else:
            heapreplace(queue, (following, number, job))
    return fires
