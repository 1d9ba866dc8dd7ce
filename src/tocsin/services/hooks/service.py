"""Creating, revoking and calling the trigger URLs of jobs."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from msgspec.structs import replace

from tocsin.cluster.bus import Bus, ExecutionsChanged
from tocsin.domain.access.audit import Actor, AuditEntry, AuditSubject
from tocsin.domain.access.permissions import Action
from tocsin.domain.claims.misfire_and_overlap import (
    LiveCounts,
    OverlapDecision,
)
from tocsin.domain.claims.queue_limits import admit_trigger
from tocsin.domain.errors import Forbidden, NotFound, QueueFull, StoreError
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind, execution_id
from tocsin.domain.executions.run_context import as_starter, update_context
from tocsin.domain.executions.triggered_runs import manual_execution
from tocsin.domain.hooks.model import DELIVERY, Hook, hash_text, new_token
from tocsin.domain.hooks.refusals import Refusal, RefusalReason
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import Job, JobStatus, Json
from tocsin.services.common.scope import AuditedService, CallerScope
from tocsin.services.common.store_wait import OrderedRetries
from tocsin.services.executions.manual_runs import describe_trigger
from tocsin.services.executions.service import ExecutionService
from tocsin.services.hooks.deliveries import Delivery
from tocsin.services.jobs.indirect_changes import IndirectChanges, IndirectChangeStore
from tocsin.store.port import (
    ExecutionStore,
    HookStore,
    IdempotentRequest,
    NodeReader,
)

RETRY_AFTER = 60
"""The seconds after which a sender should repeat a delivery that met a full queue."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Receipt:
    """What became of a delivery."""

    execution_id: str
    execution: Execution | None
    """``None`` if retention has deleted the execution of a repeated delivery."""
    repeated: bool = False


class _Store(ExecutionStore, HookStore, IndirectChangeStore, NodeReader, Protocol): ...


