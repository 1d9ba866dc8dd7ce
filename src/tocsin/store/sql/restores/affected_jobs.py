"""Finding the jobs that a restore affects, and counting their work for the preview."""

from contextlib import suppress
from typing import Any

from sqlalchemy import Connection, Select, func, or_, select, text

from tocsin.domain.executions.model import TriggerKind
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.restores.model import AffectedJob, Restore
from tocsin.domain.restores.review import Protection, find_protection
from tocsin.store.sql.backfills.rows import BACKFILL, OPEN_BACKFILLS
from tocsin.store.sql.backfills.tables import RUNNING, backfills
from tocsin.store.sql.common.ids import FIRST_ID
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.executions.tables import LIVE, executions
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.jobs.tables import jobs, timers
from tocsin.store.sql.jobs.views import last_planned_fire
from tocsin.store.sql.periods.evidence import load_first_unplanned
from tocsin.store.sql.periods.reader import SqlPeriodReader
from tocsin.store.sql.periods.tables import undone_periods

PAGE = 200


def list_candidates(conn: Connection, restore: Restore, after: str, until: Millis) -> list[str]:
    """Return the ids of the next jobs that may have work to review, in order.

    Only a page of all jobs is searched, so the last id may be that of a job without such work.
    """
    page = select(jobs.c.id).where(jobs.c.id > (after or FIRST_ID)).order_by(jobs.c.id)
    if not (ids := conn.scalars(page.limit(PAGE)).all()):
        return []
    has_stopped = jobs.c.status == JobStatus.PAUSED.value
    searches: list[Select[Any]] = [
        select(timers.c.job_id).where(timers.c.fire_at <= until),
        select(executions.c.job_id).where(text(LIVE)).distinct(),
        select(undone_periods.c.job_id).distinct(),
        select(backfills.c.job_id).where(text(RUNNING)),
        select(jobs.c.id).where(or_(has_stopped, jobs.c.updated_at >= restore.restored_at)),
    ]
    found = {ids[-1]}
    for search in searches:
        found.update(conn.scalars(search.where(search.selected_columns[0].in_(ids))))
    return sorted(found)


def find_first_lost_time(conn: Connection, job: Job, until: Millis) -> Millis | None:
    """Return a job's first scheduled time without a run, also after a pause that has run out."""
    if job.status is not JobStatus.PAUSED:
        return load_first_unplanned(conn, job.id)
    if job.paused_until is None or job.paused_until > until:
        return None
    planned = last_planned_fire(conn, job.id, until=until) or 0
    return job.spec.schedule.next_after(max(job.paused_until - 1, planned))


def list_affected_jobs(
    conn: Connection, cache: JobCache, restore: Restore, after: str, now: Millis
) -> tuple[list[AffectedJob], str | None]:
    """Implement ``RestoreStore.list_affected_jobs``."""
    ids, reader = list_candidates(conn, restore, after, now), SqlPeriodReader(conn, cache, now)
    running = BACKFILL.load_readable(conn.scalars(OPEN_BACKFILLS.where(text(RUNNING))))
    waiting = {backfill.job_id for backfill in running if backfill.restored}
    found = []
    for job in load_jobs(conn, cache, ids).values():
        protection = find_protection(reader, restore, job)
        protected, others = _count_work(conn, restore, job, protection, now)
        if protection.triggered:
            protected += len(reader.list_entries(job))
        if protected or others or job.id in waiting:
            found.append(AffectedJob(job.namespace, job.name, protected, job.id in waiting))
    return found, ids[-1] if ids else None


def _count_work(
    conn: Connection, restore: Restore, job: Job, protection: Protection, now: Millis
) -> tuple[int, int]:
    """Count the runs and scheduled times that a release would list, and those that it would not."""
    run, due = executions.c, 0
    with suppress(ValueError):  # An unknown time zone must not fail the preview.
        first = find_first_lost_time(conn, job, now)
        due = job.spec.schedule.count(first, now + 1) if first and first <= now else 0
    counts = [(due, protection.scheduled)]
    old = select(run.trigger, func.count()).where(
        run.job_id == job.id, text(LIVE), run.fire_time < restore.restored_at
    )
    counts += (
        (count, protection.covers(job, TriggerKind(trigger)))
        for trigger, count in conn.execute(old.group_by(run.trigger))
    )
    protected = sum(count for count, is_protected in counts if is_protected)
    return protected, sum(count for count, _ in counts) - protected
