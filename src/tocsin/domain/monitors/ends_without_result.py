"""Apply a report that ends a run without a result."""

import dataclasses

from msgspec.structs import replace

from tocsin.domain.alerts.incident import AlertType, Closing, SubjectKind
from tocsin.domain.alerts.safety_net import Outcome, proof_signal
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.due_times import (
    expect_from,
    is_hanging,
)
from tocsin.domain.monitors.guards import count_status_1, is_status_1
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.proof import (
    count_run_without_result,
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
    SkipReason,
)
from tocsin.domain.monitors.transitions import (
    build_signal,
    set_health,
    update_state_only,
)

_STATUS_1 = "exit status 1, from its guard or from its work"


def apply_end_without_result(
    monitor: Monitor, state: MonitorState, report: Report
) -> MonitorUpdate:
    """Apply an ``ended`` or ``skipped`` report, which counts as a run but has no result.

    It can end an alert about a missing run, but never one about a run that is alive. It ends one
    about a failure only with the exit status 0, which is the best that a line such as
    ``dump | gzip`` can report. A run that found its lock taken ends no alert.
    """
    spec, at, is_skipped = monitor.spec, report.happened_at, report.status is ReportStatus.SKIPPED
    outcome = find_outcome(monitor, report)
    # An adapter's `ended` without a run id means that it could not see whether a run has started at
    # all. That can only excuse a due time that has passed and has not alerted yet. Without a
    # schedule there is none, and the last success no longer shows that the job works.
    if monitor.has_adapter and not (report.run or is_skipped):
        if spec.schedule is None and not state.alerting:
            text = report.error or "may have run"
            after = replace(state, held_since=None, no_result=text)
            return set_health(monitor, state, after, Health.UNKNOWN, at, detail=text)
        if state.alerting or state.due_at is None or state.due_at > at:
            return MonitorUpdate(state=state, report=replace(report, ignored=True))
        after, began, text = expect_from(spec, state, at), state.due_at, "may have run"
    else:
        run, after = end_run(spec, record_last_seen(state, report), report)
        began = at if run is None else run.last_start
        after = record_run(monitor, after, report, began, at)
        after, text = replace(after, misses=0, wait_until=None), "ran, result unknown"
    if outcome is Outcome.GUARDED:
        after, text = count_status_1(spec, after, report, began), _STATUS_1
    elif outcome is not None:
        after = count_run_without_result(spec, after, report, began, outcome)
    elif not (state.has_warned and is_status_1(state.unproven) and spec.accept_unproven):
        after = replace(after, unproven=None, excused_run_at=at)
    is_overlong = state.trouble is AlertType.OVERRUN and any(run.expired for run in after.runs)
    keeps_alert = state.alerting and (
        outcome is Outcome.LOCKED or (is_skipped and is_overlong) or is_hanging(spec, after, at)
    )
    if is_skipped and outcome is None and not (state.alerting or spec.accept_unproven):
        return set_health(monitor, state, replace(after, no_result=None), Health.UP, at)
    changes_nothing = is_skipped and not state.alerting and state.has_warned is after.has_warned
    # No run is doing the work of one that a false condition has skipped.
    if report.skip_reason is SkipReason.INFERRED and outcome and state.health is Health.UP:
        changes_nothing = False
    keeps_failure = state.trouble is AlertType.FAILED and (is_skipped or report.exit_status != 0)
    if keeps_failure or keeps_alert or changes_nothing:
        return update_state_only(monitor, state, after)
    text = ": ".join(filter(None, ["skipped" if is_skipped else text, report.error]))
    if state.trouble is AlertType.FAILED and after.unproven:  # A recovery would need proof.
        after = replace(after, unproven=replace(after.unproven, has_warned=True))
    signals = (_end_alert_without_proof(monitor, after, at),) if state.alerting else ()
    after = replace(after, alerting=False, held_since=None, no_result=text)
    update = set_health(monitor, state, after, Health.UNKNOWN, at, detail=text, signals=signals)
    if not (after.has_warned and (state.alerting or report.guarded)):
        return update
    if report.guarded and state.has_warned and not is_status_1(state.unproven):
        leaving = proof_signal(SubjectKind.MONITOR, monitor.id, at, Closing.SUPERSEDED)
        update = replace(update, warnings=(leaving,))
    return update.followed_by(warn(monitor, update.state, at))


def _end_alert_without_proof(monitor: Monitor, state: MonitorState, at: Millis) -> Signal:
    """End an alert: as a recovery, unless the safety net takes it over."""
    signal = build_signal(monitor, SignalKind.UP, at)
    if not state.has_warned:
        return signal
    ends = tuple(set(AlertType) - {AlertType.UNPROVEN, AlertType.DEGRADED})
    return dataclasses.replace(
        signal, sign=SignalKind.SET_ASIDE, dismissal=Closing.SUPERSEDED, ends=ends
    )
