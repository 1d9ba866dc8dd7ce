"""Apply a report to the state of a monitor."""

from msgspec.structs import replace

from tocsin.domain.alerts.detection.safety_net import Outcome
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.monitors.check_ins import is_overtaken_start, takes_check_ins
from tocsin.domain.monitors.diagnosis import describe_failure, detect_timezone_offsets
from tocsin.domain.monitors.due_times import (
    is_alive,
    is_hanging,
    report_deadline,
    run_time_limit,
    stale_at,
)
from tocsin.domain.monitors.ends_without_result import apply_end_without_result, ends_problem
from tocsin.domain.monitors.failure_share import add_reported_result, add_share_signal
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.pauses_and_edits import resume
from tocsin.domain.monitors.proof import (
    count_unproven_run,
    end_warning,
    warn_if_alerting,
)
from tocsin.domain.monitors.repeated_and_late_reports import (
    is_duplicate,
    is_out_of_order,
    is_superseded,
)
from tocsin.domain.monitors.report_filters import check_duration, check_numbers, classify_report
from tocsin.domain.monitors.run_progress import end_part, postpone, record_naming, record_obstacle
from tocsin.domain.monitors.run_records import record_last_seen, record_manual_run, record_run
from tocsin.domain.monitors.start_end_pairing import (
    add_run,
    count_failure,
    end_run,
    find_continued_run,
    find_run,
    measure_run_duration,
    replace_run,
)
from tocsin.domain.monitors.state import (
    NO_RESULTS,
    RESULTS,
    MonitorState,
    MonitorUpdate,
    Report,
    ReportStatus,
    Unresolved,
)
from tocsin.domain.monitors.transitions import (
    build_signal,
    mark_down,
    set_health,
    update_state_only,
)
from tocsin.domain.monitors.twin_hosts import HostResult, add_host
from tocsin.domain.monitors.usual_duration import add_duration

START_RETRY_WINDOW: Millis = 2 * MINUTE
"""A start repeated within this time counts as a retried request, not as a heartbeat."""


def apply_report(monitor: Monitor, state: MonitorState, report: Report) -> MonitorUpdate:
    """Apply a report to a monitor; return the new state, health changes and alert signals."""
    effective = classify_report(monitor.spec, report)
    update = apply_classified_report(monitor, state, effective)
    if report.hint is not None and takes_check_ins(monitor):
        update = replace(update, state=replace(update.state, advice=report.hint or None))
    update = end_warning(monitor, state, update, report.happened_at)
    update = warn_if_alerting(monitor, update, report.at)
    return update if effective is report else replace(update, report=update.report or effective)


def apply_classified_report(monitor: Monitor, state: MonitorState, report: Report) -> MonitorUpdate:
    """Apply a report that has already passed the monitor's filters."""
    paused = state.health is Health.PAUSED
    if report.will_retry and not paused:
        return _apply_failed_attempt(monitor, state, report)
    if report.status is ReportStatus.LOG:
        state = record_naming(state, report)
        if report.pending and not (
            paused or is_out_of_order(report, state.seen_at, state.pending_at)
        ):
            at = min(report.client_time or report.at, report.happened_at)
            state = replace(state, pending_at=at, details=report.details or state.details)
        if report.run and report.error and not paused and report.run not in state.ended:
            return update_state_only(monitor, state, record_obstacle(state, report))
        return MonitorUpdate(state=state)
    if paused and not monitor.spec.resume_on_report:
        return _ignore_in_pause(_end_unresolved(monitor, state, report), report)
    if is_duplicate(monitor.spec, state, report) or is_overtaken_start(monitor, state, report):
        return MonitorUpdate(state=state)
    if paused:
        resumed = resume(monitor, state, report.at)
        return resumed.followed_by(apply_classified_report(monitor, resumed.state, report))
    if report.status is ReportStatus.SUCCEEDED and (report.part or report.new_parts):
        return _apply_part(monitor, state, report)
    if report.status in RESULTS:
        return _apply_result(monitor, state, report)
    if report.status in NO_RESULTS:
        return apply_end_without_result(monitor, _end_unresolved(monitor, state, report), report)
    handle = _apply_start if report.status is ReportStatus.STARTED else _apply_heartbeat
    return handle(monitor, record_last_seen(state, report), report)


def _end_unresolved(monitor: Monitor, state: MonitorState, report: Report) -> MonitorState:
    """Forget the problem from before a pause if the report would have ended its alert."""
    if state.unresolved is not None and (
        report.status is ReportStatus.SUCCEEDED
        or (report.status in NO_RESULTS and ends_problem(monitor, state.unresolved.trouble, report))
    ):
        return replace(state, unresolved=None)
    return state


