"""Storing the parameters and windows of runs, and where each job's next window begins.

A job is *covered* up to that time, because its runs have succeeded or must not be repeated.
"""

from collections.abc import Container, Iterable, Sequence

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, delete, select, update

from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind
from tocsin.domain.executions.run_context import NO_CONTEXT, context_to_text, update_context
from tocsin.domain.executions.since_windows import (
    bind_context,
    find_window,
    first_window_start,
    is_late,
)
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobSpec
from tocsin.domain.periods.marking import move_window_start
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Period, has_unknown_outcome
from tocsin.domain.periods.windows import (
    bind_covered_periods,
    find_first_start,
    find_late_start,
    is_overtaken,
)
from tocsin.store.port import Claim
from tocsin.store.sql.common.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.common.row_batches import update_rows
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import insert_new_rows
from tocsin.store.sql.executions.missing_history import load_successes_since
from tocsin.store.sql.executions.period_runs import load_runs
from tocsin.store.sql.executions.tables import executions, job_windows
from tocsin.store.sql.executions.unfinished import write_cancellations
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.jobs.tables import health
from tocsin.store.sql.periods.evidence import load_periods
from tocsin.store.sql.periods.reader import read_periods_in

_covered, _run = job_windows.c.covered_until, executions.c

# These statements are built once, because building them takes longer than running them.
_COVERED = select(job_windows).where(job_windows.c.job_id.in_(bindparam("ids", expanding=True)))
_LAST_SUCCESS = (
    select(_run.fire_time)
    .where(
        _run.job_id == bindparam("job"),
        _run.id < bindparam("before"),
        _run.state == State.SUCCEEDED.value,
        _run.trigger == TriggerKind.SCHEDULE.value,
    )
    .order_by(_run.id.desc())
    .limit(1)
)
_HAS_RESULT = select(health.c.job_id).where(health.c.job_id == bindparam("job"))
_ADVANCE = (
    update(job_windows)
    .where(
        job_windows.c.job_id == bindparam("job"),
        _covered >= bindparam("since"),
        _covered < bindparam("until"),
    )
    .values(covered_until=bindparam("until"))
)


def find_windowed(candidates: Iterable[Job]) -> list[str]:
    """Return the ids of the jobs whose runs have windows."""
    return [job.id for job in candidates if job.spec.target.uses_since]


def bind_claims(
    tx: Transaction, claims: list[Claim], windowed_ids: Container[str], now: Millis
) -> tuple[list[Claim], list[Execution]]:
    """Store the parameters and windows of executions that were just claimed.

    Returns the remaining claims, and the runs that were cancelled instead because another call did
    their period, or may have, while they waited.
    """
    windowed = {
        claim.job.id: (claim.job, claim.execution.fire_time)
        for claim in claims
        if claim.job.id in windowed_ids
    }
    if not windowed and not any(claim.job.spec.params for claim in claims):
        return claims, []
    conn, reader = tx.conn, read_periods_in(tx, now)
    covered = _load_covered(conn, reader, windowed)
    bound, rows, overtaken = [], [], []
    for claim in claims:
        run = bind_context(claim.execution, claim.job, covered.get(claim.job.id))
        is_new = claim.job.id in covered and (claim.execution.context or NO_CONTEXT).since is None
        if is_new and is_late(run) and covered[claim.job.id] >= run.logical_time:
            period = _load_period_without(conn, reader, run, claim.job)
            if is_overtaken(run, period):
                overtaken.append(replace(claim.execution, owner=None))
                continue
            since = find_late_start(reader, claim.job, run, period)
            run = replace(run, context=update_context(run.context, since=since))
        if claim.job.spec.after:
            run = bind_covered_periods(reader, run, claim.job)
        bound.append(Claim(execution=run, job=claim.job))
        if run is not claim.execution:
            rows.append({"id": run.id, "context": context_to_text(run.context)})
    update_rows(conn, executions, rows)
    return bound, write_cancellations(conn, overtaken, Reason.SUPERSEDED, now) if overtaken else []


