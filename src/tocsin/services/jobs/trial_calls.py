"""Test calls (trials) of unsaved job definitions, and reconstruction of the requests of jobs."""

import asyncio
import uuid
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Protocol

from tocsin.domain.access.audit import AuditSubject
from tocsin.domain.duration import format_duration
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import Attempt, Execution, State, TriggerKind, execution_id
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.jobs.parameters import lacks_values
from tocsin.services.common.masking import masked_spec
from tocsin.services.common.scope import AuditedService
from tocsin.services.common.slots import SlotLimiter
from tocsin.services.common.store_metadata import HEADERS_SINCE, SAMPLED_UNTIL
from tocsin.services.jobs.creation import EnsureSigning
from tocsin.services.jobs.definitions import JobDefaults, read_definition
from tocsin.services.secrets.cache import Vault
from tocsin.store.port import AuditStore, Claim, MetadataReader

MAX_TIMEOUT: Millis = 30 * SECOND
"""The maximum duration of a trial, regardless of the target's timeout."""

MAX_TRIALS = 4
"""Maximum concurrent trials per node, so that fires are not delayed."""

MAX_TRIALS_PER_KEY = 2
"""Maximum concurrent trials per key."""


class _Store(AuditStore, MetadataReader, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class RedactedRequest:
    """A request with secrets masked."""

    method: str
    url: str
    headers: Sequence[tuple[str, str]]
    body: str
    truncated: bool


class RequestRenderer(Protocol):
    """Renders an attempt's HTTP request with secrets masked; ``None`` for a non-HTTP target."""

    def __call__(
        self, job: Job, execution: Execution, number: int, at: Millis, *, sampled: bool = False
    ) -> RedactedRequest | None:
        """Render the request for an attempt number and start time."""


class TrialCaller(Protocol):
    """Calls a job's target for a test, in the same way as a real execution."""

    async def __call__(self, claim: Claim) -> Attempt | None:
        """Call the target and return the attempt; ``None`` if this node has no valid lease."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Trial:
    """The request and the result of a test call. Neither is stored."""

    request: RedactedRequest | None
    attempt: Attempt


@dataclass(frozen=True, kw_only=True, slots=True)
class SentRequest:
    """An execution's HTTP request, reconstructed from the job's current definition."""

    request: RedactedRequest | None
    current: bool
    """Whether the job still has the version that the execution was planned with."""


class TrialService(AuditedService[_Store]):
    """Makes test calls to the targets of unsaved jobs, without storing or counting the results.

    Test calls are recorded in the audit log, because they use real secrets.
    """

    def __init__(
        self,
        *,
        call: TrialCaller,
        render: RequestRenderer,
        now: Callable[[], Millis],
        defaults: JobDefaults,
        store: _Store,
        new_id: Callable[[], str],
        ensure_signing: EnsureSigning,
        vault: Vault,
    ) -> None:
        self._call = call
        self._show = render
        self._defaults = defaults
        super().__init__(store=store, now=now, new_id=new_id)
        self._ensure_signing = ensure_signing
        self._vault = vault
        # Shared by all scoped copies.
        self._slots = SlotLimiter(total=MAX_TRIALS, per_key=MAX_TRIALS_PER_KEY)

    async def call_once(self, data: object) -> Trial:
        """Call the target of an unsaved job definition once.

        Raises ``InvalidInput`` for an invalid definition, ``Conflict`` if too many trials are
        running or the node is not ready, and ``StoreError``, before calling, if auditing fails.
        """
        definition = read_definition(data, defaults=self._defaults, now=self._now())
        self._scope.require_tag(definition.spec.tags)
        self._scope.require_target(definition.spec.target)
        if not definition.spec.target.supports_trial:
            raise Conflict(
                f"a {definition.spec.target.kind} cannot be tested before it is saved; save the "
                "job and trigger it",
                code="not_supported",
            )
        if lacks_values(definition.spec.params, None):
            raise Conflict(
                "a test call has no value for a required parameter; save the job and trigger it",
                code="not_supported",
            )
        await self._vault.require_secrets(self._scope.namespace, definition.spec.target)
        holder = self._scope.actor.id
        refusal = self._slots.limit_reached(holder)
        if refusal is not None:
            raise Conflict(
                f"too many test calls are running, {refusal}; try again shortly",
                code="too_many_trials",
            )
        now = self._now()
        job_id = str(uuid.uuid4())
        target = definition.spec.target
        if (target.time_limit or 0) > MAX_TIMEOUT:
            target = target.from_json(target.to_json() | {"timeout": format_duration(MAX_TIMEOUT)})
        job = Job(
            id=job_id,
            namespace=self._scope.namespace,
            name=definition.name or "trial",
            spec=replace(definition.spec, target=target),
            status=JobStatus.ACTIVE,
            version=1,
            created_at=now,
            updated_at=now,
        )
        execution = Execution(
            id=execution_id(job_id, now, "trial"),
            job_id=job_id,
            job_name=job.name,
            namespace=job.namespace,
            job_version=1,
            trigger=TriggerKind.MANUAL,
            fire_time=now,
            due=now,
            state=State.CLAIMED,
            available_at=now,
            lane=job.spec.lane,
            exact=job.spec.claim_when_due,
        )
        with self._slots.reserve(holder):
            subject = AuditSubject(type="job", name=job.name)
            entry = self._new_audit_entry("job.try", subject, after=masked_spec(job.spec, None))
            await self._store.add_audit([entry])
            # Sign the call even if the namespace has no jobs yet.
            await self._ensure_signing(job.namespace)
            try:
                # The margin lets a target that enforces its own timeout report that.
                async with asyncio.timeout(1.1 * MAX_TIMEOUT / SECOND):
                    attempt = await self._call(Claim(execution=execution, job=job))
            except TimeoutError:
                raise Conflict(
                    f"the test call did not finish within {format_duration(MAX_TIMEOUT)} and may "
                    "still be running; to see the result of a long run, trigger the job",
                    code="not_supported",
                ) from None
        if attempt is None:
            raise Conflict(
                "this node has lost its lease and cannot make calls; try again",
                code="not_ready",
            )
        return Trial(request=self._show(job, execution, 1, attempt.started_at), attempt=attempt)

    async def reconstruct_request(self, job: Job, execution: Execution) -> SentRequest:
        """Rebuild the HTTP request that an execution last sent, or will send if it has not run."""
        last = execution.attempts[-1] if execution.attempts else None
        request = self._show(
            job,
            execution,
            1 if last is None else last.number,
            execution.due if last is None else last.started_at,
            sampled=await self._predates(last, SAMPLED_UNTIL),
        )
        for name, upgrade in HEADERS_SINCE.items():
            if request is not None and await self._predates(last, upgrade):
                headers = [header for header in request.headers if header[0] != name]
                request = replace(request, headers=headers)
        return SentRequest(request=request, current=job.version == execution.job_version)

    async def _predates(self, attempt: Attempt | None, upgrade: str) -> bool:
        """Whether an attempt was made before the upgrade that a metadata key records."""
        upgraded = int(await self._store.get_metadata(upgrade) or 0)
        return attempt is not None and attempt.started_at < upgraded
