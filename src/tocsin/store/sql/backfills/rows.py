"""Reading and writing backfills, also in the transactions that end executions."""

from collections import defaultdict
from collections.abc import Collection, Sequence

from sqlalchemy import Connection, bindparam, select, text, update

from tocsin.domain.backfills.model import Backfill, apply_result, clear_failures
from tocsin.domain.executions.model import Execution, Reason, State
from tocsin.domain.executions.since_windows import window_includes
from tocsin.domain.instant import Millis
from tocsin.domain.periods.state import PeriodState
from tocsin.store.sql.backfills.tables import OPEN, RUNNING, backfills
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.dependencies.tables import job_parents
from tocsin.store.sql.executions.descriptions import load_jobs_by_id
from tocsin.store.sql.periods.reader import read_periods_in

BACKFILL = StructCodec(Backfill)

OPEN_BACKFILLS = (
    select(backfills.c.data)
    .where(text(OPEN))
    .with_hint(backfills, "INDEXED BY backfills_closed", "sqlite")
)
_LOCK_OPEN = (
    OPEN_BACKFILLS.where(backfills.c.job_id.in_(bindparam("ids", expanding=True)))
    .order_by(backfills.c.id)
    .with_for_update()
)
_CHILDREN = select(job_parents.c.job_id).where(in_ids(job_parents.c.parent_id))
_TRY_LOCK_CONCERNED = (
    select(backfills.c.id)
    .where(text(RUNNING))
    .where(in_ids(backfills.c.job_id) | backfills.c.job_id.in_(_CHILDREN))
    .with_hint(backfills, "INDEXED BY backfills_due", "sqlite")
    .with_for_update(skip_locked=True)
)
_WAKE = update(backfills).where(in_ids(backfills.c.id)).values(check_at=bindparam("now"))


def lock_open_backfills(conn: Connection, job_ids: Sequence[str]) -> list[Backfill]:
    """Lock and return the open backfills of jobs, oldest first. Lock executions before this."""
    return BACKFILL.load_readable(
        data for part in sorted_chunks(job_ids) for data in conn.scalars(_LOCK_OPEN, {"ids": part})
    )


def write_backfills(conn: Connection, changed: Sequence[Backfill]) -> None:
    """Insert or replace backfills."""
    rows = [
        {
            "id": backfill.id,
            "job_id": backfill.job_id,
            "check_at": backfill.check_at,
            "closed_at": None if backfill.open else backfill.finished_at,
            "data": BACKFILL.dump(backfill),
        }
        for backfill in changed
    ]
    upsert_rows(conn, backfills, rows)


def note_progress(tx: Transaction, before: Backfill, after: Backfill) -> None:
    """If a backfill has moved on or ended, have the runs and backfills checked that wait for it."""
    has_moved = before.running and (not after.running or after.next_key != before.next_key)
    if has_moved and (before.repair or before.downstream_ids):
        tx.dependency_work(after.finished_at or after.progress_at).to_check.append(after.job_id)


def wake_backfills(tx: Transaction, changed: Collection[str], now: Millis) -> bool:
    """Make the backfills of changed jobs and of their children due; return whether there are any.

    The caller holds ``lock_dependencies``, and so must not wait for a backfill that a node is
    checking. That node looks again under the same lock before it lets the backfill sleep.
    """
    has_any = False
    for part in sorted_chunks(changed):
        if ids := tx.conn.scalars(_TRY_LOCK_CONCERNED, {"ids": part}).all():
            tx.conn.execute(_WAKE, {"ids": ids, "now": now})
            has_any = tx.alerts.wake = True
    return has_any


def record_backfill_results(tx: Transaction, runs: Sequence[Execution]) -> None:
    """Apply finished executions to the backfills that started them, or whose failures they mend."""
    by_job = defaultdict(list)
    for run in runs:
        by_job[run.job_id].append(run)
    for before in lock_open_backfills(tx.conn, list(by_job)):
        after = _clear_done_failures(tx, before, by_job[before.job_id])
        for run in by_job[before.job_id]:
            if run.id == after.execution_id:
                after = apply_result(after, run)
        if after != before:
            write_backfills(tx.conn, [after])
            note_progress(tx, before, after)
            tx.alerts.wake = True


def _clear_done_failures(
    tx: Transaction, backfill: Backfill, runs: Sequence[Execution]
) -> Backfill:
    ends = [run for run in runs if run.state is State.SUCCEEDED or run.reason is Reason.NOT_NEEDED]
    keys = [
        failure.key
        for failure in backfill.failures
        for run in ends
        if run.logical_time == failure.fire_time or window_includes(run, failure.fire_time)
    ]
    jobs = load_jobs_by_id(tx.conn, tx.statements, tx.cache, [backfill.job_id] if keys else ())
    for job in jobs.values():
        periods = read_periods_in(tx, ends[0].finished_at or 0).load_periods(job, keys)
        settled = {PeriodState.DONE, PeriodState.WAIVED}
        return clear_failures(backfill, [key for key in keys if periods[key].state in settled])
    return backfill
