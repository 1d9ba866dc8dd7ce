"""Which skipped and cancelled runs count against their job, in every rate that Tocsin shows."""

from typing import assert_never

from tocsin.domain.executions.model import ErrorKind, Execution, Reason, State, TriggerKind
from tocsin.domain.instant import MINUTE, Millis

ON_TIME: Millis = MINUTE
"""A scheduled run is on time if it starts at most this long after it was due."""


def count_missed(execution: Execution) -> int:
    """Count the scheduled times that a skipped or cancelled execution has missed.

    A run that a user's decision ended is not missed, unless it was cancelled after a failed attempt
    or when it was already overdue.
    """
    state, reason = execution.state, execution.reason
    if state is not State.SKIPPED and state is not State.CANCELLED:
        return 0
    if execution.trigger is not TriggerKind.SCHEDULE or execution.has_no_verdict:
        return 0
    by_user = reason is not None and _is_user_decision(reason)
    if by_user and (state is State.SKIPPED or not _was_in_trouble(execution)):
        return 0
    return execution.skipped_count or 1


def is_excused(execution: Execution) -> bool:
    """Whether an execution was skipped or cancelled, and does not count against its job."""
    return execution.state in {State.SKIPPED, State.CANCELLED} and not count_missed(execution)


def success_rate(succeeded: int, failed: int, missed: int) -> float | None:
    """Return the share of runs that succeeded; ``None`` without any."""
    runs = succeeded + failed + missed
    return succeeded / runs if runs else None


def _is_user_decision(reason: Reason) -> bool:
    """Whether a reason means that the run was not wanted, rather than that it could not start.

    The manual lists the reasons under "Missed runs" in ``reliability.md``.
    """
    match reason:
        case Reason.PAUSED | Reason.DELETED | Reason.CHANGED | Reason.REQUESTED | Reason.PURGED:
            return True
        case Reason.NOT_NEEDED | Reason.RETIRED | Reason.SUPERSEDED | Reason.RESTORED:
            return True
        case Reason.UNKNOWN_OUTCOME:  # Only a failure handler's run, which is never scheduled.
            return True
        case Reason.EXPIRED | Reason.UPSTREAM | Reason.PARENT_SKIPPED:
            return False
        case Reason.MISFIRE | Reason.OVERLAP | Reason.QUEUE_FULL | Reason.REPLACED | Reason.LOST:
            return False
    assert_never(reason)


def _was_in_trouble(execution: Execution) -> bool:
    """Whether a cancelled run had failed an attempt, or had waited too long to be on time."""
    if any(attempt.error_kind is not ErrorKind.CANCELLED for attempt in execution.attempts):
        return True
    # The attempt of a call in progress is not stored yet, but its node owns the execution. Only
    # a request aborts a call; a pause, edit or deletion cancels a claim that has not started.
    aborted = execution.owner is not None and execution.reason is Reason.REQUESTED
    started = aborted or execution.first_started_attempt is not None
    return not started and (execution.finished_at or 0) - execution.due > ON_TIME
