"""Finding the jobs that a restore affects, and counting their work for the preview."""

from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from sqlalchemy import Connection, Select, func, or_, select, text

from tocsin.domain.executions.model import TriggerKind
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus, Track
from tocsin.domain.restores.model import LOOK_AHEAD, AffectedJob, Restore, UpcomingJob
from tocsin.domain.restores.review import find_protection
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
    reader.preload_trigger_urls(ids)
    runs, found = _count_old_runs(conn, restore, ids), []
    for job in load_jobs(conn, cache, ids).values():
        protection = find_protection(reader, restore, job)
        counts = [(_count_lost_times(conn, job, now), protection.scheduled)]
        counts += ((count, protection.covers(job, trigger)) for trigger, count in runs[job.id])
        if protection.triggered:
            counts.append((len(reader.list_entries(job)), True))
        if job.id in waiting or any(count for count, _ in counts):
            periods = sum(count for count, is_protected in counts if is_protected)
            found.append(AffectedJob(job.namespace, job.name, periods, job.id in waiting))
    return found, ids[-1] if ids else None


def list_upcoming_jobs(
    conn: Connection, cache: JobCache, restore: Restore, after: str, now: Millis
) -> tuple[list[UpcomingJob], str | None]:
    """Implement ``RestoreStore.list_upcoming_jobs``."""
    until, reader = now + LOOK_AHEAD, SqlPeriodReader(conn, cache, now)
    ids, found = list_candidates(conn, restore, after, until), []
    reader.preload_trigger_urls(ids)
    for job in load_jobs(conn, cache, ids).values():
        is_protected = find_protection(reader, restore, job).scheduled
        # A one-off job is protected only once it is due, but is the likeliest to be cancelled.
        if is_protected or (job.spec.schedule.is_once and job.spec.track is not Track.LATEST):
            with suppress(ValueError):  # An unknown time zone must not fail the preview.
                first, runs = _count_upcoming_times(conn, job, now, until)
                if first and runs:
                    found.append(
                        UpcomingJob(not is_protected, first, job.namespace, job.name, runs)
                    )
    return found, ids[-1] if ids else None


def _count_upcoming_times(
    conn: Connection, job: Job, now: Millis, until: Millis
) -> tuple[Millis | None, int]:
    """Return a job's next scheduled time that will run, and how many do up to ``until``."""
    schedule, first = job.spec.schedule, find_first_lost_time(conn, job, until)
    if first and first <= now:
        first = schedule.next_after(now)
    if first and first == job.skipped_fire_at:
        first = schedule.next_after(first)
    return first, schedule.count(first, until + 1) if first and first <= until else 0


def _count_lost_times(conn: Connection, job: Job, now: Millis) -> int:
    try:
        first = find_first_lost_time(conn, job, now)
        return job.spec.schedule.count(first, now + 1) if first and first <= now else 0
    except ValueError:  # An unknown time zone must not fail the preview.
        return 0


def _count_old_runs(
    conn: Connection, restore: Restore, ids: Sequence[str]
) -> defaultdict[str, list[tuple[TriggerKind, int]]]:
    """Count the unfinished runs from before the restore, by job id and origin."""
    run, counts = executions.c, defaultdict(list)
    old = select(run.job_id, run.trigger, func.count()).where(
        run.job_id.in_(ids), text(LIVE), run.fire_time < restore.restored_at
    )
    for job_id, trigger, count in conn.execute(old.group_by(run.job_id, run.trigger)):
        counts[job_id].append((TriggerKind(trigger), count))
    return counts
