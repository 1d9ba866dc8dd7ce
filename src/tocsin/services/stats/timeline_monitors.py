"""The monitors' rows of the timeline: their results, when they were down, and what is due."""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import groupby

from tocsin.domain.executions.model import State
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import Report, ReportStatus
from tocsin.domain.schedule.zones import zone_names
from tocsin.domain.stats.timeline_spans import Span, group_fires_into_spans, merge_spans
from tocsin.pacing import cooperatively
from tocsin.services.stats.timeline_rows import TimeAxis
from tocsin.store.port import MonitorDefinitionStore
from tocsin.store.port.monitors import MonitorQuery, MonitorSort, MonitorWithState

MAX_MONITORS = 1_000
"""How many monitors are examined, those with the worst health first."""

MAX_REPORTS = 1_000
"""How many of a monitor's newest reports and changes of health are read."""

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
    down: Sequence[tuple[Millis, Millis]]
    """When it was down. A missed run has no report, so only this shows it."""
    reports_since: Millis | None
    """Set if the axis begins before the oldest report that could be read."""


@dataclass(frozen=True, kw_only=True, slots=True)
class MonitorRows:
    """The rows of the monitors with the worst health, and how many others there are."""

    items: Sequence[MonitorRow]
    total: int
    is_complete: bool
    """Whether all monitors were examined."""


async def read_monitor_rows(
    store: MonitorDefinitionStore, query: MonitorQuery, axis: TimeAxis
) -> MonitorRows:
    """Build the rows of up to ``query.limit`` monitors that may have something on the axis."""
    page = await store.list_monitors(
        replace(query, sort=MonitorSort.HEALTH, limit=MAX_MONITORS, now=axis.now)
    )
    found = [record for record in page.items if _may_appear(record, axis)]
    rows = [await _read_row(store, record, axis) for record in found[: query.limit]]
    return MonitorRows(items=rows, total=len(found), is_complete=page.next is None)


def _may_appear(record: MonitorWithState, axis: TimeAxis) -> bool:
    state = record.state
    is_due = state.due_at is not None and state.due_at < axis.until
    return is_due or state.health is Health.DOWN or (state.seen_at or 0) >= axis.since


async def _read_row(
    store: MonitorDefinitionStore, record: MonitorWithState, axis: TimeAxis
) -> MonitorRow:
    monitor = record.monitor
    reports = await _read_back(
        lambda limit: store.list_reports(monitor.id, limit=limit),
        lambda report: report.at < axis.since,
    )
    is_cut = record.reports > len(reports) > 0 and reports[-1].at > axis.since
    ahead = [span async for span in cooperatively(_future_spans(record, axis))]
    return MonitorRow(
        id=monitor.id,
        name=monitor.name,
        past=merge_spans(_past_spans(reports, axis), origin=axis.since, step=axis.step),
        ahead=merge_spans(ahead, origin=axis.since, step=axis.step),
        down=await _read_down_times(store, record, axis),
        reports_since=reports[-1].at if is_cut else None,
    )


async def _read_back[Entry](
    read_newest: Callable[[int], Awaitable[Sequence[Entry]]], is_too_old: Callable[[Entry], bool]
) -> Sequence[Entry]:
    """Read a history back to the axis's start, at a cost that older entries do not raise."""
    limit = _FIRST_LIMIT
    while True:
        found = await read_newest(limit)
        if len(found) < limit or limit == MAX_REPORTS or is_too_old(found[-1]):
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


async def _read_down_times(
    store: MonitorDefinitionStore, record: MonitorWithState, axis: TimeAxis
) -> Sequence[tuple[Millis, Millis]]:
    """Go back from the present health through its changes."""
    changes = [(record.state.since, record.state.health)]
    if record.state.since > axis.since:
        stored = await _read_back(
            lambda limit: store.list_transitions(record.monitor.id, limit=limit),
            lambda change: change[1].at < axis.since,
        )
        changes = [(change.at, change.health) for _, change in stored]
    found, end = [], axis.now
    for at, health in changes:
        since, until = max(at, axis.since), min(end, axis.until)
        if health is Health.DOWN and since <= until:
            found.append((since, until))
        end = at
    return found[::-1]
