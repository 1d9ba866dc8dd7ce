"""Applying a pause or an edit to the unfinished executions of a job.

Any number of them can wait, so the transaction of the change reaches only the first. It stores the
``Revision`` for the rest, which further transactions continue under the lock of the job. Until
they have, claims leave the job alone.
"""

from collections.abc import Mapping

import msgspec
import structlog
from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, delete, func, select

from tocsin.domain.executions.job_changes import Revision, revise_waiting
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.store.port.operations import Operation, OperationKind
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.deferred.tables import deferred_attempts
from tocsin.store.sql.executions.descriptions import load_jobs_by_id
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.executions.unfinished import (
    LockedRuns,
    lock_unfinished_executions,
    mark_exact,
    note_early_run,
    write_cancellations,
    write_execution_states,
)
from tocsin.store.sql.executions.waiting import HAS_STARTED, lock_waiting_executions, omit_started
from tocsin.store.sql.jobs.related_rows import HAS_UNFINISHED_RUNS, find_jobs_with
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.operations.rows import (
    find_operation,
    find_operations,
    finish_operation,
    save_operation,
)
from tocsin.store.sql.pools.entries import delete_entries, move_to_pool

log = structlog.stdlib.get_logger("tocsin.store")

MAX_REVISED = 500
"""The size of the executions that one transaction revises: see ``take_rows``."""

MIN_REVISED = 25
"""What each job gets of that, even if the transaction has spent it on others."""

_KIND = OperationKind.JOB_CHANGE

# Prebuilt: building these statements takes longer than running them.
_COUNT_STARTED = select(func.count()).where(
    executions.c.job_id == bindparam("job_id"), *HAS_STARTED
)
_LOCK_JOB = select(jobs.c.id).where(jobs.c.id == bindparam("job_id")).with_for_update()
_WITHDRAW = delete(deferred_attempts).where(
    deferred_attempts.c.execution_id == bindparam("of"),
    deferred_attempts.c.number == bindparam("attempt"),
)


def lock_revised_jobs(tx: Transaction, revisions: Mapping[str, Revision]) -> set[str]:
    """Lock the executions that changes of locked jobs can affect; return the ids of their jobs."""
    if not (ids := [job_id for job_id, revision in revisions.items() if revision.has_effect]):
        return set()
    # Otherwise a concurrent hand-over could start a command after this change, and a failure that
    # is being recorded could open an incident for a deleted job.
    tx.statements.lock_unfinished(tx.conn, ids)
    return find_jobs_with(tx.conn, HAS_UNFINISHED_RUNS, ids)


def begin_revision(tx: Transaction, job: Job, revision: Revision, now: Millis) -> list[Execution]:
    """After ``lock_revised_jobs``, revise a job's first executions; return those that ended."""
    locked = _lock_next(tx, job.id, None)
    if not locked.size:
        return []
    if (earlier := _pop_revision(tx.conn, job.id)) is not None:
        revision = revision.combine(earlier)
    return _take_step(tx, job, revision, locked, now)


def continue_revision(tx: Transaction, job_id: str, now: Millis) -> list[Execution]:
    """Apply a stored revision to the job's next executions; return those that it ended."""
    conn = tx.conn
    conn.execute(_LOCK_JOB, {"job_id": job_id})
    revision = _pop_revision(conn, job_id)
    job = load_jobs_by_id(conn, tx.statements, tx.cache, [job_id]).get(job_id)
    if revision is None or job is None:  # Claims cancel or postpone the runs of such a job.
        return []
    return _take_step(tx, job, revision, _lock_next(tx, job_id, revision.after), now)


def has_revision(conn: Connection, job_id: str) -> bool:
    """Return whether a change of a job has yet to reach some of its executions."""
    return find_operation(conn, _KIND, job_id) is not None


def list_revisions(conn: Connection) -> list[str]:
    """Return the ids of the jobs for which ``has_revision`` is true."""
    return [change.subject for change in find_operations(conn, _KIND)]


def _pop_revision(conn: Connection, job_id: str) -> Revision | None:
    if (stored := find_operation(conn, _KIND, job_id)) is None:
        return None
    finish_operation(conn, stored)
    try:
        return msgspec.json.decode(stored.state, type=Revision)
    except msgspec.DecodeError:
        log.exception("revision.unreadable", job_id=job_id, remedy="check the job's waiting runs")
        return None


def _lock_next(tx: Transaction, job_id: str, after: str | None) -> LockedRuns:
    room = max(MIN_REVISED, MAX_REVISED - tx.revised)
    locked = lock_unfinished_executions(tx.conn, job_id, room, after=after)
    tx.revised += locked.size
    return locked


def _take_step(
    tx: Transaction, job: Job, revision: Revision, locked: LockedRuns, now: Millis
) -> list[Execution]:
    conn, ended = tx.conn, []
    runs = [run for run in locked.runs if run.job_version < revision.version]
    if revision.new_pool:
        runs = move_to_pool(conn, job, runs, now)
    waiting = omit_started(conn, runs)
    if revision.cancel is not None:
        cancelled = [run for run in waiting if run.job_version < revision.cancel_before]
        waiting = [run for run in waiting if run.job_version >= revision.cancel_before]
        ended = write_cancellations(conn, cancelled, revision.cancel, now)
    if revision.edited and waiting:
        changed, revision = _apply_edit(conn, job, revision, waiting, now)
        ended += [run for run in changed if not run.live]
    if locked.more_after is not None:
        state = msgspec.json.encode(replace(revision, after=locked.more_after)).decode()
        save_operation(conn, Operation(_KIND, job.id, job.namespace, state))
    return ended


def _apply_edit(
    conn: Connection, job: Job, revision: Revision, waiting: list[Execution], now: Millis
) -> tuple[list[Execution], Revision]:
    if revision.new_overlap and not revision.ahead.running:
        started = conn.execute(_COUNT_STARTED, {"job_id": job.id}).scalar_one()
        ahead = note_early_run(conn, job, replace(revision.ahead, running=started), now)
        revision = replace(revision, ahead=ahead)
    if revision.newest is not None:
        waiting = lock_waiting_executions(conn, [revision.newest]) + waiting
    changed, revision = revise_waiting(revision, job, waiting, now)
    write_execution_states(conn, changed)
    before = {run.id: run for run in waiting}
    mark_exact(conn, (run.id for run in changed if run.exact and not before[run.id].exact))
    delete_entries(conn, [run.id for run in changed if not (run.waits_for_pool or run.deferred)])
    for run in changed:
        if before[run.id].deferred and not run.deferred:
            conn.execute(_WITHDRAW, {"of": run.id, "attempt": len(run.attempts) + 1})
    return changed, revision
