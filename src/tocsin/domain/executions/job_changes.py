"""The effect of an edit on a job's waiting executions.

An execution waits if it is pending, for whatever reason, or if no runner has taken it yet.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from tocsin.domain.claims.misfire_and_overlap import (
    LiveCounts,
    apply_overlap_policy,
    is_droppable,
    is_for_scheduled_time,
)
from tocsin.domain.claims.queue_limits import count_free_places
from tocsin.domain.executions.after_attempt import cancellation_reason, mark_pending
from tocsin.domain.executions.model import (
    Execution,
    Reason,
    State,
    close_execution,
    count_attempts_used,
)
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import DeliveryMode, Job, JobSpec, Overlap


def affects_waiting(old: JobSpec, new: JobSpec) -> bool:
    """Whether an edit changes more than what a waiting execution reads when it starts."""
    return (
        (old.schedule, old.delivery, old.params) != (new.schedule, new.delivery, new.params)
        or old.execution_overlap is not new.execution_overlap
        or new.retry.max_attempts < old.retry.max_attempts
        or type(old.target) is not type(new.target)
    )


def revise_waiting(
    old: JobSpec, job: Job, waiting: Sequence[Execution], *, running: int, now: Millis
) -> list[Execution]:
    """Return the waiting executions that an edit changes, in their new state.

    ``waiting`` is ordered by id, and ``running`` counts the job's other unfinished executions.
    """
    revised = [_revise_execution(old, job, one, now) for one in waiting]
    if job.spec.execution_overlap is not old.execution_overlap:
        live = [one for one in revised if one.live and not one.awaits_parents]
        admitted = {one.id: one for one in _apply_overlap(job.spec, live, running, now)}
        revised = [admitted.get(one.id, one) for one in revised]
    return [after for before, after in zip(waiting, revised, strict=True) if after != before]


def _revise_execution(old: JobSpec, job: Job, execution: Execution, now: Millis) -> Execution:
    new = job.spec
    if (reason := cancellation_reason(execution, job)) is not None:
        return close_execution(execution, State.CANCELLED, reason, now)
    now_at_most_once = new.delivery is DeliveryMode.AT_MOST_ONCE and old.delivery != new.delivery
    used_up = count_attempts_used(execution.attempts) >= new.retry.max_attempts
    if execution.attempts and (used_up or now_at_most_once):
        return close_execution(execution, State.FAILED, None, now)
    if execution.deferred and type(old.target) is not type(new.target):
        return mark_pending(execution, now)  # No runner will take it.
    return execution


def _apply_overlap(
    spec: JobSpec, waiting: Sequence[Execution], running: int, now: Millis
) -> Iterator[Execution]:
    """Apply a new overlap policy to waiting executions as if they arrived now, in order.

    The edit aborts no call, and drops neither a manual retry nor a run that has made an attempt.
    These queue instead.
    """
    overlap = spec.execution_overlap
    droppable = [one.id for one in waiting if is_droppable(one)]
    replaced = set(droppable[:-1] if overlap is Overlap.REPLACE else ())
    skippable = set(droppable)
    queued = triggered = 0
    for one in waiting:
        live = LiveCounts(running=running, queued=queued, triggered=triggered)
        scheduled = is_for_scheduled_time(one, spec)
        decision = apply_overlap_policy(overlap, live, scheduled=scheduled)
        if one.id in replaced:
            yield close_execution(one, State.CANCELLED, Reason.REPLACED, now)
        elif one.id in skippable and decision.state is State.SKIPPED:
            yield close_execution(one, State.SKIPPED, decision.reason, now)
        elif overlap is Overlap.ALLOW:
            waits = spec.applied_overlap is Overlap.QUEUE and count_free_places(live) <= 0
            running += 1
            yield replace(one, queued=waits and one.queued)
        elif running:
            queued += 1
            triggered += not scheduled
            yield replace(mark_pending(one, one.available_at or now), queued=True, exact=True)
        else:
            running += 1
            yield replace(one, queued=False, exact=True)
