"""What the states of periods mean for ``{{ since }}`` windows."""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from tocsin.domain.executions.model import Execution, State, TriggerKind
from tocsin.domain.executions.run_context import NO_CONTEXT, update_context
from tocsin.domain.executions.since_windows import find_window
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import list_newest_times, list_scheduled_keys
from tocsin.domain.periods.parents import NeedStatus, check_needs_of_period
from tocsin.domain.periods.reader import KeyPage, PeriodReader
from tocsin.domain.periods.series import pack_times
from tocsin.domain.periods.starts import find_period_start
from tocsin.domain.periods.state import (
    Cause,
    Period,
    PeriodState,
    creation_order,
    has_unknown_outcome,
)
from tocsin.domain.periods.tracking import MAX_ENTRIES

MAX_COVERED = 1_000
"""How many scheduled times, and about how many runs, are read of a window, newest first.

If the job has parents, a run does not count for the older periods in its window.
"""

MAX_SEARCHED = 100
"""How many runs, newest first, are read to find the start of a job's first window or a rerun's."""


def bind_covered_periods(reader: PeriodReader, run: Execution, job: Job) -> Execution:
    """Return a starting run with the list of the earlier periods that its window counts for.

    These are the periods in the window that the job's parents have done. They go in ``covers``.
    """
    context = run.context or NO_CONTEXT
    if context.since is None or context.covers is not None or run.is_custom:
        return run
    times, blocked = set(), set()
    for period in load_periods_between(reader, job, context.since, run.logical_time):
        checked = check_needs_of_period(reader, job, period)
        if any(check.status is not NeedStatus.MET for check in checked):
            blocked.add(period.key.time)
        times.add(period.key.time)
    return replace(run, context=update_context(context, covers=pack_times(sorted(times - blocked))))


def find_first_start(reader: PeriodReader, job: Job, floor: Millis, before: Millis) -> Millis:
    """Return where a job's first window begins: at its newest done or uncertain period.

    ``floor`` is the earliest start, which limits the search.
    """
    keys, _ = reader.find_keys(job, floor + 1, before - 1, limit=MAX_SEARCHED)
    covered = _select_covered(reader, job, keys)
    # Count only the periods that their own run or a mark has covered. A later run's window that
    # includes them may date from a time when the clock was ahead.
    return max(
        (
            candidate.key.time
            for candidate in covered
            if candidate.is_marked or candidate.decided_by in candidate.runs
        ),
        default=floor,
    )


def is_overtaken(run: Execution, period: Period) -> bool:
    """Whether another call has done a run's period, or may have, while the run was waiting.

    This is never true of a manual trigger or a custom run. ``period`` must be derived without
    ``run``.
    """
    if not period.is_covered or run.trigger is TriggerKind.MANUAL or run.is_custom:
        return False
    ended_at = period.decided_by and period.decided_by.finished_at
    return (ended_at or 0) > creation_order(run)[0]


def find_late_start(reader: PeriodReader, job: Job, run: Execution, period: Period) -> Millis:
    """Return where a run's window begins if the job's later windows have already passed its time.

    A custom run, or a repeat of a done period, takes the whole period. Any other run takes the part
    that other runs have not processed. ``period`` must be derived without ``run``.
    """
    end, contexts = (
        run.logical_time,
        (execution.context or NO_CONTEXT for execution in (run, *period.runs)),
    )
    start = next(
        (context.period_start for context in contexts if context.period_start is not None), None
    )
    # No schedule says where a trigger's period begins. Take the start of the later window that
    # included its time.
    if period.key.trigger_id:
        windows = filter(None, map(find_window, reader.list_later_windows(job, end)))
        start = next((since for since, until in windows if since < end < until), None)
    if start is None:
        start = find_period_start(job, reader.list_past_schedules(job), end)
    if run.is_custom or (period.state is PeriodState.DONE and period.key.is_regular):
        return start
    call = period.decided_by
    is_undone = period.state in {PeriodState.UNCERTAIN, PeriodState.OPEN}
    if not is_undone or call is None or (window := find_window(call)) is None:
        return _skip_covered(reader, job, start, end)
    # The job's later windows begin after the window of that failed or uncertain call, so only a
    # rerun can still process the call's window. A retry or repair takes the part of it that no
    # other run has taken since.
    start = window[0] if run.retry_of else max(window[0], start)
    earlier = load_periods_between(reader, job, start, end)
    return max(
        (candidate.key.time for candidate in earlier if _is_taken_from(call, candidate)),
        default=start,
    )


