"""Due times and deadlines of monitors."""

from datetime import UTC

from msgspec.structs import replace

from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.instant import HOUR, MINUTE, SECOND, Millis
from tocsin.domain.monitors.model import (
    LONGEST_RUN,
    MAX_GRACE,
    MIN_GRACE,
    STALE_AFTER,
    MonitorSpec,
)
from tocsin.domain.monitors.state import MonitorState, Overdue, ReplacedSchedule, Run
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.parsing import schedule_from_json
from tocsin.domain.schedule.previous_time import newest_at_or_before
from tocsin.domain.schedule.zones import to_local_datetime, zone_offsets

INTERVAL_DIVISOR = 10
"""By default, ``grace`` and ``early`` are a tenth of the time between runs, within bounds."""

MAX_EARLY: Millis = 5 * MINUTE

ONCE_GRACE: Millis = 10 * MINUTE
"""The default grace of a one-off schedule."""

MAX_REPLACED_SCHEDULES = 8

NAMED_FOR: Millis = 3 * MINUTE
"""How long a run counts as alive after a log report has named it."""


def next_due_time(spec: MonitorSpec, since: Millis) -> Millis | None:
    """Return the first time after ``since`` at which a run of the monitor is due."""
    schedule = spec.schedule
    if schedule is None:
        return None
    if schedule.interval:
        return _none_if_past_end(schedule, max(since, schedule.starts_at or 0) + schedule.interval)
    return _next_expected(schedule, since)


def _next_expected(schedule: Schedule, since: Millis) -> Millis | None:
    """Return a schedule's next time, unless it has six cron fields and the clocks skip that time.

    Tocsin runs such a job when the clocks change. Other schedulers with six fields, and Kubernetes,
    leave the run out, so a monitor does not expect it.
    """
    due = schedule.next_after(since)
    if due is None or len((schedule.expression or "").split()) != 6:
        return due
    local = to_local_datetime(due, schedule.timezone).replace(tzinfo=UTC)
    shown = round(local.timestamp()) * SECOND
    is_skipped = not schedule.kind.fire_times("UTC").count(shown, shown + 1)
    return schedule.next_after(due) if is_skipped else due


def due_after_report(spec: MonitorSpec, reported_at: Millis) -> Millis | None:
    """Return when the next run is due after a report.

    A report that arrives shortly before a due time satisfies that due time.
    """
    due = next_due_time(spec, reported_at)
    schedule = spec.schedule
    if due is None or schedule is None or schedule.interval:
        return due
    if spec.early is None and reported_at < due - MAX_EARLY:
        # No schedule accepts a report this early, so skip the slow computation of the exact bound.
        return due
    return _next_expected(schedule, due) if reported_at >= earliest_report_time(spec, due) else due


def expect_from(spec: MonitorSpec, state: MonitorState, since: Millis) -> MonitorState:
    """Return a state that expects no run up to ``since``, and counts an interval from there."""
    due = next_due_time(spec, since)
    return replace(state, due_at=due, counted_from=since, overdue=None, backlog_until=0)


def find_overdue(spec: MonitorSpec, state: MonitorState, now: Millis) -> Overdue | None:
    """Return the first due time that has passed since the last run, if any."""
    due = state.due_at
    if state.overdue is not None or due is None or due > now:
        return state.overdue
    counted = 0
    if spec.schedule is not None and state.missed_at is not None and state.missed_at >= due:
        counted = count_due_times(spec.schedule, due, state.missed_at)[0]
    return Overdue(since=due, earlier_misses=max(0, state.misses - counted))


def record_replaced_schedule(overdue: Overdue, schedule: Schedule | None, now: Millis) -> Overdue:
    """Keep the schedule that an edit replaces while a run is overdue."""
    stored = None if schedule is None else schedule.to_stored_json()
    replaced = ReplacedSchedule(until=now, stored=stored)
    return replace(overdue, schedules=(*overdue.schedules, replaced)[-MAX_REPLACED_SCHEDULES:])


