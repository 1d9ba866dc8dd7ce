"""Which result of a parent a run needs: that for its newest scheduled time at or before the run's.

Simpler rules fail. A fixed offset between the two times breaks when their time zones change clocks
on different days. Accepting the parent's latest success could accept yesterday's.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.model import Need
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.apply_report import apply_classified_report
from tocsin.domain.monitors.due_times import earliest_report_time, run_time_limit
from tocsin.domain.monitors.model import Monitor, MonitorSpec
from tocsin.domain.monitors.start_end_pairing import find_run
from tocsin.domain.monitors.state import MonitorState, Report, Run
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.nominal_times import paired_time
from tocsin.domain.schedule.previous_time import newest_at_or_before
from tocsin.domain.value import Value


class LinkedParent(Value, frozen=True, kw_only=True):
    """The present state of one of a job's parents."""

    kind: SubjectKind
    id: str
    subject: Job | Monitor | None
    """``None`` if this node cannot read it."""
    state: MonitorState | None = None
    rescheduled_at: Millis | None = None
    last_period: Millis | None = None
    """Its last scheduled time before ``rescheduled_at``, when its schedule last changed."""


class ParentResult(Value, frozen=True, kw_only=True):
    """A parent's success for a period or, without ``succeeded``, a monitor's start or failure."""

    parent_id: str
    period: Millis
    succeeded: bool = True
    at: Millis | None = None
    """When it ended, if that was not just now."""


def period_schedule(subject: Job | Monitor) -> Schedule | None:
    """Return the schedule of a parent's periods; ``None`` if its runs have no fixed times.

    A monitor with an interval has none, because the interval counts from its last report.
    """
    schedule = subject.spec.schedule
    if schedule is None or schedule.is_on_demand:
        return None
    return None if isinstance(subject, Monitor) and schedule.interval else schedule


def scheduled_from(subject: Job | Monitor, rescheduled_at: Millis | None) -> Millis:
    """Return the earliest time for which a parent can have been due by its schedule."""
    saved_at = rescheduled_at or subject.created_at
    # A recurring job does not fire at the instant at which it is saved.
    is_recurring = isinstance(subject, Job) and subject.spec.schedule.at is None
    return saved_at + 1 if is_recurring else saved_at


def find_need(child: Job, position: int, parent: LinkedParent, fire_time: Millis) -> Need:
    """Return what a job's run for a fire time needs from the parent at a position of ``after``."""
    entry = child.spec.after[position]
    try:
        period, since = _find_periods(child, parent, fire_time, standby=entry.standby)
    except ValueError:
        # This node does not know a schedule's time zone. No result then meets the need, so the run
        # gives up and is reported as missed.
        period = since = None
    return Need(
        kind=parent.kind,
        id=parent.id,
        name=entry.name if parent.subject is None else parent.subject.name,
        standby=entry.standby,
        period=period,
        since=since,
    )


def _find_periods(
    child: Job, parent: LinkedParent, fire_time: Millis, *, standby: bool
) -> tuple[Millis | None, Millis | None]:
    if (subject := parent.subject) is None:
        return None, None
    own = child.spec.schedule
    if (schedule := period_schedule(subject)) is None:
        if standby or own.is_on_demand:
            return None, fire_time
        return None, (newest_at_or_before(own, fire_time - 1) or child.created_at) + 1
    # A standby pairs with a time that has already passed, because a run cannot be missed before it
    # is due.
    if standby:
        period = newest_at_or_before(schedule, fire_time)
    else:
        period = paired_time(own, schedule, fire_time)
    valid_from = parent.rescheduled_at or subject.created_at
    if period is not None and period >= scheduled_from(subject, parent.rescheduled_at):
        return period, None
    # The parent was created or rescheduled at exactly this fire time. A recurring job does not fire
    # at the instant at which it is saved, so the test above has failed. Require this period anyway:
    # the rule below would let a later success of the parent release this run.
    if period == fire_time == valid_from:
        return period, None
    # The parent was created or rescheduled after that period, and never ran for it. Accept its last
    # run before the edit instead, or else its first run.
    first = valid_from if parent.last_period is None else parent.last_period
    moves_runs = isinstance(subject, Monitor) and schedule.days and schedule.days.moves_runs
    if moves_runs and (period or 0) < (parent.last_period or 0) <= fire_time:
        # A calendar edit has postponed a run that the monitor still owed. `last_period` holds its
        # original due time, which the schedule no longer has, so `period` is the run before it.
        # Wait for the postponed run instead of accepting that old result.
        if not standby:
            period = first
        elif (moved := schedule.next_after(valid_from)) and not find_standby_time(
            own, schedule, moved
        ):
            period = moved
    is_history = period is not None and fire_time < first
    return period, None if is_history else first


