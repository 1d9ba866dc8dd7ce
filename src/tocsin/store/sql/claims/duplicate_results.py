"""Helpers for recording execution results and detecting duplicates."""

from collections.abc import Sequence

from sqlalchemy import Connection, select

from tocsin.domain.executions.model import Attempt, Execution, State, close_execution
from tocsin.domain.instant import Millis
from tocsin.store.port import CancelCheck
from tocsin.store.sql.common.ids import id_chunks
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.rows import execution_from_row
from tocsin.store.sql.common.statements import ExecutionUpdate, Statements
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.jobs.tables import jobs

# Reading a member from its enum class is slow, so the code for every fire uses this alias.
_PENDING = State.PENDING


def build_execution_update(incarnation: str, result: Execution) -> ExecutionUpdate:
    """Build the conditional update that stores an execution's result.

    The result must have one more attempt than the stored row; a final result may also have the same
    number.
    """
    count = len(result.attempts)
    return ExecutionUpdate(
        incarnation, count - 1, count if result.state.final else count - 1, result
    )


def cancel_forbidden_retries(
    conn: Connection,
    statements: Statements,
    cache: JobCache,
    results: Sequence[Execution],
    *,
    now: Millis,
    cancel_check: CancelCheck,
) -> list[Execution]:
    """Return the results, cancelling each pending retry whose job may no longer run."""
    retries = [result for result in results if result.state is _PENDING]
    if not retries:
        return list(results)
    versions = {
        row.id: row.version
        for part in id_chunks(result.job_id for result in retries)
        for row in conn.execute(select(jobs.c.id, jobs.c.version).where(jobs.c.id.in_(part)))
    }
    current = cache.load(conn, statements, list(versions.items()))
    unreadable = versions.keys() - current.keys()
    after = []
    for result in results:
        if result.state is State.PENDING and result.job_id not in unreadable:
            reason = cancel_check(result, current.get(result.job_id))
            if reason is not None:
                after.append(close_execution(result, State.CANCELLED, reason, now))
                continue
        after.append(result)
    return after


def lock_executions(conn: Connection, ids: Sequence[str]) -> dict[str, Execution]:
    """Lock and return executions by id."""
    locked = select(executions).with_for_update()
    return {
        row.id: execution_from_row(row)
        for part in id_chunks(ids)
        for row in conn.execute(locked.where(executions.c.id.in_(part)))
    }


def is_already_recorded(row: Execution, result: Execution) -> bool:
    """Return whether the row already contains the result's last attempt."""
    return bool(result.attempts) and any(
        _attempt_key(attempt) == _attempt_key(result.attempts[-1]) for attempt in row.attempts
    )


def _attempt_key(attempt: Attempt) -> tuple[int, Millis, str]:
    return attempt.number, attempt.started_at, attempt.node
