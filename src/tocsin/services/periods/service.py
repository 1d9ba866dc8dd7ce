"""Listing a job's periods, the grid of its chain, and undone work."""

from collections.abc import Callable, Collection, Mapping
from typing import NamedTuple, Protocol

from msgspec.structs import replace

from tocsin.domain.access.audit import AuditSubject
from tocsin.domain.backfills.choices import lacks_parent
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.jobs.model import Job, Track
from tocsin.domain.periods.effects import find_repeated_time
from tocsin.domain.periods.grid import Grid, build_grid
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import PeriodPage, list_periods
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Period
from tocsin.domain.periods.tracking import find_latest_period, find_track, tracks_schedule
from tocsin.services.common.local_times import read_local_range
from tocsin.services.common.scope import AuditedService
from tocsin.services.executions.service import ExecutionService
from tocsin.store.port import AuditStore, PeriodStore
from tocsin.store.port.periods import EntryPosition, UndonePage, UndoneQuery


class WorkSummary(NamedTuple):
    """What a person needs in order to choose between running, repairing and marking a job."""

    job: Job
    track: Track
    default_track: Track
    tracks_schedule: bool
    latest: Period | None
    lacks_parent: bool
    entries: int
    repeated_time: Millis | None


class _Store(AuditStore, PeriodStore, Protocol): ...


class PeriodService(AuditedService[_Store]):
    """Reads periods. All methods raise ``NotFound`` for an unknown job."""

    def __init__(
        self,
        *,
        store: _Store,
        executions: ExecutionService,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._executions = executions

    async def page(
        self,
        ref: str,
        *,
        start: str | None,
        end: str | None,
        states: Collection[str],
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

    async def summarize(self, ref: str) -> WorkSummary:
        """Return how a job is tracked, and its latest period."""
        job = await self._get_job(ref)

        def read(reader: PeriodReader) -> WorkSummary:
            latest, unset = find_latest_period(reader, job), replace(job.spec, track=None)
            return WorkSummary(
                job=job,
                track=find_track(reader, job),
                default_track=find_track(reader, replace(job, spec=unset)),
                tracks_schedule=not job.spec.schedule.is_on_demand and tracks_schedule(reader, job),
                latest=latest,
                lacks_parent=latest is not None and lacks_parent(reader, job, latest),
                entries=len(reader.list_entries(job)),
                repeated_time=find_repeated_time(reader, job),
            )

        return await self._store.read_periods(read, now=self._now())

    async def list_undone(
        self, ref: str | None, *, before: EntryPosition | None, limit: int, ranges: bool = False
    ) -> UndonePage:
        """List the undone work of one job, or of all that the caller can see."""
        query = UndoneQuery(
            namespace=self._scope.namespace,
            any_tags=self._scope.any_tags,
            job_id=None if ref is None else (await self._get_job(ref)).id,
            before=before,
            limit=limit,
            ranges=ranges,
        )
        return await self._store.list_undone(query, now=self._now())

    async def count_for_metrics(self) -> Mapping[str, int]:
        """Count the undone work of every namespace that has any."""
        return await self._store.count_undone_by_namespace()

    async def dismiss_expired(self) -> int:
        """Forget how many entries of the caller's jobs have expired, and return that number."""
        query = UndoneQuery(namespace=self._scope.namespace, any_tags=self._scope.any_tags)
        entry = self._new_audit_entry("jobs.dismiss_undone", AuditSubject(type="jobs"))
        return await self._store.dismiss_expired(query, audit=[entry])

    async def _get_job(self, ref: str) -> Job:
        return (await self._executions.with_scope(self._scope).get_job(ref)).job
