"""All rows of a report, with the outages and pauses that explain them."""

from collections import defaultdict
from collections.abc import Collection

from sqlalchemy import Connection, bindparam, select, text

from tocsin.domain.instant import DAY, SECOND, Millis
from tocsin.domain.period_report.model import ReportQuery, Rows
from tocsin.domain.periods.marks import Pause
from tocsin.store.sql.access.rows import audit_from_row
from tocsin.store.sql.access.tables import PAUSING_BY_ID, audit
from tocsin.store.sql.common.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.monitors.outages import load_outages_since
from tocsin.store.sql.period_report.jobs import JobRows
from tocsin.store.sql.period_report.monitors import read_monitor_rows
from tocsin.store.sql.periods.marks import load_pauses_of_all
from tocsin.store.sql.periods.reader import SqlPeriodReader

_PAUSING = (
    select(audit)
    .where(text(PAUSING_BY_ID), audit.c.subject_id.in_(bindparam("ids", expanding=True)))
    .where(audit.c.id >= bindparam("low"))
    .order_by(audit.c.id)
    .with_hint(audit, "INDEXED BY audit_pauses_by_id", "sqlite")
)


def read_report_rows(
    conn: Connection, statements: Statements, cache: JobCache, query: ReportQuery, now: Millis
) -> Rows:
    """Implement ``PeriodStore.read_report_rows``."""
    reader = SqlPeriodReader(conn, cache, now)
    outages = [
        outage
        for outage in load_outages_since(conn, query.since)
        if outage.start < query.until and outage.exceeds_threshold()
    ]
    jobs = JobRows(conn, statements, cache, reader, query)
    rows = jobs.read(outages, load_pauses_of_all(conn, query.since, query.until))
    is_partial = jobs.is_partial
    if not (query.only_unusual or query.job_id):
        monitors, has_more = read_monitor_rows(conn, reader, query, outages)
        rows, is_partial = rows + monitors, is_partial or has_more
    pauses = {
        (tally.subject.id, why.stop.began_at)
        for row in rows
        for why, tally in row.tallies.items()
        if isinstance(why.stop, Pause)
    }
    return Rows(rows, outages, _load_notes(conn, pauses), is_partial)


def _load_notes(
    conn: Connection, pauses: Collection[tuple[str, Millis]]
) -> dict[tuple[str, Millis], str]:
    """Return the notes that the audit log has for pauses, given by their subject and start."""
    starts, notes = defaultdict(list), {}
    for subject_id, began_at in pauses:
        starts[subject_id].append(began_at)
    for ids in sorted_chunks(starts):
        low = min_id_at_time(min(min(starts[key]) for key in ids) - DAY)
        for row in conn.execute(_PAUSING, {"ids": ids, "low": low}):
            entry = audit_from_row(row._asdict())
            for began_at in starts[row.subject_id] if entry.action.endswith(".pause") else ():
                if entry.at <= began_at + SECOND:
                    notes[row.subject_id, began_at] = entry.note or ""
    return notes
