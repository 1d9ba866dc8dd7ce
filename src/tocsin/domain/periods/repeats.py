"""Running a period again: which periods a retry takes, and what the new run keeps."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from tocsin.domain.claims.misfire_and_overlap import fire_times_until, range_matches_schedule
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind
from tocsin.domain.executions.run_context import (
    NO_CONTEXT,
    RunContext,
    update_context,
    with_nominal_time,
)
from tocsin.domain.executions.since_windows import find_time_before, find_window, window_includes
from tocsin.domain.jobs.model import Job, Track
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.reruns import Consent, find_exclusion_reason
from tocsin.domain.periods.starts import find_schedule_at
from tocsin.domain.periods.state import Cause, Period, has_failed
from tocsin.domain.periods.tracking import find_track, is_extra

_NOT_MISSED = frozenset(
    {
        Reason.PAUSED,
        Reason.DELETED,
        Reason.RETIRED,
        Reason.CHANGED,
        Reason.PURGED,
        Reason.NOT_NEEDED,
        Reason.SUPERSEDED,
    }
)


class Repeat(NamedTuple):
    """A period that a user asks to run again, and the finished execution to retry."""

    execution: Execution
    period: Period


def find_repeats(
    reader: PeriodReader, finished: Iterable[Execution], jobs: Mapping[str, Job]
) -> list[Repeat]:
    """Return the periods of finished executions, oldest first and each once.

    A skipped range has a period for each fire time, or none if a change of the schedule has made
    those times unknown.
    """
    by_job = defaultdict(list)
    for run in sorted(finished, key=lambda run: run.finished_at or 0):
        by_job[run.job_id].append(run)
    newest: dict[str, dict[PeriodKey, Execution]] = {}
    for job_id, runs in by_job.items():
        job = jobs[job_id]
        keys = reader.find_periods_of(job, runs)
        newest[job_id] = {
            key: run
            for run in runs
            for key in (_skipped_keys(run, job) if run.skipped_count else [keys[run.id]])
        }
    if len(newest) > 1:
        reader.preload(newest)
        reader.preload_periods((job_id, key) for job_id, own in newest.items() for key in own)
    found = [
        Repeat(own[key], period)
        for job_id, own in newest.items()
        for key, period in reader.load_periods(jobs[job_id], own).items()
    ]
    return sorted(found, key=lambda repeat: (repeat.period.key, repeat.execution.job_id))


def omit_further_tries(
    reader: PeriodReader, repeats: Sequence[Repeat], jobs: Mapping[str, Job]
) -> list[Repeat]:
    """Leave out a tracked job's extra runs that were triggered after its latest period had failed.

    Such a run is taken for another try of that period, not for work of its own. So is one whose
    latest period is not done and is itself among the ``repeats``.
    """
    undone = {(run.job_id, period.key) for run, period in repeats if period.is_undone}

    def is_further_try(job: Job, period: Period) -> bool:
        if not is_extra(reader, job, period) or find_track(reader, job) is Track.LATEST:
            return False
        triggered_at = period.key.time
        schedule = find_schedule_at(job, reader.list_past_schedules(job), triggered_at)
        key = PeriodKey(find_time_before(schedule, triggered_at) or 0)
        if (job.id, key) in undone:
            return True
        runs = reader.load_periods(job, [key])[key].runs
        earlier = [run for run in runs if run.finished_at and run.finished_at <= triggered_at]
        return bool(earlier) and has_failed(earlier[0])

    return [
        Repeat(run, period)
        for run, period in repeats
        if not is_further_try(jobs[run.job_id], period)
    ]


def select_undone(repeats: Sequence[Repeat], consent: Consent) -> list[Repeat]:
    """Leave out the periods that must not run, or are in the window of a later repeat."""
    windows: dict[str, Repeat] = {}
    selected = []
    for repeat in reversed(repeats):
        run, period = repeat
        wider = windows.get(run.job_id)
        is_inside = (
            wider is not None
            and not run.is_custom
            and window_includes(wider.execution, period.key.time)
            # A retry's window leaves out uncertain periods (those whose call may have done its
            # work), unless the retried period is uncertain itself. So `wider` counts as covering
            # this period only if both periods are uncertain, or neither is.
            and (wider.period.uncertain_call is None) == (period.uncertain_call is None)
        )
        if is_inside or find_exclusion_reason(period, consent):
            continue
        selected.append(repeat)
        if find_window(run) is not None:
            windows[run.job_id] = repeat
    return selected[::-1]


def find_covering_run(period: Period, consent: Consent) -> Execution | None:
    """If a period must not run again, return the run that decides its state, or else its newest."""
    return (
        (period.decided_by or next(iter(period.runs), None))
        if find_exclusion_reason(period, consent)
        else None
    )


def find_duplicate_run(before: Execution, period: Period) -> Execution | None:
    """Return the run that a retry of ``before`` would duplicate: one under way, or a later success.

    A run that waits for its parents is no duplicate, because the retry replaces it.
    """
    if period.reason is Cause.RUNNING:
        return period.decided_by
    if before.state is State.SUCCEEDED or period.reason is not Cause.SUCCEEDED:
        return None
    run = period.decided_by
    is_later = run is not None and (run.finished_at or 0) >= (before.finished_at or 0)
    return run if run is not None and is_later and run.id != before.retry_of else None


def repeat_context(job: Job, before: Execution, period: Period) -> RunContext | None:
    """Return what a new run of a period keeps from an earlier one."""
    context, key = before.context or NO_CONTEXT, period.key
    # A skipped range stores the nominal time (before a calendar moved it) of its first fire time
    # only, so compute that of this period.
    if before.skipped_count and before.logical_time != key.time:
        unmoved = update_context(context, nominal_time=None)
        context = with_nominal_time(unmoved, job.spec.schedule, key.time) or NO_CONTEXT
    return update_context(
        context,
        wait=None,
        covers=None,
        repair=False,
        chain_trigger=False,
        # To name a success is to ask for its repeat.
        done_runners=() if before.state is State.SUCCEEDED else period.done_runners,
        # Each run reads its parents again. A failed run has nothing new to offer its handler.
        offers=context.offers if context.handles else (),
        inherited=None,
        bound_runners=(),
        handler_run=None,
        handler_skipped=None,
        rolled_back=False,
        at_most_once=None,
        started_by=None,
        variant=key.variant if before.input is None else "",
        trigger_id=key.trigger_id,
        origin=period.origin,
        partial=context.partial and not key.is_regular,
        # The run keeps the parameters of the one that it repeats. If an edit has changed their
        # defaults since, they look custom, but the run must still release the job's children.
        for_children=context.for_children or (key.is_regular and bool(context.params)),
    )


def is_range_lost(execution: Execution, job: Job) -> bool:
    """Whether the fire times of a skipped range are unknown, because the schedule has changed."""
    count, last = execution.skipped_count, execution.skipped_until
    if count is None or last is None:
        return False
    return not range_matches_schedule(job, execution.fire_time, last, count)


def is_missed_run(execution: Execution) -> bool:
    """Whether a scheduled run was skipped or cancelled although the job was meant to run then."""
    if execution.trigger is not TriggerKind.SCHEDULE or execution.reason in _NOT_MISSED:
        return False
    if execution.state is State.SKIPPED:
        return execution.reason is not Reason.REQUESTED
    return execution.state is State.CANCELLED


def _skipped_keys(execution: Execution, job: Job) -> list[PeriodKey]:
    if is_range_lost(execution, job):
        return []
    last, count = execution.skipped_until or 0, execution.skipped_count or 1
    return list(map(PeriodKey, fire_times_until(job, execution.fire_time, last, limit=count)))
