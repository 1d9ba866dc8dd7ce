"""State changes of a command attempt, as runners (remote agents) take it and report on it.

The command runs on one runner, or with ``all_runners`` on each one that matched when it first
started. It is assigned only once per runner, so it never starts twice on the same host.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Literal

from msgspec import convert, to_builtins
from msgspec.structs import replace

from tocsin.domain.deferred import attempts as deferred
from tocsin.domain.deferred.attempts import DeferredRun, Phase, WorkerResult, update_attempt
from tocsin.domain.duration import format_duration
from tocsin.domain.executions.model import ErrorKind, Reason
from tocsin.domain.executions.output import OutputShare
from tocsin.domain.executions.output_keywords import check_output
from tocsin.domain.executions.run_context import NO_CONTEXT
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.numbers.rules import combine_readings
from tocsin.domain.runners.model import Runner
from tocsin.domain.targets.all_runners_output import LINE_SEPARATOR, split_shared_lines
from tocsin.domain.targets.command import CommandTarget
from tocsin.domain.value import Value

ALL_RUNNERS = "all runners"
"""The worker name of an attempt that runs on all matching runners; not a valid runner name."""

MAX_RUNNERS = 100
"""The maximum number of runners per attempt, because each report rewrites the state of all."""

MAX_HEARTBEAT_GAP: Millis = 10 * SECOND
"""A heartbeat is stored if the last one is this old, however long the job's timeout is."""

_MIN_PICKUP_TIME: Millis = 2 * SECOND
"""The minimum time that other runners have to take a command after the first one did."""

_NAMED_FAILURES = 3


class CommandResult(Value, frozen=True, kw_only=True):
    """How a command ended, as its runner reports it."""

    exit_code: int | None = None
    signal: str | None = None
    stopped: Literal["timeout", "cancel", "lost"] | None = None
    error: str | None = None
    """Why the runner refused the command, could not start it, or doubts its exit code."""
    success_codes: Sequence[int] | None = None
    """The exit codes that the runner's configuration file counts as success."""
    duration_ms: float | None = None
    cpu_ms: float | None = None
    peak_memory_bytes: int | None = None
    stopped_processes: int | None = None
    """How many processes a runner of 0.9.0 has stopped after the command's main process exited.

    It stops daemons too, such as ``gpg-agent``, so this is no proof that work was cut off.
    """
    during_shutdown: bool = False
    failed_line: int | None = None
    """The line at which ``-e`` stopped a bash script."""
    failure_keyword_index: int | None = None
    success_keyword_index: int | None = None
    """Which of the attempt's keywords the runner has found, also in output that it has dropped."""


class RunnerProgress(Value, frozen=True, kw_only=True):
    """The progress of a command attempt on one runner."""

    claim: str | None = None
    """The claim id that the runner chose; ``None`` until the runner takes the command."""
    host: str = ""
    """The runner's host name when it took the command."""
    exit_codes: tuple[int, ...] | None = None
    """The exit codes that the job counted as success when the runner took the command."""
    heartbeat_at: Millis = 0
    """Before the runner takes the command: since when it is expected to."""
    confirmed: bool = False
    """Whether the runner has sent a heartbeat since it took the command."""
    output_offset: int = 0
    output_size: int = 0
    """The bytes that its output takes with the runner's name on each line."""
    queued: bool = False
    """Whether the runner has asked for it, but must first finish another run of the job."""
    replaced: bool = False
    """Whether the runner must stop the command to make way for a newer run."""
    skipped: Reason | None = None
    result: WorkerResult | None = None

    @property
    def running(self) -> bool:
        """Whether the runner has taken the command and has not reported a result."""
        return self.claim is not None and self.result is None

    @property
    def waiting(self) -> bool:
        """Whether the runner can still take the command."""
        return self.claim is None and self.result is None


def progress_by_runner(run: DeferredRun) -> dict[str, RunnerProgress]:
    """Return each runner's progress by runner name; empty until a runner takes the command."""
    return convert(run.attempt.state, dict[str, RunnerProgress])


def runner_progress(run: DeferredRun, name: str) -> RunnerProgress | None:
    """Return the progress of one runner, if it has a part in the attempt."""
    return convert(run.attempt.state[name], RunnerProgress) if name in run.attempt.state else None


def awaits_runner(run: DeferredRun) -> bool:
    """Whether a runner has yet to take the attempt."""
    if run.attempt.phase is not Phase.RUNNING:
        return run.attempt.phase is Phase.WAITING
    several = run.attempt.worker == ALL_RUNNERS
    return several and any(progress.waiting for progress in progress_by_runner(run).values())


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


