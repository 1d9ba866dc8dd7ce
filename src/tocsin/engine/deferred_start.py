"""Start deferred attempts, whose work continues outside Tocsin and is reported back later."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import TypeAlias

import structlog
from msgspec.structs import replace

from tocsin.cluster.bus import Bus, CommandsWaiting, ExecutionsChanged
from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.deferred.attempts import DeferredAttempt, new_attempt, update_attempt
from tocsin.domain.deferred.report_token import ReportToken
from tocsin.domain.errors import StoreError
from tocsin.domain.executions.model import Attempt, ErrorKind, Execution
from tocsin.domain.jobs.model import Job
from tocsin.domain.runners.command_runs import awaits_runner
from tocsin.domain.runners.model import SERVER_LABEL
from tocsin.domain.runners.warnings import wanted_command
from tocsin.engine.caller_port import Caller, CallResult, NotStarted
from tocsin.engine.clock import Clock
from tocsin.engine.lease import Lease
from tocsin.engine.loop import LoopBackoff
from tocsin.engine.metrics import EngineMetrics
from tocsin.engine.options import EngineOptions
from tocsin.group_commit import GroupCommit
from tocsin.store.port import Claim, DeferredStore
from tocsin.store.port.deferred import HandOverResult

log = structlog.stdlib.get_logger("tocsin")


DeferAttempts: TypeAlias = Callable[
    [str, Sequence[tuple[DeferredAttempt, int]]], Awaitable[HandOverResult]
]
"""Stores deferred attempts, and offers them to the runners that are waiting for a command.

Takes the node's incarnation, and each attempt with the version of its job.
"""

MAX_BATCH = 100
"""Attempts that are stored in one transaction at most."""


class DeferredAttemptStarter:
    """Stores a deferred attempt before calling its target, which may report back at once."""

    def __init__(
        self,
        *,
        store: DeferredStore,
        caller: Caller,
        lease: Lease,
        clock: Clock,
        bus: Bus,
        meter: EngineMetrics,
        options: EngineOptions,
        defer_attempts: DeferAttempts | None = None,
    ) -> None:
        self._store = store
        self._defer_attempts = defer_attempts
        self._caller = caller
        self._lease = lease
        self._clock = clock
        self._bus = bus
        self._meter = meter
        self._options = options
        self._commit = GroupCommit(self._store_attempts, max_size=MAX_BATCH)
        self._must_name_option = not options.has_runner

    async def run(self, claim: Claim) -> None:
        """Start a claimed execution's deferred attempt; afterwards no node owns the execution."""
        execution = claim.execution
        token = ReportToken.generate(execution.id, len(execution.attempts) + 1)
        stored = await self._retry_store_request(lambda: self._commit.submit((claim, token)))
        if self._must_name_option and stored is not None and stored.deferred:
            self._name_missing_option(claim.job)
        if stored is None or not stored.deferred or _waits_for_worker(claim):
            return
        url, save_tokens = token.url(self._options.public_url), partial(self._save_tokens, token)
        result = await self._call(replace(claim, report_url=url, save_tokens=save_tokens))
        changed = await self._retry_store_request(
            lambda: self._store.record_response(
                execution.id,
                result.attempt,
                written=result.request_written,
                retry_after=result.retry_after,
                now=self._clock.now(),
            )
        )
        if changed:
            self._bus.publish(ExecutionsChanged(executions=changed, deferred=True))

    def _name_missing_option(self, job: Job) -> None:
        """Log the first command that waits for the runner which this node has not started."""
        command = wanted_command(job)
        if command and SERVER_LABEL in command.runner and job.namespace == DEFAULT_NAMESPACE:
            self._must_name_option = False
            log.error(
                "command.no_runner",
                job=job.name,
                remedy="start a runner on the server, unless another node runs the commands."
                + self._options.script_advice,
            )

    async def _store_attempts(
        self, batch: Sequence[tuple[Claim, ReportToken]]
    ) -> Sequence[Execution | None]:
        node, now = self._options.node_name, self._clock.now()
        attempts = [
            (
                new_attempt(claim.execution, claim.job, node=node, token_hash=token.hash, now=now),
                claim.job.version,
            )
            for claim, token in batch
        ]
        defer_attempts = self._defer_attempts or self._store.defer_attempts
        result = await defer_attempts(self._lease.incarnation, attempts)
        changed = [
            stored
            for (claim, _), stored in zip(batch, result.executions, strict=True)
            if stored is not None and (not stored.deferred or _waits_for_worker(claim))
        ]
        assigned = {
            run.execution.id for run, _ in result.answers.values() if not awaits_runner(run)
        }
        waiting = [
            execution
            for execution in changed
            if execution.deferred and execution.id not in assigned
        ]
        for namespace in dict.fromkeys(execution.namespace for execution in waiting):
            self._bus.publish(CommandsWaiting(namespace=namespace))
        if changed:
            self._bus.publish(ExecutionsChanged(executions=changed))
        return result.executions

    async def _save_tokens(self, report_token: ReportToken, encrypted: str) -> None:
        await self._store.update_run(
            report_token.execution_id,
            report_token.number,
            partial(update_attempt, encrypted_tokens=encrypted),
            now=self._clock.now(),
        )

    async def _call(self, claim: Claim) -> CallResult:
        try:
            return await self._caller.call(claim)
        except (NotStarted, StoreError) as error:
            lost = "its lease" if isinstance(error, NotStarted) else "its database"
            unsent = Attempt(
                number=len(claim.execution.attempts) + 1,
                started_at=self._clock.now(),
                duration_ms=0.0,
                error_kind=ErrorKind.LOST,
                error=f"the node lost {lost} before it sent the request",
                node=self._options.node_name,
            )
            return CallResult(unsent, False)

    async def _retry_store_request[T](self, request: Callable[[], Awaitable[T]]) -> T:
        """Repeat a store request until it succeeds; losing the lease cancels the task."""
        backoff = LoopBackoff("hand_over", self._meter)
        while True:
            try:
                return await request()
            except StoreError as error:
                await asyncio.sleep(backoff.record_failure(error))


def _waits_for_worker(claim: Claim) -> bool:
    """Whether a worker takes the attempt from the store, so that no call is made."""
    deferral = claim.job.spec.target.deferral
    return deferral is not None and deferral.pickup_timeout is not None
