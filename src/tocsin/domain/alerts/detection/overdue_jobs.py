"""Deciding what is overdue about a job.

The same decision opens an incident and prevents a recovery, so the two cannot disagree.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from tocsin.domain.alerts.detection.blocked_runs import blocked_signal, given_up_signal
from tocsin.domain.alerts.detection.hung_commands import BLOCKED_RUNS, find_blocking_deadline
from tocsin.domain.alerts.detection.job_deadlines import (
    START_WITHIN,
    LostPeriods,
    TimeBudget,
    list_losses,
    next_fire_time,
)
from tocsin.domain.alerts.detection.job_signals import (
    EXPLANATIONS,
    MAX_ERROR,
    attribute_to_mark,
    failure_signal,
    is_miss,
    late_or_slow_signal,
    late_start_signal,
    miss_signal,
    recovery_signal,
)
from tocsin.domain.alerts.incident import AlertType, Subject, SubjectKind
from tocsin.domain.alerts.policy.rules import Rule, RunLimits
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.deferred.attempts import DeferredAttempt, Phase, missing_worker_signal
from tocsin.domain.dependencies.waits import find_wait_end
from tocsin.domain.duration import format_duration
from tocsin.domain.executions.after_attempt import was_rescheduled
from tocsin.domain.executions.model import ErrorKind, Execution, Reason, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.marks import Mark
from tocsin.domain.periods.recovery import OVERLAP_SKIPS, can_recover, stands_for
from tocsin.domain.pools.model import WaitReason, describe_wait
from tocsin.domain.stats.counters import lateness

SKIP_WINDOW = 20
"""How many of a job's latest scheduled times are compared with a rule's ``skipped_percent``."""

_NO_NODE = "no node has started the run"
_BLOCKS = f"the command is still running, and has kept {BLOCKED_RUNS} or more runs from starting"

_WORST_FIRST = (AlertType.FAILED, AlertType.STALE, AlertType.MISSED, AlertType.LATE)


@dataclass(frozen=True, kw_only=True, slots=True)
class JobActivity:
    """The stored facts from which a job's problems follow."""

    job_id: str
    job: Job | None
    """``None`` if its definition is unreadable."""
    rule: Rule
    time_budget: TimeBudget
    subject: Subject | None
    """The job's entry in the incident in which it is down."""
    dismissed_at: Millis
    """When the job's last incident was closed by a user or expired, or 0.

    Problems with a deadline up to this time are not reported again.
    """
    failures: int
    lost: LostPeriods | None
    replaced: int
    """The number of runs that newer runs have cancelled. They count as failures."""
    unclaimed_due: Millis | None
    """The earliest due time that has no execution yet, or only one whose row cannot be read."""
    unfinished: Sequence[Execution]
    """The oldest unfinished runs that are due, and the oldest that has not started."""
    recent: Sequence[Execution]
    """The newest executions, newest first."""
    marked: Sequence[Execution] = ()
    """A made-up successful run for the latest period that was marked as done, if there is one."""
    mark: Mark | None = None
    scheduled: Sequence[Execution] = ()
    """The executions of the latest fire times, newest first, if the rule limits skips."""
    attempts: Mapping[str, DeferredAttempt] = field(default_factory=dict)
    """The open deferred attempts, by execution id."""
    pool_waits: Mapping[str, Millis] = field(default_factory=dict)
    """Since when runs wait for the job's pool, by execution id."""
    pool_explanation: str = ""
    """Why those runs wait for the pool, as a sentence for the alert."""
    awaiting_parents: Sequence[Execution] = ()
    """The oldest runs that wait for their parents. They are not among ``unfinished``."""


@dataclass(frozen=True, kw_only=True, slots=True)
class JobCheck:
    """The result of checking a job."""

    signal: Signal | None
    """The job's worst overdue problem, or else a recovery that such a problem had delayed."""
    lost: LostPeriods | None
    """The lost periods that remain."""
    check_at: Millis | None
    """When to check again; ``None`` if nothing can become overdue unnoticed."""


