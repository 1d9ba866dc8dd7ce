"""State changes of a command attempt, as runners (remote agents) take it and report on it.

The command runs on one runner, or with ``all_runners`` on each one that matched when it first
started. It is assigned only once per runner, so it never starts twice on the same host.
"""

from collections.abc import Mapping, Sequence
from itertools import takewhile
from typing import Any

from msgspec import to_builtins
from msgspec.structs import replace

from tocsin.domain.deferred import attempts as deferred
from tocsin.domain.deferred.attempts import DeferredRun, Phase, WorkerResult, update_attempt
from tocsin.domain.duration import format_duration
from tocsin.domain.executions.declared_outputs import declare_outputs
from tocsin.domain.executions.model import ErrorKind, Reason
from tocsin.domain.executions.output import OutputShare
from tocsin.domain.executions.run_context import NO_CONTEXT
from tocsin.domain.executions.typed_masks import find_typed_mask
from tocsin.domain.instant import MAX_INSTANT, SECOND, Millis
from tocsin.domain.runners import rolling_runs
from tocsin.domain.runners.command_results import combine_results, not_started_result
from tocsin.domain.runners.model import Runner
from tocsin.domain.runners.progress import (
    RunnerProgress,
    host_json,
    progress_by_runner,
    runner_progress,
    share_json,
)
from tocsin.domain.targets.all_runners_output import LINE_SEPARATOR, split_shared_lines
from tocsin.domain.targets.command import CommandTarget

ALL_RUNNERS = "all runners"
"""The worker name of an attempt that runs on all matching runners; not a valid runner name."""

MAX_RUNNERS = 100
"""The maximum number of runners per attempt, because each report rewrites the state of all."""

MAX_HEARTBEAT_GAP: Millis = 10 * SECOND
"""A heartbeat is stored if the last one is this old, however long the job's timeout is."""

_MIN_PICKUP_TIME: Millis = 2 * SECOND
"""The minimum time that other runners have to take a command after the first one did."""


def awaits_runner(run: DeferredRun) -> bool:
    """Whether a runner has yet to take the attempt."""
    if run.attempt.phase is not Phase.RUNNING:
        return run.attempt.phase is Phase.WAITING
    several = run.attempt.worker == ALL_RUNNERS
    return several and any(progress.is_due for progress in progress_by_runner(run).values())


def should_stop(run: DeferredRun, name: str) -> bool:
    """Whether a runner should stop its command."""
    progress = runner_progress(run, name)
    return run.should_stop or (progress is not None and progress.replaced)


def command_target(run: DeferredRun) -> CommandTarget | None:
    """Return the job's current target, if that is still a command."""
    target = None if run.job is None else run.job.spec.target
    return target if isinstance(target, CommandTarget) else None


def is_for_all_runners(run: DeferredRun) -> bool:
    """Whether the job's command runs on every matching runner."""
    target = command_target(run)
    return target is not None and target.all_runners


def find_at_once(run: DeferredRun) -> int | None:
    """Return how many hosts may run at a time, if the job's runs are rolling ones."""
    target = command_target(run)
    return None if target is None else target.at_once


def can_assign(run: DeferredRun, runner: Runner, now: Millis) -> bool:
    """Whether a runner may start the attempt's command."""
    if not is_eligible(run, runner):
        return False
    progress = runner_progress(run, runner.name)
    is_due = progress is not None and progress.is_due
    if run.attempt.phase is Phase.WAITING:
        return is_wanted_on(run, runner.name) and (is_due or find_at_once(run) is None)
    if run.attempt.is_rolling:
        return is_due and rolling_runs.find_stop(run) is None
    return is_due and now < run.attempt.start_by


def is_eligible(run: DeferredRun, runner: Runner) -> bool:
    """Whether the command is still wanted, and this runner matches its labels and allows it."""
    target = command_target(run)
    return (
        target is not None
        and runner.namespace == run.attempt.namespace
        and runner.matches(target)
        and runner.allows(target)
        and not run.should_stop
    )


