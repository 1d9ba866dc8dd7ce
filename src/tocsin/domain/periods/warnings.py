"""Warnings about the periods that a user's action repeats, cancels or leaves undone."""

from collections.abc import Collection, Sequence
from contextlib import suppress

from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.lifecycle import JobView
from tocsin.domain.jobs.model import Job, JobStatus, Track
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Cause, PeriodState
from tocsin.domain.periods.tracking import find_latest_period, find_track
from tocsin.domain.schedule.zones import format_local_time, local_day


def warn_of_trigger(reader: PeriodReader, job: Job, run: Execution) -> list[str]:
    """Warn about a triggered run that is not stored yet."""
    if run.is_custom:
        return []
    if run.original_fire_time is not None:
        (period,) = reader.load_periods(job, [PeriodKey(run.logical_time)]).values()
        if period.state is PeriodState.DONE:
            problem = "is done"
        elif period.state is PeriodState.UNCERTAIN:
            problem = "may be done"
        elif period.reason is Cause.RUNNING:
            problem = "has an unfinished run"
        else:
            return []
        return [f"this run repeats {_name(job, [period.key.time])}, which {problem}"]
    if job.spec.schedule.is_on_demand or job.spec.target.uses_since:
        return []
    latest = find_latest_period(reader, job)
    if latest is None or not (latest.is_undone or latest.awaits_parents):
        return []
    if find_track(reader, job) is Track.LATEST and not latest.awaits_parents:
        return []
    return [
        f"this run does not count for {_name(job, [latest.key.time])}; if it does that work, "
        "mark the period as done afterwards"
    ]


def find_dropped(ended: Sequence[Execution], now: Millis) -> set[Millis]:
    """Return the periods of the due runs among those that a change has ended."""
    return {run.logical_time for run in ended if run.fire_time <= now}


def warn_of_change(
    before: JobView, after: JobView, dropped: Collection[Millis], now: Millis
) -> list[str]:
    """Warn about a pause, skip or edit, given the result of ``find_dropped``."""
    job, found = after.job, []
    if job.status not in {JobStatus.ACTIVE, JobStatus.PAUSED, JobStatus.COMPLETED}:
        return []
    with suppress(ValueError):  # An unknown time zone must not fail a stored change.
        if dropped:
            found.append(f"this drops {_name(job, dropped)}, which had not run yet")
        skipped, last = job.skipped_fire_at, after.last_execution
        if skipped and skipped != before.job.skipped_fire_at and last is not None and last.live:
            found.append(
                f"this skips {_name(job, [skipped])}, but not the unfinished run for "
                f"{_format(job, last.logical_time)}, which you can cancel"
            )
        if job.spec.schedule != before.job.spec.schedule:
            found += _warn_of_new_time(before.job, after, now)
    return found


def warn_of_uncertain(count: int) -> list[str]:
    """Warn that a retry or a backfill leaves out uncertain periods."""
    if not count:
        return []
    periods, them = ("period", "it") if count == 1 else ("periods", "them")
    return [
        f"this leaves out {count:,} uncertain {periods}, which may have succeeded; to run {them} "
        "again, use the option repeat_uncertain (--repeat-uncertain)"
    ]


def _warn_of_new_time(old: Job, after: JobView, now: Millis) -> list[str]:
    """Warn if today's only run has moved from the past to the future, or the other way."""
    job, upcoming = after.job, after.next_fire_at
    first, last = local_day(now, job.spec.schedule.timezone)
    was, becomes = (
        [time for time in schedule.preview(first - 1, 2) if time <= last]
        for schedule in (old.spec.schedule, job.spec.schedule)
    )
    if old.status is not JobStatus.ACTIVE or not upcoming or not len(was) == len(becomes) == 1:
        return []
    if old.created_at <= was[0] <= now < upcoming <= last:
        again = _format(job, upcoming)
        return [f"the job was due today at {_format(job, was[0])}, and runs again at {again}"]
    if becomes[0] <= now < was[0] and upcoming > last:
        return [f"the job does not run today, because {_format(job, becomes[0])} has passed"]
    return []


def _name(job: Job, times: Collection[Millis]) -> str:
    earlier = len(set(times)) - 1
    return f"the period {_format(job, max(times))}" + (f" and {earlier:,} more" if earlier else "")


def _format(job: Job, time: Millis) -> str:
    return format_local_time(time, job.spec.schedule.timezone)
