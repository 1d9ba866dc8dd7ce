"""Apply a pause, a resume, an edit or a clock correction to the state of a monitor."""

from dataclasses import replace

from tocsin.domain.alerts.incident import AlertType, Closing
from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.due_times import (
    count_due_times,
    due_after_run,
    due_not_before,
    expect_from,
    find_overdue,
    next_due_time,
    record_replaced_schedule,
    report_deadline,
)
from tocsin.domain.monitors.model import Health, Monitor, MonitorSpec
from tocsin.domain.monitors.proof import end_warning, find_waiver
from tocsin.domain.monitors.start_end_pairing import record_run_ends
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate, RunEnd, Transition, Unresolved
from tocsin.domain.monitors.transitions import (
    build_signal,
    mark_down,
    next_check,
    set_health,
    update_state_only,
)


def initial_state(spec: MonitorSpec, now: Millis) -> MonitorState:
    """Return the initial state of a new monitor."""
    state = MonitorState(since=now, due_at=next_due_time(spec, now))
    return replace(state, check_at=next_check(spec, state))


def pause(
    monitor: Monitor, state: MonitorState, now: Millis, *, until: Millis | None, by: str = ""
) -> MonitorUpdate:
    """Pause a monitor, optionally until an instant."""
    after = replace(state, wait_until=until, due_at=None, runs=(), alerting=False, unproven=None)
    after = replace(after, failed_runs=0, forgiven_runs=0, unresolved=_find_unresolved(state))
    set_aside = (build_signal(monitor, SignalKind.SET_ASIDE, now),)
    signals = set_aside if state.alerting else ()
    detail = f"paused by {by}" if by else None
    update = set_health(
        monitor, state, after, Health.PAUSED, now, detail=detail, by=by or None, signals=signals
    )
    return replace(update, warnings=set_aside) if state.has_warned or state.failed_runs else update


def _find_unresolved(state: MonitorState) -> Unresolved | None:
    """Return what a pause would otherwise make everybody forget."""
    if state.health is Health.PAUSED:
        return state.unresolved
    if state.health is Health.DOWN and state.trouble is not None:
        is_missed = state.trouble is AlertType.MISSED
        count, error = (
            (state.misses, state.obstacle) if is_missed else (state.failures, state.error)
        )
        due = state.overdue.since if is_missed and state.overdue else None
        return Unresolved(
            trouble=state.trouble, since=state.since, count=count, error=error, due_at=due
        )
    if state.failures:
        since = state.failed_at or state.since
        return Unresolved(
            trouble=AlertType.FAILED, since=since, count=state.failures, error=state.error
        )
    return state.unresolved


def resume(monitor: Monitor, state: MonitorState, now: Millis) -> MonitorUpdate:
    """Resume a monitor. Its health is unknown until the next report or deadline."""
    after = replace(
        expect_from(monitor.spec, state, now),
        wait_until=None,
        failures=0,
        misses=0,
        failed_at=None,
        error=None,
        output=None,
        alerting=False,
    )
    return set_health(monitor, state, after, Health.UNKNOWN, now, detail="resumed")


def cancel_runs(
    monitor: Monitor, state: MonitorState, now: Millis, run_id: str | None = None
) -> MonitorUpdate | None:
    """Cancel one or all unfinished runs without changing health; ``None`` if no run matches."""
    cancelled = [run for run in state.runs if run_id in {None, run.id}]
    if not cancelled:
        return None
    due = state.due_at
    if due is not None and due <= now and not all(run.expired for run in cancelled):
        # The cancelled run was still going when the next one was due, so that due time is not a
        # miss.
        state = expect_from(monitor.spec, state, now)
    after = replace(state, runs=tuple(run for run in state.runs if run not in cancelled))
    after = record_run_ends(
        after, {run.id: RunEnd(status=None, at=now) for run in cancelled if run.id}
    )
    return MonitorUpdate(state=replace(after, check_at=next_check(monitor.spec, after)))


def apply_edit(
    monitor: Monitor, before: MonitorSpec, state: MonitorState, now: Millis
) -> MonitorUpdate:
    """Update a monitor's state after an edit of its definition."""
    update = _review_proof(monitor, before, state, now)
    update = update.followed_by(_apply_schedule(monitor, before, update.state, now))
    spec, state = monitor.spec, update.state
    if state.alerting or state.health is Health.PAUSED:
        return update
    # The edit may lower `failures` or `misses` to a count that the monitor has already reached.
    # Alert now, because the next run may be far away.
    if spec.failures <= state.failures < before.failures:
        trouble, detail = AlertType.FAILED, state.error
    elif spec.misses <= state.misses < before.misses:
        trouble, detail = AlertType.MISSED, "the threshold of misses was lowered"
    else:
        return update
    return update.followed_by(
        mark_down(monitor, state, state, trouble, at=now, since=now, detail=detail)
    )