def line_up_runners(run: DeferredRun, registered: Sequence[Runner], now: Millis) -> DeferredRun:
    """Record the order of the hosts of a rolling run that has not begun, and whose turn it is."""
    at_once, attempt = find_at_once(run), run.attempt
    if at_once is None or attempt.phase is not Phase.WAITING:
        return run
    names = _list_wanted(run, registered)
    runners = rolling_runs.line_up(names, progress_by_runner(run), at_once, now)
    since = min((own.turn_at for own in runners.values() if own.is_due), default=0)
    return update_attempt(
        run,
        state=to_builtins(runners),
        details=_shares_json(runners) if runners else {},
        start_by=max(attempt.start_by, since + (attempt.deferral.pickup_timeout or 0)),
    )


def _list_wanted(run: DeferredRun, registered: Sequence[Runner]) -> list[str]:
    target = command_target(run)
    matching = (runner.name for runner in registered if target and runner.matches(target))
    return [name for name in matching if is_wanted_on(run, name)]


def list_drained(registered: Sequence[Runner], target: CommandTarget) -> list[str]:
    """Return the runners that a command selects, but that take no work."""
    drained = (own.name for own in registered if own.drained and own.is_selected_by(target))
    return rolling_runs.sort_naturally(drained)


def assign_to_runner(
    run: DeferredRun, name: str, progress: RunnerProgress, registered: Sequence[Runner], now: Millis
) -> DeferredRun:
    """Record that a runner starts or skips a command; ``registered`` lists all known runners."""
    target = command_target(run)
    if target is None:
        return run
    runners = progress_by_runner(run)
    if run.attempt.phase is Phase.WAITING:
        if target.at_once is None:
            queued = {other: own for other, own in runners.items() if own.queued}
            runners = {
                other: queued.get(other) or RunnerProgress(heartbeat_at=now)
                for other in (_list_wanted(run, registered) if target.all_runners else ())
            }
        if len(runners) > MAX_RUNNERS:
            error = (
                f"{len(runners)} runners match, and all_runners allows {MAX_RUNNERS}; add a label"
            )
            return deferred.finish(update_attempt(run, details={}), not_started_result(error), now)
        run = _begin(run, target, ALL_RUNNERS if target.all_runners else name, now)
        if target.all_runners:
            drained = (own for own in list_drained(registered, target) if is_wanted_on(run, own))
            run = update_attempt(run, drained=tuple(drained))
    # The job may have been edited while the attempt waited.
    secrets = dict.fromkeys((*run.attempt.secrets, *(secret for _, secret in target.secret_refs())))
    typed = sorted({*run.attempt.typed, *find_typed_mask(target).values})
    run = update_attempt(run, secrets=tuple(secrets), typed=tuple(typed))
    if run.attempt.is_rolling:
        progress = replace(progress, turn=runners[name].turn, turn_at=now)
    runners[name] = replace(progress, exit_codes=target.exit_codes)
    return with_progress(run, runners, now)


def _begin(run: DeferredRun, target: CommandTarget, worker: str, now: Millis) -> DeferredRun:
    """End an attempt's wait for its first runner, and give it the job's present rules."""
    spec = run.job.spec if run.job else None
    run = update_attempt(
        run,
        start_by=max(run.attempt.start_by, now + _MIN_PICKUP_TIME),
        deferral=target.deferral,
        keywords=target.keywords,
        number_rules=spec.number_rules if spec else None,
        outputs=declare_outputs(spec.outputs if spec else ()),
        target_hash="" if target.at_once is None else rolling_runs.identify_target(target),
        work_hash=rolling_runs.identify_work(target) if target.all_runners else "",
    )
    return deferred.assign_worker(run, worker, now)


def restart_timeouts(run: DeferredRun, name: str, now: Millis) -> DeferredRun:
    """Restart a command's timeouts when its runner asks for it again without having started it."""
    runners = progress_by_runner(run)
    if runners[name].confirmed or not runners[name].running or run.should_stop:
        return run
    if run.attempt.is_rolling:
        runners[name] = replace(runners[name], heartbeat_at=now, turn_at=now)
        return with_progress(run, runners, now)
    runners[name] = replace(runners[name], heartbeat_at=now)
    return with_progress(update_attempt(run, started_at=now), runners, now)


