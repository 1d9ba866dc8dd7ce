"""The answer to a runner's request for a run: it starts now, waits, or is skipped.

With ``all_runners`` the job's overlap policy is applied here, to each runner on its own.
"""

from collections.abc import Sequence

from msgspec import to_builtins
from msgspec.structs import replace

from tocsin.domain.claims.misfire_and_overlap import (
    is_droppable,
    is_for_scheduled_time,
    is_replaceable,
    max_queued_runs,
)
from tocsin.domain.claims.queue_limits import MAX_OPEN_RUNS
from tocsin.domain.deferred import attempts
from tocsin.domain.deferred.attempts import DeferredRun, Phase, WorkerResult, update_attempt
from tocsin.domain.executions.after_attempt import cancellation_reason
from tocsin.domain.executions.model import Reason, TriggerKind
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import MisfirePolicy, Overlap
from tocsin.domain.runners import command_runs
from tocsin.domain.runners.command_runs import ALL_RUNNERS
from tocsin.domain.runners.model import Runner
from tocsin.domain.runners.progress import RunnerProgress, progress_by_runner, runner_progress

_MIN_WAIT: Millis = 5 * SECOND
"""The time in which a runner that is online asks for a run."""


def overlap_per_runner(run: DeferredRun) -> Overlap:
    """Return the overlap policy that applies on each runner instead of to the execution."""
    if run.job is None or not run.job.spec.target.overlaps_per_worker:
        return Overlap.ALLOW
    spec = run.job.spec
    is_scheduled = run.execution.trigger is TriggerKind.SCHEDULE
    return spec.applied_overlap if is_scheduled else spec.trigger_overlap


def answer_request(
    run: DeferredRun,
    runner: Runner,
    claim: str,
    *,
    registered: Sequence[Runner],
    others: Sequence[DeferredRun],
    now: Millis,
) -> DeferredRun:
    """Return a run after a runner has asked for it. The runner has it if its claim is recorded.

    With ``all_runners``, ``registered`` lists the namespace's runners, and ``others`` the job's
    other open runs if overlap applies per runner.
    """
    name, run = runner.name, command_runs.line_up_runners(run, registered, now)
    if not command_runs.can_assign(run, runner, now):
        repeated = progress_by_runner(run).get(name, RunnerProgress()).claim == claim
        return command_runs.restart_timeouts(run, name, now) if repeated else run
    # A second check: a pause or deletion normally cancels a waiting attempt itself.
    if run.attempt.phase is Phase.WAITING and (
        cancelled := cancellation_reason(run.execution, run.job)
    ):
        return attempts.cancel(run, cancelled, now)
    reason = _skip_reason(run, runner, others, now)
    if reason is None and _runs_ahead(run, runner, others, now):
        return _queue(run, name, now)
    if reason is None:
        progress = RunnerProgress(claim=claim, host=runner.host.hostname, heartbeat_at=now)
    else:
        progress = RunnerProgress(skipped=reason, result=WorkerResult(started=False))
    opens = run.attempt.phase is Phase.WAITING
    run = command_runs.assign_to_runner(run, name, progress, registered, now)
    if opens and len(others) >= MAX_OPEN_RUNS:  # Further runs hardly wait for absent runners.
        deferral = replace(run.attempt.deferral, pickup_timeout=_MIN_WAIT)
        return update_attempt(run, start_by=now + _MIN_WAIT, deferral=deferral)
    return run


def is_worth_offering(
    run: DeferredRun, runner: Runner, others: Sequence[DeferredRun], now: Millis
) -> bool:
    """Whether to offer a run. A queued one is offered at intervals, as a heartbeat."""
    if not command_runs.can_assign(run, runner, now):
        return False
    progress, deferral = progress_by_runner(run).get(runner.name), run.attempt.deferral
    if progress is None or not progress.queued:
        return True
    interval = min(deferral.heartbeat_timeout or 0, deferral.pickup_timeout or 0) / 3
    return now - progress.heartbeat_at >= interval or not _runs_ahead(run, runner, others, now)