def _review_proof(
    monitor: Monitor, before: MonitorSpec, state: MonitorState, now: Millis
) -> MonitorUpdate:
    """Forget the times without proof if the monitor's new definition needs none."""
    spec, waiver = monitor.spec, find_waiver(state)
    if state.unproven is not None and spec.schedule is None and before.schedule is not None:
        dismissal = Closing.RESCHEDULED
    elif waiver and spec.waivers[waiver]:
        dismissal = Closing.ACCEPTED
    else:
        return MonitorUpdate(state=state)
    is_accepted = dismissal is Closing.ACCEPTED and state.has_warned
    accepted = "status 1 is" if waiver == "accept_status_1" else "unproven runs are"
    no_result = f"{accepted} accepted" if is_accepted else state.no_result
    update = update_state_only(monitor, state, replace(state, unproven=None, no_result=no_result))
    return end_warning(monitor, state, update, now, dismissal)


def _apply_schedule(
    monitor: Monitor, before: MonitorSpec, state: MonitorState, now: Millis
) -> MonitorUpdate:
    spec = monitor.spec
    if spec.schedule != before.schedule and _excuses_unresolved_miss(monitor, state, now):
        state = replace(state, unresolved=None)
    if spec.schedule == before.schedule or state.health is Health.PAUSED:
        same = replace(state, check_at=next_check(spec, state))
        return MonitorUpdate(state=same)
    # The monitor gets its first schedule and has never run, so its first due time counts from now.
    if before.schedule is None and state.began_at is None:
        state = replace(state, counted_from=now, overdue=None)
    # The new schedule applies from now on, or from when a run became overdue.
    overdue = find_overdue(before, state, now)
    overdue = overdue and record_replaced_schedule(overdue, before.schedule, now)
    earliest = now if overdue is None else overdue.since
    due = due_not_before(spec, _due_after_last_run(monitor, state), earliest)
    after = replace(state, due_at=due, overdue=overdue, offsets=())
    if overdue is None:
        return update_state_only(monitor, state, after)
    # Forget the misses under the old schedule. The next check of the deadlines counts them under
    # the new one.
    after = replace(after, misses=overdue.earlier_misses, missed_at=None)
    counted = _recount_misses(spec, after, now)
    if _alerts_for_miss(state) and not _has_missed_enough(spec, counted):
        return _dismiss_alert(monitor, state, after, now, "its schedule was changed")
    # If an open alert has already announced these misses, store the new count at once. Otherwise
    # the next check would announce them again.
    announced = state.health is Health.DOWN and state.misses > overdue.earlier_misses
    return update_state_only(monitor, state, counted if announced else after)


def _excuses_unresolved_miss(monitor: Monitor, state: MonitorState, now: Millis) -> bool:
    """Whether a new schedule would have ended the alert about a run missed before a pause."""
    if (earlier := state.unresolved) is None or earlier.trouble is not AlertType.MISSED:
        return False
    due = _due_after_last_run(monitor, replace(state, counted_from=monitor.created_at))
    due = due_not_before(monitor.spec, due, earlier.due_at or 0)
    return due is None or report_deadline(monitor.spec, due) > now


def _due_after_last_run(monitor: Monitor, state: MonitorState) -> Millis | None:
    """Return the first due time after the last run, or after ``counted_from`` if that is later."""
    spec, since = monitor.spec, state.counted_from
    # Versions before 0.4 did not store `counted_from`, so infer it from the monitor's health.
    if since is None:
        is_waiting = state.health is Health.UNKNOWN and state.overdue is None
        since = state.since if is_waiting else monitor.created_at
    ended = max(state.began_at or 0, state.succeeded_at or 0, state.failed_at or 0)
    if not ended or (ended < since and since != monitor.created_at):
        return next_due_time(spec, since)
    return due_after_run(spec, state.began_at or ended, ended)


def _recount_misses(spec: MonitorSpec, state: MonitorState, now: Millis) -> MonitorState:
    """Add the due times from ``due_at`` on whose deadlines have passed."""
    due = state.due_at
    if spec.schedule is None or due is None or (deadline := report_deadline(spec, due)) > now:
        return state
    count, until = count_due_times(spec.schedule, due, now - (deadline - due))
    return replace(state, misses=state.misses + count, missed_at=until)


