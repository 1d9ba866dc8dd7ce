"""Monitor history: reports, their bodies and health transitions."""

from collections.abc import Mapping, Sequence
from hashlib import blake2b
from typing import Any

from sqlalchemy import Connection, Table, delete, select

from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.monitors.model import REPORTS_KEPT
from tocsin.domain.monitors.state import NO_RESULTS, RESULTS, Report, ReportStatus, Transition
from tocsin.store.sql.common.ids import is_id, min_id_at_time, sorted_chunks
from tocsin.store.sql.common.report_statements import ReportStatements
from tocsin.store.sql.common.upsert import insert_new_rows
from tocsin.store.sql.monitors.rows import TRANSITION, report_from_row, report_row
from tocsin.store.sql.monitors.tables import report_bodies, reports, transitions


def add_reports(
    conn: Connection,
    statements: ReportStatements,
    new: Sequence[tuple[str, Report]],
    counts: Mapping[str, int],
) -> dict[str, int]:
    """Store (monitor id, report) pairs; return the new report total of each of these monitors.

    ``counts`` has the previous totals, by monitor id. Reports that only name a run are left out.
    """
    totals = {monitor_id: counts[monitor_id] for monitor_id, _ in new}
    new = [(monitor_id, report) for monitor_id, report in new if not _only_names_run(report)]
    if new:
        statements.insert_reports(conn, [report_row(of, report) for of, report in new])
    bodies = [
        {"monitor_id": monitor_id, "id": report.id, "body": report.body}
        for monitor_id, report in new
        if report.body
    ]
    if bodies:
        conn.execute(report_bodies.insert(), bodies)
    for monitor_id, _ in new:
        totals[monitor_id] += 1
    return totals


def _only_names_run(report: Report) -> bool:
    """Whether a report says only that its run is alive. A long run sends one every minute."""
    if report.status is not ReportStatus.LOG or not report.run:
        return False
    has_text = report.error or report.body or report.details
    return not (has_text or report.will_retry or report.part or report.new_parts)


def has_report(conn: Connection, monitor_id: str, report_id: str) -> bool:
    """Whether a report is in a monitor's history."""
    found = select(reports.c.id).filter_by(monitor_id=monitor_id, id=report_id)
    return conn.scalar(found) is not None


def trim_history(
    conn: Connection, monitor_id: str, before: int, total: int, limit: int | None
) -> None:
    """Delete all but a monitor's newest ``limit`` reports, once per ``limit / 10`` new reports.

    ``before`` and ``total`` count the reports received before and after this batch. Health
    transitions are trimmed too, but never to fewer than ``REPORTS_KEPT``.
    """
    limit = limit or REPORTS_KEPT
    interval = limit // 10 or 1
    if total <= limit or total // interval == before // interval:
        return
    for table, keep in ((reports, limit), (transitions, max(limit, REPORTS_KEPT))):
        newest = select(table.c.id).where(table.c.monitor_id == monitor_id)
        last = conn.scalar(newest.order_by(table.c.id.desc()).offset(keep).limit(1))
        if last is not None:
            for part in (table, report_bodies) if table is reports else (table,):
                conn.execute(delete(part).where(part.c.monitor_id == monitor_id, part.c.id <= last))


def add_transitions(conn: Connection, new: Sequence[tuple[str, Transition]]) -> None:
    """Append health transitions to the monitors' history."""
    rows = []
    for number, (monitor_id, change) in enumerate(new):
        data = TRANSITION.dump(change)
        row_id = _transition_id(change, number, data)
        rows.append({"monitor_id": monitor_id, "id": row_id, "data": data})
    insert_new_rows(conn, transitions, rows)


def list_reports(
    conn: Connection,
    monitor_id: str,
    *,
    limit: int = 100,
    before: str | None = None,
    only_ends: bool = False,
) -> list[Report]:
    """List the newest reports, without their bodies."""
    ends = [reports.c.said.in_(sorted(map(str, RESULTS | NO_RESULTS)))] if only_ends else []
    return list(map(report_from_row, _newest_rows(conn, reports, monitor_id, limit, before, *ends)))


def list_transitions(
    conn: Connection, monitor_id: str, *, limit: int = 100, before: str | None = None
) -> list[tuple[str, Transition]]:
    """List the newest health transitions with their ids."""
    rows = _newest_rows(conn, transitions, monitor_id, limit, before)
    return [(row.id, TRANSITION.load(row.data)) for row in rows]


def load_report_body(conn: Connection, monitor_id: str, report_id: str) -> bytes | None:
    """Return a report's body, if any."""
    if not is_id(monitor_id) or not is_id(report_id):
        return None
    body = conn.scalar(select(report_bodies.c.body).filter_by(monitor_id=monitor_id, id=report_id))
    return None if body is None else bytes(body)


def delete_monitor_history(conn: Connection, monitor_id: str) -> None:
    """Delete the history of a monitor."""
    for table in _HISTORY:
        conn.execute(delete(table).where(table.c.monitor_id == monitor_id))


def delete_history_before(conn: Connection, monitor_ids: Sequence[str], before: Millis) -> None:
    """Delete monitor history older than ``before``."""
    for part in sorted_chunks(monitor_ids):
        for table in _HISTORY:
            old = table.c.id < min_id_at_time(before)
            conn.execute(delete(table).where(table.c.monitor_id.in_(part), old))


def delete_future_transitions(conn: Connection, monitor_ids: Sequence[str], now: Millis) -> None:
    """Delete future-dated health transitions after the clock was set back."""
    ahead = (
        transitions.c.monitor_id.in_(monitor_ids),
        transitions.c.id > min_id_at_time(now + SECOND),
    )
    conn.execute(delete(transitions).where(*ahead))


_HISTORY = (reports, report_bodies, transitions)


def _newest_rows(
    conn: Connection, table: Table, monitor_id: str, limit: int, before: str | None, *where: Any
) -> Sequence[Any]:
    if not is_id(monitor_id):
        return []
    page = select(table).where(table.c.monitor_id == monitor_id, *where)
    if before is not None:
        if not is_id(before):
            return []
        page = page.where(table.c.id < before)
    return conn.execute(page.order_by(table.c.id.desc()).limit(limit)).all()


def _transition_id(change: Transition, number: int, data: str) -> str:
    """Build a deterministic id that sorts by time, then by order within the transaction."""
    start = min_id_at_time(change.at)
    hashed = blake2b(data.encode(), digest_size=6).hexdigest()
    return f"{start[:14]}8{number & 0xFFF:03x}-8000-{hashed}"
