"""How far each runner has come with its share of a command attempt."""

from collections.abc import Mapping
from typing import Any

from msgspec import convert

from tocsin.domain.deferred.attempts import DeferredRun, WorkerResult
from tocsin.domain.executions.model import ErrorKind, Reason
from tocsin.domain.instant import Millis, format_instant
from tocsin.domain.value import Value


class RunnerProgress(Value, frozen=True, kw_only=True, omit_defaults=True):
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
    turn: int = 0
    """Its place in a rolling run, from 1; 0 in any other run."""
    turn_at: Millis = 0
    """When its turn came, and later when it took the command; 0 until then."""
    not_reached: bool = False
    """Whether a rolling run has stopped before it, for the reason ``skipped`` or a failure."""
    skipped: Reason | None = None
    result: WorkerResult | None = None

    @property
    def running(self) -> bool:
        """Whether the runner has taken the command and has not reported a result."""
        return self.claim is not None and self.result is None

    @property
    def waiting(self) -> bool:
        """Whether the runner has yet to take the command."""
        return self.claim is None and self.result is None

    @property
    def is_due(self) -> bool:
        """Whether the runner is expected to take the command now."""
        return self.waiting and not self.awaits_turn

    @property
    def awaits_turn(self) -> bool:
        """Whether other hosts of a rolling run have to finish first."""
        return self.waiting and self.turn > 0 and not self.turn_at

    @property
    def has_failed(self) -> bool:
        """Whether its share has ended with an error."""
        return self.result is not None and self.result.error_kind is not None


def progress_by_runner(run: DeferredRun) -> dict[str, RunnerProgress]:
    """Return each runner's progress by runner name; empty until the attempt knows its runners."""
    return convert(run.attempt.state, dict[str, RunnerProgress])


def runner_progress(run: DeferredRun, name: str) -> RunnerProgress | None:
    """Return the progress of one runner, if it has a part in the attempt."""
    return convert(run.attempt.state[name], RunnerProgress) if name in run.attempt.state else None


def host_json(progress: RunnerProgress) -> dict[str, Any]:
    """Return the details of an attempt that name a runner's machine."""
    return {"host": progress.host} if progress.host else {}


def share_json(progress: RunnerProgress) -> dict[str, Any]:
    """Return what users see of one runner's share of a run on all runners."""
    return host_json(progress) | _status_json(progress) | _turn_json(progress)


def has_started(share: Mapping[str, Any]) -> bool:
    """Whether a share of an ended attempt, as ``share_json`` gives it, has begun its command."""
    is_ended = share.get("status") in {"succeeded", "failed", "cancelled"}
    return is_ended and share.get("started") is not False


def _status_json(progress: RunnerProgress) -> dict[str, Any]:
    result = progress.result
    if result is None:
        waiting = "pending" if progress.awaits_turn else "queued" if progress.queued else "waiting"
        return {"status": "running" if progress.running else waiting}
    if progress.not_reached:  # Unlike a skipped host, it still lacks the work.
        return {"status": "not_reached"}
    if progress.skipped:
        return {"status": "skipped", "reason": progress.skipped.value}
    if result.error_kind is None:
        return {"status": "succeeded", **(result.details or {})}
    status = "cancelled" if result.error_kind is ErrorKind.CANCELLED else "failed"
    unstarted = {} if result.started else {"started": False}
    return {"status": status, **(result.details or {}), "error": result.error, **unstarted}


def _turn_json(progress: RunnerProgress) -> dict[str, Any]:
    found: dict[str, Any] = {"turn": progress.turn} if progress.turn else {}
    if progress.turn and progress.claim is not None:
        found["started_at"] = format_instant(progress.turn_at)
        if progress.result and progress.result.finished_at is not None:
            found["duration_ms"] = progress.result.finished_at - progress.turn_at
    return found
