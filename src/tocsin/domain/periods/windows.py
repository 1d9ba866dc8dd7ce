"""Which earlier periods a run with a longer ``{{ since }}`` window does, if its job has parents."""

from contextlib import suppress

from msgspec.structs import replace

from tocsin.domain.executions.model import Execution
from tocsin.domain.executions.run_context import NO_CONTEXT, update_context
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import list_newest_times
from tocsin.domain.periods.parents import Standing, check_parents
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.series import pack_times

MAX_COVERED = 1_000
"""Of a longer window, only this many of the newest periods are checked. The others stay open."""


def bind_covered_periods(reader: PeriodReader, run: Execution, job: Job) -> Execution:
    """Record, as a run begins, the periods in its window that the job's parents have done."""
    context = run.context or NO_CONTEXT
    if context.since is None or context.covers is not None or run.is_custom:
        return run
    done = []
    with suppress(ValueError):  # An unknown time zone must not fail the claims of other jobs.
        times = list_newest_times(
            job.spec.schedule, context.since + 1, run.logical_time - 1, MAX_COVERED
        )
        for key, period in reader.load_periods(job, list(map(PeriodKey, times))).items():
            checked = check_parents(reader, job, key, None, period.needs)
            done += [key.time] * all(check.standing is Standing.MET for check in checked)
    return replace(run, context=update_context(context, covers=pack_times(done)))
