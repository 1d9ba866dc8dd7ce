"""Apply a report that ends a run without a result."""

import dataclasses

from msgspec.structs import replace

from tocsin.domain.alerts.incident import AlertType, Closing
from tocsin.domain.alerts.safety_net import Outcome
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.diagnosis import describe_failure
from tocsin.domain.monitors.due_times import (
    expect_from,
    is_hanging,
)
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.proof import (
    count_unproven_run,
    find_outcome,
    warn,
)
from tocsin.domain.monitors.run_records import record_last_seen, record_run
from tocsin.domain.monitors.start_end_pairing import (
    end_run,
)
from tocsin.domain.monitors.state import (
    MonitorState,
    MonitorUpdate,
    Report,
    ReportStatus,
)
from tocsin.domain.monitors.transitions import (
    build_signal,
    set_health,
    update_state_only,
)


def apply_end_without_result(
    monitor: Monitor, state: MonitorState, report: Report
) -> MonitorUpdate:
    """Apply an ``ended`` or ``skipped`` report, which counts as a run but has no result.

    It can end an alert about a missing run, but never one about a failure or about a run that is
    alive. A run that found its lock taken ends no alert.
    """
    spec, at, is_skipped = monitor.spec, report.happened_at, report.status is ReportStatus.SKIPPED
    outcome = find_outcome(monitor, report)
    # An adapter's `ended` without a run id means that it could not see whether a run has started at
    # all. That can only excuse a due time that has passed and has not alerted yet.
    if monitor.has_adapter and not (report.run or is_skipped):
        if state.alerting or state.due_at is None or state.due_at > at:
            return MonitorUpdate(state=state, report=replace(report, ignored=True))
        after, began, text = expect_from(spec, state, at), state.due_at, "may have run"
    else:
        run, after = end_run(spec, record_last_seen(state, report), report)
        began = at if run is None else run.last_start
        after = record_run(monitor, after, report, began, at)
        after, text = replace(after, misses=0, wait_until=None), "ran, result unknown"
    if outcome is None:
        after = replace(after, unproven=None, excused_run_at=at)
    elif not report.manual:
        after = count_unproven_run(spec, after, began, outcome, describe_failure(report)[0])
    is_overlong = state.trouble is AlertType.OVERRUN and any(run.expired for run in after.runs)
    keeps_alert = state.alerting and (
        outcome is Outcome.LOCKED or (is_skipped and is_overlong) or is_hanging(spec, after, at)
    )
    if is_skipped and outcome is None and not (state.alerting or spec.accept_unproven):
        return set_health(monitor, state, replace(after, no_result=None), Health.UP, at)
    changes_nothing = is_skipped and not state.alerting and state.has_warned is after.has_warned
    if state.trouble is AlertType.FAILED or keeps_alert or changes_nothing:
        return update_state_only(monitor, state, after)
    text = ": ".join(filter(None, ["skipped" if is_skipped else text, report.error]))
    signals = (_end_alert_without_proof(monitor, after, at),) if state.alerting else ()
    after = replace(after, alerting=False, held_since=None, no_result=text)
    update = set_health(monitor, state, after, Health.UNKNOWN, at, detail=text, signals=signals)
    is_replaced = state.alerting and after.has_warned
    return update.followed_by(warn(monitor, update.state, at)) if is_replaced else update


def _end_alert_without_proof(monitor: Monitor, state: MonitorState, at: Millis) -> Signal:
    """End an alert about a missing run: as a recovery, unless the safety net takes it over."""
    signal = build_signal(monitor, SignalKind.UP, at)
    if not state.has_warned:
        return signal
    ends = tuple(set(AlertType) - {AlertType.UNPROVEN, AlertType.DEGRADED})
    return dataclasses.replace(
        signal, sign=SignalKind.SET_ASIDE, dismissal=Closing.SUPERSEDED, ends=ends
    )
