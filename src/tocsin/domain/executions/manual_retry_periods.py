"""Selection of the periods that a manual retry runs again.

A period is one fire time of a job, or one trigger, with its manual retries and backfill runs.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from tocsin.domain.claims.misfire_and_overlap import fire_times_until, range_matches_schedule
from tocsin.domain.executions.model import (
    Execution,
    Reason,
    State,
    TriggerKind,
    execution_id,
    fire_time_from_id,
)
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job

_NOT_MISSED = frozenset(
    {
        Reason.PAUSED,
        Reason.DELETED,
        Reason.RETIRED,
        Reason.CHANGED,
        Reason.PURGED,
        Reason.NOT_NEEDED,
    }
)


@dataclass(frozen=True, kw_only=True, slots=True)
class Period:
    """A period that a user asks to run again."""

    execution: Execution
    """The finished execution to retry."""
    fire_time: Millis
    """The fire time that the target receives."""
    executions: frozenset[str]
    """The ids of the period's first execution and of its known retries."""
    covered_by: Execution | None
    """A retry that makes another one a duplicate: it is unfinished, or has succeeded since."""


def find_periods(
    finished: Iterable[tuple[Execution, Job]], retries: Sequence[Execution]
) -> list[Period]:
    """Return the periods of finished executions, oldest first and each once.

    ``retries`` must hold their jobs' manual retries and backfill runs since their fire times. A
    skipped range has a period for each fire time, or none if ``is_range_lost``.
    """
    parents = {one.id: one.retry_of for one in retries if one.retry_of is not None}
    backfilled = {one.id for one in retries if one.trigger is TriggerKind.BACKFILL}

    def find_first(execution: Execution) -> str:
        first = execution.retry_of or execution.id
        while first in parents:
            first = parents[first]
        return first

    def identify(execution: Execution) -> tuple[Millis, str]:
        """Return the fire time, and the id of the job or, for a trigger, the first execution."""
        first = find_first(execution)
        created_at = fire_time_from_id(first)
        scheduled = first in backfilled or first == execution_id(execution.job_id, created_at)
        return execution.original_fire_time or created_at, execution.job_id if scheduled else first

    by_period: dict[tuple[Millis, str], list[Execution]] = defaultdict(list)
    for one in retries:
        by_period[identify(one)].append(one)
    newest: dict[tuple[Millis, str], Execution] = {}
    for one, job in sorted(finished, key=lambda pair: pair[0].finished_at or 0):
        fire_time, origin = identify(one)
        for each in _skipped_fire_times(one, job) if one.skipped_count else [fire_time]:
            newest[each, origin] = one
    return [
        Period(
            execution=one,
            fire_time=key[0],
            executions=frozenset({find_first(one), one.id, *(each.id for each in by_period[key])}),
            covered_by=next((retry for retry in by_period[key] if _covers(retry, one)), None),
        )
        for key, one in sorted(newest.items(), key=lambda item: item[0])
    ]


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


def _skipped_fire_times(execution: Execution, job: Job) -> list[Millis]:
    if is_range_lost(execution, job):
        return []
    last, count = execution.skipped_until or 0, execution.skipped_count or 1
    return fire_times_until(job, execution.fire_time, last, limit=count)


def _covers(retry: Execution, execution: Execution) -> bool:
    if retry.live:
        return True
    if retry.state is not State.SUCCEEDED or execution.state is State.SUCCEEDED:
        return False
    is_later = (retry.finished_at or 0) >= (execution.finished_at or 0)
    return is_later and retry.id != execution.retry_of
