"""Deferred attempts: attempts that an external worker completes and reports later.

Each transition is a pure function from one ``DeferredRun`` to the next, and is safe to repeat.
"""

from collections.abc import Mapping, Sequence
from enum import StrEnum
from typing import Any

from msgspec import field
from msgspec.structs import replace

from tocsin.domain.alerts.incident import AlertType, SubjectKind
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.deferred.settings import Deferral, OnSilence
from tocsin.domain.executions.after_attempt import cancellation_reason, settle_attempt
from tocsin.domain.executions.declared_outputs import DeclaredOutputs, declare_outputs
from tocsin.domain.executions.keywords import Keywords, KeywordSearch
from tocsin.domain.executions.model import (
    FAILED_CHECKS,
    Attempt,
    ErrorKind,
    Execution,
    Reason,
    ResponseExcerpt,
    State,
    Timings,
    TriggerKind,
    close_execution,
)
from tocsin.domain.executions.output import NewOutput
from tocsin.domain.executions.typed_masks import mask_attempt
from tocsin.domain.executions.unknown_outcomes import GATEWAY_ERRORS, is_late_refusal
from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.jobs.defaults import extend_wait_for_host
from tocsin.domain.jobs.model import Job
from tocsin.domain.numbers.rules import NumberRules
from tocsin.domain.numbers.scanner import Scan
from tocsin.domain.value import Value
from tocsin.domain.wording.phrases import list_names

ACCEPTED = 202

REVIEW_INTERVAL: Millis = MINUTE
"""How often a running attempt is checked against its job's maximum duration."""

RESPONSE_GRACE: Millis = 15 * SECOND
"""The extra time after a call's timeout in which the node may still store the response."""

_NO_RESPONSE = frozenset({None, *GATEWAY_ERRORS})
"""The statuses that leave a call's outcome unknown: no response, or a gateway error."""


class Phase(StrEnum):
    """The progress of a deferred attempt."""

    WAITING = "waiting"
    """No worker has accepted the attempt yet."""
    CALLING = "calling"
    """The HTTP request is in progress."""
    RUNNING = "running"
    ENDED = "ended"


class DeferredAttempt(Value, frozen=True, kw_only=True):
    """The stored state of an attempt that an external worker is completing."""

    execution_id: str
    number: int
    namespace: str
    job_id: str
    deferral: Deferral
    """Its timeouts, which a later edit of the job does not change."""
    phase: Phase
    node: str
    """The name of the node that passed the attempt to its worker."""
    worker: str | None = None
    token_hash: str | None = None
    secrets: tuple[str, ...] = ()
    """The names of the secrets that the worker received."""
    encrypted_tokens: str = ""
    """The tokens of the job's credential that the worker received, for masking its reports."""
    started_at: Millis
    start_by: Millis
    """The deadline for leaving the phase ``waiting`` or ``calling``."""
    review_at: Millis
    excused_until: Millis = 0
    """No timeout applies before this instant, because Tocsin could not receive reports."""
    heartbeat_at: Millis | None = None
    silent: bool = False
    overran: bool = False
    """Whether an alert was raised for a missing heartbeat (``silent``) or for running too long."""
    silence_message: str = ""
    reported: bool = False
    """Whether the worker's result has arrived."""
    http_status: int | None = None
    response: ResponseExcerpt | None = None
    timings: Timings | None = None
    output_offset: int = 0
    """The number of output bytes that the worker has sent or skipped."""
    buffered_output: str = field(default="", name="held_output")
    """Encrypted trailing output that is buffered, as it may be part of a character or a secret."""
    keywords: Keywords | None = None
    """The job's keywords when the work began."""
    searches: dict[str, KeywordSearch] = field(default_factory=dict)
    """What they have matched in the output; see ``output_keywords``."""
    number_rules: NumberRules | None = None
    scans: dict[str, Scan] = field(default_factory=dict)
    """The job's ``expect`` and ``usual`` when the work began, and the numbers found so far."""
    outputs: DeclaredOutputs | None = field(default=None, name="output_scan")
    """The job's ``outputs`` when the work began."""
    moved: str = ""
    """Why a failure handler runs on any of its hosts, instead of that of the failed run."""
    turn_at: Millis = 0
    """When a host of a rolling run last got its turn; 0 until that run has begun."""
    target_hash: str = ""
    """Identifies the target with which a rolling run has begun."""
    work_hash: str = ""
    """Identifies the command with which a run on all runners has begun."""
    typed: tuple[str, ...] = ()
    """The typed credentials that its runners have got. An edit of the job must not unmask them."""
    drained: tuple[str, ...] = ()
    """The runners that a run on all runners has left out, because they were drained."""
    details: dict[str, Any] = field(default_factory=dict)
    """Details that are shown to users, and copied to the attempt's final record."""
    state: dict[str, Any] = field(default_factory=dict)
    """State that only the target kind interprets, such as the progress of each runner."""

    @property
    def is_rolling(self) -> bool:
        """Whether it has begun as a rolling run, whose hosts take turns."""
        return bool(self.target_hash)

    @property
    def deadline_at(self) -> Millis | None:
        """When the attempt times out, if it has started and has a deadline."""
        deadline = self.deferral.deadline
        if deadline is None or self.phase is Phase.WAITING:
            return None
        return self.started_at + deadline


