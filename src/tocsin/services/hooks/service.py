"""Creating, revoking and calling the trigger URLs of jobs."""

from collections.abc import Callable
from typing import Protocol

from tocsin.cluster.bus import Bus, ExecutionsChanged
from tocsin.domain.access.audit import Actor, AuditEntry, AuditSubject
from tocsin.domain.access.permissions import Action
from tocsin.domain.claims.misfire_and_overlap import (
    LiveCounts,
    OverlapDecision,
    apply_overlap_policy,
)
from tocsin.domain.errors import Forbidden, NotFound
from tocsin.domain.executions.model import Reason, State, TriggerKind
from tocsin.domain.formats import HOOK
from tocsin.domain.hooks.model import DELIVERY, Hook, hash_text, new_token
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus, Json
from tocsin.services.common.scope import AuditedService, CallerScope
from tocsin.services.common.upgrade_guard import UpgradeGuard
from tocsin.services.executions.manual_runs import describe_trigger, manual_execution
from tocsin.services.executions.service import ExecutionService
from tocsin.services.hooks.deliveries import Delivery
from tocsin.services.jobs.parameters import read_values
from tocsin.store.port import (
    AuditStore,
    ExecutionStore,
    HookStore,
    IdempotentRequest,
    JobStore,
    NodeReader,
)


class _Store(AuditStore, ExecutionStore, HookStore, JobStore, NodeReader, Protocol): ...


class HookService(AuditedService[_Store]):
    """Manages trigger URLs, and runs jobs for the requests that they receive."""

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
        (await UpgradeGuard.load(self._store, now)).require([HOOK])
        token = new_token()
        hook = Hook(job_id=job.id, token_hash=hash_text(token), created_at=now)
        await self._store.put_hook(hook, audit=[self._audit_entry("job.create_hook", job)])
        return hook, token

    async def delete(self, ref: str) -> None:
        """Revoke a job's hook, if it has one."""
        job = await self._get_job(ref)
        self._scope.require_target(job.spec.target)
        await self._store.delete_hook(job.id, audit=[self._audit_entry("job.delete_hook", job)])

    async def find_job(self, token: str) -> Job:
        """Return the job that a token triggers; raises ``NotFound`` if there is none."""
        hook = await self._store.find_hook(hash_text(token))
        job = None if hook is None else (await self._store.get_jobs([hook.job_id])).get(hook.job_id)
        if job is None or job.status is JobStatus.DELETED:
            raise NotFound("this trigger URL is unknown; it may have been replaced or revoked")
        return job

    async def deliver(self, job: Job, delivery: Delivery, address: str) -> tuple[str, bool]:
        """Run a job once per delivery id; return the execution's id, and whether it existed.

        A paused or retired job gets a skipped execution, which can be retried.
        """
        params, now = read_values(job.spec.params, delivery.values(job.spec.params)), self._now()
        run = manual_execution(job, TriggerKind.MANUAL, self._new_id(), now, None, params=params)
        request = None
        if (delivery_id := delivery.id) is not None:
            request = IdempotentRequest(
                namespace=job.namespace,
                operation=DELIVERY,
                key=f"{job.id}:{hash_text(delivery_id)}",
                fingerprint="",  # A sender may change the body of a repetition.
                result=run.id,
                created_at=now,
            )
        actor = Actor(type="hook", id=job.id, name="trigger URL")
        caller = self.with_scope(CallerScope(namespace=job.namespace, actor=actor, address=address))
        entry = caller._audit_entry("job.trigger", job, describe_trigger(run))
        added = await self._store.add_execution(
            run, admit=_admit, now=now, request=request, audit=[entry]
        )
        if isinstance(added, IdempotentRequest):
            return str(added.result), True
        stored, replaced = added
        self._bus.publish(ExecutionsChanged(executions=[*replaced, stored]))
        return run.id, False

    async def _get_job(self, ref: str) -> Job:
        return (await self._executions.with_scope(self._scope).get_job(ref)).job

    def _audit_entry(self, action: str, job: Job, after: Json = None) -> AuditEntry:
        subject = AuditSubject(type="job", id=job.id, name=job.name)
        return self._new_audit_entry(action, subject, after=after)


def _admit(job: Job, live: LiveCounts) -> OverlapDecision:
    if job.status is JobStatus.PAUSED:
        return OverlapDecision(state=State.SKIPPED, reason=Reason.PAUSED)
    if job.status is JobStatus.RETIRED:
        return OverlapDecision(state=State.SKIPPED, reason=Reason.RETIRED)
    return apply_overlap_policy(job.spec.execution_overlap, live)