def needs_heartbeat(run: DeferredRun, progress: RunnerProgress, now: Millis) -> bool:
    """Whether to store a runner's heartbeat; one that closely follows another is not stored."""
    age = now - progress.heartbeat_at
    gap = min((run.attempt.deferral.heartbeat_timeout or 0) / 6, MAX_HEARTBEAT_GAP)
    stale = not progress.confirmed or age >= gap
    return stale and progress.running and run.attempt.phase is Phase.RUNNING


def silent_runners(run: DeferredRun, now: Millis) -> list[str]:
    """Return the names of the runners whose heartbeat is overdue; none for other kinds of work."""
    if command_target(run) is None:
        return []
    due = now - (run.attempt.deferral.heartbeat_timeout or 0)
    runners = progress_by_runner(run).items()
    return [name for name, progress in runners if progress.running and progress.heartbeat_at <= due]


def heartbeat(run: DeferredRun, name: str, now: Millis) -> DeferredRun:
    """Record that a runner is still executing the command."""
    runners = progress_by_runner(run)
    runners[name] = replace(runners[name], heartbeat_at=now, confirmed=True)
    return with_progress(run, runners, now)


def prefix_output_lines(
    run: DeferredRun, name: str, data: bytes, offset: int
) -> tuple[DeferredRun, bytes, OutputShare]:
    """Return a runner's new output, with its name at the start of each line, and its limits."""
    runners = progress_by_runner(run)
    expected, size = runners[name].output_offset, runners[name].output_size
    lines = split_shared_lines(data[max(0, expected - offset) :])
    if offset > expected:
        lines.insert(0, f"[{offset - expected:,} bytes omitted]".encode())
    prefix = name + LINE_SEPARATOR
    labelled = b"".join(prefix.encode() + line + b"\n" for line in lines)
    runners[name] = replace(
        runners[name],
        output_offset=max(expected, offset + len(data)),
        output_size=size + len(labelled),
    )
    share = OutputShare(prefix=prefix, writers=len(runners), size_before=size)
    return update_attempt(run, state=to_builtins(runners)), labelled, share


def finish(run: DeferredRun, name: str, result: WorkerResult, now: Millis) -> DeferredRun:
    """Record one runner's result. The attempt ends when all of its runners have one."""
    runners = progress_by_runner(run)
    if runners[name].result is not None:
        return run
    runners[name] = replace(runners[name], result=result)
    return expire_unclaimed(with_progress(run, runners, now), now)


def expire_unclaimed(run: DeferredRun, now: Millis) -> DeferredRun:
    """End the share of each runner that did not take the command in time, or no longer may.

    The turns of a rolling run end in ``expire_turns``, after an outage of Tocsin has been excused.
    """
    runners = progress_by_runner(run)
    waiting = [name for name, progress in runners.items() if progress.waiting]
    if run.attempt.is_rolling:
        return with_progress(run, runners, now) if waiting and rolling_runs.find_stop(run) else run
    is_over = now >= run.attempt.start_by or run.should_stop
    return _fail_unclaimed(run, waiting, now) if waiting and is_over else run


def expire_turns(run: DeferredRun, now: Millis) -> DeferredRun:
    """Fail the hosts of a rolling run that did not take it in their turn, which stops the run."""
    began, target = run.attempt.started_at, command_target(run)
    if run.attempt.phase is Phase.WAITING and target is not None:
        run = update_attempt(_begin(run, target, ALL_RUNNERS, now), started_at=began)
    since = now - (run.attempt.deferral.pickup_timeout or 0)
    runners = progress_by_runner(run).items()
    late = [name for name, own in runners if own.is_due and own.turn_at <= since]
    return _fail_unclaimed(run, late, now)


def _fail_unclaimed(run: DeferredRun, names: Sequence[str], now: Millis) -> DeferredRun:
    runners = progress_by_runner(run)
    waited = format_duration(run.attempt.deferral.pickup_timeout or 0)
    result = not_started_result(
        f"did not take it within {waited}; it is offline, has no free slot or lacks the command"
    )
    if run.execution.cancelling:
        result = replace(
            result, error_kind=ErrorKind.CANCELLED, error="cancelled before it started"
        )
    late = {name: replace(runners[name], result=result) for name in names}
    return with_progress(run, runners | late, now)