def review_overdue(
    spec: MonitorSpec, overdue: Overdue, began: Millis, ended: Millis
) -> tuple[Millis, Overdue | None]:
    """Recompute what is overdue when a run is reported after edits of the schedule.

    The run is compared with each replaced schedule in turn, as if its report had arrived before the
    edits. Returns the earliest time at which the next run can be due, and what remains overdue.
    """
    since = overdue.since
    for index, replaced in enumerate(overdue.schedules):
        earlier = replace(spec, schedule=replaced.stored and schedule_from_json(replaced.stored))
        due = due_not_before(earlier, due_after_run(earlier, began, ended), since)
        if due == overdue.since:
            return due, overdue
        if due is not None and due <= replaced.until:
            return due, Overdue(since=due, schedules=overdue.schedules[index:])
        since = replaced.until
    return since, None


def due_not_before(spec: MonitorSpec, due: Millis | None, earliest: Millis) -> Millis | None:
    """Return ``due``, or the first due time at or after ``earliest`` if ``due`` is before that.

    For an interval schedule, that first due time is ``earliest`` itself.
    """
    if due is None or spec.schedule is None or due >= earliest:
        return due
    if spec.schedule.interval:
        return _none_if_past_end(spec.schedule, earliest)
    return _next_expected(spec.schedule, earliest - 1)


def first_due_not_yet_missed(spec: MonitorSpec, state: MonitorState) -> Millis | None:
    """Return the earliest due time that has not yet been counted as a missed run."""
    if state.due_at is None or state.missed_at is None or state.missed_at < state.due_at:
        return state.due_at
    return next_due_time(spec, state.missed_at)


def count_due_times(schedule: Schedule, first: Millis, until: Millis) -> tuple[int, Millis]:
    """Count the runs due from ``first`` to ``until``; also return the last time counted."""
    if schedule.interval:
        more = (min(until, schedule.ends_at or until) - first) // schedule.interval
        return more + 1, first + more * schedule.interval
    return schedule.count(first, until + 1), until


