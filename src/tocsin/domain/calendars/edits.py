"""How schedules, jobs and monitors follow an edit of their calendar.

An edit moves only runs that are not yet due. The others are pinned to the day that they had, so
none is repeated on its new day. A run that moves into the past is overdue, so none is lost.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import lru_cache
from typing import NamedTuple

from tocsin.domain.claims.misfire_and_overlap import Timer, build_timer
from tocsin.domain.instant import DAY, SECOND, Millis, day_to_date
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.monitors.due_times import earliest_report_time
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.pauses_and_edits import apply_moved_due_time
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.filtered_times import is_nominal_day, local_to_instant
from tocsin.domain.schedule.open_days import MAX_CLOSED_RUN, OpenDays
from tocsin.domain.schedule.when_closed_and_repeat import WHOLE_DAY, DayFilter, PinnedRuns
from tocsin.domain.schedule.zones import zone_offsets

PINNED_DAYS = 62
"""For how long the past is kept as it was. Earlier days follow the present calendar."""


class EditedSchedule(NamedTuple):
    """A schedule with its calendar's new days."""

    schedule: Schedule
    overdue: Millis | None
    """The first fire time that the edit moved from the future into the past."""


@lru_cache(maxsize=1_024)  # Many jobs share a schedule.
def edit_schedule(schedule: Schedule, open_days: OpenDays, cutoff: Millis) -> EditedSchedule:
    """Give a schedule new days. Its fire times before ``cutoff`` count as due."""
    old = schedule.days
    assert old is not None  # noqa: S101  # it has a calendar
    new = replace(old, open_days=open_days)
    if not old.moves_runs:
        return EditedSchedule(replace(schedule, days=new), None)
    today, second = _local_time_reached(cutoff, schedule.timezone)

    def is_recent(nominal: int, day: int) -> bool:
        return max(day, new.day_of(nominal) or day) >= today - PINNED_DAYS

    pins = [pin for pin in old.pins if is_recent(pin.nominal, pin.day)]
    passed = set()
    rules = [fields.day_rule for fields in schedule.kind.cron_fields()]
    for nominal, was, becomes in _moved_days(replace(old, pins=()), open_days, today):
        if not any(is_nominal_day(rule, old, nominal) for rule in rules):
            continue
        pinned = old.pinned_until(nominal)
        due = 0 if was is None or was > today else second if was == today else WHOLE_DAY
        if was is not None and due > pinned and is_recent(nominal, was):
            pins.append(PinnedRuns(nominal, was, due))
        if max(due, pinned) < WHOLE_DAY and becomes is not None and becomes <= today:
            passed.add(becomes)
    edited = replace(schedule, days=replace(new, pins=tuple(pins)))
    overdue = (at for day in passed for at in _added_fires(schedule, edited, day) if at < cutoff)
    return EditedSchedule(edited, min(overdue, default=None))


@lru_cache(maxsize=64)
def _moved_days(
    old: DayFilter, open_days: OpenDays, today: int
) -> list[tuple[int, int | None, int | None]]:
    """List the nominal days within reach whose runs change, with their old and new day.

    A month that had too few business days gains a run only if it has not ended.
    """
    new = replace(old, open_days=open_days)
    nominal_days = (
        day
        for day in range(today - MAX_CLOSED_RUN, today + MAX_CLOSED_RUN + 1)
        if old.business_day is None or day_to_date(day).day == 1
    )
    moves = ((day, old.day_of(day), new.day_of(day)) for day in nominal_days)
    this_month = today - day_to_date(today).day + 1
    return [
        (day, was, becomes)
        for day, was, becomes in moves
        if was != becomes and (was is not None or day >= this_month)
    ]


def _added_fires(old: Schedule, new: Schedule, day: int) -> Iterator[Millis]:
    since, until = (local_to_instant(one, 0, old.timezone) for one in (day, day + 1))
    yield from set(new.between(since, until)).difference(old.between(since, until))


def _local_time_reached(cutoff: Millis, timezone: str) -> tuple[int, int]:
    """Return the first local day and second that the clock has not shown before an instant."""
    last = max(0, (cutoff - 1) // SECOND)
    start, _, offset, before = zone_offsets(timezone).period_at(last)
    return divmod(max(last + offset + 1, start + before), WHOLE_DAY)


def _find_cutoff(schedule: Schedule, next_at: Millis | None, now: Millis) -> Millis:
    """Return the instant before which all fire times are dealt with, given the first that is not.

    That can be ahead of now: a run is claimed, or a monitor satisfied, before its fire time.
    """
    if next_at is None:
        return now + 1
    ahead = schedule.between(now + 1, min(next_at, now + DAY))
    return min(next_at, (ahead[-1] if ahead else now) + 1)


def edit_job(
    job: Job, fire_at: Millis | None, open_days: OpenDays, now: Millis
) -> tuple[Job, Timer | None]:
    """Return the next version of a job whose timer is at ``fire_at``, and its new timer."""
    old = job.spec.schedule
    cutoff = _find_cutoff(old, fire_at, now)
    schedule, overdue = edit_schedule(old, open_days, cutoff)
    first = overdue or schedule.next_after(cutoff - 1)
    skipped = job.skipped_fire_at
    if skipped is not None and skipped >= cutoff and not _fires_at(schedule, skipped):
        # The skip follows a run that moves, unless it joins another.
        skipped = None if first is None or _fires_at(old, first) else first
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
    elif state.due_at is not None and state.due_at <= now and not _fires_at(old, state.due_at):
        due = state.due_at  # An earlier edit made it overdue.
    return edited, apply_moved_due_time(edited, state, due, now)


def find_postponed_run(
    monitor: Monitor, before: MonitorState, after: MonitorState, now: Millis
) -> Millis | None:
    """Return the due time of a monitor's outstanding run, if an edit moved that to the future."""
    days = monitor.spec.schedule and monitor.spec.schedule.days
    was, due = before.due_at, after.due_at
    return was if days and days.moves_runs and was and due and was <= now < due else None


def _fires_at(schedule: Schedule, instant: Millis) -> bool:
    return schedule.next_after(instant - 1) == instant
