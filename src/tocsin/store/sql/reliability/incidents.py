"""Incident data for reliability reports, from live incidents and an archive of purged ones."""

from collections import defaultdict
from collections.abc import Sequence

from sqlalchemy import ColumnElement, Connection, Table, bindparam, select

from tocsin.domain.alerts.incident import Closing, Subject, SubjectKind, measure_downtime
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.instant import DAY
from tocsin.domain.reliability.period import Period
from tocsin.domain.reliability.report import IncidentRecord
from tocsin.domain.reliability.subjects import MAX_GROUPS, group_key
from tocsin.store.sql.alerts.incidents import load_incidents, query_incidents
from tocsin.store.sql.alerts.rows import SUBJECT
from tocsin.store.sql.alerts.tables import incident_subjects, incidents
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.reliability.labels import find_labels, find_one_off_tags
from tocsin.store.sql.reliability.tables import reliability_incidents as archive

_RECORD = StructCodec(IncidentRecord)
_SUBJECTS = select(incident_subjects.c.incident_id, incident_subjects.c.data).where(
    incident_subjects.c.incident_id.in_(bindparam("ids", expanding=True))
)


def load_incident_records(
    conn: Connection,
    statements: Statements,
    period: Period,
    namespace: str | None,
    subject: str | None,
) -> list[IncidentRecord]:
    """Load the incidents that opened in a period, optionally for one job or monitor."""
    first, last = (min_id_at_time(day * DAY) for day in (period.start, period.end))

    def opened(table: Table) -> list[ColumnElement[bool]]:
        within = [table.c.id >= first, table.c.id < last]
        return within if namespace is None else [*within, table.c.namespace == namespace]

    live = select(incidents.c.data).where(*opened(incidents))
    purged = select(archive.c.data).where(*opened(archive))
    if subject is not None:
        own = select(incident_subjects.c.incident_id).filter_by(subject_id=subject)
        own = own.where(incident_subjects.c.incident_id.between(first, last))
        live = live.where(incidents.c.id.in_(own))
        purged = purged.where(archive.c.data.contains(subject))
    records = _build_records(conn, statements, query_incidents(conn, live))
    return [*records.values(), *_RECORD.load_readable(conn.scalars(purged))]


def archive_incidents(conn: Connection, statements: Statements, ids: Sequence[str]) -> None:
    """Copy the data that reliability reports need from incidents that are about to be purged."""
    rows = [
        {"id": key, "namespace": record.namespace, "data": _RECORD.dump(record)}
        for key, record in _build_records(conn, statements, load_incidents(conn, ids)).items()
        if record.subjects  # Otherwise another node has just purged it.
    ]
    upsert_rows(conn, archive, rows)


def _build_records(
    conn: Connection, statements: Statements, states: Sequence[IncidentState]
) -> dict[str, IncidentRecord]:
    subjects: dict[str, list[Subject]] = defaultdict(list)
    for part in sorted_chunks(state.id for state in states):
        for incident_id, data in conn.execute(_SUBJECTS, {"ids": part}).all():
            subjects[incident_id] += SUBJECT.load_readable([data])
    ids = {subject.id for listed in subjects.values() for subject in listed}
    # A one-off job leaves no label when it is purged.
    one_offs = find_one_off_tags(conn, statements, ids)
    named = find_labels(conn, statements, ids).keys() - one_offs.keys()
    records = {}
    for state in states:
        if any(subject.kind is SubjectKind.COMPONENT for subject in subjects[state.id]):
            continue  # Reports are about jobs and monitors.
        own = [subject.id for subject in subjects[state.id] if subject.id in named]
        groups = {
            group_key(state.namespace, subject.tags)
            for subject in subjects[state.id]
            if subject.id not in named
        }
        opened, offset = state.opened_at, state.relapse_offset
        acknowledged = state.first_acknowledged_at or state.acknowledged_at
        recovered = state.closed_at if state.closing is Closing.RECOVERED else None
        records[state.id] = IncidentRecord(
            namespace=state.namespace,
            opened_at=opened,
            acknowledged_after=None if acknowledged is None else max(0, acknowledged - opened),
            recovered_after=recovered
            and measure_downtime(subjects[state.id], opened, recovered, offset),
            subjects=(*own, *sorted(groups)[:MAX_GROUPS]),
        )
    return records
