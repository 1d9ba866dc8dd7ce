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
    """Return a job's periods, with those as skipped for which no poll before it has a result."""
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
        # If one source has a result, that is work which the job has left undone.
        lacking = [
            set(_find_times_without_result(reader, job, source, unused))
            for source in _list_sources(reader, job)
        ]
        skipped = set.intersection(*lacking) if lacking else skipped
    return {key: _skip(period) if key in skipped else period for key, period in periods.items()}


def _list_sources(reader: PeriodReader, job: Job) -> list[Job]:
    """Return the frequent parents whose results a job processes, or that process such results."""
    parents = (link.subject for link in reader.list_parents(job))
    return [
        parent
        for parent in parents
        if isinstance(parent, Job)
        and is_frequent(parent.spec.schedule)
        and (job.spec.inherits_any(parent.spec.outputs) or tracks_schedule(reader, parent))
    ]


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