class WorkerResult(Value, frozen=True, kw_only=True):
    """The outcome of a deferred attempt; a success unless ``error_kind`` is set."""

    error_kind: ErrorKind | None = None
    error: str | None = None
    details: dict[str, Any] | None = None
    retry: bool | None = None
    """Whether a failure may be retried; by default the target decides."""
    started: bool = True
    """False if the attempt certainly had no effect, so that an at-most-once job may retry."""
    finished_at: Millis | None = None
    """When the work ended, if the report was delayed."""
    retry_after: Millis | None = None


class DeferredRun(Value, frozen=True, kw_only=True):
    """An attempt that an external worker completes, together with its execution and its job."""

    attempt: DeferredAttempt
    execution: Execution
    job: Job | None
    """``None`` if the job was purged or is unreadable."""
    signals: tuple[Signal, ...] = ()
    output: tuple[NewOutput, ...] = ()
    """The alerts (``signals``) and output of the last state change, for the store to write."""

    @property
    def should_stop(self) -> bool:
        """Whether the worker should stop, because the attempt was cancelled or is over."""
        if self.execution.reason is Reason.RESTORED:  # Its payment must not be killed halfway.
            return False
        return self.attempt.phase is Phase.ENDED or self.execution.cancelling


def new_attempt(
    execution: Execution, job: Job, *, node: str, token_hash: str | None, now: Millis
) -> DeferredAttempt:
    """Build the next attempt of an execution whose work an external worker will complete."""
    target = job.spec.target
    deferral = target.deferral
    assert deferral is not None  # noqa: S101  # the caller has checked
    pickup = deferral.pickup_timeout
    if pickup is not None and execution.trigger is TriggerKind.SCHEDULE:
        pickup = extend_wait_for_host(job.spec, pickup, execution.fire_time, now)
        deferral = replace(deferral, pickup_timeout=pickup)
    return DeferredAttempt(
        execution_id=execution.id,
        number=len(execution.attempts) + 1,
        namespace=execution.namespace,
        job_id=job.id,
        deferral=deferral,
        phase=Phase.CALLING if pickup is None else Phase.WAITING,
        node=node,
        token_hash=token_hash,
        keywords=target.result_keywords,
        number_rules=job.spec.number_rules,
        outputs=declare_outputs(job.spec.outputs),
        secrets=tuple(dict.fromkeys(name for _, name in target.secret_refs())),
        started_at=now,
        start_by=now + ((target.time_limit or 0) + RESPONSE_GRACE if pickup is None else pickup),
        review_at=now + REVIEW_INTERVAL,
    )


def update_attempt(run: DeferredRun, **changes: Any) -> DeferredRun:
    """Return a copy of the run with the given fields of its attempt changed."""
    return replace(run, attempt=replace(run.attempt, **changes))


def assign_worker(run: DeferredRun, worker: str, now: Millis) -> DeferredRun:
    """Assign a waiting attempt to a worker; any other attempt is left unchanged."""
    if run.attempt.phase is not Phase.WAITING:
        return run
    return update_attempt(
        run, phase=Phase.RUNNING, worker=worker, started_at=now, heartbeat_at=now, silent=False
    )