def _load_period_without(
    conn: Connection, reader: PeriodReader, run: Execution, job: Job
) -> Period:
    """Load a claimed run's period as it would be without unfinished runs."""
    key = reader.find_periods_of(job, [run])[run.id]
    ended = [other for other in load_runs(conn, job.id, [key]) if not other.live]
    return load_periods(
        conn,
        job,
        [key],
        ended,
        for_children=False,
        list_unstarted=lambda _: [],
        is_tracked=lambda *_: False,  # The window of a later run makes up for a dropped one.
        upgraded_at=reader.upgraded_at,
        now=reader.now,
    )[key]


def begin_windows(tx: Transaction, job_ids: Sequence[str], now: Millis) -> None:
    """Store where the first windows of jobs begin, so that a later schedule does not move that."""
    jobs = load_jobs(tx.conn, tx.cache, job_ids)
    wanted = {job_id: (jobs[job_id], now) for job_id in find_windowed(jobs.values())}
    _load_covered(tx.conn, read_periods_in(tx, now), wanted)


def revise_windows(conn: Connection, job: Job, old: JobSpec, now: Millis) -> None:
    """Apply an edit: reset the windows if ``{{ since }}`` is added."""
    if job.spec.target.uses_since and not old.target.uses_since:
        conn.execute(delete(job_windows).where(job_windows.c.job_id == job.id))
    elif old.target.uses_since and not job.spec.target.uses_since:
        # The job no longer uses `{{ since }}`, but keeps a row here. That tells readers of its
        # periods to look for windows in its history.
        insert_new_rows(conn, job_windows, [{"job_id": job.id, "covered_until": now}])


def move_window_past(tx: Transaction, job: Job, marked: Sequence[Period], now: Millis) -> None:
    """Begin a job's next window after marked periods; raises ``Conflict`` if that leaves a gap."""
    reader = read_periods_in(tx, now)
    start = _load_covered(tx.conn, reader, {job.id: (job, marked[0].key.time)})[job.id]
    end = move_window_start(reader, job, start, marked)
    tx.conn.execute(_ADVANCE, {"job": job.id, "since": start, "until": end})


def begin_window_at(tx: Transaction, job: Job, time: Millis, now: Millis) -> None:
    """Keep a job's next window from including any time up to ``time``."""
    start = _load_covered(tx.conn, read_periods_in(tx, now), {job.id: (job, time)})[job.id]
    tx.conn.execute(_ADVANCE, {"job": job.id, "since": start, "until": time})


def _load_covered(
    conn: Connection, reader: PeriodReader, wanted: dict[str, tuple[Job, Millis]]
) -> dict[str, Millis]:
    """Return, by job id, the time at which each job's next window begins.

    If a job has none stored yet, it is computed from the history before the time in ``wanted``, and
    stored.
    """
    covered: dict[str, Millis] = {
        row.job_id: row.covered_until
        for ids in sorted_chunks(wanted)
        for row in conn.execute(_COVERED, {"ids": ids})
    }
    new = sorted(wanted.keys() - covered.keys())
    for job_id in new:
        job, before = wanted[job_id]
        last = conn.scalar(_LAST_SUCCESS, {"job": job_id, "before": min_id_at_time(before)})
        if last is None:
            has_run = conn.scalar(_HAS_RESULT, {"job": job_id}) is not None
            last = first_window_start(job, load_successes_since(conn, job_id), has_run)
        covered[job_id] = find_first_start(reader, job, last, before)
    insert_new_rows(
        conn, job_windows, [{"job_id": job_id, "covered_until": covered[job_id]} for job_id in new]
    )
    return covered


def advance_windows(tx: Transaction, results: Sequence[Execution]) -> None:
    """Move each job's covered time to the end of the windows that succeeded or are uncertain.

    A window that begins after the covered time does not move it, because that would leave a gap.
    """
    found = [
        (run, window) for run in results if run.context is not None and (window := find_window(run))
    ]
    if not found:
        return
    unsuccessful = {run.job_id for run, _ in found if run.state is not State.SUCCEEDED}
    jobs = load_jobs(tx.conn, tx.cache, unsuccessful) if unsuccessful else {}
    windows = sorted(
        (run.job_id, *window)
        for run, window in found
        if run.state is State.SUCCEEDED
        or (run.job_id in jobs and has_unknown_outcome(jobs[run.job_id], run))
    )
    if windows:
        tx.conn.execute(_ADVANCE, [{"job": job, "since": a, "until": b} for job, a, b in windows])
