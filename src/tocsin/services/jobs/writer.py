"""Storing planned changes of jobs, with their audit entries and events."""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Protocol

from msgspec import structs

from tocsin.cluster.bus import Bus, ExecutionsChanged, JobsChanged
from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.errors import REFUSALS, StoreError, TocsinError
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis, format_optional
from tocsin.domain.jobs import lifecycle
from tocsin.domain.jobs.codec import spec_to_json
from tocsin.domain.jobs.defaults import omit_fields, state_same_runner
from tocsin.domain.jobs.lifecycle import JobChange
from tocsin.domain.jobs.model import Job, JobStatus, Json
from tocsin.domain.periods.effects import (
    Effect,
    apply_skip,
    find_effects,
    may_have_effect,
    predict_ended,
)
from tocsin.domain.periods.marks import Times
from tocsin.domain.periods.refusals import as_tracked
from tocsin.domain.periods.warnings import find_dropped, refuse_repeating_change, warn_of_change
from tocsin.pacing import cooperatively
from tocsin.services.common.masking import masked_definition, masked_diff
from tocsin.services.common.scope import AuditedService
from tocsin.services.jobs.indirect_changes import IndirectChanges, IndirectChangeStore
from tocsin.services.jobs.namespace_limits import LimitCache
from tocsin.store.port import JobView, RunnerDeletionStore, StorageLimits
from tocsin.store.port.jobs import JobState, JobWrite
from tocsin.store.port.periods import PeriodReaderStore
from tocsin.store.port.write_cost import MAX_WRITE_COST, change_cost, divide_by_cost


class WriterStore(IndirectChangeStore, PeriodReaderStore, RunnerDeletionStore, Protocol):
    """What changing jobs needs from the store."""


