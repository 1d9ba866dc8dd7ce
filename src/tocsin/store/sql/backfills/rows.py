"""Reading and writing backfills, also in the transactions that end executions."""

from collections import defaultdict
from collections.abc import Sequence

from sqlalchemy import Connection, bindparam, select, text

from tocsin.domain.backfills.model import Backfill, apply_result, clear_failures
from tocsin.domain.executions.model import Execution, Reason, State
from tocsin.domain.executions.since_windows import window_includes
from tocsin.domain.periods.state import PeriodState
from tocsin.store.sql.backfills.tables import OPEN, backfills
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import upsert_rows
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


def wake_runs_behind_repair(tx: Transaction, before: Backfill, after: Backfill) -> None:
    """Have a job's waiting runs checked if its repair has moved on or ended."""
    if (
        before.repair
        and before.running
        and (not after.running or after.next_key != before.next_key)
    ):
        tx.dependency_work(after.finished_at or after.progress_at).to_check.append(after.job_id)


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
            wake_runs_behind_repair(tx, before, after)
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
