"""Cancelling one execution, or all current ones of a job."""

from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass, replace
from typing import Protocol

from tocsin.cluster.bus import Bus, ExecutionsChanged
from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import (
    Execution,
    Reason,
    State,
)
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.services.common.scope import AuditedService
from tocsin.services.executions.service import ExecutionService
from tocsin.store.port import (
    AuditStore,
    BackfillStore,
    ExecutionQuery,
    ExecutionStore,
    JobView,
)

STOP_PAGE = 100
"""Executions that are read at a time to stop a job."""


class _Store(AuditStore, BackfillStore, ExecutionStore, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class StoppedRuns:
    """The ids of the executions that stopping a job has cancelled."""

    view: JobView
    stopped: Sequence[str]
    stopping: Sequence[str]
    """Those that end when their runner or deferred target confirms."""
    has_backfill: bool
    """Whether a backfill or repair of the job is running, which will start further runs."""


class CancellationService(AuditedService[_Store]):
    """Cancels executions."""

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

    async def cancel(self, ref: str, *, force: bool = False) -> Execution:
        """Cancel an execution; idempotent.

        A deferred execution stays claimed until its worker confirms, unless ``force`` is set.

        Raises ``NotFound`` if it is unknown, and ``Conflict`` (``already_ended``) if it has
        succeeded, failed or been skipped.
        """
        executions = self._executions.with_scope(self._scope)
        before = await executions.get(ref)
        if (cancelled := await self._cancel_if_live(before, force=force)) is not None:
            return cancelled
        after = await executions.get(before.id)
        if after.state is not State.CANCELLED:
            raise Conflict(
                f"run {after.id} has ended as {after.state.value}; it cannot be cancelled",
                code="already_ended",
            )
        entry = self._cancel_entry(before)
        await self._record_note(entry.action, entry.subject)
        return after

    async def stop_job(self, ref: str, *, force: bool = False) -> StoppedRuns:
        """Cancel a job's running and waiting executions like ``cancel``, and keep its schedule."""
        executions = self._executions.with_scope(self._scope)
        job = (await executions.get_job(ref)).job
        stopped, stopping = list[str](), list[str]()
        async for run in self._list_runs_to_stop(job):
            if (cancelled := await self._cancel_if_live(run, force=force)) is not None:
                (stopping if cancelled.live else stopped).append(run.id)
        backfills = await self._store.list_backfills(job.id, 1)
        return StoppedRuns(
            view=await executions.get_job(job.id),
            stopped=stopped,
            stopping=stopping,
            has_backfill=any(backfill.running for backfill in backfills),
        )

    async def _list_runs_to_stop(self, job: Job) -> AsyncIterator[Execution]:
        """Yield a job's current runs, with the claimed ones last and otherwise newest first.

        The end of a run frees its place in a queue or a pool. In this order, no run that is about
        to be cancelled can take that place and start.
        """
        now, claimed = self._now(), list[Execution]()
        query = ExecutionQuery(
            namespace=job.namespace,
            job_id=job.id,
            states=(State.PENDING, State.CLAIMED),
            limit=STOP_PAGE,
        )
        while True:
            page = await self._store.list_executions(query)
            for run in page.items:
                if run.is_planned_ahead(now):
                    continue
                if run.state is State.CLAIMED:
                    claimed.append(run)
                else:
                    yield run
            if page.next is None:
                break
            query = replace(query, cursor=page.next)
        for run in claimed:
            yield run

    async def _cancel_if_live(self, run: Execution, *, force: bool) -> Execution | None:
        ended = await self._store.cancel_executions(
            reason=Reason.REQUESTED,
            now=self._now(),
            execution_id=run.id,
            force=force,
            audit=[self._cancel_entry(run)],
        )
        if not ended:
            return None
        self._bus.publish(ExecutionsChanged(executions=ended))
        return ended[0]

    def _cancel_entry(self, run: Execution) -> AuditEntry:
        subject = AuditSubject(type="execution", id=run.id, name=run.job_name)
        return self._new_audit_entry(
            "execution.cancel", subject, {"state": run.state}, {"state": State.CANCELLED}
        )
