"""Detection of jobs that were due but did not succeed by a deadline.

Failed executions are reported immediately. The deadline catches runs that were skipped, were
cancelled, hang or never started.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from tocsin.domain.alerts.incident import SubjectKind, Trouble
from tocsin.domain.alerts.job_signals import MAX_ERROR, failure_signal
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.execution import ErrorKind, Execution, Reason, State, TriggerKind
from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.job import JobSpec, Overlap
from tocsin.domain.monitors.state import Outage

GRACE: Millis = MINUTE
"""The margin that is added to a run's maximum duration before an alert is raised."""

START_WITHIN: Millis = 5 * MINUTE
"""A due run that no node has started after this time is missed."""

CRASH_LOOP_CATCH_UP: Millis = 30 * SECOND

_EXEMPT = frozenset({Reason.PAUSED, Reason.DELETED, Reason.MISFIRE})
"""Skip reasons that start no deadline. A misfire has its own alert, unless a later run fires."""

_EXPLANATIONS = {
    Reason.REPLACED: "replaced by the next run before it succeeded",
    Reason.OVERLAP: "skipped because the previous run had not finished",
    Reason.QUEUE_FULL: "skipped because too many runs were queued",
    Reason.REQUESTED: "the run was cancelled",
    Reason.PURGED: "the run was purged from the queue of its pool",
    Reason.EXPIRED: "the run expired while it waited for its pool",
    Reason.CHANGED: "the run was cancelled when the job was changed",
}


@dataclass(frozen=True, kw_only=True, slots=True)
class JobDeadline:
    """A record that a job's run was due and that the job has not succeeded since."""

    job_id: str
    due: Millis
    ended_at: Millis | None
    """When the run was skipped or cancelled; ``None`` if it was found waiting."""
    replaced: int
    """The number of runs that newer runs have cancelled since. They count as failures."""


def needs_deadline(execution: Execution) -> bool:
    """Whether a skipped or cancelled run must raise an alert unless the job succeeds soon."""
    was_due = execution.due <= (execution.finished_at or 0)
    return was_due and execution.trigger is TriggerKind.SCHEDULE and execution.reason not in _EXEMPT


def was_replaced_by_newer_run(execution: Execution) -> bool:
    """Check whether a newer run cancelled the execution."""
    return execution.state is State.CANCELLED and execution.reason is Reason.REPLACED


def grace_after_outage(outage: Outage, previous: Outage | None = None) -> Millis:
    """Return how long job deadlines are postponed after an outage of Tocsin.

    The delay is shorter after repeated outages, so that a crash loop cannot suppress alerts.
    """
    repeated = previous is not None and outage.start - previous.end < START_WITHIN
    return min(outage.end - outage.start, CRASH_LOOP_CATCH_UP if repeated else START_WITHIN)


def is_deadline_met(deadline: JobDeadline, recent: Sequence[Execution]) -> bool:
    """Whether any recent execution of the job succeeded at or after ``deadline.due``."""
    successes = (one for one in recent if one.state is State.SUCCEEDED)
    return any((one.finished_at or 0) >= deadline.due for one in successes)


def deadline_expiry(
    deadline: JobDeadline,
    spec: JobSpec | None,
    recent: Sequence[Execution],
    longest_run: Millis | None,
) -> Millis:
    """Return the time by which the job must succeed to avoid an alert.

    ``spec`` is ``None`` if the job's definition is unreadable.
    """
    if spec is None:
        return deadline.due + START_WITHIN
    allowance = _max_run_duration(spec)
    if _is_running(recent):
        allowance = max(allowance, longest_run or 0)  # A timeout cannot interrupt every target.
    if deadline.ended_at is not None:
        if spec.overlap is Overlap.REPLACE:
            # The replacement lasts until the next fire time at most.
            following = spec.schedule.next_after(deadline.ended_at)
            if following is not None:
                allowance = min(allowance, following + spec.schedule.jitter - deadline.ended_at)
        return deadline.ended_at + allowance + GRACE
    start_by = deadline.due + max(START_WITHIN, spec.misfire.grace or 0)
    started = _is_running(recent) or any(one.live and one.attempts for one in recent)
    return start_by + allowance if started else start_by


def pool_wait_deadline(
    deadline: JobDeadline, spec: JobSpec, recent: Sequence[Execution], now: Millis
) -> Millis:
    """Return until when to postpone a job's overdue alert because its concurrency pool delays it.

    Returns 0 (no postponement) if newer runs cancel waiting ones. Otherwise ``max_wait`` applies.
    """
    oldest = min((one for one in recent if one.live), key=lambda one: one.id, default=None)
    if spec.pool is None or oldest is None or deadline.replaced:
        return 0
    if oldest.waits_for_pool:
        return now + GRACE
    if oldest.state is State.CLAIMED:
        return (oldest.available_at or 0) + _max_run_duration(spec) + GRACE
    return 0


def overdue_signal(
    deadline: JobDeadline, recent: Sequence[Execution], failures: int, now: Millis
) -> Signal:
    """Build the alert signal for a job that did not succeed by its deadline.

    ``recent`` are the job's executions, newest first; ``failures`` counts consecutive failures.
    """
    runs = [one for one in recent if (one.finished_at or now) >= deadline.due]
    reasons = [_EXPLANATIONS[one.reason] for one in runs if one.reason in _EXPLANATIONS]
    count = max(1, failures + deadline.replaced)
    for run in runs:
        attempts = tuple(one for one in run.attempts if one.error_kind is not ErrorKind.CANCELLED)
        if attempts:
            signal = failure_signal(
                replace(run, attempts=attempts), count=count, since=deadline.due
            )
            error = "; ".join(filter(None, (signal.error, *reasons[:1])))
            return replace(signal, at=now, error=error[:MAX_ERROR])
    if deadline.replaced:
        trouble, error = Trouble.FAILED, _EXPLANATIONS[Reason.REPLACED]
    elif _is_running(runs):
        trouble, error = Trouble.OVERRUN, "the run has not finished"
    else:
        trouble, error = Trouble.MISSED, reasons[0] if reasons else "no node has started the run"
    return Signal(
        kind=SubjectKind.JOB,
        id=deadline.job_id,
        sign=SignalKind.DOWN,
        at=now,
        trouble=trouble,
        since=deadline.due,
        count=count if deadline.replaced else 1,
        error=error,
        execution_id=runs[0].id if runs else None,
        cause=trouble.value,
    )


def _is_running(executions: Sequence[Execution]) -> bool:
    return any(one.state is State.CLAIMED for one in executions)


def _max_run_duration(spec: JobSpec) -> Millis:
    """Return how long a run takes if every attempt times out."""
    retry = replace(spec.retry, jitter=0)
    delays = sum(retry.delay(number, execution_id="") for number in range(1, retry.max_attempts))
    timeout = spec.target.expected_duration or 0
    return retry.max_attempts * timeout + round(delays * (1 + spec.retry.jitter))
