"""Mark a monitor down when its deadline has passed."""

from collections.abc import Collection, Sequence

from msgspec.structs import replace

from tocsin.domain.alerts.detection.safety_net import Outcome
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.duration import format_duration
from tocsin.domain.instant import HOUR, MINUTE, Millis
from tocsin.domain.monitors.check_ins import counts_lost_run_as_miss
from tocsin.domain.monitors.diagnosis import describe_unusual_run
from tocsin.domain.monitors.due_times import (
    count_due_times,
    earliest_report_time,
    expect_from,
    find_overdue,
    find_warning_time,
    first_due_not_yet_missed,
    next_due_time,
    report_deadline,
    restart_deadline,
    run_deadline,
    run_time_limit,
    seems_lost,
    shows_life,
)
from tocsin.domain.monitors.failure_share import add_run_result, tolerate_run
from tocsin.domain.monitors.model import LONGEST_RUN, Health, Monitor, MonitorSpec
from tocsin.domain.monitors.pauses_and_edits import resume
from tocsin.domain.monitors.proof import (
    count_unproven_run,
    count_unproven_times,
    warn,
    warn_if_alerting,
)
from tocsin.domain.monitors.start_end_pairing import replace_run
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate, Outage, Run, Unproven
from tocsin.domain.monitors.transitions import (
    build_signal,
    mark_down,
    set_health,
    update_state_only,
)
from tocsin.domain.monitors.usual_duration import usual_duration_of

OUTAGE_WAIT: Millis = 5 * MINUTE
"""How long a monitor waits for a report after an outage of Tocsin, unless configured."""

NEXT_RUN_WAIT: Millis = HOUR
"""After an outage or a silence, a run that is due within this time is awaited before an alert."""

QUEUE_RECHECK: Millis = MINUTE // 2


def check_deadlines(
    monitor: Monitor, state: MonitorState, now: Millis, outages: Sequence[Outage] = ()
) -> MonitorUpdate:
    """Update a monitor's state for every deadline that has passed by ``now``.

    Deadlines during ``outages`` of Tocsin get extra time, because reports may have been lost.
    """
    outages = [outage for outage in outages if outage.exceeds_threshold(monitor.spec)]
    update = MonitorUpdate(state=state)
    # Each iteration removes a deadline or moves it forward, so the loop ends.
    while update.state.check_at is not None and update.state.check_at <= now:
        step = _apply_next_deadline(monitor, update.state, now, outages)
        update = update.followed_by(warn_if_alerting(monitor, step, now))
    return update


def check_unless_queued(
    failing: Collection[str],
    monitor: Monitor,
    state: MonitorState,
    now: Millis,
    outages: Sequence[Outage],
) -> MonitorUpdate:
    """Apply the deadlines that have passed, unless a report may be stuck in a message queue.

    ``failing`` has the URLs of the queues that Tocsin cannot read. If the monitor's last report
    came through one of them, the check is postponed by ``QUEUE_RECHECK``.
    """
    if state.queue in failing and state.health is not Health.PAUSED:
        return MonitorUpdate(state=replace(state, check_at=now + QUEUE_RECHECK))
    return check_deadlines(monitor, state, now, outages)


def _apply_next_deadline(
    monitor: Monitor, state: MonitorState, now: Millis, outages: Sequence[Outage]
) -> MonitorUpdate:
    if state.health is Health.PAUSED:
        return resume(monitor, state, now)
    for run in state.runs:
        if not run.expired and run_deadline(monitor.spec, run) <= now:
            return _expire_run(monitor, state, run, now, outages)
    if state.wait_until is not None and not state.alerting and state.wait_until <= now:
        return _end_wait_after_outage(monitor, state, now, outages)
    down = state.health is Health.DOWN
    due = first_due_not_yet_missed(monitor.spec, state) if down else state.due_at
    is_expected = not (state.alerting and state.health is Health.NEW)
    if due is not None and is_expected and report_deadline(monitor.spec, due) <= now:
        return (_count_misses if down else _record_miss)(monitor, state, due, now, outages)
    if state.unproven is not None and (find_warning_time(state) or now + 1) <= now:
        return _warn_unless_in_transit(monitor, state, state.unproven, now, outages)
    # No deadline has passed, so another version of Tocsin computed `check_at` by other rules.
    # Saving the state computes it again.
    return update_state_only(monitor, state, state)


