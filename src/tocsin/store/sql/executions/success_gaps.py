"""Long ranges of a job's history without a success, which searches for successes skip.

An index of successes would cost a write for each fire. Instead, the periodic visit to all jobs
searches for the last success of those that keep failing or skipping, and stores where none is.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from sqlalchemy import Connection, bindparam, case, select, text, update

from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import HOUR, Millis
from tocsin.store.port import ExecutionQuery
from tocsin.store.sql.common import scans
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import FIRST_ID, LAST_ID, min_id_at_time, sorted_chunks
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.executions.listing import scan_state
from tocsin.store.sql.executions.tables import LIVE, UNSUCCESSFUL, executions, success_gaps
from tocsin.store.sql.jobs.tables import jobs, timers

LATE_SUCCESS: Millis = HOUR // 2
"""A run that succeeds this long after its fire time may be in a gap."""

MIN_AGE: Millis = 2 * LATE_SUCCESS
"""Gaps end this long ago, so that a punctual run is in none, even if the nodes' clocks differ."""

_run, _gap = executions.c, success_gaps.c
_of_job = select(_run.state).where(_run.job_id == jobs.c.id).limit(1)
_unsuccessful = _of_job.where(text(UNSUCCESSFUL)).order_by(_run.state, _run.id)
_newest = _of_job.where(_run.id < bindparam("before")).order_by(_run.id.desc())
_OFTEN_UNSUCCESSFUL = select(jobs.c.id, jobs.c.namespace).where(
    jobs.c.id >= bindparam("start"),
    jobs.c.id < bindparam("end"),
    # Cheapest first.
    case(
        (_unsuccessful.scalar_subquery().is_(None), None),
        (_newest.scalar_subquery() == State.SUCCEEDED.value, None),
        else_=_unsuccessful.offset(bindparam("many")).scalar_subquery(),
    ).is_not(None),
)
_UNFINISHED = (
    select(_run.id)
    .where(_run.job_id == bindparam("of"), _run.id < bindparam("before"), text(LIVE))
    .with_hint(executions, "INDEXED BY executions_live", "sqlite")
)
_TRY_LOCK = select(_run.id).where(in_ids(_run.id), text(LIVE)).with_for_update(skip_locked=True)
_NEXT_FIRE = select(timers.c.fire_at).where(timers.c.job_id == bindparam("of"))
_JOBS_WITH_GAP = select(_gap.job_id).where(in_ids(_gap.job_id))


class Gap(NamedTuple):
    """A row of ``success_gaps``, and the ids of the runs before its end that may still succeed."""

    job_id: str
    after_id: str
    before_id: str
    unfinished: Sequence[str]


def list_gap_candidates(
    conn: Connection, *, now: Millis, start: str | None, end: str | None
) -> Sequence[Any]:
    """Return the id and namespace of the jobs, in a range of ids, that may have a new gap."""
    bounds = {"start": start or FIRST_ID, "end": end or LAST_ID}
    limits = {"before": min_id_at_time(now - MIN_AGE), "many": scans.SCAN_LIMIT - 1}
    return conn.execute(_OFTEN_UNSUCCESSFUL, {**bounds, **limits}).all()


def find_gap(conn: Connection, *, job: Any, now: Millis) -> Gap | None:
    """Return the range since a job's last success, if that is longer than one scan."""
    # An overdue fire time could be claimed and succeed before the gap is stored.
    unclaimed = conn.scalar(_NEXT_FIRE, {"of": job.id}) or now
    before = min_id_at_time(min(now - MIN_AGE, unclaimed))
    query = ExecutionQuery(namespace=job.namespace, job_id=job.id, limit=0, cursor=(before,))
    scan = scan_state(conn, query, State.SUCCEEDED)
    if not scan.end:
        return None
    while scan.end:
        scan = scan_state(conn, replace(query, cursor=(scan.end,)), State.SUCCEEDED)
    unfinished = conn.scalars(_UNFINISHED, {"of": job.id, "before": before}).all()
    return Gap(job.id, scan.rows[0][0] if scan.rows else FIRST_ID, before, unfinished)


def store_gap(conn: Connection, *, gap: Gap) -> None:
    """Store a gap, unless one of its runs has ended since it was found, or may be ending."""
    row = gap._asdict()
    for ids in sorted_chunks(row.pop("unfinished")):
        if len(conn.scalars(_TRY_LOCK, {"ids": ids}).all()) < len(ids):
            return
    upsert_rows(conn, success_gaps, [row])


def shorten_gaps(conn: Connection, ended: Sequence[Execution], now: Millis) -> None:
    """Make a gap begin after a run in it that has succeeded; ``now`` is 0 if they just ended."""
    late = [
        execution
        for execution in ended
        if (now or execution.finished_at or 0) - execution.fire_time > LATE_SUCCESS
        and execution.state is State.SUCCEEDED
    ]
    with_gap = {
        job_id
        for ids in sorted_chunks(execution.job_id for execution in late)
        for job_id in conn.scalars(_JOBS_WITH_GAP, {"ids": ids})
    }
    for job_id, run_id in sorted(
        (execution.job_id, execution.id) for execution in late if execution.job_id in with_gap
    ):
        around = (_gap.job_id == job_id, _gap.after_id < run_id, _gap.before_id > run_id)
        conn.execute(update(success_gaps).where(*around).values(after_id=run_id))
