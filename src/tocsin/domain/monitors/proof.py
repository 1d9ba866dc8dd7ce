"""Count a monitor's scheduled times without a proven success, for the safety net.

A scheduled time is counted when its run ends without proof, or when it is missed. A time that
passes during a run, an outage of Tocsin or a pause has neither, and so is never counted.
"""

import dataclasses
from typing import Literal

from msgspec.structs import replace

from tocsin.domain.alerts.detection.safety_net import (
    Outcome,
    count_allowed_times,
    is_guard_cause,
    proof_signal,
    unproven_signal,
)
from tocsin.domain.alerts.incident import Closing, SubjectKind
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.diagnosis import describe_failure
from tocsin.domain.monitors.due_times import (
    due_after_report,
    earliest_report_time,
    find_warning_time,
    next_due_time,
    report_deadline,
)
from tocsin.domain.monitors.guards import is_status_1
from tocsin.domain.monitors.model import Health, Monitor, MonitorSpec
from tocsin.domain.monitors.state import (
    MonitorState,
    MonitorUpdate,
    Report,
    ReportStatus,
    SkipReason,
    Unproven,
)
from tocsin.domain.monitors.transitions import set_health, update_state_only

Waiver = Literal["accept_unproven", "accept_status_1"]

_OUTCOMES = {SkipReason.LOCKED: Outcome.LOCKED, SkipReason.INFERRED: Outcome.SKIPPED}


def find_outcome(monitor: Monitor, report: Report) -> Outcome | None:
    """Return what an ``ended`` or ``skipped`` report says, or ``None`` if it counts as proof."""
    if report.guarded:
        return Outcome.GUARDED
    if monitor.spec.accept_unproven:
        return None
    if report.status is ReportStatus.ENDED:
        return Outcome.UNKNOWN
    # Released watchers give no reason, and all their skips are inferred.
    default = SkipReason.INFERRED if monitor.has_adapter else SkipReason.NOTHING_TO_DO
    return _OUTCOMES.get(report.skip_reason or default)


def find_waiver(state: MonitorState) -> Waiver | None:
    """Return the setting that accepts the way in which the last run lacks proof, if any."""
    if is_status_1(state.unproven):
        return "accept_status_1"
    acceptable = {Outcome.UNKNOWN, *_OUTCOMES.values()}
    return "accept_unproven" if state.unproven and state.unproven.outcome in acceptable else None


def find_offer(cause: str | None) -> Waiver:
    """Return the setting that accepting an incident with this grouping key gives its monitors."""
    return "accept_status_1" if is_guard_cause(cause) else "accept_unproven"


def count_run_without_result(
    spec: MonitorSpec, state: MonitorState, report: Report, began: Millis, outcome: Outcome
) -> MonitorState:
    """Count an ``ended`` or ``skipped`` run, and keep the reason and cure of its report.

    Without a schedule, only an unknown result that comes with a cure counts. It is then no passing
    doubt, and the next run may be far away, so the warning is due at once.
    """
    if state.has_warned and is_status_1(state.unproven):
        return state  # The open warning must stay the one that it offers to accept.
    detail, at = describe_failure(report)[0], report.happened_at
    if spec.schedule is None and report.hint and outcome is Outcome.UNKNOWN:
        before = state.unproven or Unproven(count=0, since=began, at=began, outcome=outcome)
        last = replace(before, count=before.count + 1, at=began, outcome=outcome, detail=detail)
        return replace(state, unproven=replace(last, hint=report.hint, warn_at=at))
    after = count_unproven_run(spec, state, began, outcome, detail)
    if after is state or after.unproven is None:
        return after
    return replace(after, unproven=replace(after.unproven, hint=report.hint))


