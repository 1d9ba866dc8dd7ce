"""Queries for all jobs and monitors of an incident, and for the executions that failed in it."""

from collections.abc import Sequence

from sqlalchemy import Connection, select, text

from tocsin.domain.alerts.incident import Subject
from tocsin.domain.execution import Execution
from tocsin.domain.instant import Millis
from tocsin.store.sql.backfill_tables import NO_BACKFILL
from tocsin.store.sql.executions import WITHOUT_BODIES
from tocsin.store.sql.monitoring_rows import SUBJECT
from tocsin.store.sql.monitoring_tables import incident_subjects
from tocsin.store.sql.rows import execution_from_row
from tocsin.store.sql.tables import UNSUCCESSFUL, executions


def load_incident_subjects(conn: Connection, incident_id: str) -> Sequence[Subject]:
    """Return every job and monitor of an incident."""
    rows = select(incident_subjects.c.data).where(incident_subjects.c.incident_id == incident_id)
    return SUBJECT.load_readable(conn.scalars(rows.order_by(incident_subjects.c.subject_id)))


def load_unsuccessful(
    conn: Connection, job_id: str, since: Millis, until: Millis
) -> Sequence[Execution]:
    """Return a job's executions that ended within a period without success."""
    row = executions.c
    query = select(*WITHOUT_BODIES).where(
        row.job_id == job_id,
        text(UNSUCCESSFUL),
        text(NO_BACKFILL),
        row.finished_at.between(since, until),
    )
    rows = conn.execute(query.with_hint(executions, "INDEXED BY executions_notable_job", "sqlite"))
    return list(map(execution_from_row, rows))