def heartbeat(
    run: DeferredRun, now: Millis, details: Mapping[str, Any] | None = None
) -> DeferredRun:
    """Record that the worker is alive, and add the ``details`` that it reported to the attempt."""
    attempt = run.attempt
    if attempt.phase in {Phase.WAITING, Phase.ENDED}:
        return run
    merged = {**attempt.details, **(details or {})}
    return update_attempt(run, phase=Phase.RUNNING, heartbeat_at=now, silent=False, details=merged)


def record_response(
    run: DeferredRun, call: Attempt, *, written: bool, retry_after: Millis | None, now: Millis
) -> DeferredRun:
    """Record the target's HTTP response: 202 keeps the attempt open, any other status ends it."""
    attempt = run.attempt
    if attempt.phase is Phase.ENDED:
        return run
    call = mask_attempt(call, run.job.spec.target, run.execution.context) if run.job else call
    status = call.http_status
    run = update_attempt(run, http_status=status, response=call.response, timings=call.timings)
    is_unanswered = status in _NO_RESPONSE or is_late_refusal(call, retry_after)
    unknown = written and call.error_kind is not None and is_unanswered
    if status == ACCEPTED:
        return heartbeat(run, now)
    if unknown and (attempt.phase is Phase.RUNNING or waits_for_lost_worker(attempt)):
        return update_attempt(run, phase=Phase.RUNNING)
    result = WorkerResult(
        error_kind=call.error_kind,
        error=call.error,
        details=call.details,
        retry=True if call.error_kind is ErrorKind.LOST else None,
        started=written,
        retry_after=retry_after,
    )
    return end_attempt(run, result, now)


def finish(run: DeferredRun, result: WorkerResult, now: Millis) -> DeferredRun:
    """Apply the result that the worker reported. Repeated results are ignored."""
    if run.attempt.reported:
        return run
    run = update_attempt(run, reported=True)
    if run.attempt.phase is Phase.ENDED:
        return _record_late_result(run, result, now)
    if result.error_kind is ErrorKind.CANCELLED and not run.execution.cancelling:
        error = result.error or "the worker cancelled it without being asked"
        result = replace(result, error_kind=ErrorKind.EXCEPTION, error=error, retry=False)
    return end_attempt(run, result, now)


def cancel(run: DeferredRun, reason: Reason, now: Millis, *, force: bool = False) -> DeferredRun:
    """Ask the worker to stop. The execution ends at once with ``force``, or if it has no worker."""
    run = replace(run, execution=replace(run.execution, reason=run.execution.reason or reason))
    if run.attempt.phase is Phase.WAITING:
        error = "cancelled before it started"
    elif force:
        error = "cancelled without confirmation; the work may still be running"
    else:
        return run
    return end_attempt(run, WorkerResult(error_kind=ErrorKind.CANCELLED, error=error), now)


def skip(run: DeferredRun, reason: Reason, now: Millis) -> DeferredRun:
    """End an execution that no worker has started as skipped, without an attempt."""
    skipped = close_execution(run.execution, State.SKIPPED, reason, now)
    return replace(update_attempt(run, phase=Phase.ENDED), execution=skipped)


def mark_worker_missing(run: DeferredRun, message: str, now: Millis) -> DeferredRun:
    """Keep the attempt open although its worker is missing, and raise an alert once."""
    attempt = run.attempt
    if attempt.silent or attempt.phase is Phase.ENDED:
        return run
    run = update_attempt(run, silent=True, silence_message=message)
    return replace(run, signals=(*run.signals, missing_worker_signal(run.attempt, now)))


def missing_worker_signal(attempt: DeferredAttempt, now: Millis) -> Signal:
    """Build the alert for an attempt whose worker is missing or has stopped sending heartbeats."""
    trouble = AlertType.MISSED if attempt.phase is Phase.WAITING else AlertType.STALE
    return Signal(
        kind=SubjectKind.JOB,
        id=attempt.job_id,
        sign=SignalKind.DOWN,
        at=now,
        trouble=trouble,
        since=attempt.heartbeat_at or attempt.started_at,
        error=attempt.silence_message,
        execution_id=attempt.execution_id,
        cause=trouble.value,
    )


