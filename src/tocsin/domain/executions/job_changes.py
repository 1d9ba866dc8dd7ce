"""The effect of a pause or an edit on a job's waiting executions.

An execution waits if it is pending, for whatever reason, or if no runner has taken it yet.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.claims.misfire_and_overlap import (
    LiveCounts,
    apply_overlap_policy,
    is_droppable,
    is_for_scheduled_time,
    max_queued_runs,
)
from tocsin.domain.claims.queue_limits import count_free_places
from tocsin.domain.executions.after_attempt import cancellation_reason, mark_pending
from tocsin.domain.executions.model import (
    Execution,
    Reason,
    State,
    TriggerKind,
    close_execution,
    count_attempts_used,
)
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import DeliveryMode, Job, JobSpec, Overlap
from tocsin.domain.value import Value


class Revision(Value, frozen=True, kw_only=True):
    """What a change of a job does to its waiting executions, and how far that has been applied.

    It is applied in steps to the executions of the job's earlier versions, oldest first.
    """

    version: int
    """The job's version after the change."""
    cancel: Reason | None = None
    cancel_before: int = 0
    """The waiting executions of versions before this one are cancelled, for reason ``cancel``."""
    edited: bool = False
    """Whether the edit can end or requeue waiting executions, as a new schedule or overlap can."""
    new_overlap: bool = False
    new_pool: bool = False
    new_target_kind: bool = False
    now_at_most_once: bool = False
    after: str | None = None
    """The id of the last execution to which the change has been applied."""
    ahead: LiveCounts = LiveCounts()
    """Counts of the started executions, and the waiting ones kept by the new overlap policy."""
    newest: str | None = None
    """With overlap ``replace``, the id of the newest execution kept; a later one may replace it."""

    @property
    def has_effect(self) -> bool:
        """Whether any execution can be affected."""
        return self.edited or self.new_pool or self.cancel is not None

    def combine(self, earlier: Revision) -> Revision:
        """Add the effects of an earlier change that has not reached every execution yet."""
        cancelling = earlier if self.cancel is None else self
        return replace(
            self,
            cancel=cancelling.cancel,
            cancel_before=cancelling.cancel_before,
            edited=self.edited or earlier.edited,
            new_overlap=self.new_overlap or earlier.new_overlap,
            new_pool=self.new_pool or earlier.new_pool,
            new_target_kind=self.new_target_kind or earlier.new_target_kind,
            now_at_most_once=self.now_at_most_once or earlier.now_at_most_once,
        )


def plan_revision(old: JobSpec | None, job: Job, cancel: Reason | None = None) -> Revision:
    """Return what a change from the definition ``old`` does to a job's waiting executions.

    ``old`` is ``None`` if it was unreadable. ``cancel`` is the reason, if the change cancels them.
    """
    new = job.spec
    revision = Revision(
        version=job.version,
        cancel=cancel,
        cancel_before=job.version,
        new_pool=old is None or old.pool != new.pool,
    )
    if old is None or cancel is not None:
        return revision
    new_overlap = old.execution_overlap is not new.execution_overlap
    new_target_kind = type(old.target) is not type(new.target)
    return replace(
        revision,
        edited=(
            (old.schedule, old.delivery, old.params) != (new.schedule, new.delivery, new.params)
            or new.retry.max_attempts < old.retry.max_attempts
            or new_overlap
            or new_target_kind
        ),
        new_overlap=new_overlap,
        new_target_kind=new_target_kind,
        now_at_most_once=new.delivery is DeliveryMode.AT_MOST_ONCE and old.delivery != new.delivery,
    )


def revise_waiting(
    revision: Revision, job: Job, waiting: Sequence[Execution], now: Millis
) -> tuple[list[Execution], Revision]:
    """Apply an edit to the next waiting executions, which are ordered by id.

    Returns those that it changes, in their new state, and the revision for the following ones.
    """
    revised = [_revise_execution(revision, job, execution, now) for execution in waiting]
    if revision.new_overlap:
        live = [
            execution for execution in revised if execution.live and not execution.awaits_parents
        ]
        admitted, revision = _apply_overlap(revision, job.spec, live, now)
        revised = [admitted.get(execution.id, execution) for execution in revised]
    changed = [after for before, after in zip(waiting, revised, strict=True) if after != before]
    return changed, revision


def _revise_execution(revision: Revision, job: Job, execution: Execution, now: Millis) -> Execution:
    if (reason := cancellation_reason(execution, job)) is not None:
        return close_execution(execution, State.CANCELLED, reason, now)
    used_up = count_attempts_used(execution.attempts) >= job.spec.retry.max_attempts
    if execution.attempts and (used_up or revision.now_at_most_once):
        return close_execution(execution, State.FAILED, None, now)
    if execution.deferred and revision.new_target_kind:
        return mark_pending(execution, now)  # No runner will take it.
    return execution


def _apply_overlap(
    revision: Revision, spec: JobSpec, waiting: Sequence[Execution], now: Millis
) -> tuple[dict[str, Execution], Revision]:
    """Apply a new overlap policy to waiting executions as if they arrived now, in order.

    The edit aborts no call, and drops neither a manual retry nor a run that has made an attempt.
    These queue instead.
    """
    overlap, live = spec.execution_overlap, revision.ahead
    droppable = [execution.id for execution in waiting if is_droppable(execution)]
    newest = droppable[-1] if droppable and overlap is Overlap.REPLACE else None
    replaced = set(droppable[:-1] if newest else ())
    # A default never drops a trigger, whose run then queues like one that has made an attempt.
    keeps_triggers = spec.trigger_overlap is not spec.applied_overlap
    triggers = {run.id for run in waiting if keeps_triggers and run.trigger is TriggerKind.MANUAL}
    skippable = set(droppable) - triggers
    admitted, limit = {}, max_queued_runs(spec)
    for execution in waiting:
        scheduled = is_for_scheduled_time(execution, spec)
        decision = apply_overlap_policy(overlap, live, scheduled=scheduled, limit=limit)
        if execution.id in replaced:
            admitted[execution.id] = close_execution(
                execution, State.CANCELLED, Reason.REPLACED, now
            )
        elif execution.id in skippable and decision.state is State.SKIPPED:
            admitted[execution.id] = close_execution(execution, State.SKIPPED, decision.reason, now)
        elif overlap is Overlap.ALLOW:
            waits = spec.applied_overlap is Overlap.QUEUE and count_free_places(live) <= 0
            live = replace(live, running=live.running + 1)
            admitted[execution.id] = replace(execution, queued=waits and execution.queued)
        elif live.running:
            triggered = live.triggered if scheduled else live.triggered + 1
            live = replace(live, queued=live.queued + 1, triggered=triggered)
            pending = mark_pending(execution, execution.available_at or now)
            admitted[execution.id] = replace(pending, queued=True, exact=True)
        else:
            live = replace(live, running=1)
            admitted[execution.id] = replace(execution, queued=False, exact=True)
    return admitted, replace(revision, ahead=live, newest=newest)