@dataclass(kw_only=True, slots=True)
class _ReviewedChange:
    """A change that may be stored."""

    view: JobView
    change: JobChange
    stored: JobChange | None
    """The change, or what the store has made of it because the job has fired meanwhile."""
    effect: Effect
    now: Millis
    audit: Sequence[AuditEntry]

    def build_write(self) -> JobWrite:
        change = self.change
        return JobWrite(
            job=change.job,
            if_version=self.view.job.version,
            if_fire_at=self.view.next_fire_at,
            rebase=self._rebase,
            timer=change.timer,
            cancel_waiting=change.cancel_waiting,
            closing=change.closing,
            times=change.times,
            is_bulk=change.is_bulk,
            now=self.now,
            audit=self.audit,
        )

    def _rebase(self, fire_at: Millis, last_planned: Millis | None) -> JobChange | None:
        self.stored = lifecycle.rebase_change(
            self.view, self.change, fire_at=fire_at, last_planned=last_planned, now=self.now
        )
        return self.stored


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
        effect = await self._find_effect(view.job, change.job)
        reviewed = await self._review(
            view, change, action, effect, now=self._now(), refuse_repeat=refuse_repeat
        )
        write = reviewed.build_write()
        ended = await self._store.change_job(
            write.job,
            if_version=write.if_version,
            if_fire_at=write.if_fire_at,
            rebase=write.rebase,
            timer=write.timer,
            limits=self._limits,
            cancel_waiting=write.cancel_waiting,
            closing=write.closing,
            times=write.times,
            is_bulk=write.is_bulk,
            now=write.now,
            audit=write.audit,
        )
        return await self._complete(reviewed, ended)

    async def save_many(
        self,
        changes: Sequence[tuple[JobState, JobChange]],
        action: Callable[[JobChange], str],
        *,
        refuse_repeat: bool = False,
    ) -> dict[str, JobView | TocsinError | None]:
        """Like ``save``, in few transactions; return the result or the refusal by job id.

        See ``JobStore.change_jobs`` for the changes that may come together.
        """
        outcomes: dict[str, JobView | TocsinError | None] = {}
        for part in divide_by_cost(
            changes, lambda own: change_cost(own[0], own[1].job), MAX_WRITE_COST
        ):
            effects = await self._find_effects(
                [(state.view.job, change.job) for state, change in part]
            )
            # The store reads together for the jobs that change at the same instant.
            review = partial(self._review, now=self._now(), refuse_repeat=refuse_repeat)
            accepted: list[_ReviewedChange] = []
            async for (state, change), effect in cooperatively(zip(part, effects, strict=True)):
                try:
                    accepted.append(await review(state.view, change, action(change), effect))
                except REFUSALS as error:
                    outcomes[change.job.id] = error.without_frames()
            writes = [reviewed.build_write() for reviewed in accepted]
            stored = await self._store.change_jobs(writes, limits=self._limits) if writes else ()
            for reviewed, ended in zip(accepted, stored, strict=True):
                outcomes[reviewed.view.job.id] = (
                    ended.without_frames()
                    if isinstance(ended, TocsinError)
                    else await self._complete(reviewed, ended)
                )
        return outcomes

    async def _review(
        self,
        view: JobView,
        change: JobChange,
        action: str,
        effect: Effect,
        *,
        now: Millis,
        refuse_repeat: bool,
    ) -> _ReviewedChange:
        reviewer = IndirectChanges.of(self)
        indirect = await reviewer.review_edit(view.job, change.job, self._namespace_limits)
        if change.job.status is JobStatus.CANCELLED:
            indirect += await reviewer.review_end_of_backfill(view.job)
        if refuse_repeat:
            is_judged = change.job.spec.is_tracked_once or not change.job.spec.schedule.is_once
            risk = (
                effect if is_judged else await self._find_effect(view.job, as_tracked(change.job))
            )
            refuse_repeating_change(change.job, risk)
        entry = self._audit_entry(view.job, change.job, action)
        if change.times is not None:
            fields = entry.after if isinstance(entry.after, dict) else {}
            entry = structs.replace(entry, after={**fields, "times": change.times.value})
        return _ReviewedChange(
            view=view,
            change=change,
            stored=change,
            effect=effect,
            now=now,
            audit=[entry, *indirect],
        )

    async def _complete(
        self, reviewed: _ReviewedChange, ended: Sequence[Execution] | None
    ) -> JobView | None:
        """Publish a change that the store has accepted, and return the job with its warnings."""
        view, stored, effect, now = reviewed.view, reviewed.stored, reviewed.effect, reviewed.now
        if ended is None or stored is None:
            return None
        if (job := apply_skip(stored.job, effect)) is not stored.job:  # As the store has.
            stored = replace(stored, job=job)
        self._publish_change(stored, ended)
        after = lifecycle.view_after_change(view, stored, ended)
        dropped = find_dropped(ended, now)
        async for more in self._continue_change(view.job.id):
            after = lifecycle.view_after_change(after, stored, more)
            dropped |= find_dropped(more, now)
        if stored.times is Times.RUN:
            dropped.clear()  # They run afterwards.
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
        return (await self._find_effects([(old, new)]))[0]

    async def _find_effects(self, edits: Sequence[tuple[Job, Job]]) -> list[Effect]:
        if not any(may_have_effect(old, new) for old, new in edits):
            return [Effect()] * len(edits)
        return await self._store.read_periods(partial(find_effects, edits=edits), now=self._now())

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
    fields = omit_fields(spec_to_json(state_same_runner(job.spec)), ["defaults"])
    return {"name": job.name, "status": job.status.value, **fields}


def _audited_fields(job: Job) -> dict[str, Any]:
    instants = {"paused_until": job.paused_until, "skipped_fire_at": job.skipped_fire_at}
    return job_fields(job) | {name: format_optional(at) for name, at in instants.items() if at}


def _audit_subject(job: Job) -> AuditSubject:
    return AuditSubject(type="job", id=job.id, name=job.name)