def check_job(activity: JobActivity, now: Millis) -> JobCheck:
    """Decide what to report about a job, and when to check it again."""
    activity = replace(activity, lost=_remaining_losses(activity))
    problems = _list_problems(activity, now)
    overdue = [problem for problem in problems if problem.at <= now]
    success = _unreported_success(activity)
    signal = None
    if overdue:
        worst = next((problem for problem in overdue if activity.rule.covers(problem)), overdue[0])
        signal = replace(worst, after_success=success is not None)
    elif success is not None and not _is_reported_run_unfinished(activity):
        limits = RunLimits.from_rules([activity.rule])
        signal = late_or_slow_signal(success, limits) or replace(recovery_signal(success), at=now)
        if activity.mark is not None and success in activity.marked:
            signal = attribute_to_mark(signal, activity.mark)
    times = [problem.at for problem in problems if problem.at > now]
    unclaimed = activity.unclaimed_due
    if activity.unfinished or (unclaimed is not None and unclaimed <= now):
        # New runs schedule no check of their own. None of them can be overdue sooner than this, so
        # checking again then misses nothing.
        times.append(now + START_WITHIN)
    elif activity.lost is None:
        times = []
    return JobCheck(signal=signal, lost=activity.lost, check_at=min(times, default=None))


def prevents_recovery(activity: JobActivity, now: Millis) -> bool:
    """Whether a job that has just succeeded is still down for another reason."""
    return _is_reported_run_unfinished(activity) or any(
        problem.at <= now for problem in _list_problems(activity, now)
    )


def _is_reported_run_unfinished(activity: JobActivity) -> bool:
    subject = activity.subject
    return subject is not None and any(
        execution.id == subject.execution_id
        for execution in (*activity.unfinished, *activity.awaiting_parents)
    )


def _latest_success(activity: JobActivity) -> Execution | None:
    job, runs = activity.job, (*activity.recent, *activity.marked)
    successes = (run for run in runs if job is not None and can_recover(job, run))
    return max(successes, key=lambda execution: execution.logical_time, default=None)


def _unreported_success(activity: JobActivity) -> Execution | None:
    """Return the success that would have recovered a job, had nothing else been overdue."""
    subject, success = activity.subject, _latest_success(activity)
    if subject is None or success is None or activity.failures or activity.lost is not None:
        return None
    return success if (success.finished_at or 0) > subject.last_at else None


def _remaining_losses(activity: JobActivity) -> LostPeriods | None:
    """Return a job's lost periods, unless they were made up for, removed or dismissed."""
    lost, job = activity.lost, activity.job
    if lost is None:
        return None
    success, losses = _latest_success(activity), list_losses(activity.recent, lost)
    made_up_for = (
        success is not None
        and (success.finished_at or 0) >= lost.due
        and all(stands_for(success, loss) for loss in losses)
    )
    removed = job is not None and losses and all(was_rescheduled(loss, job) for loss in losses)
    dismissed = all(
        problem.at <= activity.dismissed_at for problem in _loss_problems(activity, lost)
    )
    return None if made_up_for or removed or dismissed else lost


def _list_problems(activity: JobActivity, now: Millis) -> list[Signal]:
    """List a job's problems, worst first. Each signal's ``at`` is its deadline."""
    found = [
        *(() if activity.lost is None else _loss_problems(activity, activity.lost)),
        *_deadline_problems(activity, now),
        *(
            problem
            for run in activity.unfinished
            for problem in _early_problems(activity, run, now)
        ),
        *_unclaimed_problems(activity),
        *_parent_wait_problems(activity),
        *_skipped_share_problems(activity),
    ]
    new = (problem for problem in found if problem.at > activity.dismissed_at)
    return sorted(new, key=lambda problem: _WORST_FIRST.index(problem.trouble or AlertType.FAILED))


