"""Storing planned changes of jobs, with their audit entries and events."""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, Protocol

from msgspec import structs

from tocsin.cluster.bus import Bus, ExecutionsChanged, JobsChanged
from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.errors import StoreError
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis, format_optional
from tocsin.domain.jobs import lifecycle
from tocsin.domain.jobs.codec import spec_to_json
from tocsin.domain.jobs.defaults import omit_fields
from tocsin.domain.jobs.lifecycle import JobChange
from tocsin.domain.jobs.model import Job, JobStatus, Json
from tocsin.domain.periods.effects import (
    Effect,
    apply_skip,
    find_effect,
    may_have_effect,
    predict_ended,
)
from tocsin.domain.periods.refusals import as_tracked
from tocsin.domain.periods.warnings import find_dropped, refuse_repeating_change, warn_of_change
from tocsin.services.common.masking import masked_definition, masked_diff
from tocsin.services.common.scope import AuditedService
from tocsin.services.jobs.indirect_changes import IndirectChanges, IndirectChangeStore
from tocsin.services.jobs.namespace_limits import LimitCache
from tocsin.store.port import JobView, RunnerDeletionStore, StorageLimits
from tocsin.store.port.periods import PeriodReaderStore


class WriterStore(IndirectChangeStore, PeriodReaderStore, RunnerDeletionStore, Protocol):
    """What changing jobs needs from the store."""


class JobWriter(AuditedService[WriterStore]):
    """Reviews what a change does to other jobs, stores it, and publishes it."""

    def __init__(
        self,
        *,
        store: WriterStore,
        bus: Bus,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        limits: StorageLimits,
        namespace_limits: LimitCache,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._bus = bus
        self._limits = limits
        self._namespace_limits = namespace_limits

    async def save(
        self, view: JobView, change: JobChange | None, action: str, *, refuse_repeat: bool = False
    ) -> JobView | None:
        """Store a job change; return ``None`` if a user or the engine changed the job first."""
        if change is None:
            await self._record_note(action, _audit_subject(view.job))
            await self._finish_change(view.job.id)  # The same request may have been interrupted.
            return view
        reviewer = IndirectChanges.of(self)
        indirect = await reviewer.review_edit(view.job, change.job, self._namespace_limits)
        if change.job.status is JobStatus.CANCELLED:
            indirect += await reviewer.review_end_of_backfill(view.job)
        effect, now = await self._find_effect(view.job, change.job), self._now()
        if refuse_repeat:
            is_judged = change.job.spec.is_tracked_once or not change.job.spec.schedule.is_once
            risk = (
                effect if is_judged else await self._find_effect(view.job, as_tracked(change.job))
            )
            refuse_repeating_change(change.job, risk)
        stored: JobChange | None = change

        def rebase(fire_at: Millis, last_planned: Millis | None) -> JobChange | None:
            nonlocal stored
            stored = lifecycle.rebase_change(
                view, change, fire_at=fire_at, last_planned=last_planned, now=now
            )
            return stored

        entry = self._audit_entry(view.job, change.job, action)
        if change.owed is not None:
            times = "owed" if change.owed else "skipped"
            fields = entry.after if isinstance(entry.after, dict) else {}
            entry = structs.replace(entry, after={**fields, "times": times})
        ended = await self._store.change_job(
            change.job,
            if_version=view.job.version,
            if_fire_at=view.next_fire_at,
            rebase=rebase,
            timer=change.timer,
            limits=self._limits,
            cancel_waiting=change.cancel_waiting,
            closing=change.closing,
            owed=change.owed,
            now=now,
            audit=[entry, *indirect],
        )
        if ended is None or stored is None:
            return None
        stored = replace(stored, job=apply_skip(stored.job, effect))  # As the store has.
        self._publish_change(stored, ended)
        after = lifecycle.view_after_change(view, stored, ended)
        dropped = find_dropped(ended, now)
        async for ended in self._continue_change(view.job.id):
            after = lifecycle.view_after_change(after, stored, ended)
            dropped |= find_dropped(ended, now)
        return structs.replace(after, warnings=warn_of_change(view, after.job, effect, dropped))

    async def preview(self, view: JobView, change: JobChange | None) -> tuple[Effect, list[str]]:
        """Return the effect that ``save`` would have, and its warnings."""
        if change is None:
            return Effect(), []
        effect, now = await self._find_effect(view.job, change.job), self._now()
        predict = partial(predict_ended, old=view.job, new=change.job)
        ended = [*change.closing, *await self._store.read_periods(predict, now=now)]
        return effect, warn_of_change(view, change.job, effect, find_dropped(ended, now))

    async def _find_effect(self, old: Job, new: Job) -> Effect:
        if not may_have_effect(old, new):
            return Effect()
        read = partial(find_effect, old=old, new=new)
        return await self._store.read_periods(read, now=self._now())

    async def delete_with_runner(
        self, runner: str, views: Sequence[JobView], changes: Sequence[JobChange], entry: AuditEntry
    ) -> None:
        """Store the deletions of a runner and its jobs in one transaction."""
        audit = [
            self._audit_entry(view.job, change.job, "job.delete")
            for view, change in zip(views, changes, strict=True)
        ]
        ended = await self._store.delete_runner(
            self._scope.namespace, runner, deletions=changes, audit=[entry, *audit]
        )
        for change in changes:
            self._publish_change(change, ended[change.job.id])
        for change in changes:
            await self._finish_change(change.job.id)

    async def _continue_change(self, job_id: str) -> AsyncIterator[Sequence[Execution]]:
        """Take the remaining steps of a stored change, and yield the executions that each ends."""
        with suppress(StoreError):  # The change must not seem refused. The engine does the rest.
            while (ended := await self._store.continue_change(job_id, now=self._now())) is not None:
                if ended:
                    self._bus.publish(ExecutionsChanged(executions=ended))
                    yield ended

    async def _finish_change(self, job_id: str) -> None:
        async for _ in self._continue_change(job_id):
            pass

    def _audit_entry(self, old: Job, new: Job, action: str) -> AuditEntry:
        before: Json
        after: Json
        if new.status is JobStatus.DELETED:
            before, after = masked_definition(job_fields(old)), None
        else:
            before, after = masked_diff(_audited_fields(old), _audited_fields(new))
        return self._new_audit_entry(action, _audit_subject(new), before, after)

    def _publish_change(self, change: JobChange, ended: Sequence[Execution]) -> None:
        due_at = None if change.timer is None else change.timer.due_at
        self._bus.publish(JobsChanged(change=change.event, jobs=[change.job], due_at=due_at))
        if ended:
            self._bus.publish(ExecutionsChanged(executions=ended))


def job_fields(job: Job) -> dict[str, Any]:
    """Return a job's name, status and definition as JSON, for comparing versions of the job."""
    fields = omit_fields(spec_to_json(job.spec), ["defaults"])
    return {"name": job.name, "status": job.status.value, **fields}


def _audited_fields(job: Job) -> dict[str, Any]:
    instants = {"paused_until": job.paused_until, "skipped_fire_at": job.skipped_fire_at}
    return job_fields(job) | {name: format_optional(at) for name, at in instants.items() if at}


def _audit_subject(job: Job) -> AuditSubject:
    return AuditSubject(type="job", id=job.id, name=job.name)
