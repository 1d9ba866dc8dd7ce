"""Runs whose runners do not take them, do not report on them, or have been removed."""

from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.deferred.attempts import (
    DeferredRun,
    Phase,
    WorkerResult,
    describe_drained,
    finish,
    update_attempt,
)
from tocsin.domain.executions.run_context import NO_CONTEXT
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.defaults import SAME_RUNNER
from tocsin.domain.jobs.model import Overlap
from tocsin.domain.runners import command_runs
from tocsin.domain.runners.command_results import CommandResult, result_from_report
from tocsin.domain.runners.command_runs import command_target
from tocsin.domain.runners.model import Runner, RunnerStatus
from tocsin.domain.runners.progress import progress_by_runner, runner_progress
from tocsin.domain.targets.command import START_TIMEOUT, CommandTarget

UNCONFIRMED_AFTER: Millis = command_runs.MAX_HEARTBEAT_GAP + 5 * SECOND
"""The age of a run's last stored heartbeat at which its runner is asked about it.

A run that reports must never reach it: an instance that has taken over would call it lost.
"""

_RECENTLY: Millis = 15 * SECOND
"""A runner that is short of slots polls every second, so it was seen within this time."""

_NAMED_RUNNERS = 3
_NO_SLOT, _NOT_RESPONDING = "no free slot, see --max-runs", "not responding"
_NOT_RUN = "nothing ran, because every runner that is in service had already done this work"


def unconfirmed_claims(run: DeferredRun, now: Millis) -> dict[str, str]:
    """Return, by runner name, the claims of commands that may have ended unnoticed."""
    return {
        name: progress.claim
        for name, progress in progress_by_runner(run).items()
        if progress.claim and progress.running and now - progress.heartbeat_at >= UNCONFIRMED_AFTER
    }


def drop_waiting_runner(run: DeferredRun, name: str, now: Millis) -> DeferredRun:
    """Stop waiting for one of the runners of a run, unless it has taken its part."""
    runners = progress_by_runner(run)
    progress = runners.pop(name, None)
    if run.attempt.phase is Phase.RUNNING and progress and progress.waiting and runners:
        return command_runs.with_progress(run, runners, now)
    return run


def drop_runner(run: DeferredRun, name: str, now: Millis) -> DeferredRun:
    """End the part that a removed runner has in a run. Its command, if started, is lost."""
    runners = progress_by_runner(run)
    progress = runners.get(name)
    if run.attempt.phase is not Phase.RUNNING or progress is None or progress.result is not None:
        return run
    if progress.waiting and len(runners) > 1:
        return drop_waiting_runner(run, name, now)
    report = CommandResult(stopped="lost", error=f"the runner {name} was removed")
    result = result_from_report(run, progress, report)
    return command_runs.finish(run, name, result, now)


def misses_runner(run: DeferredRun, now: Millis) -> bool:
    """Whether a command waits for a runner, or one of its runners is silent."""
    if command_target(run) is None:
        return False
    return command_runs.awaits_runner(run) or bool(command_runs.silent_runners(run, now))


def review_runners(run: DeferredRun, registered: Sequence[Runner], now: Millis) -> DeferredRun:
    """Drop a run's removed and drained runners, and record which ones it waits for, and why."""
    known = {runner.name: runner for runner in registered}
    for name, progress in progress_by_runner(run).items():
        if name not in known or (known[name].drained and progress.waiting):
            run = drop_runner(run, name, now)
    run = choose_runners(run, registered, now)
    if run.attempt.is_rolling:
        run = command_runs.expire_unclaimed(run, now)
    target, runners = command_target(run), progress_by_runner(run)
    if target is None or not command_runs.awaits_runner(run):
        return run
    waits_for = target.deferral.waits_for
    if run.attempt.phase is Phase.WAITING:
        selected = [runner for runner in registered if runner.is_selected_by(target)]
        absent = [runner for runner in selected if command_runs.is_wanted_on(run, runner.name)]
        if _is_done_on_the_rest(run, [runner.name for runner in selected if not runner.drained]):
            drained = [runner.name for runner in absent]
            warning = f"{_NOT_RUN}; it {describe_drained(drained)}" if drained else _NOT_RUN
            result = WorkerResult(finished_at=run.attempt.started_at, details={"warning": warning})
            return finish(run, result, now)
        if (bound := command_runs.list_bound_runners(run)) and not absent:
            why = "without the job's labels" if bound[0] in known else "removed"
            waits_for = f"the runner {bound[0]} ({why})"
        elif selected and not absent:
            waits_for = "a runner that was removed, or has lost the job's labels"
        elif target.at_once and runners:
            absent = [own for own in absent if own.name in runners and runners[own.name].is_due]
    else:
        waiting = {name for name, progress in runners.items() if progress.is_due}
        queued = {name for name in waiting if runners[name].queued}
        absent = [runner for runner in registered if runner.name in (waiting - queued or waiting)]
    if absent:
        named = [f"{runner.name} ({_obstacle(runner, run, target, now)})" for runner in absent]
        if (more := len(named) - _NAMED_RUNNERS) > 0:
            named[_NAMED_RUNNERS:] = [f"{more} more"]
        waits_for = f"the runner {(' and ' if target.all_runners else ' or ').join(named)}"
    run = update_attempt(run, deferral=replace(run.attempt.deferral, waits_for=waits_for))
    return _make_way(run, target, registered, now)


