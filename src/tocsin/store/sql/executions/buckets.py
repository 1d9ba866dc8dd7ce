"""Execution counts per job and time bucket, at bounded cost."""

from collections.abc import Sequence
from functools import lru_cache
from typing import Any

from sqlalchemy import (
    BigInteger,
    ColumnElement,
    Connection,
    ScalarSelect,
    Select,
    bindparam,
    column,
    func,
    literal,
    literal_column,
    select,
    text,
    true,
    values,
)

from tocsin.domain.executions.model import State
from tocsin.domain.instant import Millis
from tocsin.store.port import BucketCount, BucketSample
from tocsin.store.sql.common.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.executions.listing import index_for_state
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.jobs.tables import jobs

_INDEXED_STATES = [state for state in State if state is not State.SUCCEEDED]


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
    return {job_id for part in parts for job_id in conn.scalars(query.where(jobs.c.id.in_(part)))}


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
    sample = _restrict_to_job(select(literal_column("1")), within, state).limit(limit)
    count = select(func.count()).select_from(sample.correlate(jobs, steps).subquery("counted"))
    first = _oldest_id_query(within, state, steps)
    query = select(jobs.c.id, steps.c.start, count.scalar_subquery(), first)
    query = query.select_from(jobs.join(steps, true()))
    return [
        BucketCount(job_id=row[0], start=row[1], count=row[2], first_id=row[3])
        for part in sorted_chunks(job_ids)
        for row in conn.execute(query.where(jobs.c.id.in_(part), first.is_not(None)))
    ]


def sample_buckets(
    conn: Connection, job_id: str, starts: Sequence[Millis], *, until: Millis, limit: int
) -> Sequence[BucketSample]:
    """Count a job's newest ``limit`` executions in each time bucket by state."""
    if not starts:
        return []
    samples = [BucketSample(counts=dict.fromkeys(State, 0), more=False, failed=False)] * len(starts)
    edges = {f"edge_{number}": min_id_at_time(at) for number, at in enumerate((*starts, until))}
    rows = conn.execute(_samples_query(len(starts)), {"job": job_id, "limit": limit, **edges})
    for number, more, failed, total, skipped_fires, *by_state in rows.all():
        counts = dict.fromkeys(State, 0) | dict(zip(_INDEXED_STATES, by_state, strict=True))
        counts[State.SUCCEEDED] = total - sum(by_state)
        counts[State.SKIPPED] = skipped_fires or 0
        samples[number] = BucketSample(counts=counts, more=more, failed=failed)
    return samples


@lru_cache(maxsize=8)
def _samples_query(buckets: int) -> Select[*tuple[Any, ...]]:
    """Build the query for the buckets that are not empty.

    It counts in the indexes, because each execution of a job is on another page of the table.
    """
    key = executions.c.id
    # SQLAlchemy would compile a statement with ``values()`` again for each call.
    steps = (
        text("VALUES " + ", ".join(f"({n}, :edge_{n}, :edge_{n + 1})" for n in range(buckets)))
        .bindparams(*(bindparam(f"edge_{n}", type_=key.type) for n in range(buckets + 1)))
        .columns(column("column1"), column("column2"), column("column3"))
        .cte("steps")
    )
    within = [key >= steps.c.column2, key < steps.c.column3]
    newest = _restrict_to_job(select(key), within, None).order_by(key.desc()).correlate(jobs, steps)
    is_job = jobs.c.id == bindparam("job")
    filled = (
        select(steps, newest.offset(bindparam("limit")).limit(1).label("uncounted"))
        .join_from(jobs, steps, true())
        .where(is_job, _oldest_id_query(within, None, steps).is_not(None))
        .cte("filled")
        .prefix_with("MATERIALIZED")
    )
    number, start, end, uncounted = filled.c

    def aggregate(value: ColumnElement[Any], state: State | None) -> ScalarSelect[Any]:
        counted = [key > func.coalesce(uncounted, start), key < end]
        found = _restrict_to_job(select(value), counted, state)
        return found.correlate(jobs, filled).scalar_subquery()

    failed = _restrict_to_job(select(key), [key >= start, key < end], State.FAILED)
    query = select(
        number,
        uncounted.is_not(None),
        failed.order_by(key).limit(1).correlate(jobs, filled).scalar_subquery().is_not(None),
        aggregate(func.count(), None),
        aggregate(func.sum(func.coalesce(executions.c.skipped_count, 1)), State.SKIPPED),
        *(aggregate(func.count(), state) for state in _INDEXED_STATES),
    )
    return query.join_from(jobs, filled, true()).where(is_job)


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
    """Restrict a query to one job's executions in an id range, with an index hint.

    A subquery hides the state from the planner. For a state that its statistics lack, PostgreSQL
    might otherwise read the executions of all jobs.
    """
    found = found.select_from(executions).where(executions.c.job_id == jobs.c.id, *within)
    index = "executions_job"
    if state is not None:
        found = found.where(executions.c.state == select(literal(state.value)).scalar_subquery())
        condition, by_state = index_for_state(state, with_job=True)
        if condition is not None:
            found, index = found.where(text(condition)), by_state
    return found.with_hint(executions, f"INDEXED BY {index}", "sqlite")