def find_standby_time(standby: Schedule, monitor: Schedule, period: Millis) -> Millis | None:
    """Return the first of a standby's scheduled times that pairs with its monitor's period."""
    try:
        fire_time = standby.next_after(period - 1)
    except ValueError:  # An unknown time zone must not fail the claims of other jobs.
        return None
    is_paired = fire_time is not None and newest_at_or_before(monitor, fire_time) == period
    return fire_time if is_paired else None


def find_monitor_results(
    monitor: Monitor, state: MonitorState, ended: Run | None = None
) -> list[ParentResult]:
    """Return the results that a monitor's state shows: its newest run and its last success.

    ``ended`` is the run of that success, if it is known.
    """
    found: dict[Millis | None, bool] = {}
    try:
        schedule = period_schedule(monitor)
        ended_at = max(state.succeeded_at or 0, state.failed_at or 0)
        if schedule is None:
            found = {max(state.began_at or 0, ended_at): False, state.succeeded_at: True}
        elif state.began_at is not None:
            # A run that was still going at a later due time shows that the program was running then
            # too.
            found[newest_at_or_before(schedule, ended_at)] = False
            found[period_of_run(monitor.spec, state.began_at)] = False
            began = _start_of_last_success(state) if ended is None else ended.last_start
            if began is not None:
                found[period_of_run(monitor.spec, began)] = True
    except ValueError:  # An unknown time zone must not fail a report.
        return []
    return [
        ParentResult(parent_id=monitor.id, period=period, succeeded=succeeded)
        for period, succeeded in found.items()
        if period
    ]


def find_ignored_results(monitor: Monitor, report: Report) -> list[ParentResult]:
    """Return the results of a report that a paused monitor ignores: runs, but never successes."""
    at = report.happened_at
    sign = MonitorState(since=at, began_at=at - (report.duration or 0), failed_at=at)
    return find_monitor_results(monitor, sign)


def find_report_results(
    monitor: Monitor, before: MonitorState, after: MonitorState, report: Report
) -> list[ParentResult]:
    """Return a monitor's results after a report. A success is included only if it is new."""
    succeeded = after.succeeded_at != before.succeeded_at
    ended = find_run(before, report.run) if succeeded and report.run else None
    found = find_monitor_results(monitor, after, ended)
    return [result for result in found if succeeded or not result.succeeded]


def find_past_results(monitor: Monitor, history: Sequence[Report]) -> Iterator[ParentResult]:
    """Replay a monitor's stored starts and results, given oldest first, and yield their periods."""
    if not history:
        return
    # A stored report already has the status that `shortest_run` and `expect` gave it, so do not
    # apply those again.
    spec = replace(monitor.spec, shortest_run=None, expect=(), usual=())
    monitor = replace(monitor, spec=spec)
    state = MonitorState(since=history[0].at, due_at=history[0].at)
    for report in history:
        if report.ignored:
            yield from find_ignored_results(monitor, report)
            continue
        runs = (replace(run, expired=run_time_limit(spec, run) < report.at) for run in state.runs)
        before = replace(state, runs=tuple(runs))
        state = apply_classified_report(monitor, before, report).state
        yield from find_report_results(monitor, before, state, report)


def _start_of_last_success(state: MonitorState) -> Millis | None:
    began, ended = state.began_at, state.succeeded_at
    if began is None or ended is None:
        return None
    has_failed = began != ended and began <= (state.failed_at or 0)
    if began <= ended and not has_failed and all(run.last_start != began for run in state.runs):
        return began
    # Derive the start from `duration`, which belongs to the last run that ended. That works only if
    # that run was the success.
    return ended - (state.duration or 0) if ended > (state.failed_at or 0) else None


def period_of_run(spec: MonitorSpec, began: Millis) -> Millis | None:
    """Return the scheduled time to which a monitor's run belongs, given when it ``began``.

    That is the next time if the run is early by no more than the monitor allows, and otherwise the
    last.
    """
    if (schedule := spec.schedule) is None:
        return None
    following = schedule.next_after(began)
    if following is not None and began >= earliest_report_time(spec, following):
        return following
    return newest_at_or_before(schedule, began)
