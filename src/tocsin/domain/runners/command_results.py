"""The result of a command: from one runner's report, and of a run on several runners."""

from collections.abc import Mapping, Sequence
from typing import Literal

from msgspec.structs import replace

from tocsin.domain.deferred.attempts import DeferredRun, WorkerResult
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.numbers.rules import combine_readings
from tocsin.domain.runners.progress import RunnerProgress
from tocsin.domain.value import Value

_NAMED_FAILURES = 3


class OutputFile(Value, frozen=True, kw_only=True):
    """What a runner has found in the file of one of a job's outputs."""

    text: str = ""
    secret: str | None = None
    """The name of a secret in it, because of which its text stays on the host."""
    problem: str | None = None
    """Why the runner could not read or send it, in words that follow the output's name."""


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
    outputs: Mapping[str, OutputFile] | None = None
    """The files that the command has written; ``None`` if the runner has not looked for any."""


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
        began = progress.turn_at or run.attempt.started_at
        result = replace(result, finished_at=began + round(report.duration_ms))
    accepted = progress.exit_codes or report.success_codes or (0,)
    if report.stopped == "cancel":
        error = "replaced by the next run" if progress.replaced else "stopped on request"
        return replace(result, error_kind=ErrorKind.CANCELLED, error=error)
    if report.stopped == "timeout":
        retry = run.job is not None and run.job.spec.retry.retries_command_timeout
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
            return not_started_result(report.error)
    error = f"the outcome is unknown: {report.error or 'the runner lost track of the command'}"
    return replace(result, error_kind=ErrorKind.RUNNER_LOST, error=error)


def combine_results(results: Mapping[str, WorkerResult], not_reached: int) -> WorkerResult:
    """Return the result of a run on all runners, from those of the hosts that it has reached."""
    failed = {name: result for name, result in results.items() if result.error_kind is not None}
    numbers = combine_readings(result.details for result in results.values())
    if not failed:
        return WorkerResult(details=numbers)
    worst = max(failed.values(), key=_rank_failure)
    named = "; ".join(f"{k}: {v.error}" for k, v in list(failed.items())[:_NAMED_FAILURES])
    error = f"failed on {len(failed)} of {len(results) + not_reached} runners ({named})"
    if not_reached:
        error += f", and did not go on to {not_reached} more"
    started = any(result.started for result in results.values())
    retry = worst.retry
    if any(
        result.error_kind is ErrorKind.TIMEOUT and result.retry is False
        for result in failed.values()
    ):
        retry = False  # A lost host's retry would otherwise repeat the one that timed out.
    return WorkerResult(
        error_kind=worst.error_kind,
        error=error,
        retry=retry,
        started=started,
        details=numbers,
    )


def _rank_failure(result: WorkerResult) -> int:
    """Rank a host's failure. A retry repeats each, so one that may have done its work comes first.

    A timeout that the job retries comes after the others, so that these must be retried too.
    """
    if result.error_kind is ErrorKind.TIMEOUT:
        return -1 if result.retry else 1
    ranks = {ErrorKind.EXPECT: 3, ErrorKind.RUNNER_LOST: 2, ErrorKind.CANCELLED: -2}
    return ranks.get(result.error_kind or ErrorKind.EXIT, 0)


def not_started_result(error: str) -> WorkerResult:
    """Return the failure of a command that certainly had no effect."""
    return WorkerResult(error_kind=ErrorKind.NOT_STARTED, error=error, started=False)