def _loss_problems(activity: JobActivity, lost: LostPeriods) -> Iterator[Signal]:
    losses = list_losses(activity.recent, lost)
    is_latest = losses and (losses[0] is activity.recent[0] or losses[0].reason is Reason.UPSTREAM)
    if is_latest and is_miss(losses[0]):
        yield miss_signal(losses[0])
        return
    running = any(execution.state is State.CLAIMED for execution in activity.unfinished)
    at = activity.time_budget.loss_deadline(lost, running=running)
    reasons = [EXPLANATIONS[loss.reason] for loss in losses if loss.reason in EXPLANATIONS][:1]
    never_started = bool(activity.replaced) and not any(loss.owner for loss in losses)
    if _pool(activity) and (activity.pool_waits or never_started):
        reasons.append(_describe_pool_wait(activity))
    count = max(1, activity.failures + activity.replaced)
    problem = _problem(activity, AlertType.MISSED, at, since=lost.due, error="; ".join(reasons))
    problem = replace(problem, execution_id=losses[0].id if losses else None)
    failures = (
        _last_failed_attempt(execution, lost.due) for execution in (*losses, *activity.unfinished)
    )
    if failure := next(filter(None, failures), None):
        error = "; ".join(filter(None, (failure.error, *reasons)))
        yield replace(failure, at=at, count=count, error=error[:MAX_ERROR])
    elif activity.replaced:
        yield replace(problem, trouble=AlertType.FAILED, count=count, cause=AlertType.FAILED.value)
    if not activity.replaced:
        yield problem


def _deadline_problems(activity: JobActivity, now: Millis) -> Iterator[Signal]:
    deadlines = [
        (run, activity.time_budget.run_deadline(run, activity.attempts.get(run.id)))
        for run in activity.unfinished
    ]
    overdue = max(1, sum(at <= now for _, at in deadlines))
    for run, at in deadlines:
        if (failure := _last_failed_attempt(run, run.due)) is None:
            yield _run_problem(activity, run, AlertType.MISSED, at)
            continue
        error = "; ".join(filter(None, (failure.error, _describe_wait(activity, run))))
        count = activity.failures + activity.replaced + overdue
        yield replace(failure, at=at, count=count, unfinished=overdue, error=error[:MAX_ERROR])


def _early_problems(activity: JobActivity, run: Execution, now: Millis) -> Iterator[Signal]:
    """Yield an unfinished run's problems that have time limits other than the run's deadline.

    They are a worker's missing heartbeat, a hung command that blocks its job, a long wait for the
    pool, and a late start.
    """
    attempt, late = activity.attempts.get(run.id), activity.rule.late
    if attempt is not None and attempt.silent:
        signal = missing_worker_signal(attempt, now)
        timeout = attempt.deferral.heartbeat_timeout or 0
        yield replace(signal, at=min(now, (signal.since or now) + timeout))
    if attempt is not None and activity.job is not None:
        runs = (*activity.unfinished, *activity.recent)
        if (at := find_blocking_deadline(activity.job.spec, attempt, runs)) is not None:
            yield replace(_run_problem(activity, run, AlertType.MISSED, at), error=_BLOCKS)
    if (since := activity.pool_waits.get(run.id)) is not None:
        at = since + activity.time_budget.max_wait
        yield replace(_run_problem(activity, run, AlertType.LATE, at), since=since)
    if late is None:
        return
    delay = lateness(run)
    if delay is None and attempt is not None and attempt.phase is not Phase.WAITING:
        delay = attempt.started_at - run.due
    if delay is not None:
        if delay > late:
            yield late_start_signal(run, delay)
    elif run.owner is None:
        # Only an unclaimed run is reported here. A claimed run may have started although no attempt
        # is stored yet, so the node that holds it reports a late start.
        yield _run_problem(activity, run, AlertType.LATE, run.due + late)


def _unclaimed_problems(activity: JobActivity) -> Iterator[Signal]:
    first, spec = activity.unclaimed_due, activity.time_budget.spec
    limits = {AlertType.MISSED: activity.time_budget.wait, AlertType.LATE: activity.rule.late}
    for trouble, limit in limits.items():
        if first is None or limit is None:
            continue
        due: Millis | None = first
        if spec is not None and first + limit <= activity.dismissed_at:
            due = next_fire_time(spec.schedule, activity.dismissed_at - limit)
        if due is not None:
            yield _problem(activity, trouble, due + limit, since=due, error=_NO_NODE)


