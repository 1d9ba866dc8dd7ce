"""Apply a pause, a resume, an edit or a clock correction to the state of a monitor."""

from dataclasses import replace

from tocsin.domain.alerts.incident import Trouble
from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.due_times import next_due_time, report_deadline
from tocsin.domain.monitors.model import Health, Monitor, MonitorSpec
from tocsin.domain.monitors.start_end_pairing import record_run_ends
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate, RunEnd, Transition
from tocsin.domain.monitors.transitions import (
    build_signal,
    mark_down,
    next_check,
    set_health,
    update_state_only,
)

PAUSED_BY = "paused by "
"""The prefix of the history text that names who paused a monitor."""


def initial_state(spec: MonitorSpec, now: Millis) -> MonitorState:
    """Return the initial state of a new monitor."""
    state = MonitorState(since=now, due_at=next_due_time(spec, now))
    return replace(state, check_at=next_check(spec, state))


def pause(
    monitor: Monitor, state: MonitorState, now: Millis, *, until: Millis | None, by: str = ""
) -> MonitorUpdate:
    """Pause a monitor, optionally until an instant."""
    after = replace(state, wait_until=until, due_at=None, runs=(), alerting=False)
    signals = (build_signal(monitor, SignalKind.SET_ASIDE, now),) if state.alerting else ()
    detail = PAUSED_BY + by if by else None
    return set_health(monitor, state, after, Health.PAUSED, now, detail=detail, signals=signals)


def resume(monitor: Monitor, state: MonitorState, now: Millis) -> MonitorUpdate:
    """Resume a monitor. Its health is unknown until the next report or deadline."""
    after = replace(
        state,
        wait_until=None,
        due_at=next_due_time(monitor.spec, now),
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
        due = next_due_time(monitor.spec, now)  # A fire time that the run outlasted is forgiven.
    after = replace(
        state, due_at=due, runs=tuple(run for run in state.runs if run not in cancelled)
    )
    after = record_run_ends(
        after, {run.id: RunEnd(status=None, at=now) for run in cancelled if run.id}
    )
    return MonitorUpdate(state=replace(after, check_at=next_check(monitor.spec, after)))


def apply_edit(
    monitor: Monitor, before: MonitorSpec, state: MonitorState, now: Millis
) -> MonitorUpdate:
    """Update a monitor's state after an edit. A changed schedule resets the missed-run count."""
    update = _apply_schedule(monitor, before, state, now)
    spec, state = monitor.spec, update.state
    if state.alerting or state.health is Health.PAUSED:
        return update
    # A lowered threshold may already be reached, and the next run may be far away.
    if spec.failures <= state.failures < before.failures:
        trouble, detail = Trouble.FAILED, state.error
    elif spec.misses <= state.misses < before.misses:
        trouble, detail = Trouble.MISSED, "the threshold of misses was lowered"
    else:
        return update
    return update.followed_by(
        mark_down(monitor, state, state, trouble, at=now, since=now, detail=detail)
    )


def _apply_schedule(
    monitor: Monitor, before: MonitorSpec, state: MonitorState, now: Millis
) -> MonitorUpdate:
    spec = monitor.spec
    if spec.schedule == before.schedule or state.health is Health.PAUSED:
        same = replace(state, check_at=next_check(spec, state))
        return MonitorUpdate(state=same)
    after = replace(state, due_at=next_due_time(spec, now), misses=0, offsets=())
    if state.alerting and state.health is Health.NEW:
        return _dismiss_alert(monitor, state, after, now, Health.NEW)
    if state.health is Health.DOWN and state.trouble is Trouble.MISSED:
        detail = "its schedule was changed"
        return _dismiss_alert(monitor, state, after, now, Health.UNKNOWN, detail=detail)
    return update_state_only(monitor, state, after)


def apply_moved_due_time(
    monitor: Monitor, state: MonitorState, due: Millis | None, now: Millis
) -> MonitorUpdate:
    """Update a monitor's state after an edit of its calendar has made ``due`` its next due time.

    An alert for missed runs ends only if none of them is still expected.
    """
    after = replace(state, due_at=due)
    if due != state.due_at and (due is None or due > now):
        if state.alerting and state.health is Health.NEW:
            return _dismiss_alert(monitor, state, after, now, Health.NEW)
        if state.health is Health.DOWN and state.trouble is Trouble.MISSED:
            detail = "its calendar was changed"
            return _dismiss_alert(monitor, state, after, now, Health.UNKNOWN, detail=detail)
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
        state,
        since=min(state.since, now),
        seen_at=_clamp_to_now(state.seen_at, now),
        succeeded_at=_clamp_to_now(state.succeeded_at, now),
        failed_at=_clamp_to_now(state.failed_at, now),
        missed_at=None,
        began_at=_clamp_to_now(state.began_at, now),
        due_at=None if state.health is Health.PAUSED else next_due_time(monitor.spec, now),
        runs=tuple(
            replace(
                run,
                started_at=min(run.started_at, now),
                seen_at=min(run.seen_at, now),
                restarted_at=_clamp_to_now(run.restarted_at, now),
                wait_until=0,
            )
            for run in state.runs
        ),
        misses=0 if missed else state.misses,
    )
    detail = "the clock was set back"
    silent = state.trouble is not None and state.trouble is not Trouble.FAILED
    if too_soon or (silent and state.since > now):
        health = Health.NEW if new else Health.UNKNOWN
        return _dismiss_alert(monitor, after, after, now, health, detail=detail)
    update = update_state_only(monitor, after, after)
    if state.since <= now:
        return update
    # Future transitions are dropped from the history.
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
    health: Health,
    *,
    detail: str | None = None,
) -> MonitorUpdate:
    """Reset a monitor's missed-run count, and end its alert without reporting a recovery."""
    signals = (build_signal(monitor, SignalKind.SET_ASIDE, now),) if before.alerting else ()
    after = replace(after, alerting=False, wait_until=None, misses=0)
    return set_health(monitor, before, after, health, now, detail=detail, signals=signals)


def _clamp_to_now(at: Millis | None, now: Millis) -> Millis | None:
    return None if at is None else min(at, now)