def _make_way(
    run: DeferredRun, target: CommandTarget, registered: Sequence[Runner], now: Millis
) -> DeferredRun:
    """End a child's wait for an absent host, if later runs on healthy hosts are skipped for it."""
    attempt, bound = run.attempt, command_runs.list_bound_runners(run)
    if not (bound and run.job and attempt.phase is Phase.WAITING) or target.all_runners:
        return run
    spec, waited = run.job.spec, (now - attempt.started_at) // SECOND * SECOND
    if spec.overlap is not Overlap.SKIP or target.start_timeout != START_TIMEOUT:
        return run
    selected = [runner for runner in registered if runner.is_selected_by(target)]
    is_busy = any(
        own.name in bound and _obstacle(own, run, target, now) == _NO_SLOT for own in selected
    )
    has_others = any(
        own.name not in bound and not own.drained and own.status(now) is RunnerStatus.ONLINE
        for own in selected
    )
    is_next_due = (spec.schedule.next_after(run.execution.fire_time) or now + 1) <= now
    if is_busy or waited < _RECENTLY or not (has_others and is_next_due):
        return run
    deferral = replace(attempt.deferral, pickup_timeout=waited)
    return update_attempt(run, start_by=min(attempt.start_by, now), deferral=deferral)


def needs_choice(run: DeferredRun) -> bool:
    """Whether ``choose_runners`` can change an attempt, which for most it cannot."""
    return command_runs.find_at_once(run) is not None or _may_move(run)


def choose_runners(run: DeferredRun, registered: Sequence[Runner], now: Millis) -> DeferredRun:
    """Decide who may take a waiting attempt, where that depends on the state of the runners."""
    if run.attempt.phase is Phase.WAITING and _may_move(run):
        run = _leave_absent_host(run, registered, now)
    return command_runs.line_up_runners(run, registered, now)


def _may_move(run: DeferredRun) -> bool:
    """Whether it is a failure handler's run that only a default binds to one host."""
    context = run.execution.context
    if not (context and context.handles and command_runs.list_bound_runners(run) and run.job):
        return False
    return run.job.spec.leaves_open(SAME_RUNNER) and not command_runs.is_for_all_runners(run)


def _leave_absent_host(run: DeferredRun, registered: Sequence[Runner], now: Millis) -> DeferredRun:
    """Free a handler from a host that cannot take it. The host's loss is often the failure."""
    target, attempt = command_target(run), run.attempt
    name = command_runs.list_bound_runners(run)[0]
    runner = next((runner for runner in registered if runner.name == name), None)
    if runner is None or target is None or not runner.is_selected_by(target):
        why = "removed" if runner is None else "without the job's labels"
    else:
        why = _obstacle(runner, run, target, now)
    # A runner that is well has not responded either when the attempt is new.
    if why == _NO_SLOT or (why == _NOT_RESPONDING and now <= attempt.started_at):
        return run
    return update_attempt(
        run,
        moved=f"it could not run on the host of the failed run, {name} ({why})",
        heartbeat_at=now,
        start_by=max(attempt.start_by, now + (attempt.deferral.pickup_timeout or 0)),
    )


def _is_done_on_the_rest(run: DeferredRun, in_service: Sequence[str]) -> bool:
    """Whether the hosts that still lack a run's work have all left, and the others have done it."""
    allowed = (run.execution.context or NO_CONTEXT).runners or command_runs.list_bound_runners(run)
    names = [name for name in in_service if not allowed or name in allowed]
    return bool(names) and not any(command_runs.is_wanted_on(run, name) for name in names)


def _obstacle(runner: Runner, run: DeferredRun, target: CommandTarget, now: Millis) -> str:
    """Say why a runner has not taken a command."""
    if runner.drained:
        return "drained"
    if runner.last_seen_at is None:
        return "never connected"
    if runner.status(now) is RunnerStatus.OFFLINE:
        return "offline"
    if runner.host.is_too_old:
        return "too old; upgrade it"
    if not runner.allows(target):
        wanted = "--allow-any-command" if target.shell else f"the command {target.command}"
        return f"lacks {wanted}"
    progress = runner_progress(run, runner.name)
    if progress and progress.queued and now - progress.heartbeat_at < target.heartbeat_timeout:
        return "busy with an earlier run"
    if runner.last_seen_at > max(run.attempt.started_at, now - _RECENTLY):
        return _NO_SLOT
    return _NOT_RESPONDING