def can_assign(run: DeferredRun, runner: Runner, now: Millis) -> bool:
    """Whether a runner may start the attempt's command."""
    if not is_eligible(run, runner):
        return False
    if run.attempt.phase is Phase.WAITING:
        return is_wanted_on(run, runner.name)
    progress = runner_progress(run, runner.name)
    return progress is not None and progress.waiting and now < run.attempt.start_by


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


def assign_to_runner(
    run: DeferredRun, name: str, progress: RunnerProgress, registered: Sequence[Runner], now: Millis
) -> DeferredRun:
    """Record that a runner starts or skips a command; ``registered`` lists all known runners."""
    target = command_target(run)
    if target is None:
        return run
    runners = progress_by_runner(run)
    if run.attempt.phase is Phase.WAITING:
        names = [runner.name for runner in registered if runner.matches(target)]
        runners = {
            other: runners.get(other) or RunnerProgress(heartbeat_at=now)
            for other in names
            if target.all_runners and is_wanted_on(run, other)
        }
        if len(runners) > MAX_RUNNERS:
            error = (
                f"{len(runners)} runners match, and all_runners allows {MAX_RUNNERS}; add a label"
            )
            return deferred.finish(run, _not_started_result(error), now)
        start_by = max(run.attempt.start_by, now + _MIN_PICKUP_TIME)
        run = update_attempt(
            run,
            start_by=start_by,
            deferral=target.deferral,
            keywords=target.keywords,
            number_rules=run.job.spec.number_rules if run.job else None,
        )
        run = deferred.assign_worker(run, ALL_RUNNERS if target.all_runners else name, now)
    # The job may have been edited while the attempt waited.
    secrets = dict.fromkeys((*run.attempt.secrets, *(secret for _, secret in target.secret_refs())))
    run = update_attempt(run, secrets=tuple(secrets))
    runners[name] = replace(progress, exit_codes=target.exit_codes)
    return with_progress(run, runners, now)


def restart_timeouts(run: DeferredRun, name: str, now: Millis) -> DeferredRun:
    """Restart a command's timeouts when its runner asks for it again without having started it."""
    runners = progress_by_runner(run)
    if runners[name].confirmed or not runners[name].running or run.should_stop:
        return run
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


def result_from_report(
    run: DeferredRun, progress: RunnerProgress, report: CommandResult
) -> WorkerResult:
    """Convert a runner's report of how a command ended to a success or failure."""
    details = {
        name: value
        for name in ("exit_code", "signal", "cpu_ms", "peak_memory_bytes")
        if (value := getattr(report, name)) is not None
    }
    if count := report.stopped_processes:
        details["warning"] = (
            f"the runner stopped {count} {'process' if count == 1 else 'processes'} that the "
            "command left running; upgrade the runner, which then leaves daemons alone"
        )
    result = WorkerResult(details=details)
    if report.duration_ms is not None:
        result = replace(result, finished_at=run.attempt.started_at + round(report.duration_ms))
    accepted = progress.exit_codes or report.success_codes or (0,)
    if report.stopped == "cancel":
        error = "replaced by the next run" if progress.replaced else "stopped on request"
        return replace(result, error_kind=ErrorKind.CANCELLED, error=error)
    if report.stopped == "timeout":
        retry = run.job is not None and run.job.spec.retry.retries(ErrorKind.EXIT, None)
        error = "stopped after its timeout"
        return replace(result, error_kind=ErrorKind.TIMEOUT, error=error, retry=retry)
    if report.stopped is None:
        when = " while the host was rebooting or shutting down" if report.during_shutdown else ""
        if report.signal is not None:
            error = f"killed by {report.signal}{when}"
            return replace(result, error_kind=ErrorKind.EXIT, error=error)
        if report.exit_code in accepted:
            if report.error is None:
                return result
            # A retry would repeat the work, and end in the same way.
            return replace(result, error_kind=ErrorKind.EXIT, error=report.error, retry=False)
        if report.exit_code is not None:
            error = f"exit status {report.exit_code} (expected {', '.join(map(str, accepted))})"
            where = f" at line {report.failed_line} of the script" if report.failed_line else ""
            error = "; ".join(filter(None, (error + where + when, report.error)))
            return replace(result, error_kind=ErrorKind.EXIT, error=error)
        if report.error is not None:
            return _not_started_result(report.error)
    error = f"the outcome is unknown: {report.error or 'the runner lost track of the command'}"
    return replace(result, error_kind=ErrorKind.RUNNER_LOST, error=error)


def finish(run: DeferredRun, name: str, result: WorkerResult, now: Millis) -> DeferredRun:
    """Record one runner's result. The attempt ends when all of its runners have one."""
    runners = progress_by_runner(run)
    if runners[name].result is not None:
        return run
    runners[name] = replace(runners[name], result=check_output(run, result, now, name))
    return expire_unclaimed(with_progress(run, runners, now), now)


