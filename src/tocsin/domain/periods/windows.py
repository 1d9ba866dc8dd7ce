"""Which earlier periods a run with a longer ``{{ since }}`` window does, if its job has parents."""

from contextlib import suppress

from msgspec.structs import replace

from tocsin.domain.executions.model import Execution
from tocsin.domain.executions.run_context import NO_CONTEXT, update_context
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import list_newest_times
from tocsin.domain.periods.parents import Standing, check_period
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.series import pack_times

MAX_COVERED = 1_000
"""Of a longer window, only this many of the newest periods are checked. The others stay open."""


def bind_covered_periods(reader: PeriodReader, run: Execution, job: Job) -> Execution:
    """Record, as a run begins, the periods in its window that the job's parents have done."""
    context = run.context or NO_CONTEXT
    if context.since is None or context.covers is not None or run.is_custom:
        return run
    first, last = context.since + 1, run.logical_time - 1
    times, blocked = set(), set()
    with suppress(ValueError):  # An unknown time zone must not fail the claims of other jobs.
        keys = set(map(PeriodKey, list_newest_times(job.spec.schedule, first, last, MAX_COVERED)))
        if first <= last:
            keys |= reader.find_keys(job, first, last, limit=MAX_COVERED, unsettled=True).keys
        periods = reader.load_periods(job, [key for key in keys if not key.variant])
        for key, period in periods.items():
            checked = check_period(reader, job, period)
            if any(check.standing is not Standing.MET for check in checked):
                blocked.add(key.time)
            times.add(key.time)
    return replace(run, context=update_context(context, covers=pack_times(sorted(times - blocked))))
