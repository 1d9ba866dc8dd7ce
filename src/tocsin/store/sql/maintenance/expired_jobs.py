"""The search for one-off jobs that have expired."""

from sqlalchemy import Connection, or_, select

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.schedule.kinds import At
from tocsin.store.sql.alerts.signals import find_alerting_subjects
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.jobs.columns import STATUS
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.periods.entries import find_jobs_with_entries

_FINISHED = {JobStatus.COMPLETED.value, JobStatus.CANCELLED.value}


def find_finished_jobs(
    conn: Connection,
    statements: Statements,
    cache: JobCache,
    *,
    before: Millis,
    after: str | None,
    limit: int,
) -> tuple[list[Job], str | None]:
    """Implement ``JobStore.find_finished_jobs``.

    Walks all jobs, because an index would cost a write for each new one-off job.
    """
    page = select(jobs.c.id, jobs.c.kind, jobs.c.updated_at, STATUS).order_by(jobs.c.id)
    if after is not None:
        page = page.where(jobs.c.id > after)
    rows = conn.execute(page.limit(limit)).all()
    cursor = rows[-1].id if len(rows) == limit else None
    ids = {
        row.id
        for row in rows
        if row.kind == At.name and row.status in _FINISHED and row.updated_at < before
    }
    if not ids:
        return [], cursor
    recent = or_(executions.c.finished_at.is_(None), executions.c.finished_at >= before)
    active = select(executions.c.job_id).where(executions.c.job_id.in_(ids), recent)
    ids -= {*conn.scalars(active), *find_alerting_subjects(conn, ids)}
    ids -= find_jobs_with_entries(conn, ids)
    found = cache.decode_rows(statements.load_jobs(conn, sorted(ids)))
    # The execution may be gone with the history, so the fire time counts too.
    return [
        job
        for job in found.values()
        if job.status is JobStatus.CANCELLED or not job.spec.schedule.preview(before - 1, 1)
    ], cursor
