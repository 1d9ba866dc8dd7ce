"""Previewing, starting, listing and cancelling backfills."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from msgspec.structs import replace

from tocsin.cluster.bus import Bus, ExecutionsChanged
from tocsin.domain.access.audit import AuditSubject
from tocsin.domain.backfills.model import Backfill, end_if_done, pack_periods
from tocsin.domain.backfills.pacing import STALL_AFTER
from tocsin.domain.backfills.selection import Selection, list_scheduled_times, select_periods
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.formats import BACKFILL
from tocsin.domain.instant import Millis, format_instant
from tocsin.domain.jobs.lifecycle import reject_retired
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.jobs.parameters import with_defaults
from tocsin.domain.secrets.redaction import mask_sensitive
from tocsin.services.backfills.downstream import JobPeriods, select_downstream
from tocsin.services.backfills.schemas import BackfillIn, read_range
from tocsin.services.common.idempotency import IdempotencyKey
from tocsin.services.common.scope import AuditedService
from tocsin.services.common.upgrade_guard import UpgradeGuard
from tocsin.services.common.validation import validate_input
from tocsin.services.executions.service import ExecutionService
from tocsin.services.jobs.parameters import read_values
from tocsin.store.port import (
    AuditStore,
    BackfillStore,
    ChildReader,
    JobStore,
    JobView,
    MaintenanceStore,
    NodeReader,
)

MAX_LISTED = 20


class _Store(
    AuditStore, BackfillStore, ChildReader, JobStore, MaintenanceStore, NodeReader, Protocol
): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class RequestedBackfill:
    """The result of a request for a backfill."""

    backfill: Backfill
    replayed: bool
    """Whether an earlier request with the same idempotency key created it."""


class BackfillService(AuditedService[_Store]):
    """Manages backfills. The engine starts their runs."""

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

    async def preview(self, ref: str, data: object) -> Sequence[JobPeriods]:
        """Return what ``start`` would run for the job and for those downstream, or its error."""
        view = await self._get_job(ref)
        return await self._plan(view, validate_input(BackfillIn, data))

    async def start(self, ref: str, data: object, *, key: str | None = None) -> RequestedBackfill:
        """Store a backfill; ``key`` is an idempotency key.

        Raises ``InvalidInput`` for an unusable range, ``NotFound`` for an unknown job, and
        ``Conflict`` if the job is cancelled or has a running backfill.
        """
        view, now = await self._get_job(ref), self._now()
        job, fields = view.job, validate_input(BackfillIn, data)
        namespace, operation = job.namespace, f"jobs.backfill:{job.id}"
        keyed = IdempotencyKey.for_request(namespace, operation, key, data)
        if earlier := await self._find_earlier(keyed):
            return RequestedBackfill(backfill=earlier, replayed=True)
        plans = await self._plan(view, fields)
        (await UpgradeGuard.load(self._store, now)).require([BACKFILL])
        ids = {one.job.id: self._new_id() for one in plans}
        downstream = [self._build(one, ids, now) for one in plans[1:]]
        params, defaults = _read_params(job, fields), with_defaults(job.spec.params, None)
        backfill = replace(
            self._build(plans[0], ids, now),
            all=bool(fields.get("all")),
            params=params or None,
            downstream=tuple(one.job.name for one in plans[1:]),
            for_children=bool(fields.get("downstream")) or params == defaults,
        )
        entry = self._new_audit_entry(
            "job.backfill",
            _audit_subject(job),
            after={
                "backfill": backfill.id,
                "from": format_instant(backfill.first),
                "to": format_instant(backfill.last),
                "all": backfill.all,
                "periods": backfill.remaining,
                **({"downstream": [*backfill.downstream]} if downstream else {}),
                **({"params": mask_sensitive(backfill.params)} if backfill.params else {}),
            },
        )
        stored = await self._store.add_backfill(
            backfill,
            downstream=downstream,
            read_at=now,
            request=None if keyed is None else keyed.to_record([backfill.id], now),
            audit=[entry],
        )
        if stored.id != backfill.id and await self._find_earlier(keyed) is None:
            busy = next(one.job for one in plans if one.job.id == stored.job_id)
            raise Conflict(
                f"job {busy.name!r} has a running backfill; wait for its end, or cancel it",
                code="backfill_running",
            )
        return RequestedBackfill(backfill=stored, replayed=stored.id != backfill.id)

    async def list_newest(self, ref: str) -> Sequence[Backfill]:
        """List a job's newest backfills, newest first; raises ``NotFound`` for an unknown job."""
        return await self._store.list_backfills((await self._get_job(ref)).job.id, MAX_LISTED)

    async def cancel(self, ref: str) -> Backfill:
        """Cancel a job's running backfill, or else give up the failed periods of earlier ones.

        Raises ``NotFound`` for an unknown job, and ``Conflict`` if there is nothing to cancel.
        """
        job = (await self._get_job(ref)).job
        entry = self._new_audit_entry("job.cancel_backfill", _audit_subject(job))
        found, ended = await self._store.cancel_backfills(job.id, now=self._now(), audit=[entry])
        if ended:
            self._bus.publish(ExecutionsChanged(executions=ended))
        for one in found or await self._store.list_backfills(job.id, 1):
            if one.dismissed:
                return one
        raise Conflict(f"job {job.name!r} has no running backfill", code="no_backfill")

    async def _get_job(self, ref: str) -> JobView:
        return await self._executions.with_scope(self._scope).get_job(ref)

    async def _find_earlier(self, keyed: IdempotencyKey | None) -> Backfill | None:
        if keyed is None:
            return None
        stored = await self._store.find_request(keyed.namespace, keyed.operation, keyed.key)
        if stored is None:
            return None
        return await self._store.get_backfill(keyed.created_ids(stored)[0])

    def _build(self, plan: JobPeriods, ids: Mapping[str, str], now: Millis) -> Backfill:
        job, selection = plan.job, plan.selection
        backfill = Backfill(
            id=ids[job.id],
            job_id=job.id,
            namespace=job.namespace,
            job_version=0 if plan.parent_ids else job.version,  # Any pause holds a child.
            first=selection.scheduled[0],
            last=selection.scheduled[-1],
            timezone=job.spec.schedule.timezone,
            all=True,
            upstream=tuple(ids[key] for key in plan.parent_ids),
            for_children=True,
            created_at=now,
            created_by=self._scope.actor.name,
            periods=pack_periods(selection.wanted),
            left_out=len(selection.scheduled) - len(selection.wanted),
            progress_at=now,
            patience=STALL_AFTER,
            check_at=now,
        )
        return end_if_done(backfill, now)

    async def _plan(self, view: JobView, fields: BackfillIn) -> list[JobPeriods]:
        own = JobPeriods(job=view.job, selection=await self._select(view, fields))
        if not fields.get("downstream"):
            return [own]
        return [own, *await select_downstream(self._store, self._scope, own, self._now())]

    async def _select(self, view: JobView, fields: BackfillIn) -> Selection:
        job, schedule, now = view.job, view.job.spec.schedule, self._now()
        reject_retired(job)
        if job.status is JobStatus.CANCELLED:
            raise Conflict(f"job {job.name!r} is cancelled and no longer runs", code="wrong_status")
        if schedule.is_on_demand:
            raise InvalidInput.of("from", "the job has no schedule, so it has no periods", "empty")
        since, until = read_range(fields["from"], fields.get("to"), schedule.timezone, now)
        if view.next_fire_at is not None:
            until = min(until, view.next_fire_at - 1)  # The schedule will still run the others.
        scheduled = list_scheduled_times(schedule, since, until)
        history = await self._store.get_period_history(job.id, since, until)
        complete_since = await self._store.successes_complete_since(job.id)  # Second: it grows.
        return select_periods(
            job.spec,
            scheduled,
            history,
            repeat=bool(fields.get("all")),
            known_from=complete_since if job.created_at < complete_since else 0,
            params=_read_params(job, fields),
        )


def _read_params(job: Job, fields: BackfillIn) -> dict[str, str]:
    return read_values(job.spec.params, fields.get("params") or {})


def _audit_subject(job: Job) -> AuditSubject:
    return AuditSubject(type="job", id=job.id, name=job.name)
