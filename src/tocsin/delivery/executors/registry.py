"""Routing of each execution to the executor for its kind of target."""

from collections.abc import Callable, Sequence

from tocsin.delivery.executors.base import Executor, Outcome
from tocsin.delivery.executors.log import LogExecutor
from tocsin.delivery.secret_insertion import resolve_secret_values
from tocsin.domain.calls.placeholder_values import CannotRender
from tocsin.domain.credentials.model import CAPABILITY
from tocsin.domain.deferred.settings import DEFERRED_CAPABILITY
from tocsin.domain.executions.model import Attempt, ErrorKind
from tocsin.domain.secrets.references import SecretUnavailable
from tocsin.domain.secrets.value_masking import Mask
from tocsin.domain.targets.command import CommandTarget
from tocsin.domain.targets.http import HttpTarget
from tocsin.engine.caller_port import Caller, CallResult, NotStarted
from tocsin.engine.clock import Clock
from tocsin.services.executions.masking import mask_json
from tocsin.services.secrets.cache import Vault
from tocsin.store.port import Claim

EXECUTORS: list[Executor] = [LogExecutor()]
"""The executors that every node has."""


class ExecutorRouter:
    """The engine's ``Caller``, which routes each execution to the executor for its target kind.

    HTTP targets go to a dedicated ``Caller``, which can send without an asyncio task.
    """

    def __init__(
        self,
        http: Caller,
        extra: Sequence[Executor],
        *,
        vault: Vault,
        clock: Clock,
        node_name: str,
        may_send: Callable[[], bool],
    ) -> None:
        self._http = http
        self.prepare, self.begin = http.prepare, http.begin  # Both decline other kinds.
        self.has_sent = http.has_sent
        self._executors = {executor.kind: executor for executor in (*EXECUTORS, *extra)}
        self.capabilities = frozenset(
            name for executor in self._executors.values() for name in executor.capabilities
        ) | {CAPABILITY, DEFERRED_CAPABILITY, CommandTarget.kind}
        self._vault = vault
        self._may_send = may_send
        self._clock = clock
        self._node_name = node_name

    async def call(self, claim: Claim) -> CallResult:
        """Make the next attempt of a claimed execution."""
        target = claim.job.spec.target
        if self._vault.external.secrets and (failure := await self._load_secrets(claim)):
            return failure
        if isinstance(target, HttpTarget):
            return await self._http.call(claim)
        started_at, start = self._clock.now(), self._clock.monotonic()
        names = (name for _, name in target.secret_refs())
        secrets = {}
        try:
            secrets = resolve_secret_values(self._vault, claim.job.namespace, names)
            outcome = await self._executors[target.kind].execute(claim, secrets)
        except CannotRender as error:
            outcome = Outcome(error_kind=ErrorKind.PROTOCOL, error=str(error), started=False)
        duration_ms = round((self._clock.monotonic() - start) * 1_000, 3)
        error_text, details = await mask_json(
            Mask(secrets.values()), [outcome.error, outcome.details], claim.job.namespace
        )
        attempt = Attempt(
            number=len(claim.execution.attempts) + 1,
            started_at=started_at,
            duration_ms=duration_ms,
            error_kind=outcome.error_kind,
            error=error_text,
            details=details,
            http_status=outcome.http_status,
            response=outcome.response,
            node=self._node_name,
        )
        return CallResult(attempt, outcome.started, outcome.retry_after)

    async def _load_secrets(self, claim: Claim) -> CallResult | None:
        """Load a job's external secrets; return a failed attempt if one is unavailable."""
        started_at, start = self._clock.now(), self._clock.monotonic()
        names = (name for _, name in claim.job.spec.target.secret_refs())
        try:
            await self._vault.ensure_loaded(claim.job.namespace, names)
        except SecretUnavailable as error:
            attempt = Attempt(
                number=len(claim.execution.attempts) + 1,
                started_at=started_at,
                duration_ms=round((self._clock.monotonic() - start) * 1_000, 3),
                error_kind=ErrorKind.CONNECTION,
                error=str(error),
                node=self._node_name,
            )
            return CallResult(attempt, False)
        if not self._may_send():  # The lease may have ended during the wait.
            raise NotStarted
        return None