def replace_on_runner(old: DeferredRun, new: DeferredRun, name: str) -> DeferredRun:
    """Ask one runner to stop a command, if overlap ``replace`` has queued a newer run behind it."""
    runners = progress_by_runner(old)
    if not (
        overlap_per_runner(new) is Overlap.REPLACE
        and is_droppable(new.execution)
        and is_replaceable(old.execution)
        and old.execution.job_id == new.execution.job_id
        and old.execution.id < new.execution.id
        and _is_running_on(old, name)
    ):
        return old
    runners[name] = replace(runners[name], replaced=True)
    return update_attempt(old, state=to_builtins(runners))


def _skip_reason(
    run: DeferredRun, runner: Runner, others: Sequence[DeferredRun], now: Millis
) -> Reason | None:
    if not is_droppable(run.execution):
        return None
    if _is_superseded(run, now):
        return Reason.MISFIRE
    overlap, ahead = overlap_per_runner(run), _runs_ahead(run, runner, others, now)
    backfilling = any(other.execution.trigger is TriggerKind.BACKFILL for other in others)
    if overlap is Overlap.SKIP and ahead and not backfilling:
        return Reason.OVERLAP
    if run.job is None or not is_for_scheduled_time(run.execution, run.job.spec):
        return None
    scheduled = [other for other in others if other.execution.trigger is not TriggerKind.MANUAL]
    is_full = _runs_ahead(run, runner, scheduled, now) > max_queued_runs(run.job.spec)
    return Reason.QUEUE_FULL if is_full else None


def _is_superseded(run: DeferredRun, now: Millis) -> bool:
    """Whether a run has waited beyond its misfire grace, and a newer one is due in its place.

    Only a scheduled run can be. A queue, a pool and the misfire policy ``all`` keep every run.
    """
    job, execution = run.job, run.execution
    if job is None or execution.trigger is not TriggerKind.SCHEDULE:
        return False
    spec, schedule = job.spec, job.spec.schedule
    if (
        spec.misfire.policy is MisfirePolicy.ALL
        or spec.applied_overlap is Overlap.QUEUE
        or spec.pool
    ):
        return False
    if spec.execution_overlap is not Overlap.ALLOW:
        return False  # The newer fire times have been skipped in favour of this run.
    try:
        following = schedule.next_after(execution.fire_time)
        if following is not None and following == job.skipped_fire_at:
            following = schedule.next_after(following)
        if following is None or schedule.due(following, job.id) > now:
            return False
        grace = spec.misfire.grace
        limit = schedule.default_grace(execution.fire_time) if grace is None else grace
    except ValueError:  # This node does not know the time zone.
        return False
    return now - execution.due > limit


def _runs_ahead(
    run: DeferredRun, runner: Runner, others: Sequence[DeferredRun], now: Millis
) -> int:
    """Count the job's runs that must end on a runner before this one may start there."""
    overlap = overlap_per_runner(run)
    if overlap is Overlap.ALLOW:
        return 0
    return sum(
        _is_running_on(other, runner.name)
        or (
            overlap is Overlap.QUEUE
            and other.execution.id < run.execution.id
            and command_runs.can_assign(other, runner, now)
        )
        for other in others
    )


def _queue(run: DeferredRun, name: str, now: Millis) -> DeferredRun:
    """Keep a run for a runner that is busy with the job. That time counts against no timeout."""
    attempt = run.attempt
    runners = progress_by_runner(run) | {name: RunnerProgress(queued=True, heartbeat_at=now)}
    time_left = max(attempt.deferral.pickup_timeout or 0, _MIN_WAIT)
    run = update_attempt(run, start_by=max(attempt.start_by, now + time_left))
    if attempt.worker == ALL_RUNNERS:
        return command_runs.with_progress(run, runners, now)
    return update_attempt(run, state=to_builtins(runners), heartbeat_at=now, silent=False)


def _is_running_on(run: DeferredRun, name: str) -> bool:
    progress = runner_progress(run, name)
    return run.attempt.phase is Phase.RUNNING and progress is not None and progress.running
