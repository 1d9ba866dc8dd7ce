"""Storing a run that a user has requested, by a trigger or a retry."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from tocsin.cluster.bus import Bus, ExecutionsChanged
from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.claims.misfire_and_overlap import (
    LiveCounts,
    OverlapDecision,
)
from tocsin.domain.claims.queue_limits import admit_retry, admit_trigger
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import (
    Execution,
    TriggerKind,
)
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.lifecycle import reject_retired
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.refusals import REPEATS_WORK
from tocsin.domain.periods.warnings import warn_of_waiting_retry
from tocsin.services.common.idempotency import IdempotencyKey
from tocsin.services.common.scope import AuditedService
from tocsin.services.executions.service import ExecutionService
from tocsin.services.jobs.indirect_changes import IndirectChanges, IndirectChangeStore
from tocsin.store.port import (
    ExecutionStore,
    IdempotentRequest,
    NodeReader,
    PeriodStore,
    RunnerReader,
)
from tocsin.store.port.executions import Guard, Join, NamedPeriod


class RequestStore(
    ExecutionStore, IndirectChangeStore, NodeReader, PeriodStore, RunnerReader, Protocol
):
    """The store methods that requesting a run needs."""


@dataclass(frozen=True, kw_only=True, slots=True)
class RequestedExecution:
    """A manually requested execution."""

    execution: Execution
    replayed: bool = False
    """Whether an earlier request created the execution."""
    is_new: bool = True
    """False if the request stands for a run that was waiting for its retry."""
    warnings: Sequence[str] = ()
    starts: Collection[str] = ()
    """The ids of the jobs that its success can start."""


class RunRequestService(AuditedService[RequestStore]):
    """Base class for services that add a run to a job at a user's request."""

    def __init__(
        self,
        *,
        store: RequestStore,
        bus: Bus,
        executions: ExecutionService,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._bus = bus
        self._executions = executions

    async def _store_execution(
        self,
        job: Job,
        execution: Execution,
        keyed: IdempotencyKey | None,
        now: Millis,
        entry: AuditEntry,
        *,
        period: NamedPeriod | None,
        is_alone: bool = False,
        holds_schedule: bool = False,
        guard: Guard | None = None,
        join: Join | None = None,
    ) -> RequestedExecution:
        request = None if keyed is None else keyed.to_record([execution.id], now)
        admit = partial(_admit, execution)
        indirect = list[AuditEntry]()
        if not is_alone:
            indirect = await IndirectChanges.of(self).review_run(job, execution)
        audit = [entry, *indirect]
        try:
            added = await self._store.add_execution(
                execution,
                admit=admit,
                now=now,
                period=period,
                request=request,
                audit=audit,
                holds_schedule=holds_schedule,
                guard=guard,
                join=join,
            )
        except Conflict as error:
            if error.code in {"wrong_status", REPEATS_WORK}:
                raise
            raise Conflict(
                f"job {execution.job_name!r} is cancelled; give it a new schedule to make "
                "it active again",
                code="wrong_status",
            ) from None
        if isinstance(added, IdempotentRequest):
            assert keyed is not None  # noqa: S101  # a stored request is only found by its key
            return RequestedExecution(
                execution=await self._executions.with_scope(self._scope).get(
                    keyed.created_ids(added)[0]
                ),
                replayed=True,
            )
        stored, replaced = added
        if stored.id != execution.id and join is not None:
            return self._report_waiting_retry(job, stored, replaced)
        if stored.id != execution.id:
            return RequestedExecution(execution=stored, replayed=True)
        self._bus.publish(ExecutionsChanged(executions=[*replaced, stored]))
        starts = {entry.subject.id or "" for entry in indirect}
        return RequestedExecution(execution=stored, starts=starts)

    def _report_waiting_retry(
        self, job: Job, run: Execution, started: Sequence[Execution]
    ) -> RequestedExecution:
        """Return the run that a request has found waiting, and say when its retry comes."""
        if started:
            self._bus.publish(ExecutionsChanged(executions=started))
        warning = warn_of_waiting_retry(job, run, self._now())
        return RequestedExecution(execution=run, is_new=False, warnings=[warning])


def _admit(execution: Execution, job: Job, live: LiveCounts) -> OverlapDecision:
    reject_retired(job)
    if execution.awaits_parents:
        return OverlapDecision(state=execution.state, reason=execution.reason)
    if execution.trigger is not TriggerKind.RETRY:
        return admit_trigger(job.spec, live)
    return admit_retry(job.spec, live)
