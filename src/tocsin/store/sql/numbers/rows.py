"""Recording the numbers of runs. Jobs and monitors that have none cause no statement."""

from collections.abc import Collection, Mapping, Sequence

from sqlalchemy import Connection, delete, select

from tocsin.domain.executions.model import Execution
from tocsin.domain.numbers.history import Measurement, NumberHistory, add_measurement
from tocsin.domain.numbers.rules import NUMBERS
from tocsin.domain.numbers.runs import measure_execution
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.numbers.tables import number_histories

HISTORY = StructCodec(NumberHistory)

_c = number_histories.c
_LOCK = (
    select(_c.subject_id, _c.data)
    .where(in_ids(_c.subject_id))
    .order_by(_c.subject_id)
    .with_for_update()
)


def record_job_numbers(tx: Transaction, runs: Sequence[Execution]) -> None:
    """Record the numbers of the finished runs that have any. This runs for every result."""
    measured = [
        run
        for run in runs
        if run.attempts
        and (details := run.attempts[-1].details)
        and NUMBERS in details
        and run.finished_at is not None
    ]
    if measured:
        jobs = load_jobs(tx.conn, tx.cache, {run.job_id for run in measured})
        found = (measure_execution(jobs[run.job_id], run) for run in measured if run.job_id in jobs)
        record_measurements(tx.conn, list(filter(None, found)))


def record_measurements(conn: Connection, measurements: Sequence[Measurement]) -> None:
    """Add runs to the histories of their jobs and monitors."""
    histories = lock_histories(conn, {run.subject_id for run in measurements})
    for run in measurements:
        before = histories.get(run.subject_id) or NumberHistory(kind=run.kind)
        histories[run.subject_id] = add_measurement(before, run)
    save_histories(conn, histories)


def lock_histories(conn: Connection, subject_ids: Collection[str]) -> dict[str, NumberHistory]:
    """Load and lock histories. An unreadable one is omitted, so that the next run replaces it."""
    return {
        row.subject_id: history
        for part in sorted_chunks(subject_ids)
        for row in conn.execute(_LOCK, {"ids": part})
        if (history := HISTORY.try_load(row.data)) is not None
    }


def save_histories(conn: Connection, histories: Mapping[str, NumberHistory]) -> None:
    """Store histories, by the id of their job or monitor."""
    rows = [
        {"subject_id": key, "warns": bool(history.warnings), "data": HISTORY.dump(history)}
        for key, history in sorted(histories.items())
    ]
    upsert_rows(conn, number_histories, rows)


def delete_number_histories(conn: Connection, subject_ids: Collection[str]) -> None:
    """Delete the numbers of jobs or monitors that are gone."""
    conn.execute(delete(number_histories).where(_c.subject_id.in_(subject_ids)))
