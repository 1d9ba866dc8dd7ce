"""The store contract for the output of executions, and for deferred attempts.

A deferred attempt continues outside Tocsin, until its worker reports the result.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol, TypeAlias

from tocsin.domain.deferred.attempts import DeferredAttempt, DeferredRun, Phase
from tocsin.domain.executions.model import Attempt, Execution
from tocsin.domain.executions.output import OutputChunk
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.runners.model import Runner
from tocsin.domain.targets.description import AttemptDescription

RunTransition: TypeAlias = Callable[[DeferredRun], DeferredRun]


@dataclass(frozen=True, kw_only=True, slots=True)
class RunUpdate:
    """A deferred attempt with its execution and job, as stored after a state change."""

    run: DeferredRun
    changed: Sequence[Execution]
    """The attempt's execution if its state changed; otherwise empty."""


@dataclass(frozen=True, kw_only=True, slots=True)
class UpcomingAttempt:
    """An attempt to run a job that is expected to start soon, unless it is cancelled first."""

    execution_id: str
    number: int
    job: Job
    due_at: Millis


class RunRequest(NamedTuple):
    """A runner's request for one attempt of a command; ``key_hash`` identifies the runner."""

    key_hash: str
    execution_id: str
    number: int
    claim: str


RunAnswers: TypeAlias = Mapping[RunRequest, tuple[DeferredRun, Runner]]
"""By request, the run as stored, which may belong to another runner, and the runner that asked."""


@dataclass(frozen=True, kw_only=True, slots=True)
class HandOverResult:
    """The outcome of storing deferred attempts."""

    executions: Sequence[Execution | None]
    """The execution of each attempt; ``None`` if the attempt was rejected."""
    answers: RunAnswers = field(default_factory=dict)
    """The answers to the requests for those attempts that were assigned to a runner."""


class DeferredStore(Protocol):
    """Storage for attempts that continue outside Tocsin, and for their output."""

    async def defer_attempts(
        self,
        incarnation: str,
        attempts: Sequence[tuple[DeferredAttempt, int]],
        requests: Sequence[RunRequest] = (),
    ) -> HandOverResult:
        """Store attempts that will continue outside Tocsin, each with the job version it uses.

        The execution of each attempt stays claimed, but has no owner node any more. An attempt is
        rejected if the node does not own the execution, or if this is not its next attempt. An
        execution that a later change of the job rules out is cancelled instead. The call can safely
        be repeated with the same attempts.

        To save a commit, this also does the work of ``assign_runs`` for ``requests``.
        Requests that get no answer, as on a follower of a replicated store, need ``assign_runs``.
        """

    async def record_response(
        self,
        execution_id: str,
        call: Attempt,
        *,
        written: bool,
        retry_after: Millis | None,
        now: Millis,
    ) -> Sequence[Execution]:
        """Store the target's response to a deferred attempt; return any changed execution."""

    async def get_run(self, execution_id: str, number: int) -> DeferredRun | None:
        """Return a deferred attempt, open or ended, with its execution and job."""

    async def list_runs(
        self, namespace: str, phase: Phase, *, worker: str | None = None, limit: int = 1_000
    ) -> Sequence[DeferredRun]:
        """Return the deferred attempts in a phase, oldest first, optionally for one worker."""

    async def update_run(
        self, execution_id: str, number: int, decide: RunTransition, *, now: Millis
    ) -> RunUpdate | None:
        """Lock a deferred attempt, and store the state, output and alerts that ``decide`` gives.

        If the execution ends, updates counts and job health. Returns ``None`` for an unknown
        attempt.
        """

    async def assign_runs(
        self, requests: Sequence[RunRequest], *, now: Millis
    ) -> tuple[RunAnswers, Sequence[Execution]]:
        """Answer runners' requests for commands; each goes to the first runner that may run it.

        Returns the answers, and the executions that were cancelled or skipped instead. A request
        gets no answer if its key is unknown, or if its namespace has no such attempt.
        """

    async def upcoming_attempts(
        self, lane: int, *, after: Millis, until: Millis, limit: int
    ) -> Sequence[UpcomingAttempt]:
        """Return the attempts due in a period for one lane (group of targets), earliest first."""

    async def check_run_timeouts(
        self, *, now: Millis, limit: int, script_advice: str = ""
    ) -> Sequence[RunUpdate]:
        """Check up to ``limit`` deferred attempts for expired timeouts, and store the results.

        After Tocsin itself was down, does nothing until that outage has been recorded.
        ``script_advice`` ends the error of a script that no runner on the server has taken.
        """

    async def describe_executions(
        self, executions: Sequence[Execution], *, with_output: bool = False
    ) -> Mapping[str, AttemptDescription]:
        """Describe the open or last attempt of each execution that has one, by execution id.

        A worker's output is read only ``with_output``.
        """

    async def read_output(
        self, execution_id: str, *, offset: int, limit: int
    ) -> Sequence[OutputChunk]:
        """Return up to ``limit`` chunks of an execution's output, starting at byte ``offset``."""

    async def delete_run_history(self, *, before: Millis, limit: int) -> int:
        """Delete the output and deferred attempts that older releases have left behind.

        Covers executions fired before ``before``. Deletes up to ``limit`` rows; returns the count.
        """
