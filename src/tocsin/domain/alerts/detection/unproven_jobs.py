"""Count a job's scheduled times without a proven success, for the safety net.

Every scheduled time ends as an execution, so the count follows from the executions since the last
proof. A state or reason that is not known to be proof or an excuse counts.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from tocsin.domain.alerts.detection.job_deadlines import (
    GRACE,
    LostPeriods,
    needs_deadline,
    next_fire_time,
)
from tocsin.domain.alerts.detection.job_signals import EXPLANATIONS
from tocsin.domain.alerts.detection.overdue_jobs import JobActivity
from tocsin.domain.alerts.detection.safety_net import (
    UNPROVEN_TIMES,
    Outcome,
    count_allowed_times,
    unproven_signal,
)
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.state import Outage
from tocsin.domain.periods.recovery import OVERLAP_SKIPS, can_recover
from tocsin.domain.targets.description import one_line_cause

_CHOSEN = frozenset({Reason.PAUSED, Reason.PURGED, Reason.NOT_NEEDED})


@dataclass(frozen=True, kw_only=True, slots=True)
class ProofHistory:
    """What is stored about a job since its latest mark and the upgrade."""

    runs: Sequence[Execution]
    """Its successes and its ended scheduled runs without those skipped for overlap."""
    outages: Sequence[Outage]


class _Time(NamedTuple):
    deadline: Millis
    run: Execution


def is_chosen_skip(run: Execution) -> bool:
    """Whether a person has skipped or given up a run, or it was a standby that was not needed."""
    is_skip = (run.state, run.reason) == (State.SKIPPED, Reason.REQUESTED)
    return is_skip or run.reason in _CHOSEN


def lacks_proof(run: Execution) -> bool:
    """Whether an ended run leaves its scheduled time without proof."""
    return (
        run.trigger is TriggerKind.SCHEDULE
        and run.state is not State.SUCCEEDED
        and run.due <= (run.finished_at or 0)
        and not run.has_no_verdict
        and not is_chosen_skip(run)
        and not _follows_only_parent(run)
    )


def _follows_only_parent(run: Execution) -> bool:
    """Whether a run was skipped like its job's only parent, so that no result has gone unused."""
    wait = run.parent_wait
    return run.reason is Reason.PARENT_SKIPPED and wait is not None and len(wait.needs) == 1


def check_proof(
    job: Job, activity: JobActivity, history: ProofHistory, now: Millis
) -> tuple[Signal | None, Millis | None]:
    """Return the warning that a job needs now, if any, and when it may need one later."""
    times = sorted(_list_times(job, activity, history, now), key=lambda time: time.deadline)
    passed = [time.run for time in times if time.deadline <= now]
    if not _are_too_many(job, activity, passed):
        waits = _are_too_many(job, activity, [time.run for time in times])
        return None, times[len(passed)].deadline if waits else None
    deadline, last = times[len(passed) - 1]
    if (last.finished_at or deadline) <= activity.dismissed_at:
        return None, None
    error = one_line_cause(last.attempts[-1].error) if last.attempts else None
    signal = unproven_signal(
        SubjectKind.JOB,
        job.id,
        at=deadline,
        since=min(run.due for run in passed),
        count=_count(passed),
        outcome=_find_outcome(last),
        detail=EXPLANATIONS.get(last.reason, last.reason) or error,
    )
    return signal, None


def _count(runs: Sequence[Execution]) -> int:
    """Count the runs' scheduled times. All that one edit has removed count as one."""
    edits = {run.finished_at for run in runs if run.reason is Reason.CHANGED}
    others = (run for run in runs if run.reason is not Reason.CHANGED)
    return len(edits) + sum(run.skipped_count or 1 for run in others)


def _are_too_many(job: Job, activity: JobActivity, runs: Sequence[Execution]) -> bool:
    if not runs:
        return False
    last = runs[-1].fire_time
    following = next_fire_time(job.spec.schedule, last)
    gap = following and following - last
    # The time to the next run says nothing about a run that an edit of the schedule has removed.
    allowed = UNPROVEN_TIMES if runs[-1].reason is Reason.CHANGED else count_allowed_times(gap)
    return _count(runs) >= max(allowed, activity.rule.failures)


def _list_times(
    job: Job, activity: JobActivity, history: ProofHistory, now: Millis
) -> Iterator[_Time]:
    """Yield the runs since the last proof that count, each with its deadline."""
    budget = activity.time_budget
    overdue = [
        _Time(deadline, run)
        for run in activity.unfinished
        if (deadline := budget.run_deadline(run)) <= now and not run.waits_for_pool
    ]
    # A run that is within its limit may yet make up for the times that have ended since it was due.
    pending = {run.id: run.due for run in activity.unfinished}
    for _, run in overdue:
        del pending[run.id]
    pending_from = min(pending.values(), default=MAX_INSTANT)
    proved_at = max(
        (
            run.fire_time
            for run in history.runs
            if is_chosen_skip(run) or (can_recover(job, run) and _is_usual(run))
        ),
        default=0,
    )
    hung_from = min((deadline for deadline, _ in overdue), default=MAX_INSTANT)
    blocked = [
        run for run in activity.recent if run.reason in OVERLAP_SKIPS and run.due > hung_from
    ]
    yield from (time for time in overdue if time.run.fire_time > proved_at)
    for run in (*history.runs, *blocked):
        ended = run.finished_at or 0
        if not (lacks_proof(run) and run.fire_time > proved_at):
            continue
        if run.state is State.FAILED:
            yield _Time(ended, run)
        elif ended < pending_from and not _is_due_to_outage(run, history.outages):
            # The job's own alert for a lost period says more, so wait for that one's deadline.
            lost = budget.loss_deadline(LostPeriods(due=run.due, ended_at=ended), running=False)
            yield _Time(lost if needs_deadline(run) else ended + GRACE, run)


def _is_usual(success: Execution) -> bool:
    return success.trigger is not TriggerKind.BACKFILL or success.is_repair


def _is_due_to_outage(run: Execution, outages: Sequence[Outage]) -> bool:
    return any(
        outage.start <= (run.finished_at or 0) and run.due <= outage.end for outage in outages
    )


def _find_outcome(run: Execution) -> Outcome:
    if run.state is State.FAILED:
        return Outcome.FAILED
    return Outcome.SKIPPED if run.state is State.SKIPPED else Outcome.UNFINISHED
