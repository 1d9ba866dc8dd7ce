"""Apply a report that ends a run without a result."""

import dataclasses

from msgspec.structs import replace

from tocsin.domain.alerts.detection.safety_net import Outcome, proof_signal
from tocsin.domain.alerts.incident import AlertType, Closing, SubjectKind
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


def ends_problem(monitor: Monitor, trouble: AlertType | None, report: Report) -> bool:
    """Whether an ``ended`` or ``skipped`` report ends an alert, or what a pause has left of one.

    A run that found its lock taken ends none, and nor does one that may not have started. A failure
    ends only with the exit status 0, which is the best that a line like ``dump | gzip`` can report.
    """
    if _may_have_run(monitor, report) or find_outcome(monitor, report) is Outcome.LOCKED:
        return False
    is_clean = report.status is ReportStatus.ENDED and report.exit_status == 0
    return is_clean or trouble is not AlertType.FAILED


def _may_have_run(monitor: Monitor, report: Report) -> bool:
    """Whether an adapter reports that it could not see if a run has started at all."""
    return monitor.has_adapter and report.status is ReportStatus.ENDED and not report.run


def apply_end_without_result(
    monitor: Monitor, state: MonitorState, report: Report
) -> MonitorUpdate:
    """Apply an ``ended`` or ``skipped`` report, which counts as a run but has no result.

    It ends an alert if ``ends_problem`` says so, but never one about a run that is alive.
    """
    spec, at, is_skipped = monitor.spec, report.happened_at, report.status is ReportStatus.SKIPPED
    outcome = find_outcome(monitor, report)
    # A run that may not have started can only excuse a due time that has passed and has not alerted
    # yet. Without a schedule there is none, and the last success no longer shows that it works.
    if _may_have_run(monitor, report):
        if spec.schedule is None and not state.alerting:
            text = report.error or "may have run"
            after = replace(state, source_silent_since=None, no_result=text)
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
        not ends_problem(monitor, state.trouble, report)
        or (is_skipped and is_overlong)
        or is_hanging(spec, after, at)
    )
    if is_skipped and outcome is None and not (state.alerting or spec.accept_unproven):
        return set_health(monitor, state, replace(after, no_result=None), Health.UP, at)
    changes_nothing = is_skipped and not state.alerting and state.has_warned is after.has_warned
    # No run is doing the work of one that a false condition has skipped.
    if report.skip_reason is SkipReason.INFERRED and outcome and state.health is Health.UP:
        changes_nothing = False
    if keeps_alert or changes_nothing:
        return update_state_only(monitor, state, after)
    text = ": ".join(filter(None, ["skipped" if is_skipped else text, report.error]))
    if state.trouble is AlertType.FAILED and after.unproven:  # A recovery would need proof.
        after = replace(after, unproven=replace(after.unproven, has_warned=True))
    signals = (_end_alert_without_proof(monitor, after, at),) if state.alerting else ()
    after = replace(after, alerting=False, source_silent_since=None, no_result=text)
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
