"""A period's state in words."""

from collections.abc import Mapping

from tocsin.domain.dependencies.waits import describe_unmet, name_parents
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.executions.unknown_outcomes import broke_bound
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.state import Cause, DoubtKind, Period, PeriodState
from tocsin.domain.periods.tracking import OwedRange
from tocsin.domain.schedule.zones import describe_time, format_local_time
from tocsin.domain.targets.description import one_line_cause
from tocsin.domain.wording.runs import describe_outage

NO_CALL = "No call was made."

_WORDS: Mapping[str, str] = {
    Cause.EXPECTED: "Its run has not begun yet.",
    Cause.SUCCEEDED: "A run succeeded.",
    Cause.UNCONFIRMED: "The call may have reached the target, but its outcome is unknown.",
    Cause.MISSED: "No report arrived within the grace period.",
    Cause.CANCELLED: "Its run was cancelled.",
    Cause.HISTORY_EXPIRED: "The history of this time has expired.",
    Cause.SCHEDULE_CHANGED: "The job had another schedule at this time.",
    Cause.BEFORE_CREATION: "This is before its creation.",
    Cause.NOT_STARTED: "It starts when its first parent has succeeded.",
    Cause.NO_RUN: "The job was paused at this time, or not scheduled for it.",
    Cause.PAUSED_BY_RULE: "An alert rule had paused the job after repeated failures.",
    Cause.EXTRA_RUN: "A run that was started by hand may have done this work.",
    Cause.BACKFILL_CANCELLED: "Its run failed, and somebody cancelled the backfill or repair.",
    Cause.MOVED: "An edit moved the run to this time, which had already passed.",
    Reason.MISFIRE: "Tocsin was down or too late at this time.",
    Reason.OVERLAP: "It was skipped because the previous run had not finished.",
    Reason.QUEUE_FULL: "It was skipped because too many runs were queued.",
    Reason.PAUSED: "A pause stopped it.",
    Reason.DELETED: "The job was deleted.",
    Reason.RETIRED: "The job was retired.",
    Reason.CHANGED: "An edit of the job removed it.",
    Reason.REPLACED: "The next run replaced it.",
    Reason.REQUESTED: "A user skipped it.",
    Reason.PURGED: "It was purged from its pool's queue.",
    Reason.EXPIRED: "Its run expired while it waited for its pool.",
    Reason.PARENT_SKIPPED: "It was skipped because a parent skipped this time.",
    Reason.NOT_NEEDED: "It was not needed, because the original ran.",
    Reason.SUPERSEDED: "Another run took its place, and did not finish.",
    Reason.RESTORED: "Tocsin was restored from a backup, and this may have been done after it.",
    Reason.UNKNOWN_OUTCOME: "It was held back, because the failed run may have done its work.",
}
_DOUBTS: Mapping[DoubtKind, str] = {
    DoubtKind.CALL: "A call may have worked all the same.",
    DoubtKind.REPEATABLE_CALL: "A call may have worked, but the job's policy allows a repeat.",
    DoubtKind.LATER_WINDOW: "A later call, whose window included it, may have worked.",
    DoubtKind.EARLIER_SUCCESS: "It was done before that run.",
    DoubtKind.RUN_BY_HAND: "A trigger with the same inputs may have done this work.",
    DoubtKind.REPEAT_ON_HOSTS: "A rerun begins again on the hosts on which it has succeeded.",
    DoubtKind.OVERTAKEN: "A later run with other parameters has succeeded on all hosts.",
    DoubtKind.COUNTERPART: (
        "The schedule was edited, and the run for {counterpart} stands for the same work."
    ),
}


def format_period(job: Job, period: Period, *, for_command: bool = False) -> str:
    """Format a period's time in the zone in which it has the date that the job sends."""
    formatter = format_local_time if for_command else describe_time
    return formatter(period.key.time, period.former_timezone or job.spec.schedule.timezone)


def describe_range(owed: OwedRange, timezone: str) -> str:
    """Say which times a pause has put on the list."""
    first, last = (describe_time(time, timezone) for time in (owed.first, owed.last))
    return f"The job was paused for {owed.periods:,} runs, from {first} to {last}. {NO_CALL}"


def describe_period(period: Period) -> str:
    """Say why a period has its state, and whether any call may have done its work."""
    doubt = None if period.reason is Cause.EXTRA_RUN else period.doubt
    state = _describe_state(period)
    if doubt is not None:
        return f"{state} {_DOUBTS[doubt.kind].format(counterpart=doubt.counterpart)}"
    is_untouched = period.is_undone and period.made_no_call and not period.may_be_done
    return f"{state} {NO_CALL}" if is_untouched and period.reason is not Cause.EXTRA_RUN else state


def _describe_state(period: Period) -> str:
    run, reason = period.decided_by, period.reason
    wait = None if run is None else run.parent_wait
    is_done = period.state is PeriodState.DONE
    if period.is_marked and (mark := period.mark):
        return f"{mark.by} marked it as {mark.kind}" + (f": {mark.note}" if mark.note else ".")
    is_owed = period.owed_since is not None and reason is not Reason.RESTORED
    if is_owed or (period.was_paused and reason is Cause.NO_RUN):
        return "The job was paused at this time."
    if period.is_prevented:
        return "Tocsin held back this run, because it may repeat the work of another."
    if period.was_dropped_by_outage:
        return f"{describe_outage(period.outage)}." if period.outage else _WORDS[Reason.MISFIRE]
    if reason is Cause.RUNNING:
        is_waiting = run is not None and run.state is State.PENDING
        awaited = "its retry" if run and run.attempts else "its turn"
        return f"A run waits for {awaited}." if is_waiting else "A run is in progress."
    if reason is Cause.WAITING and wait and wait.needs and not wait.unmet:
        return "Its run waits for its turn."
    if reason is Cause.WAITING:
        return f"Its run waits for {describe_unmet(wait)}."
    if reason is Cause.BLOCKED:
        return (
            f"Its run waits for {name_parents(wait.blockers if wait else ())}. That work is undone."
        )
    if reason is Reason.UPSTREAM:
        return f"Its run gave up waiting for {describe_unmet(wait)}."
    if reason is Cause.WINDOW:
        return f"The window of a later run {'included' if is_done else 'includes'} it."
    if reason is Cause.UNCONFIRMED and run and broke_bound(run):
        which = "Its run" if run in period.runs else "A later run, whose window included it,"
        return f"{which} ended normally, but {one_line_cause(run.attempts[-1].error)}."
    if reason is Cause.UNCONFIRMED and run not in period.runs:
        return "The window of a later call included it, but that call's outcome is unknown."
    if reason is Cause.STANDBY:
        return "A standby succeeded." if is_done else "A standby has not finished."
    if reason is Cause.FAILED:
        error = one_line_cause(run.attempts[-1].error) if run and run.attempts else None
        return f"Its run failed: {error.removesuffix('.')}." if error else "Its run failed."
    return _WORDS[reason]
