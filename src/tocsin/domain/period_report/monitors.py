"""A monitor's row of the report. A time that passed while the monitor was up has been done."""

from collections.abc import Iterator, Mapping, Sequence

from tocsin.domain.dependencies.pairing import LinkedParent, period_schedule
from tocsin.domain.executions.model import Reason
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.monitors.deadlines import miss_deadline
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState, Outage, ReportStatus, Transition
from tocsin.domain.period_report.model import LATE_AFTER, Note, Row, Verdict, Why
from tocsin.domain.period_report.times import list_stretches, merge_ranges
from tocsin.domain.periods.listing import list_newest_times
from tocsin.domain.periods.marks import Pause
from tocsin.domain.periods.monitors import load_monitor_periods
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Cause, Period, Status
from tocsin.domain.schedule.previous_time import newest_at_or_before

MAX_DERIVED = 5_000
"""The most periods of one monitor that are derived. The reports for older ones are gone anyway."""

type Spans = Sequence[tuple[Millis, Millis, Health]]

_VERDICTS = {
    ReportStatus.SUCCEEDED: Verdict(Status.DONE),
    ReportStatus.FAILED: Verdict(Status.NOT_DONE, Why(Cause.FAILED)),
    ReportStatus.SKIPPED: Verdict(Status.SKIPPED, Why(Reason.NOT_NEEDED), "reported a skip"),
    ReportStatus.ENDED: Verdict(Status.CHECK, Why(Cause.UNCONFIRMED)),
}


def list_unhealthy(state: MonitorState, changes: Sequence[Transition]) -> Spans:
    """Return when a monitor was not up, from its newest changes of health, newest first."""
    steps = [(change.at, change.health) for change in changes] or [(state.since, state.health)]
    # Nothing is known about the time before the oldest change.
    steps.append((0, Health.NEW))
    ends = [MAX_INSTANT, *(at for at, _ in steps)]
    spans = ((at, end, health) for (at, health), end in zip(steps, ends, strict=False))
    return [span for span in spans if span[2] is not Health.UP]


def start_row(monitor: Monitor, spans: Spans, since: Millis, until: Millis) -> Row:
    """Return a monitor's row without its counts."""
    down = ((max(at, since), min(end, until)) for at, end, own in spans if own is Health.DOWN)
    return Row(name=monitor.name, subject=monitor, down=merge_ranges(down))


def count_runs(row: Row, monitor: Monitor, ends: Mapping[str, tuple[Millis, int]]) -> None:
    """Count the runs of a monitor without fixed times, from the first time and number by status."""
    for status, verdict in _VERDICTS.items():
        if status in ends:
            row.count(monitor, ends[status][0], verdict, ends[status][1])


def count_silence(
    row: Row, monitor: Monitor, state: MonitorState, since: Millis, until: Millis
) -> None:
    """Count the first due time of a monitor without fixed times, if it has never reported."""
    due = state.due_at if state.health is Health.NEW and state.seen_at is None else None
    if due and not period_schedule(monitor) and miss_deadline(monitor.spec, due, ()) < until:
        row.count(monitor, max(since, due), Verdict(Status.NOT_DONE, Why(Cause.MISSED)))


def count_periods(
    row: Row,
    reader: PeriodReader,
    parent: LinkedParent,
    spans: Spans,
    *,
    bounds: tuple[Millis, Millis],
    outages: Sequence[Outage],
) -> None:
    """Count a monitor's fixed times; raises ``ValueError`` for an unknown zone."""
    monitor, state, (since, until) = parent.subject, parent.state, bounds
    if not (isinstance(monitor, Monitor) and state and (schedule := period_schedule(monitor))):
        return
    past = reader.list_past_schedules(monitor) if monitor.updated_at >= since else ()
    due = list_stretches(schedule, past, max(since, monitor.created_at), until)
    due = [part for part in due if not part.schedule.interval]
    doubtful = merge_ranges(_list_doubtful(monitor, state, spans, since, outages))
    parts = [own for part in due for pair in doubtful if (own := part.within(*pair)).size]
    row.counts.done = sum(part.size for part in due) - sum(part.size for part in parts)
    times: list[Millis] = []
    for part in reversed(parts):
        left = MAX_DERIVED - len(times)
        newest = list_newest_times(part.schedule, part.since, part.until - 1, left) if left else []
        row.is_partial |= len(newest) < part.size
        times += newest
    pauses = reader.list_pauses(monitor.id, since, reader.now + 1) if times else ()
    for time, period in load_monitor_periods(reader, parent, times).items():
        if period.reason is not Cause.SCHEDULE_CHANGED:
            row.count(
                monitor, time, _judge(monitor, period, spans, [*pauses, *outages], reader.now)
            )


def _list_doubtful(
    monitor: Monitor,
    state: MonitorState,
    spans: Spans,
    since: Millis,
    outages: Sequence[Outage],
) -> Iterator[tuple[Millis, Millis]]:
    """Yield the ranges in which the monitor's health does not prove that each time was done."""
    spec = monitor.spec
    if spec.failures > 1 or spec.misses > 1 or monitor.updated_at >= since:
        yield 0, MAX_INSTANT
    yield min([state.due_at or since, *(run.started_at for run in state.runs)]), MAX_INSTANT
    troubles = [span[:2] for span in spans] + [(outage.start, outage.end) for outage in outages]
    troubles += [(run.started_at, MAX_INSTANT) for run in state.runs]
    for began, ended in troubles:
        if ended >= since and (schedule := spec.schedule):
            # A time is missed only after its grace, and fails only at the end of its run.
            lead = miss_deadline(spec, began, ()) - began + (state.duration or 0)
            yield newest_at_or_before(schedule, max(since, began - lead)) or 0, ended + LATE_AFTER


def _judge(
    monitor: Monitor, period: Period, spans: Spans, stops: Sequence[Pause | Outage], now: Millis
) -> Verdict:
    """Return the verdict on a period. It is late if it was reported only after it was missed."""
    status, reason, time = period.status, period.reason, period.key.time
    deadline = miss_deadline(monitor.spec, time, ())
    following = (monitor.spec.schedule and monitor.spec.schedule.next_after(time)) or MAX_INSTANT
    down = [(began, ended) for began, ended, health in spans if health is Health.DOWN]
    if reason is Cause.SUCCEEDED:
        # A success ends the time in which the monitor is down, so that must end before the next.
        was_missed = any(
            began <= deadline + LATE_AFTER and deadline < ended < following for began, ended in down
        )
        return Verdict(status, Why(Note.LATE), "reported late") if was_missed else Verdict(status)
    pauses = [stop for stop in stops if isinstance(stop, Pause)]
    pause = next((own for own in pauses if own.includes(time)), None)
    # A report that a pause has ignored is stored as a run without a success.
    is_ignored = pause and not any(time <= began < following for began, _ in down)
    if reason is Reason.PAUSED or (reason is Cause.FAILED and is_ignored):
        pause = pause or next((own for own in pauses if own.includes(deadline)), None)
        return Verdict(Status.SKIPPED, Why(Reason.PAUSED, pause))
    for outage in stops if reason is Cause.MISSED else ():
        if isinstance(outage, Outage) and miss_deadline(monitor.spec, time, [outage]) > deadline:
            return Verdict(Status.CHECK, Why(Note.OUTAGE, outage))  # Its report may be lost.
    is_awaited = reason is Cause.EXPECTED and now <= deadline
    if status is Status.IN_PROGRESS and (is_awaited or now - time <= LATE_AFTER):
        return Verdict(status)
    return Verdict(status, Why(reason))