def with_progress(
    run: DeferredRun, runners: Mapping[str, RunnerProgress], now: Millis
) -> DeferredRun:
    """Store each runner's progress in the attempt; the oldest heartbeat counts for timeouts."""
    if run.attempt.is_rolling:
        run, runners = _pass_turns(run, runners, now)
    attempt = run.attempt
    beats = (
        runner.heartbeat_at or attempt.started_at
        for runner in runners.values()
        if not (runner.result or runner.awaits_turn)
    )
    oldest = min(beats, default=now)
    silent = attempt.silent and now - oldest >= (attempt.deferral.heartbeat_timeout or 0)
    several = attempt.worker == ALL_RUNNERS
    details = _shares_json(runners) if several else host_json(next(iter(runners.values())))
    run = update_attempt(
        run, state=to_builtins(runners), details=details, heartbeat_at=oldest, silent=silent
    )
    is_over = all(runner.result is not None for runner in runners.values())
    return _conclude(run, runners, now) if is_over else run


def _pass_turns(
    run: DeferredRun, runners: Mapping[str, RunnerProgress], now: Millis
) -> tuple[DeferredRun, Mapping[str, RunnerProgress]]:
    """Let a rolling run go on or stop, and move its deadlines to the turns that are under way."""
    stop = rolling_runs.find_stop(run) if any(own.waiting for own in runners.values()) else None
    runners = rolling_runs.pass_turns(runners, find_at_once(run) or 0, stop, now)
    allowed = run.attempt.deferral.pickup_timeout or 0
    deadlines = (own.turn_at + allowed for own in runners.values() if own.is_due)
    latest = max(own.turn_at for own in runners.values())
    run = update_attempt(run, start_by=min(deadlines, default=MAX_INSTANT), turn_at=latest)
    return run, runners


def _shares_json(runners: Mapping[str, RunnerProgress]) -> dict[str, Any]:
    return {"runners": {name: share_json(progress) for name, progress in runners.items()}}


def _conclude(run: DeferredRun, runners: Mapping[str, RunnerProgress], now: Millis) -> DeferredRun:
    """End an attempt whose runners all have a result."""
    run = update_attempt(run, typed=())
    unreached = [progress for progress in runners.values() if progress.not_reached]
    results = {
        name: progress.result
        for name, progress in runners.items()
        if progress.result and not (progress.skipped or progress.not_reached)
    }
    if unreached and not any(progress.has_failed for progress in runners.values()):
        stop = unreached[0].skipped or Reason.CHANGED
        if stop is not Reason.CHANGED:
            run = deferred.cancel(run, stop, now)
        return deferred.finish(run, rolling_runs.stopped_result(runners, stop), now)
    if not results:
        return deferred.skip(
            run, next(runner.skipped for runner in runners.values() if runner.skipped), now
        )
    several = run.attempt.worker == ALL_RUNNERS
    result = combine_results(results, len(unreached)) if several else next(iter(results.values()))
    if result.error_kind is ErrorKind.CANCELLED and any(
        runner.replaced for runner in runners.values()
    ):
        run = deferred.cancel(run, Reason.REPLACED, now)
    return deferred.finish(run, result, now)


def list_bound_runners(run: DeferredRun) -> tuple[str, ...]:
    """Return the only runners that may take an attempt, because the run before it ran there."""
    target, context = command_target(run), run.execution.context or NO_CONTEXT
    is_bound = target is not None and target.same_runner and not run.attempt.moved
    return context.bound_runners if is_bound else ()


def is_wanted_on(run: DeferredRun, name: str) -> bool:
    """Whether a run's trigger or chain allows a runner, which has not done its share yet."""
    execution, context = run.execution, run.execution.context or NO_CONTEXT
    if (allowed := context.runners or list_bound_runners(run)) and name not in allowed:
        return False
    target = command_target(run)
    since_edit = list(
        takewhile(
            lambda attempt: target is None or rolling_runs.has_same_work(attempt, target),
            reversed(execution.attempts),
        )
    )
    was_done = name in context.done_runners and len(since_edit) == len(execution.attempts)
    statuses = {attempt.shares.get(name, {}).get("status") for attempt in since_edit}
    return not was_done and statuses.isdisjoint({"succeeded", "skipped"})