def _ignore_in_pause(state: MonitorState, report: Report) -> MonitorUpdate:
    """Keep only whether the last result is a failure, so that it is not forgotten."""
    if report.status is ReportStatus.FAILED:
        before = state.unresolved
        count = before.count + 1 if before and before.trouble is AlertType.FAILED else 1
        since = before.since if before and count > 1 else report.happened_at
        error, _ = describe_failure(report)
        failure = Unresolved(trouble=AlertType.FAILED, since=since, count=count, error=error)
        state = replace(state, unresolved=failure)
    return MonitorUpdate(state=state, report=replace(report, ignored=True))


def _apply_start(monitor: Monitor, state: MonitorState, report: Report) -> MonitorUpdate:
    at = report.happened_at
    run = find_continued_run(monitor.spec, state, report)
    if run is None:
        after = replace(add_run(state, report), advice=report.hint or None)
        return _record_run_start(monitor, state, after, report)
    seen = replace(run, seen_at=report.at, awaits_retry=False, blocked_at=None, obstacle="")
    if run.blocked_at is not None:
        state = replace(state, obstacle=None)
    # This start is a further attempt of the same run, after a retry delay, a block, or a redelivery
    # by its scheduler. The run keeps its first start and its deadline.
    if run.awaits_retry or run.blocked_at or (run.id and monitor.has_adapter):
        return _mark_alive(monitor, state, replace_run(state, run, seen), at)
    if not (run.id or report.continues or monitor.spec.stale_after):
        restarted = replace(seen, restarted_at=at, client_time=report.client_time)
        return _record_run_start(monitor, state, replace_run(state, run, restarted), report)
    if not (run.has_heartbeat or run.expired) and at - run.started_at < START_RETRY_WINDOW:
        return _mark_alive(monitor, state, replace_run(state, run, seen), at)
    return _apply_heartbeat(monitor, state, report)


def _record_run_start(
    monitor: Monitor, state: MonitorState, after: MonitorState, report: Report
) -> MonitorUpdate:
    at = report.happened_at
    after = record_run(monitor, after, report, at, at)
    return _mark_alive(monitor, state, after, at)


def _apply_heartbeat(monitor: Monitor, state: MonitorState, report: Report) -> MonitorUpdate:
    spec, at = monitor.spec, report.happened_at
    run = find_run(state, report.run)
    after = replace(state, beat_at=at)
    if run is None:
        # A heartbeat with an unknown run id means that the run's start report was lost, so it
        # counts as the start.
        if report.run:
            return _record_run_start(monitor, state, add_run(after, report), report)
        return _mark_alive(monitor, state, after, at)
    overrun = run.expired and run_time_limit(spec, run) <= at
    seen = replace(run, seen_at=report.at, has_heartbeat=True, expired=overrun, awaits_retry=False)
    after = replace_run(after, run, replace(seen, is_overtaken=False))
    stale = any(run.expired and (stale_at(spec, run) or 0) >= state.since for run in after.runs)
    if run.expired and not stale and state.trouble in {AlertType.STALE, AlertType.SILENT}:
        return _mark_recovered(monitor, state, after, at)
    return _mark_alive(monitor, state, after, at)


def _restore_lost_start(monitor: Monitor, state: MonitorState, report: Report) -> MonitorUpdate:
    """Add a report's run to the state if the run's start report never arrived.

    A report about any part but the first adds no run, because its run may have ended so long ago
    that the monitor no longer remembers the id.
    """
    if report.part or find_run(state, report.run) or report.run in state.ended:
        return MonitorUpdate(state=state)
    return _record_run_start(monitor, state, add_run(state, report), report)


def _apply_part(monitor: Monitor, state: MonitorState, report: Report) -> MonitorUpdate:
    """Apply the success of one part of a run. The run succeeds when no part remains unfinished."""
    update = _restore_lost_start(monitor, state, report)
    after, is_complete = end_part(update.state, report)
    if is_complete:
        return update.followed_by(_apply_result(monitor, after, report))
    update = update.followed_by(update_state_only(monitor, update.state, after))
    return replace(update, report=replace(report, status=ReportStatus.LOG))


def _apply_failed_attempt(monitor: Monitor, state: MonitorState, report: Report) -> MonitorUpdate:
    """Record that an attempt failed and its run awaits a retry. No failure is counted yet."""
    update = _restore_lost_start(monitor, state, report)
    state = update.state
    if (run := find_run(state, report.run)) is None:
        return update
    waiting = replace(postpone(run, report), awaits_retry=True, has_heartbeat=False)
    return update.followed_by(update_state_only(monitor, state, replace_run(state, run, waiting)))


