"""Runs whose runners do not take them, do not report on them, or have been removed."""

from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.deferred.attempts import DeferredRun, Phase, WorkerResult, finish, update_attempt
from tocsin.domain.executions.run_context import NO_CONTEXT
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.runners import command_runs
from tocsin.domain.runners.command_runs import CommandResult, command_target, progress_by_runner
from tocsin.domain.runners.model import Runner, RunnerStatus
from tocsin.domain.targets.command import CommandTarget

UNCONFIRMED_AFTER: Millis = command_runs.MAX_HEARTBEAT_GAP + 5 * SECOND
"""The age of a run's last stored heartbeat at which its runner is asked about it.

A run that reports must never reach it: an instance that has taken over would call it lost.
"""

_RECENTLY: Millis = 15 * SECOND
"""A runner that is short of slots polls every second, so it was seen within this time."""

_NAMED_RUNNERS = 3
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
    result = command_runs.result_from_report(run, progress, report)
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
    target, runners = command_target(run), progress_by_runner(run)
    if target is None or not command_runs.awaits_runner(run):
        return run
    waits_for = target.deferral.waits_for
    if run.attempt.phase is Phase.WAITING:
        selected = [runner for runner in registered if runner.is_selected_by(target)]
        absent = [runner for runner in selected if command_runs.is_wanted_on(run, runner.name)]
        if _is_done_on_the_rest(run, [runner.name for runner in selected if not runner.drained]):
            result = WorkerResult(finished_at=run.attempt.started_at, details={"warning": _NOT_RUN})
            return finish(run, result, now)
        if selected and not absent:
            waits_for = "a runner that was removed, or has lost the job's labels"
    else:
        waiting = {name for name, progress in runners.items() if progress.waiting}
        queued = {name for name in waiting if runners[name].queued}
        absent = [runner for runner in registered if runner.name in (waiting - queued or waiting)]
    if absent:
        named = [f"{runner.name} ({_obstacle(runner, run, target, now)})" for runner in absent]
        if (more := len(named) - _NAMED_RUNNERS) > 0:
            named[_NAMED_RUNNERS:] = [f"{more} more"]
        waits_for = f"the runner {(' and ' if target.all_runners else ' or ').join(named)}"
    return update_attempt(run, deferral=replace(run.attempt.deferral, waits_for=waits_for))


def _is_done_on_the_rest(run: DeferredRun, in_service: Sequence[str]) -> bool:
    """Whether the hosts that still lack a run's work have all left, and the others have done it."""
    allowed = (run.execution.context or NO_CONTEXT).runners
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
    progress = command_runs.runner_progress(run, runner.name)
    if progress and progress.queued and now - progress.heartbeat_at < target.heartbeat_timeout:
        return "busy with an earlier run"
    if runner.last_seen_at > max(run.attempt.started_at, now - _RECENTLY):
        return "no free slot, see --max-runs"
    return "not responding"
