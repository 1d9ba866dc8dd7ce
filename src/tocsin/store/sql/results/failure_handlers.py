"""Triggering the failure handlers of runs, in the transaction that stores their failure."""

from collections.abc import Sequence

from sqlalchemy import Connection, bindparam, select, update

from tocsin.domain.dependencies.failure_handlers import plan_handler_run
from tocsin.domain.dependencies.waits import is_handler_trigger
from tocsin.domain.executions.model import Execution, Reason, State
from tocsin.domain.executions.run_context import (
    NO_CONTEXT,
    RunContext,
    context_from_text,
    context_to_text,
    update_context,
)
from tocsin.domain.instant import Millis
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.handler_links import find_handler_ids
from tocsin.store.sql.dependencies.work import note_waiting_run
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
    handlers = load_jobs(conn, tx.cache, filter(None, handler_ids.values()))
    started = []
    for run in failed:
        if run.job_id not in handler_ids or not _needs_handler(conn, run):
            continue
        at = max(now, run.finished_at or 0)
        planned = plan_handler_run(run, handlers.get(handler_ids[run.job_id] or ""), at)
        if isinstance(planned, Reason):
            _note(conn, run.id, handler_skipped=planned.value)
            continue
        _note(conn, run.id, handler_run=planned.id)
        started.append(planned)
        if planned.live:
            note_waiting_run(tx, planned, at)
    if started:
        tx.statements.insert_executions(conn, started)
    return [run for run in started if not run.live]


def _needs_handler(conn: Connection, failed: Execution) -> bool:
    """Whether a run has not triggered its handler yet, and does not stem from a handler's run."""
    own = _load_context(conn, failed.id)
    if own.handles or own.handler_run or own.handler_skipped:
        return False
    return not (own.trigger_id and _load_context(conn, own.trigger_id).handles)


def _load_context(conn: Connection, run_id: str) -> RunContext:
    stored = conn.scalar(_CONTEXT, {"run": run_id})
    return context_from_text(stored) if stored else NO_CONTEXT


def _note(conn: Connection, failed_id: str, **values: str) -> None:
    context = update_context(_load_context(conn, failed_id), **values)
    conn.execute(_SET_CONTEXT, {"run": failed_id, "text": context_to_text(context)})
