"""The one entry of an untracked job on the list of undone work: its latest time, while undone.

A nightly backup needs only its latest run, but it must not lose that run unnoticed. A job that runs
again within the hour gets no entry, because its next run comes sooner than a person would.
"""

from typing import Final

from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import HOUR, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import list_scheduled_keys
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Cause, Period, PeriodState
from tocsin.domain.periods.tracking import tracks_schedule

LATEST_TIME_FORMAT: Final = 10
"""The first format with such entries. An older node would not remove one after a success."""


def may_list_latest(job: Job) -> bool:
    """Whether a job is active, states no ``track``, and has runs an hour or more apart."""
    spec = job.spec
    if job.status is not JobStatus.ACTIVE or spec.track is not None or spec.emulates:
        return False
    return (spec.schedule.shortest_gap() or 0) >= HOUR


def lists_latest(reader: PeriodReader, job: Job) -> bool:
    """Whether a job's latest time is listed while it is undone, although the job is not tracked."""
    return (
        may_list_latest(job)
        and reader.has_format(LATEST_TIME_FORMAT)
        and not tracks_schedule(reader, job)
    )


def find_latest_time(reader: PeriodReader, job: Job, until: Millis) -> PeriodKey | None:
    """Return a job's last scheduled time up to an instant, by the schedule that it had then."""
    return max(list_scheduled_keys(reader, job, job.created_at + 1, until, 1), default=None)


def is_usual_success(run: Execution) -> bool:
    """Whether a run has succeeded without parameters or a body."""
    return run.state is State.SUCCEEDED and not run.is_custom


def is_latest_missing(reader: PeriodReader, job: Job, period: Period) -> bool:
    """Whether a job's latest period still needs a run or a check, if it is not done.

    It does not once a trigger has succeeded, unless its run still waits for its parents. If the job
    lists only its latest time, all its runs do the same work, so one for an earlier date counts
    too. A period whose history has expired has most likely succeeded.
    """
    if period.awaits_parents:
        return True
    # The mark of an extra run outlasts its history.
    if period.state is PeriodState.UNKNOWN or period.reason is Cause.EXTRA_RUN:
        return False
    time = period.key.time
    return not any(
        run.logical_time > time or lists_latest(reader, job)
        for run in filter(is_usual_success, reader.list_successes(job, time + 1))
    )


def is_being_replaced(reader: PeriodReader, job: Job, period: Period) -> bool:
    """Whether a period is listed only as the latest, and the run of a later time is under way."""
    if period.key != reader.find_latest_entry(job):
        return False
    latest = find_latest_time(reader, job, reader.now)
    if latest is None or latest <= period.key:
        return False
    return reader.load_periods(job, [latest])[latest].state is PeriodState.IN_PROGRESS
