"""Where a period begins: at the scheduled time before it, under the schedule of that time."""

from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from tocsin.domain.executions.since_windows import find_time_before, period_start
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.schedule import Schedule


class PastSchedule(NamedTuple):
    """A schedule that a job had, up to and including an instant."""

    until: Millis
    schedule: Schedule


def find_schedule_at(job: Job, past: Sequence[PastSchedule], time: Millis) -> Schedule:
    """Return the schedule that a job had at a time. ``past`` is in ascending order."""
    return next((former.schedule for former in past if time <= former.until), job.spec.schedule)


def find_schedule_of(job: Job, past: Sequence[PastSchedule], time: Millis) -> Schedule:
    """Return the schedule that a period came from.

    That is a later schedule than the one at ``time`` if an edit has moved a run into the past.
    """
    with suppress(ValueError):  # An unknown time zone must not fail the transaction.
        for until, schedule in past:
            if time <= until and schedule.fires_at(time):
                return schedule
    return job.spec.schedule


def find_timezone_of(job: Job, past: Sequence[PastSchedule], time: Millis) -> str:
    """Return the time zone that gives a period its date: that of the schedule it came from."""
    return find_schedule_of(job, past, time).timezone


def find_former_timezone(job: Job, past: Sequence[PastSchedule], time: Millis) -> str | None:
    """Return the time zone that gives a period its date, unless that is the job's present one."""
    zone = find_timezone_of(job, past, time)
    return None if zone == job.spec.schedule.timezone else zone


def find_period_start(job: Job, past: Sequence[PastSchedule], end: Millis) -> Millis:
    """Return the job's scheduled time before ``end``, or else when the job was created.

    The search follows the ``past`` schedules. If the schedule that the job had at ``end`` does not
    include that time, only the present schedule is used.
    """
    if not was_scheduled(job, past, end):
        return period_start(job.spec.schedule, end)
    schedules = [*past, PastSchedule(MAX_INSTANT, job.spec.schedule)]
    began = [-1, *(former.until for former in past)]
    for since, (until, schedule) in reversed(list(zip(began, schedules, strict=True))):
        found = find_time_before(schedule, min(end, until + 1)) if since < end else None
        if found is not None and found > since:
            return found
    return job.created_at if job.created_at < end else period_start(schedules[0].schedule, end)


def was_scheduled(job: Job, past: Sequence[PastSchedule], time: Millis) -> bool:
    """Whether a time belongs to the schedule that the job had then."""
    # This runs within a claim, which a time zone that this node does not know must not fail.
    with suppress(ValueError):
        return find_schedule_at(job, past, time).fires_at(time)
    return False
