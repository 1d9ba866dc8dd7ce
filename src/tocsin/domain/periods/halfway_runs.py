"""The entries of rolling runs that have stopped halfway, which even an untracked job lists."""

from collections.abc import Sequence

from tocsin.domain.executions.model import Execution, State
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Period
from tocsin.domain.periods.tracking import select_entries
from tocsin.domain.runners.rolling_runs import has_stopped_halfway, is_rolling_run

HALFWAY_FORMAT = 10
"""The first format that lists untracked rolling runs. An older node would not remove them."""


def is_left_halfway(reader: PeriodReader, period: Period) -> bool:
    """Whether a period is listed because its rolling run has left the hosts in different states."""
    has_stopped = period.is_undone and any(map(has_stopped_halfway, period.runs))
    return has_stopped and reader.has_format(HALFWAY_FORMAT)


def find_outdated(reader: PeriodReader, job: Job, ended: Sequence[Execution]) -> set[PeriodKey]:
    """Return an untracked job's entries that the last of the ``ended`` rolling runs replaces.

    Without parameters, all its runs do the same work. So a success settles the earlier ones, and a
    run that stops halfway takes their place.
    """
    usual = (run for run in ended if is_rolling_run(run) and not run.is_custom)
    rolls = [run for run in usual if run.state is State.SUCCEEDED or has_stopped_halfway(run)]
    if not rolls:
        return set()
    last = max(rolls, key=lambda run: run.finished_at or 0)
    listed = list(reader.load_periods(job, reader.list_entries(job)).values())
    tracked = {period.key for period in select_entries(reader, job, listed)}
    return {
        period.key
        for period in listed
        if period.key not in tracked
        and is_left_halfway(reader, period)
        and not any(run.is_custom or run.id == last.id for run in period.runs)
    }
