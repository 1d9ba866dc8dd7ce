"""What a job's new schedule takes over from its old one."""

from typing import NamedTuple

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.nominal_times import moved_time, nominal_time
from tocsin.domain.schedule.pinned_runs import pin_due_runs


class Rescheduled(NamedTuple):
    """A job's new schedule, in which the moved runs that were due stay where they were."""

    schedule: Schedule
    overdue: Millis | None
    """The first fire time that the edit moved into the past."""
    skipped: Millis | None
    """The fire time that a user chose to skip."""


def reschedule(
    job: Job, new: Schedule, skipped: Millis | None, now: Millis, last_planned: Millis | None
) -> Rescheduled:
    """Give a job a new schedule. A skip follows a run that moves, unless it joins another."""
    old, cutoff, overdue = job.spec.schedule, max(now, last_planned or now) + 1, None
    try:
        new, overdue = pin_due_runs(
            old, new, cutoff, created_at=job.created_at, last_planned=last_planned
        )
        if skipped is not None and not new.fires_at(skipped):
            moved = moved_time(new, nominal_time(old, skipped))
            skipped = None if moved is None or old.fires_at(moved) else moved
    except ValueError:  # The edit may replace a time zone that this node does not know.
        skipped = skipped if skipped is not None and new.fires_at(skipped) else None
    return Rescheduled(new, overdue, skipped)