class HookService(AuditedService[_Store]):
    """Manages trigger URLs, and runs jobs for the requests that they receive.

    The methods that serve a delivery wait for an unavailable store, up to ``STORE_TIMEOUT``.
    """

    def __init__(
        self,
        *,
        store: _Store,
        bus: Bus,
        executions: ExecutionService,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._bus = bus
        self._executions = executions
        self._retries = OrderedRetries()
        self._refusals_stored_at: dict[tuple[str, RefusalReason], Millis] = {}

    async def get(self, ref: str) -> Hook | None:
        """Return a job's hook; raises ``NotFound`` if the job is unknown."""
        return await self._store.get_hook((await self._get_job(ref)).id)

    async def create(self, ref: str) -> tuple[Hook, str]:
        """Give a job a new hook, which revokes an earlier one; return it with its token."""
        job, now = await self._get_job(ref), self._now()
        self._scope.require_target(job.spec.target)
        if not self._scope.grant.allows(Action.TRIGGER):
            raise Forbidden(
                "creating a trigger URL needs the permission trigger, which it passes on"
            )
        entry = self._audit_entry("job.create_hook", job)
        indirect = await IndirectChanges.of(self).review_trigger_source(entry.action, job)
        token = new_token()
        hook = Hook(job_id=job.id, token_hash=hash_text(token), created_at=now)
        entry = self._scope.disclosing(hook.token_hash, entry)
        await self._store.put_hook(hook, audit=[entry, *indirect])
        return hook, token

    async def delete(self, ref: str) -> None:
        """Revoke a job's hook, if it has one."""
        job = await self._get_job(ref)
        self._scope.require_target(job.spec.target)
        await self._store.delete_hook(job.id, audit=[self._audit_entry("job.delete_hook", job)])

    async def find_job(self, token: str) -> Job:
        """Return the job that a token triggers; raises ``NotFound`` if there is none."""
        token_hash = hash_text(token)

        async def find() -> Job | None:
            if (hook := await self._store.find_hook(token_hash)) is None:
                return None
            return (await self._store.get_jobs([hook.job_id])).get(hook.job_id)

        job = await self._retries.run(token_hash, find)
        if job is None or job.status is JobStatus.DELETED:
            raise NotFound("this trigger URL is unknown; it may have been replaced or revoked")
        return job

    async def deliver(self, job: Job, delivery: Delivery, scope: CallerScope) -> Receipt:
        """Run a job once per delivery id, after the deliveries that arrived before.

        A paused or retired job gets a skipped execution, which can be retried. Raises
        ``InvalidInput`` or ``QueueFull``, and then does not remember the id.
        """
        now, caller = self._now(), self.with_scope(scope)
        due = manual_execution(job, TriggerKind.MANUAL, "", now, None, params=delivery.params)
        context = update_context(due.context, delivered=True, started_by=as_starter(scope.actor))
        due = replace(due, context=context)
        salt, review = self._new_id(), partial(IndirectChanges.of(caller).review_run, job, due)
        indirect = await self._retries.run(f"review {job.id}", review)

        def build(
            fire_time: Millis,
        ) -> tuple[Execution, IdempotentRequest | None, list[AuditEntry]]:
            run = replace(due, id=execution_id(job.id, fire_time, salt), fire_time=fire_time)
            entry = caller._audit_entry("job.trigger", job, describe_trigger(run))
            # Each delivery needs an id, because a commit that seems to fail may have succeeded.
            return run, _remember(delivery.id or salt, run), [entry, *indirect]

        run, request, audit = build(now)
        add = partial(
            self._store.add_execution,
            run,
            admit=_admit,
            request=request,
            audit=audit,
            rebuild=build,
        )
        added = await self._retries.run(job.id, lambda: add(now=self._now()))
        if isinstance(added, IdempotentRequest):
            read = partial(self._store.get_execution, str(added.result))
            earlier = await self._retries.run(job.id, read)
            return Receipt(execution_id=str(added.result), execution=earlier, repeated=True)
        stored, replaced = added
        self._bus.publish(ExecutionsChanged(executions=[*replaced, stored]))
        return Receipt(execution_id=stored.id, execution=stored)

    async def report_refusal(self, job: Job, reason: RefusalReason, detail: str) -> None:
        """Store a refusal, so that it alerts. A flood of them causes one write a minute."""
        now, key, stored_at = self._now(), (job.id, reason), self._refusals_stored_at
        for expired in [old for old, at in stored_at.items() if not 0 <= now - at < MINUTE]:
            del stored_at[expired]
        if key in stored_at:
            return
        stored_at[key] = now
        refusal = Refusal(job_id=job.id, reason=reason, detail=detail[:500], at=now)
        try:
            await self._retries.run(job.id, partial(self._store.put_refusal, refusal))
        except StoreError:
            stored_at.pop(key, None)
            raise

    async def _get_job(self, ref: str) -> Job:
        return (await self._executions.with_scope(self._scope).get_job(ref)).job

    def _audit_entry(self, action: str, job: Job, after: Json = None) -> AuditEntry:
        subject = AuditSubject(type="job", id=job.id, name=job.name)
        return self._new_audit_entry(action, subject, after=after)


def sender_scope(job: Job, address: str) -> CallerScope:
    """Return the caller that a request to a job's trigger URL counts as."""
    actor = Actor(type="hook", id=job.id, name="trigger URL")
    return CallerScope(namespace=job.namespace, actor=actor, address=address)


def _remember(delivery_id: str, run: Execution) -> IdempotentRequest:
    return IdempotentRequest(
        namespace=run.namespace,
        operation=DELIVERY,
        key=f"{run.job_id}:{hash_text(delivery_id)}",
        fingerprint="",  # A sender may change the body of a repetition.
        result=run.id,
        created_at=run.due,
    )


def _admit(job: Job, live: LiveCounts) -> OverlapDecision:
    if job.status is JobStatus.PAUSED:
        return OverlapDecision(state=State.SKIPPED, reason=Reason.PAUSED)
    if job.status is JobStatus.RETIRED:
        return OverlapDecision(state=State.SKIPPED, reason=Reason.RETIRED)
    decision = admit_trigger(job.spec, live)
    if decision.reason is Reason.QUEUE_FULL:
        message = f"the job's queue is full, with {live.queued:,} waiting runs"
        raise QueueFull(message, wait=RETRY_AFTER)
    return decision