def _end_wait_after_outage(
    monitor: Monitor, state: MonitorState, now: Millis, outages: Sequence[Outage]
) -> MonitorUpdate:
    """Warn of the missing report, unless the awaited run was plainly missed, which says more."""
    spec, due = monitor.spec, state.due_at
    if (
        due is not None
        and (deadline := report_deadline(spec, due)) == state.wait_until
        and not _find_outage(outages, earliest_report_time(spec, due), deadline)
    ):
        return _record_miss(monitor, replace(state, wait_until=None), due, now, outages)
    silent = replace(state, alerting=True)
    return update_state_only(
        monitor, state, silent, build_signal(monitor, SignalKind.DOWN, now, silent)
    )


def _warn_unless_in_transit(
    monitor: Monitor,
    state: MonitorState,
    unproven: Unproven,
    now: Millis,
    outages: Sequence[Outage],
) -> MonitorUpdate:
    """Warn of missing proof, but after an outage of Tocsin first wait once for it to arrive."""
    outage = None if unproven.has_waited else _find_outage(outages, unproven.at, now)
    if outage is None:
        return warn(monitor, state, now)
    warn_at = outage.end + _wait_after_outage(monitor.spec, unproven.at)
    waiting = replace(unproven, warn_at=warn_at, has_waited=True)
    return update_state_only(monitor, state, replace(state, unproven=waiting))


def _is_running(state: MonitorState) -> bool:
    """Whether the newest run is in progress, in which case its own deadline applies."""
    return any(run.last_start == state.began_at and not run.expired for run in state.runs)


def _record_miss(
    monitor: Monitor, state: MonitorState, due: Millis, now: Millis, outages: Sequence[Outage]
) -> MonitorUpdate:
    spec = monitor.spec
    deadline, following = report_deadline(spec, due), next_due_time(spec, due)
    if _is_running(state):
        return update_state_only(monitor, state, replace(state, due_at=following, overdue=None))
    if outage := _find_outage(outages, earliest_report_time(spec, due), deadline):
        # If the lost report was a start, the result follows when the run has ended.
        lasts = min(state.duration or 0, LONGEST_RUN)
        return _mark_unknown(monitor, state, outage, now, run_lasts=lasts)
    if state.health is Health.NEW:
        after = replace(state, alerting=True)
        never = replace(after, trouble=AlertType.NEVER_REPORTED, since=due)
        return update_state_only(
            monitor, state, after, build_signal(monitor, SignalKind.DOWN, deadline, never)
        )
    after = replace(state, misses=state.misses + 1, overdue=find_overdue(spec, state, now))
    after = count_unproven_times(spec, after, due, Outcome.MISSED)
    if after.misses < spec.misses and following is not None:
        return tolerate_run(monitor, state, replace(after, due_at=following), AlertType.MISSED, now)
    after, detail = replace(after, missed_at=due), "no report arrived within the grace period"
    return mark_down(monitor, state, after, AlertType.MISSED, at=deadline, since=due, detail=detail)


def _count_misses(
    monitor: Monitor, state: MonitorState, due: Millis, now: Millis, outages: Sequence[Outage]
) -> MonitorUpdate:
    """Count and report further missed runs of a monitor that is already down.

    An alert rule may match missed runs even though it ignored the original problem.
    """
    spec = monitor.spec
    # A monitor that has a due time has a schedule.
    assert spec.schedule is not None  # noqa: S101
    count, until = count_due_times(spec.schedule, due, now - (report_deadline(spec, due) - due))
    after = replace(state, missed_at=until)
    if _is_running(state) or _find_outage(outages, earliest_report_time(spec, due), now):
        return update_state_only(monitor, state, after)
    after = replace(after, misses=state.misses + count)
    after = count_unproven_times(spec, after, due, Outcome.MISSED, count=count)
    if after.misses < spec.misses or _follows_from_overrun(monitor, state):
        return update_state_only(monitor, state, after)
    missed = replace(after, trouble=AlertType.MISSED, since=state.due_at or due)
    return update_state_only(
        monitor, state, after, build_signal(monitor, SignalKind.DOWN, now, missed)
    )