def _has_missed_enough(spec: MonitorSpec, state: MonitorState) -> bool:
    """Whether the recounted misses justify an alert."""
    if state.missed_at is None:
        return False
    is_last = next_due_time(spec, state.missed_at) is None
    return state.misses >= spec.misses or state.health is Health.NEW or is_last


def _alerts_for_miss(state: MonitorState) -> bool:
    if state.health is Health.NEW:
        return state.alerting
    return state.health is Health.DOWN and state.trouble is AlertType.MISSED


def apply_moved_due_time(
    monitor: Monitor, state: MonitorState, due: Millis | None, now: Millis
) -> MonitorUpdate:
    """Update a monitor's state after an edit of its calendar has made ``due`` its next due time.

    An alert for missed runs ends only if none of them is still expected.
    """
    after = state if due == state.due_at else replace(state, due_at=due, overdue=None)
    if due != state.due_at and (due is None or due > now) and _alerts_for_miss(state):
        after = replace(after, misses=0)
        return _dismiss_alert(monitor, state, after, now, "its calendar was changed")
    return MonitorUpdate(state=replace(after, check_at=next_check(monitor.spec, after)))


def apply_clock_reset(monitor: Monitor, state: MonitorState, now: Millis) -> MonitorUpdate | None:
    """Correct a monitor's state after the clock was set back; ``None`` if nothing changes."""
    times = (state.since, state.seen_at, state.succeeded_at, state.failed_at, state.missed_at)
    ahead = any(at is not None and at > now for at in times)
    new = state.health is Health.NEW
    too_soon = new and state.alerting and report_deadline(monitor.spec, state.due_at or 0) > now
    missed = state.health in {Health.UP, Health.UNKNOWN} and state.misses > 0
    if not (ahead or too_soon or missed):
        return None
    after = replace(
        state if state.health is Health.PAUSED else expect_from(monitor.spec, state, now),
        since=min(state.since, now),
        seen_at=_clamp_to_now(state.seen_at, now),
        succeeded_at=_clamp_to_now(state.succeeded_at, now),
        failed_at=_clamp_to_now(state.failed_at, now),
        missed_at=None,
        began_at=_clamp_to_now(state.began_at, now),
        excused_run_at=min(state.excused_run_at, now),
        unproven=state.unproven and replace(state.unproven, count=0, at=now, warn_at=None),
        runs=tuple(
            replace(
                run,
                started_at=min(run.started_at, now),
                seen_at=min(run.seen_at, now),
                restarted_at=_clamp_to_now(run.restarted_at, now),
                wait_until=0,
                named_at=min(run.named_at, now),
                resumes_at=min(run.resumes_at, now),
                blocked_at=_clamp_to_now(run.blocked_at, now),
            )
            for run in state.runs
        ),
        misses=0 if missed else state.misses,
    )
    detail = "the clock was set back"
    silent = state.trouble is not None and state.trouble is not AlertType.FAILED
    if too_soon or (silent and state.since > now):
        return _dismiss_alert(
            monitor, after, replace(after, misses=0), now, detail, dismissal=Closing.CLOCK_RESET
        )
    update = update_state_only(monitor, after, after)
    if state.since <= now:
        return update
    # The store deletes the transitions that lie in the future, including the one to the present
    # health. Record that one again, at the corrected time.
    again = Transition(
        at=after.since,
        before=state.health,
        health=state.health,
        trouble=state.trouble,
        detail=detail,
    )
    return replace(update, transitions=(again,))


def _dismiss_alert(
    monitor: Monitor,
    before: MonitorState,
    after: MonitorState,
    now: Millis,
    detail: str,
    *,
    dismissal: Closing = Closing.RESCHEDULED,
) -> MonitorUpdate:
    """End a monitor's alert without reporting a recovery."""
    signal = replace(build_signal(monitor, SignalKind.SET_ASIDE, now), dismissal=dismissal)
    signals = (signal,) if before.alerting else ()
    health = Health.NEW if before.health is Health.NEW else Health.UNKNOWN
    after = replace(after, alerting=False, wait_until=None)
    return set_health(monitor, before, after, health, now, detail=detail, signals=signals)


def _clamp_to_now(at: Millis | None, now: Millis) -> Millis | None:
    return None if at is None else min(at, now)