def _parent_wait_problems(activity: JobActivity) -> Iterator[Signal]:
    """Yield the problems of the runs that wait for their parents.

    A run is missed if it still waits ``START_WITHIN`` after a node should have ended its wait. It
    is late as soon as a parent cannot succeed unless somebody acts.
    """
    for run in activity.awaiting_parents:
        until = run.due if run.parent_wait is None else run.parent_wait.until
        if run.parent_wait and not until and (spec := activity.time_budget.spec):
            until = find_wait_end(run, spec, run.parent_wait.since)
        yield given_up_signal(run, until + START_WITHIN)
        if run.parent_wait is not None and run.parent_wait.blocked_at is not None:
            yield blocked_signal(run)


def _skipped_share_problems(activity: JobActivity) -> Iterator[Signal]:
    limit, left, count = activity.rule.skipped_percent, SKIP_WINDOW, 0
    skipped = []
    for execution in activity.scheduled:
        fire_times = min(left, execution.skipped_count or 1)
        left -= fire_times
        if fire_times and (
            execution.reason in OVERLAP_SKIPS or execution.reason is Reason.REPLACED
        ):
            count += fire_times
            skipped.append(execution)
    if limit is not None and 100 * count > limit * SKIP_WINDOW:
        error = f"{count} of the last {SKIP_WINDOW} runs were skipped or replaced; "
        error += f"the rule {activity.rule.name} allows {limit}%"
        at = max(execution.finished_at or execution.due for execution in skipped)
        problem = _problem(activity, AlertType.MISSED, at, since=skipped[-1].due, error=error)
        yield replace(problem, execution_id=skipped[0].id, cause="skipped")


def _last_failed_attempt(run: Execution, since: Millis) -> Signal | None:
    attempts = tuple(
        attempt for attempt in run.attempts if attempt.error_kind is not ErrorKind.CANCELLED
    )
    if not attempts or attempts[-1].error_kind is None:
        return None
    return failure_signal(replace(run, attempts=attempts), count=1, since=since)


def _run_problem(activity: JobActivity, run: Execution, trouble: AlertType, at: Millis) -> Signal:
    problem = _problem(activity, trouble, at, since=run.due, error=_describe_wait(activity, run))
    cause = f"pool:{_pool(activity)}" if run.waits_for_pool else problem.cause
    return replace(problem, execution_id=run.id, cause=cause, unfinished=1)


def _problem(
    activity: JobActivity, trouble: AlertType, at: Millis, *, since: Millis, error: str
) -> Signal:
    return Signal(
        kind=SubjectKind.JOB,
        id=activity.job_id,
        sign=SignalKind.DOWN,
        at=at,
        trouble=trouble,
        since=since,
        error=error[:MAX_ERROR] or None,
        cause=trouble.value,
    )


def _describe_wait(activity: JobActivity, run: Execution) -> str:
    attempt = activity.attempts.get(run.id)
    if attempt is not None and attempt.phase is Phase.WAITING:
        return f"waiting for {attempt.deferral.waits_for}"
    if run.state is State.CLAIMED:
        return "the run has not finished"
    if run.waits_for_pool:
        return _describe_pool_wait(activity)
    if run.queued:
        return "waiting for the previous run to finish"
    if not run.attempts:
        return _NO_NODE
    delay = round((run.available_at or run.due) - run.due, -3)
    return f"waiting for a retry, {format_duration(max(0, delay))} after the run was due"


def _describe_pool_wait(activity: JobActivity) -> str:
    parts = f"waiting for the pool {_pool(activity)}", activity.pool_explanation
    text = ": ".join(filter(None, parts))
    if activity.pool_explanation == describe_wait(WaitReason.PAUSED, ()):
        return f"{text}, and starts no run until `tocsin pools resume {_pool(activity)}`"
    return text


def _pool(activity: JobActivity) -> str | None:
    spec = activity.time_budget.spec
    return None if spec is None else spec.pool