def _apply_result(monitor: Monitor, state: MonitorState, received: Report) -> MonitorUpdate:
    spec, at = monitor.spec, received.happened_at
    run, after = end_run(spec, state, received)
    duration = measure_run_duration(run, received)
    report, numbers = check_numbers(monitor, check_duration(spec, received, duration), duration)
    if is_superseded(state, report, was_live=run is not None):
        update = update_state_only(monitor, state, after)
    else:
        began = at - (duration or 0) if run is None else run.last_start
        # A run with this id has ended before, so this is a retry. It cannot have begun before that
        # end.
        if previous := state.ends.get(report.run):
            began = max(began, min(previous.at, at))
        after = replace(record_last_seen(after, received), no_result=None)
        if report.manual:
            after = record_manual_run(monitor, after, report)
        else:
            after = record_run(monitor, after, report, began, at)
            failed = report.status is ReportStatus.FAILED
            result = HostResult(report.host, report.source, began, report.at, failed)
            hosts = add_host(monitor, state.hosts, result, after.due_at)
            after = replace(after, hosts=hosts)
        if duration is not None:
            after = replace(after, duration=duration)
        has_failures = state.failed_runs or report.status is ReportStatus.FAILED
        if has_failures:
            after = add_reported_result(state, after, run, report, began)
        if report.status is ReportStatus.FAILED:
            after = count_failure(spec, state, after, report, began)
            update = _apply_failure(monitor, state, after, report, began)
        else:
            if duration is not None:
                after = replace(after, durations=add_duration(state.durations, duration, at))
            update = _apply_success(monitor, state, after, report, began)
        if has_failures:
            update = add_share_signal(monitor, state, update, report)
        if numbers is not None:
            update = replace(update, measurement=numbers)
    return update if report is received else replace(update, report=report)


def _apply_success(
    monitor: Monitor,
    state: MonitorState,
    after: MonitorState,
    report: Report,
    began: Millis,
) -> MonitorUpdate:
    spec, at = monitor.spec, report.happened_at
    off_schedule = state.alerting or state.misses or state.offsets or state.succeeded_at is None
    after = replace(
        after,
        succeeded_at=max(at, state.succeeded_at or 0) if report.delay else at,
        offsets=detect_timezone_offsets(spec, state, began) if off_schedule else (),
        unproven=None,
    )
    if after.runs:
        later = (
            replace(run, is_overtaken=True) if run.last_start < began else run for run in after.runs
        )
        after = replace(after, runs=tuple(later))
    if state.alerting:
        overdue = after.due_at is not None and report_deadline(spec, after.due_at) < report.at
        if overdue or began < (state.failed_at or 0) or is_hanging(spec, after, at):
            return update_state_only(monitor, state, after)
        # Runs that went silent before this success began have probably died, and the alert that now
        # ends was about them too. Mark them as expired, or each would raise it again.
        runs = (
            run if run.seen_at >= began or is_alive(spec, run, at) else replace(run, expired=True)
            for run in after.runs
        )
        after = replace(after, runs=tuple(runs))
    return _mark_recovered(monitor, state, after, at)


def _apply_failure(
    monitor: Monitor, state: MonitorState, after: MonitorState, report: Report, began: Millis
) -> MonitorUpdate:
    spec, at = monitor.spec, report.happened_at
    error, output = describe_failure(report)
    failed_at = max(at, state.failed_at or 0) if report.delay else at
    after = replace(after, failed_at=failed_at, error=error, output=output)
    if not report.manual:
        after = count_unproven_run(spec, after, began, Outcome.FAILED, error)
    last_run = spec.schedule is not None and after.due_at is None
    if after.failures < spec.failures and not (state.alerting or last_run):
        return set_health(monitor, state, replace(after, wait_until=None), Health.UP, at)
    since = state.since if state.health is Health.DOWN else at
    return mark_down(monitor, state, after, AlertType.FAILED, at=at, since=since, detail=error)


def _mark_alive(
    monitor: Monitor, state: MonitorState, after: MonitorState, at: Millis
) -> MonitorUpdate:
    """Mark a monitor up after a start or heartbeat, unless it has an active alert.

    Failure and miss counts are kept. A monitor whose runs an adapter reports keeps its health until
    the run's result, because an adapter always reports one. So does one whose alert a pause has
    ended, because a start would not have ended that alert.
    """
    if state.alerting:
        return update_state_only(monitor, state, after)
    after = replace(after, wait_until=None)
    if state.health is not Health.UP and (monitor.has_adapter or state.unresolved):
        return update_state_only(monitor, state, after)
    return set_health(monitor, state, after, Health.UP, at)


def _mark_recovered(
    monitor: Monitor, state: MonitorState, after: MonitorState, at: Millis
) -> MonitorUpdate:
    signals = (build_signal(monitor, SignalKind.UP, at),) if state.alerting else ()
    after = replace(
        after,
        alerting=False,
        wait_until=None,
        failures=0,
        misses=0,
        failed_at=None,
        error=None,
        output=None,
    )
    return set_health(monitor, state, after, Health.UP, at, signals=signals)
