"""Applying a pause or an edit to the executions of a job that have not started."""

from collections.abc import Sequence

from sqlalchemy import Connection, bindparam, delete, or_, select, text, update

from tocsin.domain.claims.misfire_and_overlap import LiveCounts
from tocsin.domain.deferred.attempts import Phase
from tocsin.domain.executions.job_changes import affects_waiting, revise_waiting
from tocsin.domain.executions.model import Execution, Reason, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobSpec
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.rows import execution_from_row
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.deferred.rows import load_attempt
from tocsin.store.sql.deferred.tables import deferred_attempts
from tocsin.store.sql.executions.tables import LIVE, executions
from tocsin.store.sql.executions.unfinished import write_cancellations, write_execution_states
from tocsin.store.sql.pools.entries import delete_entries

# Prebuilt: building these statements takes longer than running them.
_UNOWNED = (
    select(executions)
    .where(
        executions.c.job_id == bindparam("job_id"),
        text(LIVE),
        or_(executions.c.state == State.PENDING.value, executions.c.owner.is_(None)),
    )
    .order_by(executions.c.id)
    .with_for_update()
)
_WITHDRAW = delete(deferred_attempts).where(
    deferred_attempts.c.execution_id == bindparam("of"),
    deferred_attempts.c.number == bindparam("attempt"),
)


def cancel_waiting_executions(
    conn: Connection, job_id: str, reason: Reason, now: Millis
) -> Sequence[Execution]:
    """Cancel a job's pending executions, and those that no worker has accepted yet."""
    return write_cancellations(conn, lock_waiting_executions(conn, job_id), reason, now)


def revise_waiting_executions(
    conn: Connection, statements: Statements, job: Job, old: JobSpec, now: Millis
) -> Sequence[Execution]:
    """Apply an edit to a job's waiting executions, and return those that it ended."""
    if not affects_waiting(old, job.spec):
        return ()
    # Otherwise a concurrent hand-over could start to wait under the old definition.
    statements.lock_unfinished(conn, [job.id])
    waiting = {one.id: one for one in lock_waiting_executions(conn, job.id)}
    if not waiting:
        return ()
    live = statements.count_unfinished(conn, [job.id]).get(job.id, LiveCounts())
    running = live.running + live.queued - sum(not one.awaits_parents for one in waiting.values())
    changed = revise_waiting(old, job, list(waiting.values()), running=running, now=now)
    write_execution_states(conn, changed)
    for ids in sorted_chunks(one.id for one in changed if one.live and one.exact):
        conn.execute(update(executions).where(executions.c.id.in_(ids)).values(exact=True))
    delete_entries(conn, [one.id for one in changed if not (one.waits_for_pool or one.deferred)])
    for one in changed:
        if waiting[one.id].deferred and not one.deferred:
            conn.execute(_WITHDRAW, {"of": one.id, "attempt": len(one.attempts) + 1})
    return [one for one in changed if not one.live]


def lock_waiting_executions(conn: Connection, job_id: str) -> list[Execution]:
    """Lock and return a job's pending executions, and those that no worker has accepted yet."""
    rows = conn.execute(_UNOWNED, {"job_id": job_id}).all()
    return [one for one in map(execution_from_row, rows) if not _has_started(conn, one)]


def _has_started(conn: Connection, execution: Execution) -> bool:
    if not execution.deferred:
        return False
    attempt = load_attempt(conn, execution.id, len(execution.attempts) + 1)
    return attempt is None or attempt.phase is not Phase.WAITING
