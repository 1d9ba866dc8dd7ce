"""Listing a job's periods, and the grid of its chain."""

from collections.abc import Callable, Collection

from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.grid import Grid, build_grid
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import PeriodPage, list_periods
from tocsin.domain.periods.state import PeriodState
from tocsin.services.common.local_times import read_local_range
from tocsin.services.common.scope import ScopedService
from tocsin.services.executions.service import ExecutionService
from tocsin.store.port import PeriodStore


class PeriodService(ScopedService):
    """Reads periods. All methods raise ``NotFound`` for an unknown job."""

    def __init__(
        self, *, store: PeriodStore, executions: ExecutionService, now: Callable[[], Millis]
    ) -> None:
        self._store = store
        self._executions = executions
        self._now = now

    async def page(
        self,
        ref: str,
        *,
        start: str | None,
        end: str | None,
        states: Collection[PeriodState],
        before: PeriodKey | None,
        limit: int,
    ) -> tuple[Job, PeriodPage]:
        """List a job's periods, newest first; raises ``InvalidInput`` for an invalid range."""
        job, now = await self._get_job(ref), self._now()
        first, last = read_local_range(start, end, job.spec.schedule.timezone)
        bound = min(before or PeriodKey(MAX_INSTANT), PeriodKey(min(last, now) + 1))
        return job, await self._store.read_periods(
            lambda reader: list_periods(reader, job, first, bound, limit=limit, states=states),
            now=now,
        )

    async def grid(self, ref: str, *, before: PeriodKey | None, limit: int) -> Grid:
        """Return the grid of a job's chain, without the jobs that the caller may not see."""
        job, now, grant = await self._get_job(ref), self._now(), self._scope.grant
        bound = before or PeriodKey(now + 1)
        return await self._store.read_periods(
            lambda reader: build_grid(
                reader, job, bound, limit, lambda subject: grant.allows_tags(subject.spec.tags)
            ),
            now=now,
        )

    async def _get_job(self, ref: str) -> Job:
        return (await self._executions.with_scope(self._scope).get_job(ref)).job
