"""Loading deferred attempts with their executions and jobs, and storing changes to them."""

from collections.abc import Sequence

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, select

from tocsin.domain.deferred import attempts as deferred
from tocsin.domain.deferred.attempts import DeferredRun, Phase
from tocsin.domain.executions.model import State, TriggerKind
from tocsin.domain.instant import Millis
from tocsin.store.port.deferred import (
    RunTransition,
    RunUpdate,
)
from tocsin.store.sql.alerts.signals import add_signals
from tocsin.store.sql.common.ids import is_id
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.rows import execution_from_row
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.deferred.rows import (
    decode_attempt,
    load_attempt,
    write_attempt,
)
from tocsin.store.sql.executions.claimed_executions import load_jobs_for_rows
from tocsin.store.sql.executions.output import append_output
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.executions.unfinished import (
    open_queued_runs,
    write_attempts,
    write_execution_states,
)
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.results.finished_runs import record_outcomes

_WITH_VERSION = select(executions, jobs.c.version).select_from(
    executions.outerjoin(jobs, jobs.c.id == executions.c.job_id)
)
_EXECUTION = _WITH_VERSION.where(executions.c.id == bindparam("of"))
_LOCKED_EXECUTION = _EXECUTION.with_for_update(of=executions)


def update_run(
    tx: Transaction, execution_id: str, number: int, *, decide: RunTransition, now: Millis
) -> RunUpdate | None:
    """Lock a deferred attempt and store what ``decide`` returns, in the caller's transaction."""
    run = load_run(tx.conn, tx.statements, tx.cache, execution_id, number, lock=True)
    if run is None:
        return None
    return write_runs(tx, [(run, decide(end_if_superseded(run)))], now)[0]


def load_runs(
    conn: Connection, statements: Statements, cache: JobCache, encoded: Sequence[str]
) -> list[DeferredRun]:
    """Decode attempts and load their executions and jobs; omit attempts no longer awaited."""
    attempts = [decode_attempt(data) for data in encoded]
    if not attempts:
        return []
    ids = [attempt.execution_id for attempt in attempts]
    rows = conn.execute(_WITH_VERSION.where(executions.c.id.in_(ids))).all()
    definitions = load_jobs_for_rows(conn, statements, cache, rows)
    by_id = {row.id: execution_from_row(row) for row in rows}
    runs = (
        DeferredRun(
            attempt=attempt,
            execution=by_id[attempt.execution_id],
            job=definitions.get(attempt.job_id),
        )
        for attempt in attempts
        if attempt.execution_id in by_id
    )
    return [run for run in runs if end_if_superseded(run) is run]


def load_run(
    conn: Connection,
    statements: Statements,
    cache: JobCache,
    execution_id: str,
    number: int,
    *,
    lock: bool,
) -> DeferredRun | None:
    """Return a deferred attempt with its execution and job, optionally locking the execution."""
    if not is_id(execution_id):
        return None
    row = conn.execute(_LOCKED_EXECUTION if lock else _EXECUTION, {"of": execution_id}).first()
    attempt = None if row is None else load_attempt(conn, execution_id, number)
    if row is None or attempt is None:
        return None
    job = load_jobs_for_rows(conn, statements, cache, [row]).get(attempt.job_id)
    return DeferredRun(attempt=attempt, execution=execution_from_row(row), job=job)


def end_if_superseded(run: DeferredRun) -> DeferredRun:
    """Return the run with its attempt marked as ended, if the execution no longer waits for it.

    An older version may have cancelled an execution without updating its deferred attempt.
    """
    execution = run.execution
    if execution.deferred and run.attempt.number == len(execution.attempts) + 1:
        return run
    return deferred.update_attempt(run, phase=Phase.ENDED)


def write_runs(
    tx: Transaction, changes: Sequence[tuple[DeferredRun, DeferredRun]], now: Millis
) -> list[RunUpdate]:
    """Store the changes in (before, after) pairs of deferred runs, and record those that ended."""
    write_attempt(tx.conn, *(new.attempt for old, new in changes if new.attempt != old.attempt))
    updates = []
    for before, after in changes:
        execution = after.execution
        if execution != before.execution:
            write_execution_states(tx.conn, [execution])
            write_attempts(tx.conn, execution)
        for new in after.output:
            append_output(tx.conn, execution.id, after.attempt.number, new)
        if execution.trigger is not TriggerKind.BACKFILL:
            add_signals(tx, after.signals, now=now)
        changed = [] if execution.state is before.execution.state else [execution]
        updates.append(RunUpdate(run=replace(after, signals=(), output=()), changed=changed))
    finished_jobs = (
        update.run.job for update in updates if update.changed and not update.run.execution.live
    )
    for job_id in {job.id for job in finished_jobs if job and job.spec.target.overlaps_per_worker}:
        open_queued_runs(tx.conn, tx.statements, job_id)
    ended = [execution for update in updates for execution in update.changed]
    # A deferred run is skipped only because another run of its job takes its place. Pass its job as
    # `running`, so that a skip that is recorded as a misfire raises no alert about a missed run.
    running = {execution.job_id for execution in ended if execution.state is State.SKIPPED}
    record_outcomes(tx, ended, running=running, limits=tx.cache.limits, now=now)
    return updates
