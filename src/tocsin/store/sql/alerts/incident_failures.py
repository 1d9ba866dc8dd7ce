"""Queries for all jobs and monitors of an incident, and for the executions that failed in it."""

from collections.abc import Iterator, Sequence

from sqlalchemy import Connection, select

from tocsin.domain.alerts.incident import Subject
from tocsin.domain.executions.model import Execution, State, TriggerKind
from tocsin.domain.instant import HOUR, Millis
from tocsin.store.port import ExecutionQuery
from tocsin.store.sql.alerts.rows import SUBJECT
from tocsin.store.sql.alerts.tables import incident_subjects
from tocsin.store.sql.common.rows import execution_from_row
from tocsin.store.sql.common.scans import find_scan_end
from tocsin.store.sql.executions.listing import WITHOUT_BODIES, select_in_index_order
from tocsin.store.sql.executions.tables import executions

_STATES = (State.CANCELLED, State.FAILED, State.SKIPPED)

_EARLY_END: Millis = HOUR
"""How long before its fire time a run may have ended: it is claimed ahead, and clocks differ."""


def load_incident_subjects(conn: Connection, incident_id: str) -> Sequence[Subject]:
    """Return every job and monitor of an incident."""
    rows = select(incident_subjects.c.data).where(incident_subjects.c.incident_id == incident_id)
    return SUBJECT.load_readable(conn.scalars(rows.order_by(incident_subjects.c.subject_id)))


def load_unsuccessful(
    conn: Connection, job_id: str, since: Millis, until: Millis
) -> Sequence[Execution]:
    """Return a job's failed, cancelled and skipped executions that ended in ``[since, until]``.

    Runs of backfills are left out.
    """
    return [
        execution
        for state in _STATES
        for execution in _scan_back(conn, job_id, state, since, until)
    ]


def _scan_back(
    conn: Connection, job_id: str, state: State, since: Millis, until: Millis
) -> Iterator[Execution]:
    """Yield a job's executions in ``state`` that ended in ``[since, until]``, except backfills.

    The index is by fire time, and a run can end any time after that. It is therefore read backwards
    in batches, until a batch has no run that ended at or after ``since``.
    """
    row = executions.c
    query = ExecutionQuery(until=until + _EARLY_END)
    while True:
        end = find_scan_end(conn, select_in_index_order(query, state, job_id))
        scan = select_in_index_order(query, state, job_id, through=end)
        ended = scan.with_only_columns(*WITHOUT_BODIES).where(row.finished_at >= since)
        rows = conn.execute(ended).all()
        yield from (
            execution_from_row(row)
            for row in rows
            if row.finished_at <= until and row.trigger != TriggerKind.BACKFILL.value
        )
        if end is None or not rows:
            return
        query = ExecutionQuery(cursor=(end,))
