"""Starting calls to job targets and handling their results."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Iterator
from functools import partial
from itertools import islice

import structlog

from tocsin.cluster.bus import Bus, CallsStarted
from tocsin.domain.claims.claiming_ahead import blocks_next_run_soon
from tocsin.domain.executions.after_attempt import rescue_execution, settle_attempt
from tocsin.domain.executions.model import (
    Attempt,
    ErrorKind,
    Execution,
    Reason,
    State,
    close_execution,
)
from tocsin.domain.instant import Millis
from tocsin.engine.buffer import BufferedClaim, ClaimStage
from tocsin.engine.caller_port import Caller, CallHandle, CallResult, NotStarted, WaitForSecrets
from tocsin.engine.clock import Clock
from tocsin.engine.lanes import LaneScheduler
from tocsin.engine.lease import Lease
from tocsin.engine.result_queue import ResultQueue
from tocsin.store.port import Claim

log = structlog.stdlib.get_logger("tocsin.engine")


START_BATCH = 64
"""Calls started per batch: 1 to 5 ms of work, depending on TLS and the machine."""

MAX_BATCH_SECONDS = 0.02
"""Seconds after which a batch stops building or starting calls; one call can take milliseconds."""

BATCH_SECONDS = 0.002
"""Seconds after which a batch ends if at least ``START_BATCH`` calls are already running.