def expire_unclaimed(run: DeferredRun, now: Millis) -> DeferredRun:
    """Record a failure for each runner that did not take the command in time."""
    if now < run.attempt.start_by and not run.should_stop:
        return run
    runners = progress_by_runner(run)
    waited = format_duration(run.attempt.deferral.pickup_timeout or 0)
    result = _not_started_result(
        f"did not take it within {waited}; it is offline, has no free slot or lacks the command"
    )
    if run.execution.cancelling:
        result = replace(
            result, error_kind=ErrorKind.CANCELLED, error="cancelled before it started"
        )
    late = {
        name: replace(progress, result=result)
        for name, progress in runners.items()
        if progress.waiting
    }
    return with_progress(run, runners | late, now) if late else run


def with_progress(
    run: DeferredRun, runners: Mapping[str, RunnerProgress], now: Millis
) -> DeferredRun:
    """Store each runner's progress in the attempt; the oldest heartbeat counts for timeouts."""
    attempt = run.attempt
    beats = (
        runner.heartbeat_at or attempt.started_at
        for runner in runners.values()
        if not runner.result
    )
    oldest = min(beats, default=now)
    silent = attempt.silent and now - oldest >= (attempt.deferral.heartbeat_timeout or 0)
    run = update_attempt(run, state=to_builtins(runners), heartbeat_at=oldest, silent=silent)
    several = attempt.worker == ALL_RUNNERS
    if several:
        shares = {
            name: _host_json(progress) | _progress_to_json(progress)
            for name, progress in runners.items()
        }
        run = update_attempt(run, details={"runners": shares})
    else:
        run = update_attempt(run, details=_host_json(next(iter(runners.values()))))
    if any(runner.result is None for runner in runners.values()):
        return run
    results = {
        name: progress.result
        for name, progress in runners.items()
        if progress.result and not progress.skipped
    }
    if not results:
        return deferred.skip(
            run, next(runner.skipped for runner in runners.values() if runner.skipped), now
        )
    result = _combine_results(results) if several else next(iter(results.values()))
    if result.error_kind is ErrorKind.CANCELLED and any(
        runner.replaced for runner in runners.values()
    ):
        run = deferred.cancel(run, Reason.REPLACED, now)
    return deferred.finish(run, result, now)


def _host_json(progress: RunnerProgress) -> dict[str, Any]:
    return {"host": progress.host} if progress.host else {}


def _progress_to_json(progress: RunnerProgress) -> dict[str, Any]:
    result = progress.result
    if result is None:
        waiting = "queued" if progress.queued else "waiting"
        return {"status": "running" if progress.running else waiting}
    if progress.skipped:
        return {"status": "skipped", "reason": progress.skipped.value}
    if result.error_kind is None:
        return {"status": "succeeded", **(result.details or {})}
    status = "cancelled" if result.error_kind is ErrorKind.CANCELLED else "failed"
    return {"status": status, **(result.details or {}), "error": result.error}


def _combine_results(results: Mapping[str, WorkerResult]) -> WorkerResult:
    failed = {name: result for name, result in results.items() if result.error_kind is not None}
    numbers = combine_readings(result.details for result in results.values())
    if not failed:
        return WorkerResult(details=numbers)
    # A retry repeats every failed share, so one that may have done its work must prevent it.
    rank = {ErrorKind.EXPECT: 2, ErrorKind.RUNNER_LOST: 1, ErrorKind.CANCELLED: -1}
    worst = max(
        failed.values(), key=lambda result: rank.get(result.error_kind or ErrorKind.EXIT, 0)
    )
    named = "; ".join(f"{k}: {v.error}" for k, v in list(failed.items())[:_NAMED_FAILURES])
    error = f"failed on {len(failed)} of {len(results)} runners ({named})"
    started = any(result.started for result in results.values())
    return WorkerResult(
        error_kind=worst.error_kind,
        error=error,
        retry=worst.retry,
        started=started,
        details=numbers,
    )


def is_wanted_on(run: DeferredRun, name: str) -> bool:
    """Whether a run's trigger allows a runner, and that runner has not done its share yet."""
    execution, context = run.execution, run.execution.context or NO_CONTEXT
    if context.runners and name not in context.runners:
        return False
    statuses = {attempt.shares.get(name, {}).get("status") for attempt in execution.attempts}
    return name not in context.done_runners and statuses.isdisjoint({"succeeded", "skipped"})


def _not_started_result(error: str) -> WorkerResult:
    return WorkerResult(error_kind=ErrorKind.NOT_STARTED, error=error, started=False)
