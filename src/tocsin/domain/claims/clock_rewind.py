"""Repair of timers and executions that were planned while the system clock was ahead.

With the clock ahead, a node runs or skips future fire times and advances timers too far. After the
clock is corrected, executions that ran are kept, so they are not repeated. The rest is reverted.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from tocsin.domain.claims.misfire_and_overlap import (
    Timer,
    build_timer,
    fire_times_until,
    range_matches_schedule,
    with_skipped_range,
)
from tocsin.domain.executions.model import (
    ErrorKind,
    Execution,
    State,
    TriggerKind,
    count_attempts_used,
)
from tocsin.domain.executions.retry_policy import RETRY_AFTER_BOUND
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.schedule import Every


@dataclass(frozen=True, kw_only=True, slots=True)
class RewindPlan:
    """The changes to store for one job after a clock reset."""

    job: Job | None = None
    """The job with the start of its interval corrected, if that was in the future."""
    timer: Timer | None = None
    """The job's new timer."""
    dropped: tuple[str, ...] = ()
    """Executions to delete; their fire times are planned again."""
    changed: tuple[Execution, ...] = ()


def plan_rewind(
    job: Job, timer: Timer | None, executions: Sequence[Execution], *, now: Millis
) -> RewindPlan:
    """Plan how to revert a job after the clock was corrected.

    ``executions`` are some or all of its executions dated after ``now``.
    """
    dropped: list[str] = []
    changed: list[Execution] = []
    executed: set[Millis] = set()
    for execution in executions:
        after = _revert_future_execution(execution, job, now)
        if after is None:
            dropped.append(execution.id)
            continue
        if after is not execution:
            changed.append(after)
        if execution.trigger is TriggerKind.SCHEDULE:
            executed.add(execution.fire_time)
    reanchored = _rewind_interval_start(job, now)
    return RewindPlan(
        job=reanchored,
        timer=_rewind_timer(reanchored or job, timer, executed, now),
        dropped=tuple(dropped),
        changed=tuple(changed),
    )


def rewind_execution(execution: Execution, job: Job, now: Millis) -> Execution:
    """Correct a dead node's claimed execution that was planned before the clock was set back."""
    return _revert_future_execution(execution, job, now) or execution


def _revert_future_execution(execution: Execution, job: Job, now: Millis) -> Execution | None:
    """Correct an execution planned while the clock was ahead; return ``None`` to delete it."""
    by_schedule = execution.trigger is TriggerKind.SCHEDULE
    if execution.state is State.SKIPPED and by_schedule:
        if execution.fire_time > now:
            return None
        return _trim_skipped_range(execution, job, now)
    if execution.state is State.PENDING:
        if by_schedule and not execution.attempts:
            return None if execution.fire_time > now else execution
        return _rewind_pending_start(execution, job, now)
    return execution


def _trim_skipped_range(execution: Execution, job: Job, now: Millis) -> Execution:
    """Remove future fire times from a record of skipped fires, unless the schedule has changed."""
    count, last = execution.skipped_count, execution.skipped_until
    if count is None or last is None or last <= now:
        return execution
    if not range_matches_schedule(job, execution.fire_time, last, count):
        return execution
    past = fire_times_until(job, execution.fire_time, now, limit=count)
    return with_skipped_range(execution, past)


def rewind_retry(execution: Execution, now: Millis, *, tolerance: Millis = 0) -> Execution:
    """Reschedule a pending retry after the clock was set back, so that it waits only its delay."""
    if execution.available_at is None or not execution.attempts:
        return execution
    last = execution.attempts[-1]
    ended_at = last.started_at + round(last.duration_ms)
    if now + tolerance < ended_at <= execution.available_at:
        return replace(execution, available_at=now + execution.available_at - ended_at)
    return execution


def _rewind_pending_start(execution: Execution, job: Job, now: Millis) -> Execution:
    """Bring forward a pending retry or manual run that was scheduled while the clock was ahead."""
    starts_at = execution.available_at
    if starts_at is None or starts_at <= now:
        return execution
    if not execution.attempts:
        return replace(execution, available_at=now)
    last = execution.attempts[-1]
    ended_at = last.started_at + round(last.duration_ms)
    if ended_at > now:
        return rewind_retry(execution, now)
    # The attempt ended in the past, but the clock may have jumped ahead before its retry was
    # scheduled. That shows as a longer wait than the retry policy or a `Retry-After` header allows.
    retry = job.spec.retry
    delay = retry.delay(max(1, count_attempts_used(execution.attempts)), execution_id=execution.id)
    by_target = RETRY_AFTER_BOUND if last.error_kind is ErrorKind.HTTP_STATUS else 0
    if starts_at - ended_at <= max(delay, by_target) + SECOND:
        return execution
    return replace(execution, available_at=now + delay)


def _rewind_interval_start(job: Job, now: Millis) -> Job | None:
    """Return the job with its interval's start (anchor) moved from the future into the past.

    Returns ``None`` if the anchor is not in the future or was set explicitly.
    """
    interval, anchor = job.spec.schedule.interval, job.spec.schedule.anchor
    if interval is None or anchor <= now:
        return None
    if anchor not in {job.created_at, job.updated_at}:
        return None
    intervals = -(-(anchor - now) // interval)
    anchor -= intervals * interval
    schedule = replace(job.spec.schedule, kind=Every(interval=interval, anchor=anchor))
    return replace(
        job, spec=replace(job.spec, schedule=schedule), version=job.version + 1, updated_at=now
    )


def _rewind_timer(
    job: Job, timer: Timer | None, executed: set[Millis], now: Millis
) -> Timer | None:
    """Return a corrected timer if the job's timer is missing or is past its next fire time."""
    if job.status not in {JobStatus.ACTIVE, JobStatus.COMPLETED}:
        return None
    fire_at = job.spec.schedule.next_after(now)
    while fire_at in executed:
        fire_at = job.spec.schedule.next_after(fire_at)
    if fire_at is None or (timer is not None and timer.fire_at <= fire_at):
        return None
    return build_timer(job.id, job.spec, fire_at)
