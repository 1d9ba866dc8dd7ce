"""The search for the jobs that a requested run can start, by its success or theirs."""

from collections.abc import AsyncIterator, Iterable
from typing import NamedTuple, Protocol

from tocsin.domain.dependencies.graph import list_standby_monitors
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.monitors.model import Monitor
from tocsin.pacing import cooperatively
from tocsin.services.jobs.followers import FollowerWalk
from tocsin.store.port import ChildReader, JobStore, MonitorDefinitionStore
from tocsin.store.port.write_cost import JOBS_PER_READ


class StartedJobStore(ChildReader, JobStore, MonitorDefinitionStore, Protocol):
    """What the search needs."""


class Runs(NamedTuple):
    """A job's runs for the periods from ``first`` to ``last``."""

    job: Job
    first: Millis
    last: Millis


class StartedJobs:
    """Finds the followers of unscheduled jobs, and the jobs that have a waiting run.

    A child that only exists is not read, so the cost depends on what can start.
    """

    def __init__(self, store: StartedJobStore) -> None:
        self._store = store
        self._pending: list[Runs] = []
        self._released: set[str] = set()
        self._searched: dict[str, tuple[Millis, Millis]] = {}
        """The periods of each waiting job, which many paths can lead to."""

    async def after_runs(self, requested: Iterable[Runs]) -> AsyncIterator[Job]:
        """Yield the jobs that can start when some runs succeed, besides the requested ones."""
        self._pending += requested
        self._released.update(runs.job.id for runs in self._pending)
        while self._pending:
            runs = self._pending.pop()
            async for job in self._follow(runs):
                yield job
            for name in list_standby_monitors(runs.job):  # Its success does the monitor's period.
                if found := await self._store.find_monitor(runs.job.namespace, name):
                    async for job in self._release(found.monitor, 0, runs.last):
                        yield job

    async def after_miss(self, monitor: Monitor) -> AsyncIterator[Job]:
        """Yield the standbys that wait for a monitor to miss a run, and what they start."""
        async for job in self._release(monitor, 0, MAX_INSTANT, standby=True):
            yield job
        async for job in self.after_runs(()):
            yield job

    async def _follow(self, runs: Runs) -> AsyncIterator[Job]:
        parent, first, last = runs
        if parent.spec.schedule.is_on_demand:
            # Most jobs have no children, which one read can tell for both searches.
            await self._store.finish_batch(parent.namespace)
            if not await self._store.list_children(parent.id, limit=1):
                return
            walk = FollowerWalk(self._store, parent, None, unscheduled=True)
            async for follower, _ in walk:
                child = follower.job
                if not follower.inherits or child.status is not JobStatus.ACTIVE:
                    continue
                if child.id not in self._released:
                    yield child
                walk.descend(follower, None)
                if follower.has_children:
                    async for job in self._release(child, first, last):
                        yield job
        # A window also does the open periods before its own.
        async for job in self._release(parent, 0 if parent.spec.target.uses_since else first, last):
            yield job

    async def _release(
        self, parent: Job | Monitor, first: Millis, last: Millis, *, standby: bool = False
    ) -> AsyncIterator[Job]:
        waiting = await self._store.list_waiting_children(parent.id, first, last)
        for start in range(0, len(waiting), JOBS_PER_READ):
            page = waiting[start : start + JOBS_PER_READ]
            jobs = await self._store.resolve_jobs(
                parent.namespace, [child.job_id for child in page]
            )
            async for child in cooperatively(page):
                if (job := jobs.get(child.job_id)) is None:
                    continue
                monitors = list_standby_monitors(job)
                if isinstance(parent, Monitor) and (parent.name in monitors) is not standby:
                    continue
                if child.has_children or monitors:
                    self._search_later(Runs(job, child.first, child.last))
                if job.id not in self._released:
                    self._released.add(job.id)
                    yield job

    def _search_later(self, runs: Runs) -> None:
        before = self._searched.get(runs.job.id)
        first, last = before or (runs.first, runs.last)
        span = min(first, runs.first), max(last, runs.last)
        if span != before:
            self._searched[runs.job.id] = span
            self._pending.append(Runs(runs.job, *span))
