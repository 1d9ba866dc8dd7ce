"""The rows of the report for jobs."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from typing import Any

import structlog
from sqlalchemy import Connection, Select, bindparam, func, or_, select

from tocsin.domain.executions.model import execution_id, fire_time_from_id
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.monitors.state import OUTAGE_MARGIN, Outage
from tocsin.domain.period_report.jobs import JobCounter, JobFacts
from tocsin.domain.period_report.model import Mark, ReportQuery, Row, Verdict
from tocsin.domain.periods.marks import Pause
from tocsin.domain.periods.state import Status
from tocsin.store.port import JobQuery
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.scans import has_at_most
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.executions.missing_history import find_deleted_successes
from tocsin.store.sql.executions.period_runs import load_light_runs
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.jobs.filters import build_filter
from tocsin.store.sql.jobs.tables import job_tags, jobs, timers
from tocsin.store.sql.period_report.unusual_runs import MAX_SCANNED, find_cuts, scan_runs
from tocsin.store.sql.periods.reader import SqlPeriodReader
from tocsin.store.sql.periods.tables import period_marks, undone_periods

log = structlog.stdlib.get_logger("tocsin.store")

MAX_JOBS = 100_000
"""The most jobs that get a row, apart from the one-off jobs that have succeeded on time."""

_run, _entry, _mark = executions.c, undone_periods.c, period_marks.c
_IN_RANGE = _run.id >= bindparam("low"), _run.id < bindparam("high")
_IS_ONE_OFF = jobs.c.kind == "at"


def _of_job(*columns: Any, job_id: Any) -> Select[Any]:
    found = select(*columns).select_from(executions).where(_run.job_id == job_id, *_IN_RANGE)
    return found.with_hint(executions, "INDEXED BY executions_job", "sqlite")


_COUNT = _of_job(func.count(), job_id=bindparam("of"))
_IDS = _of_job(_run.id, job_id=bindparam("of")).order_by(_run.id)
_JOBS = select(
    jobs.c.id,
    jobs.c.version,
    _of_job(func.count(), job_id=jobs.c.id).scalar_subquery(),
    select(timers.c.fire_at).where(timers.c.job_id == jobs.c.id).scalar_subquery(),
)
_FIRST_TAG = select(func.min(job_tags.c.tag)).where(job_tags.c.job_id == jobs.c.id)


class JobRows:
    """Reads the rows of the jobs that match a query."""

    def __init__(
        self,
        conn: Connection,
        statements: Statements,
        cache: JobCache,
        reader: SqlPeriodReader,
        query: ReportQuery,
    ) -> None:
        self._conn, self._reader, self._query = conn, reader, query
        self._load_jobs = partial(cache.load, conn, statements)
        wanted = JobQuery(
            namespace=query.namespace,
            statuses=tuple(JobStatus),
            tags=query.tags,
            any_tags=query.any_tags,
            text=query.text,
        )
        found = build_filter(conn, wanted)
        self._matches = [*(found.conditions if found else ()), jobs.c.created_at < query.until]
        self._matches += [jobs.c.id == query.job_id] if query.job_id else []
        self.is_partial = False

    def read(self, outages: Sequence[Outage], pauses: Mapping[str, list[Pause]]) -> list[Row]:
        """Return a row for each job, and one for the one-off jobs of each tag."""
        conn, query, reader = self._conn, self._query, self._reader
        floor = min([query.since, *(outage.start - OUTAGE_MARGIN for outage in outages)])
        since, unusual, triggers = scan_runs(conn, query, floor)
        self.is_partial = since > query.since
        in_range = _mark.fire_time >= since, _mark.fire_time < query.until
        marked = set(conn.scalars(select(_mark.subject_id).where(*in_range).distinct()))
        rows = self._list_jobs(since, {*unusual, *pauses, *marked}, unusual.keys())
        found = self._load_jobs([(row[0], row[1]) for row in rows])
        cuts = find_cuts({key: runs for key, runs in unusual.items() if key in found})
        kept, listed = find_deleted_successes(conn, list(found), since), self._count_listed()
        facts: dict[str, JobFacts] = {}
        for job_id, _, runs, timer in (row for row in rows if row[0] in found):
            first, times = max(since, cuts.get(job_id, 0)), triggers.get(job_id, ())
            own = [
                run for run in unusual.get(job_id, ()) if (run.skipped_until or run.time) >= first
            ]
            facts[job_id] = JobFacts(
                since=first,
                runs=runs if first == since else conn.scalar(_COUNT, self._bounds(first, job_id)),
                timer=timer,
                kept_since=kept.get(job_id, 0),
                triggered=sum(first <= time < query.until for time in times),
                has_triggers=bool(times) or not all(run.is_scheduled for run in own),
                has_marks=job_id in marked,
                listed=listed.get(job_id, 0),
                pauses=pauses.get(job_id, []),
                unusual=own,
            )
        others = [run.id for own in facts.values() for run in own.unusual if not run.is_scheduled]
        for run in load_light_runs(conn, others):
            facts[run.job_id].others.append(run)

        counter = JobCounter(reader, query.until, outages, self._list_run_times)
        special = [key for key, own in facts.items() if own.unusual or own.pauses or own.has_marks]
        reader.preload(special)
        reader.preload_parents(key for key in special if found[key].spec.after)
        edited = (key for key, job in found.items() if job.updated_at >= since)
        reader.preload_past_schedules({*special, *edited})
        keys = {key: counter.list_keys(found[key], facts[key]) for key in special}
        reader.preload_periods(((key, own) for key in keys for own in keys[key]), since=since - 1)
        counted = []
        for job_id, job in found.items():
            try:
                row = counter.count(job, facts[job_id], keys.get(job_id, set()))
            except ValueError as error:  # This node does not know its time zone.
                log.warning("report.job_left_out", job=job.name, error=str(error))
                self.is_partial = True
                continue
            row.is_partial = job_id in cuts
            counted.append(row)
        if query.only_unusual or query.job_id:
            return counted
        return list(self._group_one_offs(counted, found.keys(), since))

    def _bounds(self, since: Millis, job_id: str = "") -> dict[str, str]:
        high = min_id_at_time(self._query.until)
        return {"low": min_id_at_time(since), "high": high, "of": job_id}

    def _list_jobs(self, since: Millis, special: set[str], unusual: Collection[str]) -> list[Any]:
        """List the recurring and on-demand jobs, and the one-off jobs that need a closer look."""
        conn, bounds, rows = self._conn, self._bounds(since), list[Any]()
        wanted = _JOBS.where(*self._matches)
        if self._query.only_unusual:
            special = set(unusual)
        else:
            existed = or_(jobs.c.status != JobStatus.DELETED.value, jobs.c.updated_at >= since)
            rows += conn.execute(wanted.where(~_IS_ONE_OFF, existed).limit(MAX_JOBS + 1), bounds)
            overdue = timers.c.fire_at >= since, timers.c.fire_at < self._query.until
            special.update(conn.scalars(select(timers.c.job_id).where(*overdue)))
        by_id = wanted.where(in_ids(jobs.c.id))
        for ids in sorted_chunks(special.difference(row[0] for row in rows)):
            rows += conn.execute(by_id, {"ids": ids, **bounds}) if len(rows) <= MAX_JOBS else ()
        self.is_partial |= len(rows) > MAX_JOBS
        return rows[:MAX_JOBS]

    def _count_listed(self) -> Mapping[str, int]:
        query = self._query
        in_range = _entry.fire_time >= query.since, _entry.fire_time < query.until
        entries = select(_entry.job_id).where(_entry.namespace == query.namespace, *in_range)
        counted = entries.add_columns(func.count()).group_by(_entry.job_id)
        return dict(self._conn.execute(counted).all())

    def _list_run_times(self, job: Job, since: Millis) -> list[Millis]:
        ids = self._conn.scalars(_IDS, self._bounds(since, job.id))
        return [at for key in ids if key == execution_id(job.id, at := fire_time_from_id(key))]

    def _group_one_offs(
        self, rows: Sequence[Row], counted: Collection[str], since: Millis
    ) -> Iterator[Row]:
        """Yield the rows, with one for the one-off jobs of each tag instead of their own."""
        groups: dict[str, Row] = {}
        for row in rows:
            job = row.subject
            if isinstance(job, Job) and job.spec.schedule.is_once:
                tag = min(job.spec.tags, default="")
                groups.setdefault(tag, Row(name=tag)).merge(row)
            else:
                yield row
        on_time = Verdict(Status.DONE)
        for run_id, job_id, tag in self._list_one_off_runs(since):
            if job_id not in counted:
                group = groups.get(tag or "") or groups.setdefault(tag or "", Row(name=tag or ""))
                group.counts.done += 1
                group.marks.append(Mark(fire_time_from_id(run_id), on_time, run_id))
        yield from groups.values()

    def _list_one_off_runs(self, since: Millis) -> Sequence[Any]:
        """List the runs of one-off jobs: job by job, unless more are stored than a report reads."""
        conn, is_wanted = self._conn, (*self._matches, _IS_ONE_OFF)
        tag = _FIRST_TAG.correlate(jobs).scalar_subquery()
        if has_at_most(
            conn, select(jobs.c.id).filter_by(namespace=self._query.namespace), MAX_JOBS
        ):
            runs = _of_job(_run.id, _run.job_id, tag, job_id=jobs.c.id).where(*is_wanted)
        else:
            own = select(func.coalesce(tag, "")).where(jobs.c.id == _run.job_id, *is_wanted)
            group = own.correlate(executions).scalar_subquery()
            runs = select(_run.id, _run.job_id, group).where(*_IN_RANGE, group.is_not(None))
        rows = conn.execute(runs.limit(MAX_SCANNED), self._bounds(since)).all()
        self.is_partial |= len(rows) == MAX_SCANNED
        return rows