def _skip_covered(reader: PeriodReader, job: Job, start: Millis, end: Millis) -> Millis:
    """Move a window's start past the periods that other runs have covered without a gap."""
    keys, searched_from = reader.find_keys(job, start + 1, end - 1, limit=MAX_SEARCHED)
    for period in _select_covered(reader, job, keys):
        window = period.decided_by and find_window(period.decided_by)
        if not window or window[0] <= max(start, searched_from - 1):
            start = period.key.time
    return start


def _select_covered(reader: PeriodReader, job: Job, keys: Iterable[PeriodKey]) -> list[Period]:
    """Return the periods without a variant that are done, marked or uncertain, oldest first.

    A trigger's period counts only if it had a window, or a later window has included it.
    """
    usual = sorted(key for key in keys if not key.variant)
    return [
        period
        for period in reader.load_periods(job, usual).values()
        if period.is_covered
        and (
            period.key.is_regular
            or period.reason is Cause.WINDOW
            or any(map(find_window, period.runs))
        )
    ]


def _is_taken_from(call: Execution, period: Period) -> bool:
    """Whether a rerun of ``call`` must leave out a period in that call's window.

    It must if the period is marked or in progress, or if another run has done it since, or may
    have.
    """
    if period.is_marked or not period.is_covered:
        return period.is_marked or period.state is PeriodState.IN_PROGRESS
    run = period.decided_by
    return run is not None and run.id != call.id and (run.finished_at or 0) >= call.fire_time


def add_uncertain_times(
    page: KeyPage, job: Job, runs: Iterable[Execution], last: Millis, limit: int
) -> KeyPage:
    """Add the scheduled times up to ``last`` in the windows of runs with an unknown outcome."""
    found, first = page
    keys = set(found)
    windows = filter(None, (find_window(run) for run in runs if has_unknown_outcome(job, run)))
    for since, end in sorted(set(windows), reverse=True):
        times = _list_times(job, max(first, since + 1), min(last, end - 1), limit)
        keys.update(map(PeriodKey, times))
        first = times[0] if len(times) == limit else first
    return KeyPage(keys, first)


def load_periods_between(
    reader: PeriodReader, job: Job, since: Millis, end: Millis
) -> list[Period]:
    """Load the newest periods without a variant strictly between two times, oldest first."""
    first, last = since + 1, end - 1
    keys = set(map(PeriodKey, _list_times(job, first, last, MAX_COVERED)))
    if first <= last:
        keys |= reader.find_keys(job, first, last, limit=MAX_COVERED, unsettled=True).keys
    return list(reader.load_periods(job, sorted(key for key in keys if not key.variant)).values())


def _list_times(job: Job, first: Millis, last: Millis, limit: int) -> list[Millis]:
    """List a job's newest fire times in ``[first, last]``; none if its time zone is unknown."""
    try:
        return list_newest_times(job.spec.schedule, first, last, limit)
    except ValueError:  # An unknown time zone must not fail the claims of other jobs.
        return []


def find_changed_keys(reader: PeriodReader, job: Job, runs: Sequence[Execution]) -> set[PeriodKey]:
    """Return the periods whose state the end of some runs may have changed."""
    keys = set(reader.find_periods_of(job, runs).values())
    for run in runs:
        if run.skipped_until:
            keys.update(
                list_scheduled_keys(reader, job, run.fire_time, run.skipped_until, MAX_ENTRIES)
            )
        elif window := find_window(run):
            since, end = window
            keys.update(key for key in reader.list_entries(job) if since < key.time <= end)
            if run.state is not State.SUCCEEDED:
                inside = load_periods_between(reader, job, since, end)
                keys.update(period.key for period in inside if period.runs or period.uncertain_call)
    return keys