def earliest_report_time(spec: MonitorSpec, due: Millis) -> Millis:
    """Return the earliest time at which a report satisfies a given due time."""
    if spec.early is not None:
        return due - spec.early
    gap = None if spec.schedule is None else _gap_to_next_due(spec.schedule, due)
    return due - (MAX_EARLY if gap is None else min(gap // INTERVAL_DIVISOR, MAX_EARLY))


def due_after_run(spec: MonitorSpec, began: Millis, ended: Millis) -> Millis | None:
    """Return when the next run is due, ignoring due times that passed during this run.

    An interval counts from the end of the run, to suit programs that sleep between runs.
    """
    if spec.schedule is not None and spec.schedule.interval:
        return due_after_report(spec, ended)
    due = due_after_report(spec, began)
    return due if due is None or due > ended else next_due_time(spec, ended)


def default_grace(schedule: Schedule, due: Millis) -> Millis:
    """Return the grace period of a run whose monitor sets none."""
    gap = _gap_to_next_due(schedule, due)
    return ONCE_GRACE if gap is None else min(max(gap // INTERVAL_DIVISOR, MIN_GRACE), MAX_GRACE)


def report_deadline(spec: MonitorSpec, due: Millis) -> Millis:
    """Return the deadline for a monitor's report: the due time plus the grace period."""
    schedule = spec.schedule
    if schedule is None:
        return due
    grace = default_grace(schedule, due) + spec.max_wait if spec.grace is None else spec.grace
    if _is_near_clock_change(schedule, due):
        grace += HOUR if spec.clock_change_grace is None else spec.clock_change_grace
    return due + grace + schedule.jitter


def find_missed_since(spec: MonitorSpec, state: MonitorState, now: Millis) -> Millis | None:
    """If a monitor has failed and then stopped running, return the first missed due time."""
    due = state.due_at
    if state.trouble is not AlertType.FAILED or due is None or list_live_runs(spec, state, now):
        return None
    return due if report_deadline(spec, due) < now else None


def run_time_limit(spec: MonitorSpec, run: Run) -> Millis:
    """Return when a run exceeds its time limit."""
    if spec.longest_run is not None:
        return run.started_at + spec.longest_run
    since = max(run.started_at, run.resumes_at)
    limit = since + min(LONGEST_RUN, run.usual_limit or LONGEST_RUN)
    if (following := due_after_report(spec, since)) is not None:
        limit = min(limit, report_deadline(spec, following))
    # The source's scheduler ends a run after `max_duration`. Wait a little longer, so that its
    # report of that cause arrives before this limit raises a vaguer alert.
    return max(limit, since + spec.max_duration + MIN_GRACE) if spec.max_duration else limit


def restart_deadline(spec: MonitorSpec, run: Run) -> Millis | None:
    """Return by when a blocked run must start again; ``None`` if it need not."""
    if run.blocked_at is None or spec.schedule is None:
        return None
    due = newest_at_or_before(spec.schedule, run.blocked_at) or run.blocked_at
    return run.blocked_at + report_deadline(spec, due) - due


def stale_at(spec: MonitorSpec, run: Run) -> Millis | None:
    """Return when a run becomes stale; ``None`` if no heartbeat is expected."""
    if run.awaits_retry or (spec.stale_after is None and not run.has_heartbeat):
        return None
    return run.seen_at + (spec.stale_after or STALE_AFTER)


def run_deadline(spec: MonitorSpec, run: Run) -> Millis:
    """Return the first of a run's time limit, heartbeat timeout and restart deadline."""
    limit = max(run_time_limit(spec, run), run.wait_until)
    return min(limit, stale_at(spec, run) or limit, restart_deadline(spec, run) or limit)


def is_alive(spec: MonitorSpec, run: Run, at: Millis) -> bool:
    """Whether a run still sends heartbeats, or its process keeps naming it."""
    has_heartbeat = run.has_heartbeat and at < (stale_at(spec, run) or 0)
    return has_heartbeat or at < run.named_at + NAMED_FOR


def shows_life(spec: MonitorSpec, run: Run, at: Millis) -> bool:
    """Whether a run is alive, or waits for its scheduler to retry it or to start its parts."""
    return bool(run.awaits_retry or run.parts) or is_alive(spec, run, at)


def seems_lost(spec: MonitorSpec, state: MonitorState, run: Run, at: Millis) -> bool:
    """Whether a run that is past its deadline has probably died."""
    # Plain pings show no sign of life either, so only a later start suggests that the run has died.
    return not shows_life(spec, run, at) and (state.began_at or 0) > run.started_at


def list_live_runs(spec: MonitorSpec, state: MonitorState, now: Millis) -> list[Run]:
    """Return the runs that have not ended, without the lost ones, which may still report late."""
    return [run for run in state.runs if not (run.expired and seems_lost(spec, state, run, now))]


def is_hanging(spec: MonitorSpec, state: MonitorState, at: Millis) -> bool:
    """Whether a run is past its limit and still alive, so that no other run can end its alert."""
    return any(run.expired and is_alive(spec, run, at) for run in state.runs)


def find_warning_time(state: MonitorState) -> Millis | None:
    """Return when to warn of missing proof; ``None`` also while a run may yet bring it in time."""
    at = None if state.unproven is None else state.unproven.warn_at
    if at is None or any(not run.expired and run.started_at <= at for run in state.runs):
        return None
    return at


def _gap_to_next_due(schedule: Schedule, due: Millis) -> Millis | None:
    return schedule.interval or schedule.interval_at(due)


def _none_if_past_end(schedule: Schedule, due: Millis) -> Millis | None:
    return None if schedule.ends_at is not None and due > schedule.ends_at else due


def _is_near_clock_change(schedule: Schedule, due: Millis) -> bool:
    """Whether a due time is near a daylight saving change, which schedulers handle differently."""
    if not schedule.uses_timezone:
        return False
    offsets = zone_offsets(schedule.timezone)
    before, after = offsets.period_at(max(0, due - HOUR) // SECOND), (due + HOUR) // SECOND
    return after >= before.end and offsets.period_at(after).offset != before.offset
