"""Jobs that have no fire time left, but whose last run has not ended.

Rows and counters have them as completed. Users see them as active: see ``JobView.status``.
"""

from collections.abc import Mapping
from typing import Any

from sqlalchemy import ColumnElement, Connection, and_, case, func, select, text

from tocsin.domain.executions.model import TriggerKind
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.sql.executions.tables import LIVE, executions
from tocsin.store.sql.jobs.columns import STATUS
from tocsin.store.sql.jobs.tables import jobs

_ACTIVE, _COMPLETED = JobStatus.ACTIVE, JobStatus.COMPLETED

WITH_UNFINISHED_RUN = select(executions.c.job_id).where(text(LIVE))
_SCHEDULED = WITH_UNFINISHED_RUN.where(executions.c.trigger == TriggerKind.SCHEDULE.value)
_run = _SCHEDULED.where(executions.c.job_id == jobs.c.id).limit(1).correlate(jobs)

SHOWN_STATUS: ColumnElement[Any] = case(
    (and_(STATUS.in_([_COMPLETED.value]), jobs.c.id.in_(_SCHEDULED)), _ACTIVE.value), else_=STATUS
)
"""A job's status as users see it."""


def count_finishing_jobs(
    conn: Connection, stored: Mapping[JobStatus, int], namespace: str | None
) -> int:
    """Count these jobs in one namespace or all, given the stored counts by status."""
    if not stored.get(_COMPLETED):
        return 0
    # Subqueries instead of joins, so that the cost follows the number of unfinished executions.
    busy = WITH_UNFINISHED_RUN.distinct().subquery("busy")
    job = select(case((STATUS.in_([_COMPLETED.value]), _run.scalar_subquery())))
    job = job.where(jobs.c.id == busy.c.job_id).correlate(busy)
    if namespace is not None:
        job = job.where(jobs.c.namespace == namespace)
    return conn.execute(select(func.count(job.scalar_subquery())).select_from(busy)).scalar_one()


def count_as_active(stored: Mapping[JobStatus, int], finishing: int) -> dict[JobStatus, int]:
    """Return the counts by status that users see."""
    counts = dict(stored)
    counts[_ACTIVE] = counts.get(_ACTIVE, 0) + finishing
    counts[_COMPLETED] = counts.get(_COMPLETED, 0) - finishing
    return {status: count for status, count in counts.items() if count > 0}