def count_unproven_run(
    spec: MonitorSpec, state: MonitorState, began: Millis, outcome: Outcome, detail: str | None
) -> MonitorState:
    """Count the scheduled time of a run that has ended without proof.

    The time is not counted if another run has proved or counted it, as when several processes
    report, or if an earlier run is still going within its limit.
    """
    if any(not run.expired and run.started_at < began for run in state.runs):
        return state
    last = max(state.succeeded_at or 0, state.excused_run_at, state.unproven_at)
    due = due_after_report(spec, last) if last else began
    if due is None or began < earliest_report_time(spec, due):
        return state
    return count_unproven_times(spec, state, began, outcome, detail)


def count_unproven_times(
    spec: MonitorSpec,
    state: MonitorState,
    last: Millis,
    outcome: Outcome,
    detail: str | None = None,
    *,
    count: int = 1,
) -> MonitorState:
    """Count scheduled times up to ``last``, and schedule the warning if there are enough."""
    if spec.schedule is None:
        return state
    before = state.unproven or Unproven(count=0, since=last, at=last, outcome=outcome)
    following = due_after_report(spec, last)
    allowed = count_allowed_times(following and following - last)
    count += before.count
    is_due = count >= max(allowed, spec.failures, spec.misses)
    warn_at = (before.warn_at or report_deadline(spec, last)) if is_due else None
    after = replace(before, count=count, at=last, outcome=outcome, detail=detail, warn_at=warn_at)
    return replace(state, unproven=replace(after, output=None, hint=None))


def warn(monitor: Monitor, state: MonitorState, at: Millis) -> MonitorUpdate:
    """Raise the warning about missing proof. A monitor that has one is no longer shown as up."""
    if (unproven := state.unproven) is None:
        return MonitorUpdate(state=state)
    signal = unproven_signal(
        SubjectKind.MONITOR,
        monitor.id,
        at=at,
        since=unproven.since,
        count=unproven.count,
        outcome=unproven.outcome,
        detail=unproven.detail,
        hint=unproven.hint,
        # Status 1 may be normal for one line and a failure for the next.
        line=monitor.line if is_status_1(unproven) else "",
    )
    signal = dataclasses.replace(signal, host=state.host, output=unproven.output)
    after = replace(state, unproven=replace(unproven, warn_at=None, has_warned=True))
    if state.alerting or state.health not in {Health.UP, Health.NEW}:
        update = update_state_only(monitor, state, after)
    else:
        text = f"no proven success. {signal.error}"
        after = replace(after, no_result=text)
        update = set_health(monitor, state, after, Health.UNKNOWN, at, detail=text)
    return replace(update, warnings=(signal,))


def warn_if_alerting(monitor: Monitor, update: MonitorUpdate, at: Millis) -> MonitorUpdate:
    """Raise a scheduled warning at once if the monitor has an alert.

    The warning then has an effect only if that alert is in no incident. Were it raised at its
    deadline, it could follow an incident that somebody has just closed.
    """
    if update.state.alerting and find_warning_time(update.state) is not None:
        return replace(update.followed_by(warn(monitor, update.state, at)), report=update.report)
    return update


def end_warning(
    monitor: Monitor,
    before: MonitorState,
    update: MonitorUpdate,
    at: Millis,
    dismissal: Closing | None = None,
) -> MonitorUpdate:
    """Add the signal that ends the warning about missing proof, if an update has dropped it."""
    if not before.has_warned or update.state.has_warned:
        return update
    signal = proof_signal(SubjectKind.MONITOR, monitor.id, at, dismissal)
    return replace(update, warnings=(*update.warnings, signal))


def apply_marked_time(
    monitor: Monitor, state: MonitorState, time: Millis, now: Millis
) -> MonitorUpdate:
    """Take a person's mark of a scheduled time as proof, if no later time has been counted."""
    if state.unproven is None or (next_due_time(monitor.spec, time) or now) <= state.unproven.at:
        return MonitorUpdate(state=state)
    after = replace(state, unproven=None, excused_run_at=state.unproven.at)
    update = update_state_only(monitor, state, after)
    return end_warning(monitor, state, update, now, Closing.ACCEPTED)
