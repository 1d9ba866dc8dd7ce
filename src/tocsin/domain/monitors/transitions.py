"""Health changes of monitors, and the resulting events that open and close incidents."""

import dataclasses

from msgspec.structs import replace

from tocsin.domain.alerts.grouping.common_causes import reported_failure_key
from tocsin.domain.alerts.incident import AlertType, SubjectKind
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.instant import HOUR, MINUTE, Millis
from tocsin.domain.monitors.check_ins import find_miss_hint
from tocsin.domain.monitors.diagnosis import (
    OUTAGE_HINT,
    RESTART_HINT,
    describe_outage,
    describe_restart,
    timezone_hint,
)
from tocsin.domain.monitors.due_times import (
    find_warning_time,
    first_due_not_yet_missed,
    report_deadline,
    run_deadline,
)
from tocsin.domain.monitors.model import Health, Monitor, MonitorSpec
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate, Transition

MIN_LOGGED_LATENESS: Millis = MINUTE
"""A monitor that is late for less than this gets no "late" entry in its history."""

MISS_COUNT_INTERVAL: Millis = HOUR
"""Minimum time between counts of the misses of a monitor that is down."""

_GROUPED = frozenset(
    {AlertType.MISSED, AlertType.STALE, AlertType.SILENT, AlertType.NEVER_REPORTED}
)
"""The alert types for which monitors share an incident, whatever they have reported."""


def set_health(
    monitor: Monitor,
    before: MonitorState,
    after: MonitorState,
    health: Health,
    at: Millis,
    *,
    trouble: AlertType | None = None,
    detail: str | None = None,
    by: str | None = None,
    signals: tuple[Signal, ...] = (),
) -> MonitorUpdate:
    """Set a monitor's health, and add an entry to its health history if the health changed."""
    if health is Health.UP and after.has_warned:
        # Green needs proof. A start, or a failure below the threshold, is none.
        health = Health.UNKNOWN
    transitions = []
    was = before.health
    at = max(at, before.since + 1)
    due = before.due_at
    was_late = (
        due is not None and before.since < due <= at - MIN_LOGGED_LATENESS and was is Health.UP
    )
    if due is not None and was_late and (health is not Health.UP or after.due_at != due):
        transitions.append(Transition(at=due, before=was, health=Health.LATE))
        was = Health.LATE
    if was is not health:
        transitions.append(
            Transition(at=at, before=was, health=health, trouble=trouble, detail=detail, by=by)
        )
    since = at if transitions else before.since
    after = replace(after, health=health, since=since, trouble=trouble)
    if after.unresolved is not None and health in {Health.UP, Health.DOWN}:
        after = replace(after, unresolved=None)
    return MonitorUpdate(
        state=replace(after, check_at=next_check(monitor.spec, after)),
        transitions=tuple(transitions),
        signals=signals,
    )


def update_state_only(
    monitor: Monitor, before: MonitorState, after: MonitorState, *signals: Signal
) -> MonitorUpdate:
    """Return an update that changes a monitor's state but keeps its health."""
    return set_health(
        monitor, before, after, before.health, before.since, trouble=before.trouble, signals=signals
    )


def mark_down(
    monitor: Monitor,
    before: MonitorState,
    after: MonitorState,
    trouble: AlertType,
    *,
    at: Millis,
    since: Millis,
    detail: str | None,
) -> MonitorUpdate:
    """Mark a monitor down at time ``at``, for a problem that began at ``since``."""
    down = replace(after, alerting=True, trouble=trouble, since=since, wait_until=None)
    signals = (build_signal(monitor, SignalKind.DOWN, at, down),)
    return set_health(
        monitor, before, down, Health.DOWN, at, trouble=trouble, detail=detail, signals=signals
    )


def build_signal(
    monitor: Monitor, sign: SignalKind, at: Millis, state: MonitorState | None = None
) -> Signal:
    """Build the alert signal for a monitor's health change, with failure details from ``state``."""
    if state is None:
        return Signal(kind=SubjectKind.MONITOR, id=monitor.id, sign=sign, at=at)
    missed = state.trouble is AlertType.MISSED
    not_started = missed or state.trouble is AlertType.NEVER_REPORTED
    signal = Signal(
        kind=SubjectKind.MONITOR,
        id=monitor.id,
        sign=sign,
        at=at,
        trouble=state.trouble,
        since=state.since,
        count=max(1, state.misses if missed else state.failures),
        error=state.obstacle if not_started else state.error,
        host=state.host,
        output=None if missed else state.output,
        hint=(find_miss_hint(monitor, state) or timezone_hint(monitor.spec, state))
        if missed
        else None,
        cause=_find_cause(state),
        is_estimate=state.is_longer_than_usual,
    )
    if state.trouble is AlertType.SILENT and (outage := state.outage) is not None:
        return dataclasses.replace(
            signal,
            since=outage.start,
            outage_end=outage.end,
            error=describe_outage(outage),
            output=None,
            hint=OUTAGE_HINT,
        )
    return _name_restart(monitor, state, signal) if not_started else signal


def _name_restart(monitor: Monitor, state: MonitorState, signal: Signal) -> Signal:
    """Add a source's restart to the signal of a missed run, if the run may still follow it."""
    schedule, restarted_at = monitor.spec.schedule, state.restarted_at
    interval = None if schedule is None else schedule.interval
    if not (interval and restarted_at and monitor.source):
        return signal
    if restarted_at + interval <= (state.due_at or 0) or state.obstacle:
        return signal
    times = state.began_at, state.succeeded_at, state.failed_at, state.counted_from
    began = max(monitor.created_at, *(at or 0 for at in times))
    return dataclasses.replace(
        signal,
        since=min(state.since, began + interval),
        error=describe_restart(monitor.source, restarted_at - began, interval),
        hint=RESTART_HINT,
    )


def _find_cause(state: MonitorState) -> str | None:
    if state.trouble is AlertType.FAILED:
        return reported_failure_key(state.error, state.output)
    return f"{SubjectKind.MONITOR}:{state.trouble}" if state.trouble in _GROUPED else None


def next_check(spec: MonitorSpec, state: MonitorState) -> Millis | None:
    """Return a monitor's earliest deadline, or ``None`` if it has none."""
    if state.health is Health.PAUSED:
        return state.wait_until
    limits = [run_deadline(spec, run) for run in state.runs if not run.expired]
    if state.health is Health.DOWN:
        if (due := first_due_not_yet_missed(spec, state)) is not None:
            recount_at = 0 if state.missed_at is None else state.missed_at + MISS_COUNT_INTERVAL
            deadline = report_deadline(spec, due) + max(0, recount_at - due)
            limits.append(max(deadline, state.backlog_until))
    elif state.due_at is not None and not (state.alerting and state.health is Health.NEW):
        limits.append(max(report_deadline(spec, state.due_at), state.backlog_until))
    if state.wait_until is not None and not state.alerting:
        limits.append(state.wait_until)
    if state.unproven is not None and (warn_at := find_warning_time(state)) is not None:
        limits.append(max(warn_at, state.backlog_until))
    return min(limits, default=None)
