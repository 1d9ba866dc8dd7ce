"""Queries for all jobs and monitors of an incident, and for the executions that failed in it."""

from collections.abc import Sequence

from sqlalchemy import Connection, select, text

from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.retries import RetryCandidate
from tocsin.domain.execution import State, fire_time_from_id
from tocsin.domain.instant import Millis
from tocsin.store.sql.ids import min_id_at_time
from tocsin.store.sql.monitoring_rows import SUBJECT
from tocsin.store.sql.monitoring_tables import incident_subjects
from tocsin.store.sql.tables import UNSUCCESSFUL, executions


def load_incident_subjects(conn: Connection, incident_id: str) -> Sequence[Subject]:
    """Return every job and monitor of an incident."""
    rows = select(incident_subjects.c.data).where(incident_subjects.c.incident_id == incident_id)
    return SUBJECT.load_readable(conn.scalars(rows.order_by(incident_subjects.c.subject_id)))


def load_retry_candidates(
    conn: Connection, job_id: str, since: Millis, until: Millis
) -> Sequence[RetryCandidate]:
    """Return a job's failures that ended within a period, and its manual retries since then."""
    row = executions.c
    of_job = select(row.id, row.state, row.retry_of).where(row.job_id == job_id)
    failures = conn.execute(
        of_job.where(
            text(UNSUCCESSFUL),
            row.state == State.FAILED.value,
            row.finished_at.between(since, until),
        ).with_hint(executions, "INDEXED BY executions_notable_job", "sqlite")
    ).all()
    if not failures:
        return []
    failed = {one.id for one in failures}
    # Start at the original executions, so that each chain of retries is complete.
    start = min_id_at_time(fire_time_from_id(min(one.retry_of or one.id for one in failures)))
    retries = conn.execute(of_job.where(row.id >= start, row.retry_of.is_not(None))).all()
    return [
        RetryCandidate(one.id, job_id, State(one.state), one.retry_of, one.id in failed)
        for one in {*failures, *retries}
    ]
