"""Triggering the failure handlers of runs, in the transaction that stores their failure."""

from collections.abc import Sequence

from sqlalchemy import Connection, bindparam, select, update

from tocsin.domain.dependencies.failure_handlers import (
    Failure,
    has_doubtful_call,
    may_roll_back,
    plan_handler_run,
)
from tocsin.domain.dependencies.waits import is_handler_trigger
from tocsin.domain.executions.model import ErrorKind, Execution, Reason, State
from tocsin.domain.executions.run_context import (
    NO_CONTEXT,
    RunContext,
    context_from_text,
    context_to_text,
    update_context,
)
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import DeliveryMode, Job
from tocsin.domain.targets.description import find_last_line
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.handler_links import find_handler_ids
from tocsin.store.sql.dependencies.work import note_waiting_run
from tocsin.store.sql.executions.descriptions import AttemptDescriber
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.jobs.streaming import load_jobs

_CONTEXT = select(executions.c.context).where(executions.c.id == bindparam("run"))
_SET_CONTEXT = (
    update(executions).where(executions.c.id == bindparam("run")).values(context=bindparam("text"))
)


def trigger_handlers(tx: Transaction, runs: Sequence[Execution], now: Millis) -> list[Execution]:
    """Create a handler's run for each of the failed ``runs``; return those that have ended at once.

    If one of the ``runs`` is a handler's that has ended without a call, its failed run says so.
    """
    conn, failed = tx.conn, []
    for run in runs:
        if run.state is State.FAILED:
            failed.append(run)
        elif not run.live and run.reason and is_handler_trigger(run) and not run.attempts:
            _note(conn, (run.context or NO_CONTEXT).handles or "", handler_skipped=run.reason.value)
    handler_ids = find_handler_ids(conn, (run.job_id for run in failed))
    failed = [run for run in failed if run.job_id in handler_ids and _needs_handler(conn, run)]
    jobs = load_jobs(conn, tx.cache, filter(None, (*handler_ids, *handler_ids.values())))
    describer = AttemptDescriber(conn, tx.cache, failed)
    started = []
    for run in failed:
        at, handler = max(now, run.finished_at or 0), jobs.get(handler_ids[run.job_id] or "")
        wants_error = handler is not None and "failed_error" in handler.spec.params
        failure = Failure(
            run,
            job=jobs.get(run.job_id),
            last_line=_read_last_line(describer, run) if wants_error else None,
            needs_check=_needs_check(run, jobs.get(run.job_id)),
        )
        planned = plan_handler_run(failure, handler, at)
        if isinstance(planned, Reason):
            _note(conn, run.id, handler_skipped=planned.value)
            continue
        rolled_back = handler is not None and may_roll_back(failure, handler)
        _note(conn, run.id, handler_run=planned.id, rolled_back=rolled_back)
        started.append(planned)
        if planned.live:
            note_waiting_run(tx, planned, at)
    if started:
        tx.statements.insert_executions(conn, started)
    return [run for run in started if not run.live]


def _read_last_line(describer: AttemptDescriber, failed: Execution) -> str | None:
    described = describer.describe_latest(failed, with_output=True)
    if described is None or not described.output_is_end:
        return None
    return find_last_line(described.excerpt(), described.cause)


def _needs_check(failed: Execution, job: Job | None) -> bool:
    """Whether a handler could undo work that is done, as in a run that only lacks an output."""
    if failed.attempts and failed.attempts[-1].error_kind is ErrorKind.OUTPUT:
        return True
    never_repeats = job is not None and job.spec.delivery is DeliveryMode.AT_MOST_ONCE
    return never_repeats and has_doubtful_call(failed)


def _needs_handler(conn: Connection, failed: Execution) -> bool:
    """Whether a run has not triggered its handler yet, and does not stem from a handler's run."""
    own = _load_context(conn, failed.id)
    if own.handles or own.handler_run or own.handler_skipped:
        return False
    return not (own.trigger_id and _load_context(conn, own.trigger_id).handles)


def _load_context(conn: Connection, run_id: str) -> RunContext:
    stored = conn.scalar(_CONTEXT, {"run": run_id})
    return context_from_text(stored) if stored else NO_CONTEXT


def _note(conn: Connection, failed_id: str, **values: str | bool) -> None:
    context = update_context(_load_context(conn, failed_id), **values)
    conn.execute(_SET_CONTEXT, {"run": failed_id, "text": context_to_text(context)})