def _follows_from_overrun(monitor: Monitor, state: MonitorState) -> bool:
    """Whether these are the first misses since a run that exceeded its time limit began.

    A source's scheduler may skip runs while an earlier one is in progress, so these misses need no
    alert besides the one for the overrun. Always false for a monitor without an adapter.
    """
    is_first = (state.missed_at or 0) < (state.began_at or 0)
    is_overrun = state.trouble is AlertType.OVERRUN and not state.obstacle
    return monitor.has_adapter and is_overrun and is_first


def _expire_run(
    monitor: Monitor, state: MonitorState, run: Run, now: Millis, outages: Sequence[Outage]
) -> MonitorUpdate:
    """Handle a run that has taken too long, stays blocked or has stopped sending heartbeats."""
    if run.last_start > run.started_at and (
        outage := _find_outage(outages, run.started_at, run.last_start)
    ):
        # The program started twice without a run id, and Tocsin was down in between. The first
        # run's end may have been lost then, so count the time limit from the second start.
        after = replace_run(state, run, replace(run, started_at=run.last_start))
        return _handle_run_in_outage(monitor, after, run, outage, now)
    deadline, limit = run_deadline(monitor.spec, run), run_time_limit(monitor.spec, run)
    expired = replace(run, expired=True)
    after = replace_run(state, run, expired)
    was_down, since = state.health is Health.DOWN, deadline
    if outage := _find_outage(outages, run.seen_at, deadline):
        return _handle_run_in_outage(monitor, after, run, outage, now)
    if _is_forgiven(monitor.spec, run, deadline):
        return tolerate_run(monitor, state, after, AlertType.OVERRUN, now, is_forgiven=True)
    if counts_lost_run_as_miss(monitor) and not state.alerting:
        after = replace(after, misses=state.misses + 1)
        if after.misses < monitor.spec.misses:
            after = count_unproven_run(
                monitor.spec, after, run.last_start, Outcome.UNFINISHED, None
            )
            return tolerate_run(monitor, state, after, AlertType.OVERRUN, now)
    if deadline == restart_deadline(monitor.spec, run):
        trouble, error = AlertType.FAILED, run.obstacle
    elif deadline < limit:
        trouble = AlertType.STALE
        error = f"no heartbeat for {format_duration(deadline - run.seen_at)}"
    else:
        trouble = AlertType.OVERRUN
        error, since = _describe_overrun(monitor.spec, state, run, deadline)
    if not state.failures:
        after = replace_run(after, expired, replace(expired, is_counted=True))
    if seems_lost(monitor.spec, state, run, deadline):
        after = add_run_result(after, failed=True)
    # Only the success of a run that began at or after `failed_at` ends the alert. Using this run's
    # start lets its own late success do that.
    after = replace(after, failed_at=max(run.started_at, state.failed_at or 0))
    after = count_unproven_run(monitor.spec, after, run.last_start, Outcome.UNFINISHED, None)
    failed = replace(after, error=error, output=None, failures=max(1, state.failures))
    failed = replace(failed, is_estimate=_is_estimate(monitor.spec, state, run))
    update = mark_down(monitor, state, failed, trouble, at=deadline, since=since, detail=error)
    return update_state_only(monitor, state, after, *update.signals) if was_down else update


def _is_forgiven(spec: MonitorSpec, run: Run, deadline: Millis) -> bool:
    """Whether a run is merely lost, and one that started later has succeeded."""
    is_stale = deadline < run_time_limit(spec, run)
    has_own_limit = spec.longest_run or spec.max_duration or (is_stale and spec.stale_after)
    may_go_on = run.blocked_at or shows_life(spec, run, deadline)
    return run.is_overtaken and not (has_own_limit or may_go_on)


