"""How schedules, jobs and monitors follow an edit of their calendar: see ``pinned_runs``."""

from dataclasses import replace
from functools import lru_cache

from tocsin.domain.claims.misfire_and_overlap import Timer, build_timer
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.monitors.due_times import earliest_report_time
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.pauses_and_edits import apply_moved_due_time
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.open_days import OpenDays
from tocsin.domain.schedule.pinned_runs import EditedSchedule, pin_due_runs
from tocsin.domain.schedule.previous_time import newest_at_or_before


@lru_cache(maxsize=1_024)  # Many jobs share a schedule.
def edit_schedule(schedule: Schedule, open_days: OpenDays, cutoff: Millis) -> EditedSchedule:
    """Give a schedule new days. Its fire times before ``cutoff`` count as due."""
    assert schedule.days is not None  # noqa: S101  # it has a calendar
    edited = replace(schedule, days=replace(schedule.days, open_days=open_days))
    return pin_due_runs(schedule, edited, cutoff)


def _find_cutoff(schedule: Schedule, next_at: Millis | None, now: Millis) -> Millis:
    """Return the instant before which all fire times are dealt with, given the first that is not.

    That can be ahead of now: a run is claimed, or a monitor satisfied, before its fire time.
    """
    if next_at is None:
        return now + 1
    ahead = schedule.between(now + 1, min(next_at, now + DAY))
    return min(next_at, (ahead[-1] if ahead else now) + 1)


def edit_job(
    job: Job,
    fire_at: Millis | None,
    open_days: OpenDays,
    now: Millis,
    *,
    edited_at: Millis | None = None,
) -> tuple[Job, Timer | None]:
    """Return the next version of a job whose timer is at ``fire_at``, and its new timer.

    A job that gets the days after ``edited_at`` is still owed the runs that they have added since,
    unless it has had a later run or change.
    """
    old = job.spec.schedule
    cutoff = _find_cutoff(old, fire_at, now)
    if edited_at is not None and (since := max(edited_at, job.updated_at)) + 1 < cutoff:
        cutoff = max(since, newest_at_or_before(old, cutoff - 1) or 0) + 1
    schedule, overdue = edit_schedule(old, open_days, cutoff)
    first = overdue or schedule.next_after(cutoff - 1)
    skipped = job.skipped_fire_at
    if skipped is not None and skipped >= cutoff and not schedule.fires_at(skipped):
        # The skip follows a run that moves, unless it joins another.
        skipped = None if first is None or old.fires_at(first) else first
    status = job.status
    if status in {JobStatus.ACTIVE, JobStatus.COMPLETED}:
        status = JobStatus.COMPLETED if first is None else JobStatus.ACTIVE
    spec = replace(job.spec, schedule=schedule)
    edited = replace(
        job, spec=spec, status=status, version=job.version + 1, skipped_fire_at=skipped
    )
    runs = status is JobStatus.ACTIVE
    return edited, build_timer(job.id, spec, first) if runs and first is not None else None


def edit_monitor(
    monitor: Monitor, state: MonitorState, open_days: OpenDays, now: Millis
) -> tuple[Monitor, MonitorUpdate]:
    """Return a monitor with its calendar's new days, and the change of its state."""
    old = monitor.spec.schedule
    assert old is not None  # noqa: S101  # it has a calendar
    cutoff = _find_cutoff(old, state.due_at, now)
    schedule, overdue = edit_schedule(old, open_days, cutoff)
    edited = replace(monitor, spec=replace(monitor.spec, schedule=schedule))
    if state.health is Health.PAUSED:
        return edited, MonitorUpdate(state=state)
    due = schedule.next_after(cutoff - 1)
    if overdue and (state.seen_at or 0) < earliest_report_time(edited.spec, overdue):
        due = min(now, cutoff)  # Its grace period begins now, as a job's catch-up run does.
    elif state.due_at is not None and state.due_at <= now and not old.fires_at(state.due_at):
        due = state.due_at  # An earlier edit made it overdue.
    return edited, apply_moved_due_time(edited, state, due, now)


def find_postponed_run(
    monitor: Monitor, before: MonitorState, after: MonitorState, now: Millis
) -> Millis | None:
    """Return the due time of a monitor's outstanding run, if an edit moved that to the future."""
    days = monitor.spec.schedule and monitor.spec.schedule.days
    was, due = before.due_at, after.due_at
    return was if days and days.moves_runs and was and due and was <= now < due else None
