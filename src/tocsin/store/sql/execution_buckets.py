"""Execution counts per job and time bucket, at bounded cost."""

from collections.abc import Sequence

from sqlalchemy import (
    BigInteger,
    ColumnElement,
    Connection,
    ScalarSelect,
    Select,
    column,
    func,
    literal_column,
    select,
    text,
    true,
    values,
)

from tocsin.domain.execution import State
from tocsin.domain.instant import Millis
from tocsin.store.port import BucketCount
from tocsin.store.sql.execution_list import index_for_state
from tocsin.store.sql.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.tables import executions, jobs


def jobs_with_executions(
    conn: Connection,
    job_ids: Sequence[str],
    *,
    since: Millis,
    until: Millis,
    state: State | None = None,
) -> set[str]:
    """Return the jobs that have an execution in a time range."""
    table = executions.c
    within = [table.id >= min_id_at_time(since), table.id < min_id_at_time(until)]
    query = select(jobs.c.id).where(_oldest_id_query(within, state).is_not(None))
    parts = sorted_chunks(job_ids)
    return {one for part in parts for one in conn.scalars(query.where(jobs.c.id.in_(part)))}


def count_by_bucket(
    conn: Connection,
    job_ids: Sequence[str],
    starts: Sequence[Millis],
    *,
    until: Millis,
    limit: int,
    state: State | None = None,
) -> Sequence[BucketCount]:
    """Count executions per job and time bucket, capped at ``limit``."""
    if not job_ids or not starts:
        return []
    edges = [min_id_at_time(start) for start in (*starts, until)]
    steps = (
        values(
            column("start", BigInteger),
            column("first_id", executions.c.id.type),
            column("end_id", executions.c.id.type),
            name="steps",
        )
        .data(list(zip(starts, edges, edges[1:], strict=False)))
        .cte("steps")
    )
    within = [executions.c.id >= steps.c.first_id, executions.c.id < steps.c.end_id]
    some = _restrict_to_job(select(literal_column("1")), within, state).limit(limit)
    count = select(func.count()).select_from(some.correlate(jobs, steps).subquery("counted"))
    first = _oldest_id_query(within, state, steps)
    query = select(jobs.c.id, steps.c.start, count.scalar_subquery(), first)
    query = query.select_from(jobs.join(steps, true()))
    return [
        BucketCount(job_id=row[0], start=row[1], count=row[2], first_id=row[3])
        for part in sorted_chunks(job_ids)
        for row in conn.execute(query.where(jobs.c.id.in_(part), first.is_not(None)))
    ]


def _oldest_id_query(
    within: Sequence[ColumnElement[bool]], state: State | None, *around: object
) -> ScalarSelect[str]:
    """Build a subquery for the id of a job's oldest matching execution.

    This replaces ``EXISTS``, for which PostgreSQL may scan all executions.
    """
    oldest = (
        _restrict_to_job(select(executions.c.id), within, state).order_by(executions.c.id).limit(1)
    )
    return oldest.correlate(jobs, *around).scalar_subquery()  # type: ignore[arg-type]


def _restrict_to_job(
    found: Select[tuple[str]], within: Sequence[ColumnElement[bool]], state: State | None
) -> Select[tuple[str]]:
    """Restrict a query to one job's executions in an id range, with an index hint."""
    found = found.select_from(executions).where(executions.c.job_id == jobs.c.id, *within)
    index = "executions_job"
    if state is not None:
        found = found.where(executions.c.state == state.value)
        condition, by_state = index_for_state(state, with_job=True)
        if condition is not None:
            found, index = found.where(text(condition)), by_state
    return found.with_hint(executions, f"INDEXED BY {index}", "sqlite")
