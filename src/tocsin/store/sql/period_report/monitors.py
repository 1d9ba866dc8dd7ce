"""The rows of the report for monitors."""

from collections import defaultdict
from collections.abc import Iterable, Sequence

from sqlalchemy import Connection, bindparam, func, select

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.pairing import LinkedParent, period_schedule
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.state import MonitorState, Outage, Transition
from tocsin.domain.period_report.model import ReportQuery, Row
from tocsin.domain.period_report.monitors import (
    count_periods,
    count_runs,
    count_silence,
    list_unhealthy,
    start_row,
)
from tocsin.domain.periods.reader import PeriodReader
from tocsin.store.port.monitors import MonitorQuery
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.monitors.listing import list_monitors
from tocsin.store.sql.monitors.reports import list_transitions
from tocsin.store.sql.monitors.tables import reports

MAX_MONITORS = 20_000

_report = reports.c
_ENDS = (
    select(_report.monitor_id, _report.said, func.min(_report.at), func.count())
    .where(in_ids(_report.monitor_id), ~_report.data.contains('"ignored":true'))
    .where(_report.id >= bindparam("low"), _report.id < bindparam("high"))
    .group_by(_report.monitor_id, _report.said)
)


def read_monitor_rows(
    conn: Connection, reader: PeriodReader, query: ReportQuery, outages: Sequence[Outage]
) -> tuple[list[Row], bool]:
    """Return the rows of the monitors that match a query, and whether some are left out."""
    wanted = MonitorQuery(
        namespace=query.namespace,
        tags=query.tags,
        any_tags=query.any_tags,
        text=query.text,
        limit=MAX_MONITORS,
        now=reader.now,
    )
    page, bounds = list_monitors(conn, wanted), (query.since, query.until)
    unfixed = (own.monitor.id for own in page.items if period_schedule(own.monitor) is None)
    ends, rows, is_partial = _count_ends(conn, unfixed, *bounds), [], page.next is not None
    for record in page.items:
        monitor, state = record.monitor, record.state
        spans = list_unhealthy(state, _list_changes(conn, monitor.id, state, query.since))
        row = start_row(monitor, spans, *bounds)
        parent = LinkedParent(kind=SubjectKind.MONITOR, id=monitor.id, subject=monitor, state=state)
        try:
            count_periods(row, reader, parent, spans, bounds=bounds, outages=outages)
        except ValueError:  # This node does not know its time zone.
            is_partial = True
            continue
        count_runs(row, monitor, ends.get(monitor.id, {}))
        count_silence(row, monitor, state, *bounds)
        rows.append(row)
    return rows, is_partial


def _count_ends(
    conn: Connection, monitor_ids: Iterable[str], since: Millis, until: Millis
) -> dict[str, dict[str, tuple[Millis, int]]]:
    """Return the first time and the number of each monitor's reports, by their status."""
    found: dict[str, dict[str, tuple[Millis, int]]] = defaultdict(dict)
    bounds = {"low": min_id_at_time(since), "high": min_id_at_time(until)}
    for ids in sorted_chunks(monitor_ids):
        for monitor_id, status, first, count in conn.execute(_ENDS, {"ids": ids, **bounds}):
            found[monitor_id][status] = first, count
    return found


def _list_changes(
    conn: Connection, monitor_id: str, state: MonitorState, since: Millis
) -> list[Transition]:
    """List a monitor's changes of health back to the last before an instant, newest first."""
    changes: list[Transition] = []
    before = None
    while (changes[-1].at if changes else state.since) >= since:
        if not (page := list_transitions(conn, monitor_id, limit=20, before=before)):
            break
        changes += (change for _, change in page)
        before = page[-1][0]
    return changes
