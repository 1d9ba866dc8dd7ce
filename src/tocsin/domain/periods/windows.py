"""What the states of periods mean for ``{{ since }}`` windows."""

from contextlib import suppress
from itertools import takewhile

from msgspec.structs import replace

from tocsin.domain.executions.model import Execution
from tocsin.domain.executions.run_context import NO_CONTEXT, update_context
from tocsin.domain.executions.since_windows import find_window
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import list_newest_times
from tocsin.domain.periods.parents import Standing, check_period
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.series import pack_times
from tocsin.domain.periods.state import Period, PeriodState

MAX_COVERED = 1_000
"""Of a longer window, only this many of the newest periods are checked. The others stay open."""

MAX_SEARCHED = 100
"""How many of the newest runs may move the start of a job's first window."""


def bind_covered_periods(reader: PeriodReader, run: Execution, job: Job) -> Execution:
    """Record, as a run begins, the periods in its window that the job's parents have done."""
    context = run.context or NO_CONTEXT
    if context.since is None or context.covers is not None or run.is_custom:
        return run
    times, blocked = set(), set()
    with suppress(ValueError):  # An unknown time zone must not fail the claims of other jobs.
        for period in _load_periods_between(reader, job, context.since, run.logical_time):
            checked = check_period(reader, job, period)
            if any(check.standing is not Standing.MET for check in checked):
                blocked.add(period.key.time)
            times.add(period.key.time)
    return replace(run, context=update_context(context, covers=pack_times(sorted(times - blocked))))


def find_first_start(reader: PeriodReader, job: Job, floor: Millis, before: Millis) -> Millis:
    """Return where a job's first window begins: at its newest done or uncertain scheduled time.

    ``floor`` is the earliest start, which limits the search.
    """
    keys, _ = reader.find_keys(job, floor + 1, before - 1, limit=MAX_SEARCHED)
    periods = reader.load_periods(job, [key for key in keys if key.is_regular]).values()
    covered = (
        period.key.time
        for period in periods
        if period.state in {PeriodState.DONE, PeriodState.UNCERTAIN}
        and period.decided_by in period.runs  # A later window may be from a wrong clock.
    )
    return max([floor, *covered])


def find_repeat_start(reader: PeriodReader, job: Job, run: Execution) -> Millis | None:
    """Return where a run's window begins without the periods at its start that are done."""
    if (window := find_window(run)) is None:
        return None
    periods = _load_periods_between(reader, job, *window)
    done = list(takewhile(lambda period: period.state is PeriodState.DONE, periods))
    return done[-1].key.time if done and len(periods) < MAX_COVERED else window[0]


def _load_periods_between(
    reader: PeriodReader, job: Job, since: Millis, end: Millis
) -> list[Period]:
    """Load the newest periods of the usual work between two times, oldest first."""
    first, last = since + 1, end - 1
    keys = set(map(PeriodKey, list_newest_times(job.spec.schedule, first, last, MAX_COVERED)))
    if first <= last:
        keys |= reader.find_keys(job, first, last, limit=MAX_COVERED, unsettled=True).keys
    return list(reader.load_periods(job, sorted(key for key in keys if not key.variant)).values())