def _is_estimate(spec: MonitorSpec, state: MonitorState, run: Run) -> bool:
    """Whether only a limit that was learned from earlier runs speaks against a run."""
    if spec.longest_run is not None or run.usual_limit is None or state.obstacle:
        return False
    return run_time_limit(spec, run) == max(run.started_at, run.resumes_at) + run.usual_limit


def _describe_overrun(
    spec: MonitorSpec, state: MonitorState, run: Run, deadline: Millis
) -> tuple[str, Millis]:
    """Return the error line for a run that is past its time limit, and when the problem began."""
    limit = run_time_limit(spec, run)
    allowed = limit - run.started_at
    error = f"a run did not end within {format_duration(round(allowed, -3) or allowed)}"
    if state.obstacle:
        return f"{error}; {state.obstacle}", deadline
    alive = shows_life(spec, run, deadline)
    is_lost = seems_lost(spec, state, run, deadline)
    if run.usual_limit is not None and _is_estimate(spec, state, run):
        usual = usual_duration_of(run.usual_limit)
        return describe_unusual_run(usual, is_alive=alive, is_lost=is_lost), run.started_at
    if is_lost:
        return f"{error}; another run has started, so it counts as lost", run.started_at
    return error, deadline if alive else run.started_at


def _handle_run_in_outage(
    monitor: Monitor, state: MonitorState, run: Run, outage: Outage, now: Millis
) -> MonitorUpdate:
    if state.excused_at <= max(state.succeeded_at or 0, state.failed_at or 0):
        state = replace(state, excused_at=outage.end)
    elif run.started_at > state.excused_at and not state.alerting:
        # An earlier outage has already excused a missing result, and none has arrived since. Alert
        # now, or regular outages would hide a program that starts and dies every time.
        return _mark_unknown(monitor, replace(state, wait_until=now), outage, now)
    later_run = (state.began_at or 0) > run.last_start or _is_running(state)
    if later_run or state.health is Health.DOWN:
        return update_state_only(monitor, state, state)
    return _mark_unknown(monitor, state, outage, now)


def _mark_unknown(
    monitor: Monitor, state: MonitorState, outage: Outage, now: Millis, *, run_lasts: Millis = 0
) -> MonitorUpdate:
    """Allow more time for a report that may have been lost in an outage, or for the next run."""
    spec, since = monitor.spec, max(now, outage.end)
    after = expect_from(spec, state, since)
    until = outage.end + _wait_after_outage(spec, state.due_at)
    if spec.outage_wait is None:
        until += run_lasts
        if after.due_at is not None and after.due_at <= since + NEXT_RUN_WAIT:
            until = max(until, report_deadline(spec, after.due_at))
    # A second outage does not extend the wait.
    after = replace(after, wait_until=state.wait_until or max(now, until), outage=outage)
    detail = "it was due during an outage of Tocsin"
    return set_health(
        monitor, state, after, Health.UNKNOWN, now, trouble=AlertType.SILENT, detail=detail
    )


def miss_deadline(spec: MonitorSpec, due: Millis, outages: Sequence[Outage]) -> Millis:
    """Return the deadline for a due time's report, extended if an outage of Tocsin excuses it."""
    deadline = report_deadline(spec, due)
    excusing = [outage for outage in outages if outage.exceeds_threshold(spec)]
    outage = _find_outage(excusing, earliest_report_time(spec, due), deadline)
    return deadline if outage is None else max(deadline, outage.end + _wait_after_outage(spec, due))


def _wait_after_outage(spec: MonitorSpec, due: Millis | None) -> Millis:
    return max(
        OUTAGE_WAIT if spec.outage_wait is None else spec.outage_wait,
        0 if due is None else report_deadline(spec, due) - due,
    )


def _find_outage(outages: Sequence[Outage], since: Millis, until: Millis) -> Outage | None:
    """Return the last outage that overlaps a time range, if any."""
    overlapping = [outage for outage in outages if outage.start <= until and outage.end >= since]
    return max(overlapping, key=lambda outage: outage.end, default=None)
