"""Rebuilds the alert signal of a monitor that is down without an open incident."""

from msgspec.structs import replace

from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.incident_lifecycle import ONE_OFF_EXPIRY
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.due_times import (
    count_due_times,
    first_due_not_yet_missed,
    next_due_time,
    report_deadline,
)
from tocsin.domain.monitors.model import Health, Monitor, MonitorSpec
from tocsin.domain.monitors.state import MonitorState
from tocsin.domain.monitors.transitions import build_signal, update_state_only


def rebuild_down_signal(
    monitor: Monitor, state: MonitorState, left_at: Millis, now: Millis
) -> Signal | None:
    """Return the alert signal for a monitor that is down without an open incident, if any.

    The signal's time may be in the future. ``left_at`` is when the monitor's last incident ended.
    """
    spec, new = monitor.spec, state.health is Health.NEW
    had_incident = left_at >= state.since
    if new:
        state = replace(state, trouble=AlertType.NEVER_REPORTED, since=state.due_at or state.since)
    one_off = spec.schedule is not None and spec.schedule.is_once
    if not state.alerting or (one_off and state.since < now - ONE_OFF_EXPIRY):
        return None
    if not had_incident:
        return build_signal(monitor, SignalKind.DOWN, now, state)
    # A user closed the incident while the monitor was down, so alert again only at its next missed
    # run. A run in progress has its own deadline, and needs no signal from here.
    due = next_due_time(spec, left_at)
    if due is None or state.health is Health.UNKNOWN or any(not run.expired for run in state.runs):
        return None
    due = first = max(due, state.due_at or 0)
    if not new:
        for _ in range(spec.misses - _count_missed_runs(spec, state, first) - 1):
            due = next_due_time(spec, due) or due
        misses = max(spec.misses, state.misses + 1)
        state = replace(state, trouble=AlertType.MISSED, since=state.due_at or first, misses=misses)
    return build_signal(monitor, SignalKind.DOWN, report_deadline(spec, due), state)


def find_failure(monitor: Monitor, state: MonitorState) -> Signal | None:
    """Return why a monitor is down, or would be had a pause not made its health unknown."""
    if (earlier := state.unresolved) is None:
        at = max(state.since, state.failed_at or 0, state.missed_at or 0)
        return build_signal(monitor, SignalKind.DOWN, at, state)
    if earlier.trouble is AlertType.FAILED and earlier.count < monitor.spec.failures:
        return None
    counts = {"failures": earlier.count, "misses": earlier.count}
    errors = {"error": earlier.error, "obstacle": earlier.error}
    down = replace(state, trouble=earlier.trouble, since=earlier.since, **counts, **errors)
    return build_signal(monitor, SignalKind.DOWN, state.since, down)


def dismiss_closed_warning(
    monitor: Monitor, state: MonitorState, left_at: Millis
) -> MonitorState | None:
    """End the warning about a report lost in an outage, once a user has closed its incident.

    The health stays unknown, and the next deadline applies. ``None`` if there is no such warning.
    """
    is_closed = left_at >= max(state.since, state.wait_until or 0)
    if not (state.alerting and state.trouble is AlertType.SILENT and is_closed):
        return None
    return update_state_only(monitor, state, replace(state, alerting=False, wait_until=None)).state


def _count_missed_runs(spec: MonitorSpec, state: MonitorState, due: Millis) -> int:
    """Count a monitor's missed runs before ``due``, including those that are not stored yet."""
    uncounted = first_due_not_yet_missed(spec, state)
    if spec.schedule is None or uncounted is None or uncounted >= due:
        return state.misses
    # `due` counts from the time at which a user closed the incident, so it is not aligned with the
    # earlier due times of an interval. Count those that lie a whole interval before it.
    until = due - (spec.schedule.interval or 1)
    return state.misses + count_due_times(spec.schedule, uncounted, until)[0]
