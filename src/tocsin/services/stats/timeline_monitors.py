"""The monitors' rows of the timeline: their results, when they were down, and what is due."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import groupby, islice

from tocsin.domain.executions.model import State
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import Report, ReportStatus
from tocsin.domain.period_report.model import Row
from tocsin.domain.schedule.zones import zone_names
from tocsin.domain.stats.timeline_spans import Span, group_fires_into_spans, merge_spans
from tocsin.pacing import cooperatively
from tocsin.services.stats.timeline_rows import TimeAxis
from tocsin.store.port import MonitorDefinitionStore
from tocsin.store.port.monitors import MonitorQuery, MonitorSort, MonitorWithState

MAX_MONITORS = 1_000
"""How many monitors are examined for upcoming runs, those with the worst health first."""

MAX_REPORTS = 1_000
"""How many of a monitor's newest reports are read."""

UNKNOWN = State.CANCELLED
"""The state under which a span counts the runs that ended without a result."""


_FIRST_LIMIT = 8
_STATES = {
    ReportStatus.SUCCEEDED: State.SUCCEEDED,
    ReportStatus.FAILED: State.FAILED,
    ReportStatus.SKIPPED: State.SKIPPED,
    ReportStatus.ENDED: UNKNOWN,
}


@dataclass(frozen=True, kw_only=True, slots=True)
class MonitorRow:
    """The timeline of one monitor."""

    id: str
    name: str
    past: Sequence[Span]
    ahead: Sequence[Span]
    row: Row | None
    reports_since: Millis | None
    """Set if the axis begins before the oldest report that could be read."""


@dataclass(frozen=True, kw_only=True, slots=True)
class MonitorRows:
    """The first rows of monitors in the order of the report, and how many others there are."""

    items: Sequence[MonitorRow]
    total: int
    is_complete: bool
    """Whether all monitors were examined."""


async def read_monitor_rows(
    store: MonitorDefinitionStore, rows: Sequence[Row], query: MonitorQuery, axis: TimeAxis
) -> MonitorRows:
    """Build the first lanes: for the report's ``rows``, then for monitors that will be due."""
    page = await store.list_monitors(
        replace(query, sort=MonitorSort.HEALTH, limit=MAX_MONITORS, now=axis.now)
    )
    records = {record.monitor.id: record for record in page.items}
    found: dict[str, Row | None] = {
        row.subject.id: row for row in rows if isinstance(row.subject, Monitor)
    }
    for record in sorted(page.items, key=lambda record: record.monitor.name):
        if (record.state.due_at or axis.until) < axis.until and axis.future_start < axis.until:
            found.setdefault(record.monitor.id, None)
    lanes = []
    for monitor_id, row in islice(found.items(), query.limit):
        if own := records.get(monitor_id) or await store.find_monitor(query.namespace, monitor_id):
            lanes.append(await _read_row(store, own, row, axis))
    return MonitorRows(items=lanes, total=len(found), is_complete=page.next is None)


async def _read_row(
    store: MonitorDefinitionStore, record: MonitorWithState, row: Row | None, axis: TimeAxis
) -> MonitorRow:
    monitor = record.monitor
    reports = await _read_back(store, monitor.id, axis.since)
    is_cut = record.reports > len(reports) > 0 and reports[-1].at > axis.since
    ahead = [span async for span in cooperatively(_future_spans(record, axis))]
    return MonitorRow(
        id=monitor.id,
        name=monitor.name,
        past=merge_spans(_past_spans(reports, axis), origin=axis.since, step=axis.step),
        ahead=merge_spans(ahead, origin=axis.since, step=axis.step),
        row=row,
        reports_since=reports[-1].at if is_cut else None,
    )


async def _read_back(
    store: MonitorDefinitionStore, monitor_id: str, since: Millis
) -> Sequence[Report]:
    """Read reports back to an instant, at a cost that older ones do not raise."""
    limit = _FIRST_LIMIT
    while True:
        found = await store.list_reports(monitor_id, limit=limit)
        if len(found) < limit or limit == MAX_REPORTS or found[-1].at < since:
            return found
        limit = min(2 * limit, MAX_REPORTS)


def _past_spans(reports: Sequence[Report], axis: TimeAxis) -> Iterator[Span]:
    results = sorted(
        (report.happened_at, _STATES[report.status])
        for report in reports
        if report.status in _STATES
        and not report.ignored
        and axis.since <= report.happened_at < axis.until
    )
    for step, group in groupby(results, key=lambda result: (result[0] - axis.since) // axis.step):
        times, states = zip(*group, strict=True)
        end = min(axis.since + (step + 1) * axis.step, axis.until, axis.now + 1)
        until = times[0] if len(times) == 1 else end
        yield Span(since=times[0], until=until, count=len(times), states=Counter(states))


def _future_spans(record: MonitorWithState, axis: TimeAxis) -> Iterator[Span]:
    schedule, due = record.monitor.spec.schedule, record.state.due_at
    if schedule is None or due is None or record.state.health is Health.PAUSED:
        return
    if schedule.interval:  # It counts from the end of each run, so only the next one has a time.
        if axis.future_start <= due < axis.until:
            yield Span(since=due, until=due, count=1)
    elif schedule.timezone in zone_names():
        since = max(axis.future_start, due)
        yield from group_fires_into_spans(
            schedule, since=since, until=axis.until, origin=axis.since, step=axis.step
        )
