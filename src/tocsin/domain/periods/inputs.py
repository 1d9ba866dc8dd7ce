"""The times at which a job that processes a poll's output has had nothing to process.

Such a job is tracked, because each of the poll's results is other work. But if the poll made no
call, there is no result, and no repair could run the job for that time.
"""

from collections.abc import Mapping
from contextlib import suppress

from msgspec.structs import replace

from tocsin.domain.executions.model import Reason
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Cause, Period, PeriodState, Status, is_frequent
from tocsin.domain.periods.tracking import is_dated, tracks_schedule
from tocsin.domain.schedule.nominal_times import paired_time


def skip_times_without_input(
    reader: PeriodReader, job: Job, periods: Mapping[PeriodKey, Period]
) -> Mapping[PeriodKey, Period]:
    """Return a job's periods, with those as skipped for which a poll before it has no result."""
    if not (job.spec.after and is_frequent(job.spec.schedule)):
        return periods
    unused = [
        key
        for key, period in periods.items()
        if key.is_regular and period.is_undone and period.made_no_call and not period.mark
    ]
    if not (unused and _is_tracked_only_for_outputs(reader, job)):
        return periods
    skipped: set[PeriodKey] = set()
    with suppress(ValueError):  # An unknown time zone must not fail the transaction.
        for parent in reader.list_parents(job):
            if isinstance(parent.subject, Job) and is_frequent(parent.subject.spec.schedule):
                skipped.update(_find_times_without_result(reader, job, parent.subject, unused))
    return {key: _skip(period) if key in skipped else period for key, period in periods.items()}


def _is_tracked_only_for_outputs(reader: PeriodReader, job: Job) -> bool:
    has_other_reason = is_dated(job) or tracks_schedule(reader, job, by_outputs=False)
    return not has_other_reason and tracks_schedule(reader, job)


def _find_times_without_result(
    reader: PeriodReader, job: Job, parent: Job, keys: list[PeriodKey]
) -> list[PeriodKey]:
    """Return those of a job's periods for which a parent made no call, and needs none."""
    paired = {
        key: PeriodKey(time)
        for key in keys
        if (time := paired_time(job.spec.schedule, parent.spec.schedule, key.time))
    }
    found = reader.load_periods(parent, set(paired.values()))
    is_tracked = tracks_schedule(reader, parent)

    def has_no_result(period: Period) -> bool:
        # After an outage, a node may record the job's lost times before those of its parent.
        if period.reason is Cause.EXPECTED:
            return not is_tracked or _is_tracked_only_for_outputs(reader, parent)
        return period.made_no_call and (period.status is Status.SKIPPED or not is_tracked)

    return [key for key, own in paired.items() if has_no_result(found[own])]


def _skip(period: Period) -> Period:
    return replace(
        period,
        state=PeriodState.DROPPED,
        reason=Reason.PARENT_SKIPPED,
        owed_since=None,
        is_lost=False,
    )