def waits_for_lost_worker(attempt: DeferredAttempt) -> bool:
    """Whether the attempt stays open, instead of failing, if its worker stops reporting."""
    return attempt.deferral.on_silence is OnSilence.WAIT


def end_attempt(run: DeferredRun, result: WorkerResult, now: Millis) -> DeferredRun:
    """End an open attempt, and finish its execution or schedule a retry."""
    execution, job = run.execution, run.job
    ended = _ended_attempt(run.attempt, result, now)
    attempts = (*execution.attempts, ended)
    if ended.error_kind is None:
        after = close_execution(execution, State.SUCCEEDED, None, now, attempts=attempts)
    elif execution.cancelling:
        after = close_execution(
            execution, State.CANCELLED, execution.reason, now, attempts=attempts
        )
    elif job is None:
        after = close_execution(execution, State.FAILED, None, now, attempts=attempts)
    else:
        after = settle_attempt(
            execution,
            ended,
            job.spec,
            now=now,
            request_written=result.started,
            retry_after=result.retry_after,
            retryable=result.retry,
        )
        if after.live and (reason := cancellation_reason(after, job)) is not None:
            after = close_execution(after, State.CANCELLED, reason, now)
    return replace(update_attempt(run, phase=Phase.ENDED), execution=after)


def attempt_so_far(attempt: DeferredAttempt) -> Attempt:
    """Return the record of an open attempt, which has no result yet."""
    return _ended_attempt(attempt, WorkerResult(), attempt.started_at)


def describe_drained(names: Sequence[str]) -> str:
    """Say which matching hosts a run on all runners leaves out."""
    which = "runner" if len(names) == 1 else "runners"
    return f"leaves out the drained {which} {list_names(names[:10], len(names[10:]))}"


def _ended_attempt(attempt: DeferredAttempt, result: WorkerResult, now: Millis) -> Attempt:
    details = {**attempt.details, **(result.details or {})}
    if attempt.worker is not None:
        details.setdefault("worker", attempt.worker)
    if attempt.moved:
        details.setdefault("warning", attempt.moved)
    if attempt.drained:
        details.setdefault("warning", f"this run {describe_drained(attempt.drained)}")
    return Attempt(
        number=attempt.number,
        started_at=attempt.started_at,
        duration_ms=float(max(0, min(result.finished_at or now, now) - attempt.started_at)),
        http_status=attempt.http_status,
        error_kind=result.error_kind,
        error=result.error,
        node=attempt.node,
        timings=attempt.timings,
        response=attempt.response,
        details=details or None,
        work_hash=attempt.work_hash,
        # An HTTP request has no worker, and counts as started even if it could not be sent.
        started=attempt.phase is not Phase.WAITING and (attempt.worker is None or result.started),
    )


def _record_late_result(run: DeferredRun, result: WorkerResult, now: Millis) -> DeferredRun:
    """Record a result that arrived after the attempt ended. Work done cancels a pending retry."""
    execution, number = run.execution, run.attempt.number
    if number > len(execution.attempts):
        return run
    attempts = list(execution.attempts)
    ended = attempts[number - 1]
    if result.error_kind in {None, *FAILED_CHECKS} and execution.state is State.PENDING:
        state = State.SUCCEEDED if result.error_kind is None else State.FAILED
        attempts[number - 1] = _ended_attempt(run.attempt, result, now)
        after = close_execution(execution, state, None, now, attempts=tuple(attempts))
        return replace(run, execution=after)
    late = {**(result.details or {}), "status": _result_status(result), "error": result.error}
    attempts[number - 1] = replace(ended, details={**(ended.details or {}), "late_result": late})
    return replace(run, execution=replace(execution, attempts=tuple(attempts)))


def _result_status(result: WorkerResult) -> str:
    if result.error_kind is None:
        return State.SUCCEEDED.value
    return (State.CANCELLED if result.error_kind is ErrorKind.CANCELLED else State.FAILED).value