Calls that start together get their responses together. Larger batches would lengthen each turn of
the event loop. A TLS handshake takes several turns, so a job outside the burst could then be a
second late.
"""

# Reading a member from its enum class is slow, so the code for every fire uses these aliases.
_CALLING = ClaimStage.CALLING
_RECORDING = ClaimStage.RECORDING


class CallRunner:
    """Starts calls to job targets within the concurrency limits, and records their outcomes."""

    def __init__(
        self,
        *,
        caller: Caller,
        results: ResultQueue,
        lanes: LaneScheduler,
        lease: Lease,
        clock: Clock,
        bus: Bus,
        node_name: str,
        on_free: Callable[[], None],
        after_response: Callable[[], None],
        hand_over: Callable[[Claim], Awaitable[None]] | None,
        forget: Callable[[Iterable[str]], None],
        wait_for_secrets: WaitForSecrets | None,
    ) -> None:
        """Set up the runner; ``on_free`` is invoked whenever a call frees its concurrency slot.

        ``after_response`` is invoked once a response has been handled, and may start other calls.
        ``hand_over`` starts a deferred run, after which ``forget`` removes its claim from the
        buffer.
        """
        self._caller = caller
        self._results = results
        self._lanes = lanes
        self._lease = lease
        self._clock = clock
        self._bus = bus
        self._node_name = node_name
        self._on_free = on_free
        self._after_response = after_response
        self.in_progress: dict[BufferedClaim, asyncio.Task[None] | CallHandle] = {}
        """Running calls, oldest first, including tasks that have not started."""
        self._idle: asyncio.Future[None] | None = None
        self._hand_over = hand_over
        self._forget = forget
        self._wait_for_secrets = wait_for_secrets
        self._waiting_for_secrets: dict[BufferedClaim, asyncio.Future[None]] = {}
        """Due claims that wait for their secrets."""

    def start_batch(self, now: Millis) -> bool:
        """Start a batch of calls; return whether more may start."""
        claims = islice(self._lanes.take_startable(), START_BATCH)
        return self.start(self._limit_duration(claims), now)

    def _limit_duration(self, claims: Iterator[BufferedClaim]) -> Iterator[BufferedClaim]:
        is_busy, monotonic = self._lanes.in_flight >= START_BATCH, self._clock.monotonic
        began = monotonic()
        for count, buffered in enumerate(claims, 1):
            yield buffered
            limit = BATCH_SECONDS if is_busy and not count % 16 else MAX_BATCH_SECONDS
            if monotonic() - began > limit:
                return

    def start(self, claims: Iterable[BufferedClaim], now: Millis) -> bool:
        """Start a call for each claim; return ``False`` if the node's lease may have expired."""
        since = self._clock.monotonic()
        started: list[Execution] = []
        may_continue = True
        for buffered in claims:
            buffered.since, buffered.started_at = since, now
            prepared, buffered.prepared = buffered.prepared, None
            try:
                call = self._caller.begin(
                    buffered.claim, partial(self._on_response, buffered), prepared
                )
            except NotStarted:
                self._lanes.release_slot(buffered)
                self._requeue_claim(buffered)
                may_continue = False
                break
            except Exception as error:  # noqa: BLE001
                # A bug fails only this run. The error is logged, and the other calls go on.
                buffered.stage = ClaimStage.CALLING
                self._on_result(buffered, error)
                continue
            if call is None:
                buffered.stage = ClaimStage.STARTING
                self.in_progress[buffered] = asyncio.create_task(self._call_in_task(buffered))
            else:
                buffered.stage = _CALLING
                self.in_progress[buffered] = call
                started.append(buffered.claim.execution)
        if started:
            self._bus.publish(CallsStarted(executions=started))
        return may_continue

    async def _call_in_task(self, buffered: BufferedClaim) -> None:
        """Run a call in an asyncio task, for targets that ``Caller.begin`` cannot start."""
        claim = buffered.claim
        if buffered.stage is not ClaimStage.STARTING:
            # The run was cancelled between the creation of this task and its start.
            self._release_slot(buffered)
            self._on_free()
            return
        if not self._lease.is_valid:
            # The lease was valid when this call got its slot, but has run out since, because the
            # event loop was blocked or the process was suspended. No call may start without a
            # lease.
            self._release_slot(buffered)
            self._requeue_claim(buffered)
            return
        if self._hold_for_secrets(buffered):
            return
        buffered.stage = ClaimStage.CALLING
        buffered.since = self._clock.monotonic()
        buffered.started_at = self._clock.now()
        self._bus.publish(CallsStarted(executions=(claim.execution,)))
        try:
            if self._hand_over is not None and claim.job.spec.target.deferral is not None:
                await self._hand_over(claim)
                self._release_deferred_call(buffered)
                return
            result: CallResult | Exception = await self._caller.call(claim)
        except NotStarted:
            self._release_slot(buffered)
            if buffered.stage is ClaimStage.CALLING:
                self._requeue_claim(buffered)
        except asyncio.CancelledError:
            self._finish_call(buffered, self._build_cancelled_execution(buffered))
        except Exception as error:  # noqa: BLE001
            # A bug fails only this run. The error is logged, and the other calls go on.
            self._on_result(buffered, error)
        else:
            self._on_response(buffered, result)

    def _hold_for_secrets(self, buffered: BufferedClaim) -> bool:
        """Set a claim aside while its secrets are read, so that it uses no slot and no attempt."""
        if self._wait_for_secrets is None or buffered.waited:
            return False
        reading = self._wait_for_secrets(buffered.claim)
        if reading is None:
            return False
        self._release_slot(buffered)
        buffered.stage, buffered.waited = ClaimStage.READY, True
        self._waiting_for_secrets[buffered] = asyncio.ensure_future(reading)
        self._waiting_for_secrets[buffered].add_done_callback(
            lambda _: self._resume_waiting_claim(buffered)
        )
        self._on_free()
        return True

    def _resume_waiting_claim(self, buffered: BufferedClaim) -> None:
        if (
            self._waiting_for_secrets.pop(buffered, None) is not None
            and buffered.stage is ClaimStage.READY
        ):
            self._requeue_claim(buffered)
            self._on_free()

    def _drop_waiting_claims(self) -> None:
        while self._waiting_for_secrets:
            self._waiting_for_secrets.popitem()[1].cancel()

    def _on_response(self, buffered: BufferedClaim, result: CallResult | Exception) -> None:
        self._on_result(buffered, result)
        self._after_response()

    def _on_result(self, buffered: BufferedClaim, result: CallResult | Exception) -> None:
        """Record a call's result and release its concurrency slot, even after an error."""
        try:
            outcome = (
                self._fail_after_internal_error(buffered, result)
                if isinstance(result, Exception)
                else settle_attempt(
                    buffered.claim.execution,
                    result.attempt,
                    buffered.claim.job.spec,
                    now=self._clock.now(),
                    request_written=result.request_written,
                    retry_after=result.retry_after,
                )
            )
        except Exception as error:  # noqa: BLE001
            # A bug fails only this run. The error is logged, and the other calls go on.
            outcome = self._fail_after_internal_error(buffered, error)
        self._finish_call(buffered, outcome)

    def _fail_after_internal_error(self, buffered: BufferedClaim, error: Exception) -> Execution:
        execution = buffered.claim.execution
        log.error("call.broken", execution_id=execution.id, job=execution.job_name, exc_info=error)
        attempt = self._build_failed_attempt(
            buffered, ErrorKind.PROTOCOL, "the call could not be made; see the log"
        )
        attempts = (*execution.attempts, attempt)
        return close_execution(execution, State.FAILED, None, self._clock.now(), attempts=attempts)

    def _finish_call(self, buffered: BufferedClaim, outcome: Execution) -> None:
        self._release_slot(buffered)
        self._on_free()
        # If the claim has left the buffer meanwhile, as when the lease was lost, another node
        # decides its outcome, and this result is discarded.
        if buffered.stage is _CALLING:
            self._submit_result(buffered, outcome)

    def _release_deferred_call(self, buffered: BufferedClaim) -> None:
        self._release_slot(buffered)
        self._on_free()
        if buffered.stage is _CALLING:
            self._forget([buffered.claim.execution.id])

    def _requeue_claim(self, buffered: BufferedClaim) -> None:
        """Put an unsent call back in the queue, to start when the node has a slot and a lease."""
        buffered.stage = ClaimStage.READY
        self._lanes.add(buffered.lane, (buffered,))

    def _release_slot(self, buffered: BufferedClaim) -> None:
        self.in_progress.pop(buffered, None)
        self._lanes.release_slot(buffered)
        if self._idle is not None and not self.in_progress:
            self._idle.set_result(None)
            self._idle = None

    def _submit_result(self, buffered: BufferedClaim, outcome: Execution) -> None:
        buffered.stage = _RECORDING
        is_blocking = blocks_next_run_soon(outcome, buffered.claim.job.spec)
        self._results.put(outcome, is_blocking=is_blocking)

    def _build_cancelled_execution(self, buffered: BufferedClaim) -> Execution:
        """Return the execution marked as cancelled, with an attempt for its aborted call."""
        attempt = self._build_failed_attempt(buffered, ErrorKind.CANCELLED, "the call was aborted")
        execution = buffered.claim.execution
        return close_execution(
            execution,
            State.CANCELLED,
            Reason.REQUESTED,
            self._clock.now(),
            attempts=(*execution.attempts, attempt),
        )

    def _build_failed_attempt(
        self, buffered: BufferedClaim, kind: ErrorKind, message: str
    ) -> Attempt:
        return Attempt(
            number=len(buffered.claim.execution.attempts) + 1,
            started_at=buffered.started_at,
            duration_ms=round((self._clock.monotonic() - buffered.since) * 1_000, 3),
            error_kind=kind,
            error=message,
            node=self._node_name,
        )

    def abort(self, buffered: BufferedClaim) -> None:
        """Abort a running call, so that it ends as cancelled. Does nothing for a deferred run."""
        call = self.in_progress.get(buffered)
        if buffered.claim.job.spec.target.deferral is not None:
            # A deferred run is not aborted here. Its worker learns of the cancellation from the
            # response to its next heartbeat.
            return
        if isinstance(call, asyncio.Task):
            # The task handles its cancellation: it frees the slot and records the result.
            call.cancel()
        elif call is not None:
            call.abort()
            self._finish_call(buffered, self._build_cancelled_execution(buffered))

    def abort_all(self) -> None:
        """Abort all running calls immediately, without recording results."""
        self._drop_waiting_claims()
        for buffered, call in tuple(self.in_progress.items()):
            if isinstance(call, asyncio.Task):
                # A task cancelled before it starts would leak its slot, so let it exit by itself.
                if buffered.stage is ClaimStage.CALLING:
                    call.cancel()
            else:
                call.abort()
                self._release_slot(buffered)
            buffered.stage = ClaimStage.GONE

    async def finish_calls(self, grace: Millis) -> None:
        """Wait up to ``grace`` ms for running calls, then abort the rest."""
        self._drop_waiting_claims()
        await self._wait_until_idle(grace / 1_000)
        tasks = []
        for buffered, call in tuple(self.in_progress.items()):
            if buffered.stage is ClaimStage.STARTING:
                # This call has not begun. Shutdown has released its claim, so its task ends without
                # calling.
                continue
            if buffered.stage is ClaimStage.CALLING:
                self._submit_result(buffered, self._build_cut_off_execution(buffered, call))
            if isinstance(call, asyncio.Task):
                call.cancel()
                tasks.append(call)
            else:
                call.abort()
                self._release_slot(buffered)
        if tasks:
            await asyncio.wait(tasks)

    def _build_cut_off_execution(self, buffered: BufferedClaim, call: object) -> Execution:
        """Return a run's next state after the stop of this node has aborted its call.

        An application goes on working on a request that it has received, as after a timeout, so
        the job's policy for timeouts applies. Any other attempt is lost, and is made again.
        """
        claim, now = buffered.claim, self._clock.now()
        # Only a request to a URL starts without a task, and it is written at once.
        is_sent = not isinstance(call, asyncio.Task) or self._caller.has_sent(claim)
        if is_sent and claim.job.spec.target.deferral is None:
            message = f"no response before the node {self._node_name} stopped"
            attempt = self._build_failed_attempt(buffered, ErrorKind.TIMEOUT, message)
            return settle_attempt(
                claim.execution, attempt, claim.job.spec, now=now, request_written=True
            )
        # `rescue_execution` infers from the time whether the call may have started. This one has,
        # so never pass a time before its start, even if the clock was set back.
        return rescue_execution(
            claim.execution, claim.job, node=self._node_name, now=max(now, buffered.leaves_at)
        )

    async def _wait_until_idle(self, timeout: float) -> None:
        if self.in_progress:
            self._idle = asyncio.get_running_loop().create_future()
            await asyncio.wait([self._idle], timeout=timeout)
            self._idle = None
