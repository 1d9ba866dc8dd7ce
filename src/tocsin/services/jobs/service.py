"""Operations on jobs."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from typing import Any, Protocol, Self, TypeAlias

from msgspec import structs

from tocsin.cluster.bus import Bus, ExecutionsChanged, JobsChanged
from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.alerts.grouping import pausing_rule
from tocsin.domain.errors import Conflict, FieldProblem, InvalidInput, NotFound
from tocsin.domain.executions.model import Execution, Reason
from tocsin.domain.formats import SKIP, TIMED_PAUSE
from tocsin.domain.instant import MINUTE, Millis, format_optional
from tocsin.domain.jobs import lifecycle
from tocsin.domain.jobs.codec import spec_to_json
from tocsin.domain.jobs.lifecycle import JobChange, JobDefinition
from tocsin.domain.jobs.model import Job, JobSpec, JobStatus, Json, same_spec
from tocsin.domain.periods.warnings import warn_of_change
from tocsin.domain.runners import managed_jobs
from tocsin.domain.runners.warnings import describe_retirement, runner_warning, wanted_command
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.pinned_runs import keep_pins
from tocsin.domain.targets.base import Target
from tocsin.services.alerts.report_channels import require_output_channels
from tocsin.services.calendars.lookup import with_calendar
from tocsin.services.common.ids import looks_like_uuid, parse_id_or_name
from tocsin.services.common.if_match import VersionCondition
from tocsin.services.common.masking import masked_definition, masked_diff
from tocsin.services.common.nesting import nesting_depth
from tocsin.services.common.scope import AuditedService, CallerScope
from tocsin.services.common.upgrade_guard import UpgradeGuard, require_format
from tocsin.services.common.validation import require_object
from tocsin.services.credentials.cache import CredentialCatalog
from tocsin.services.jobs.creation import (
    EnsureSigning,
    JobCreator,
    SavedBatch,
    SavedJob,
    name_mismatch_error,
)
from tocsin.services.jobs.definitions import JobDefaults, merge_patch, read_definition
from tocsin.services.jobs.dependencies import (
    ParentFinder,
    Relatives,
    parent_job_names,
    require_inherited_interval,
)
from tocsin.services.jobs.indirect_changes import (
    IndirectChanges,
    IndirectChangeStore,
    require_reach,
)
from tocsin.services.jobs.namespace_limits import LimitCache
from tocsin.services.jobs.runner_managed import require_maintainer, split_paused
from tocsin.services.jobs.stream import JobStream
from tocsin.services.pools.service import load_pool_names, require_pool
from tocsin.services.secrets.cache import Vault
from tocsin.store.port import (
    CancellationStore,
    JobAlertStore,
    JobQuery,
    JobView,
    NodeReader,
    Page,
    RunnerDeletionStore,
    RunnerReader,
    StorageLimits,
)
from tocsin.store.port.documents import DocumentKind

TRIES = 20
"""Maximum attempts during concurrent edits."""

MAX_PLAN_AHEAD: Millis = MINUTE
"""How far ahead of their time fires are planned at most. A later one was planned by a clock that
was ahead, and must not keep an edited job waiting."""

MAX_PATCH_DEPTH = 72
"""The maximum nesting of a patch: that of a request body, plus the objects around it."""

_EDIT_ACTIONS = {"paused": "job.pause", "resumed": "job.resume"}
"""The audit actions, by event, of the edits with which a runner's file changes a job's status."""

Decider: TypeAlias = Callable[[JobView, Millis], Awaitable[JobChange | None]]


class _Store(
    CancellationStore,
    IndirectChangeStore,
    JobAlertStore,
    NodeReader,
    RunnerDeletionStore,
    RunnerReader,
    Protocol,
): ...


class JobService(AuditedService[_Store]):
    """Creates, finds and changes jobs, validating their JSON definitions."""

    def __init__(
        self,
        *,
        store: _Store,
        bus: Bus,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        limits: StorageLimits,
        defaults: JobDefaults,
        max_batch: int = 10_000,
        vault: Vault | None = None,
        ensure_signing: EnsureSigning | None = None,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._bus = bus
        self._limits = limits
        self.namespace_limits = LimitCache(store, now, defaults.min_interval)
        self._defaults = defaults
        self._vault = vault
        self._creation = JobCreator(
            store=store,
            bus=bus,
            now=now,
            new_id=new_id,
            limits=limits,
            namespace_limits=self.namespace_limits,
            defaults=defaults,
            max_batch=max_batch,
            vault=vault,
            ensure_signing=ensure_signing,
        )

    async def with_calendar(self, schedule: Schedule) -> Schedule:
        """Give a parsed schedule its calendar's days; raises ``InvalidInput`` if that fails."""
        return await with_calendar(self._store, self._scope.namespace, schedule, self._now())

    async def schedule_problems(self, schedule: Schedule) -> Sequence[FieldProblem]:
        """Return why a new job could not have a schedule that is valid in itself."""
        return await self.namespace_limits.find_schedule_problems(self._scope.namespace, schedule)

    def with_scope(self, scope: CallerScope) -> Self:
        """Return a copy of the service that uses a caller's namespace and permissions."""
        bound = super().with_scope(scope)
        bound._creation = self._creation.with_scope(scope)
        return bound

    # --- reading

    async def find_warnings(self, jobs: Sequence[Job]) -> dict[str, str]:
        """Return, by job id, why valid jobs cannot run, such as an unknown runner or command."""
        commands = {job.id: target for job in jobs if (target := wanted_command(job))}
        runners = await self._store.list_runners(self._scope.namespace) if commands else ()
        found = {key: runner_warning(target, runners) for key, target in commands.items()}
        names = sorted({name for job in jobs for name in parent_job_names(job.spec)})
        parents = await self.find_by_refs(names) if names else {}
        for job in jobs:
            for needed in (*map(parents.get, parent_job_names(job.spec)), job):
                if needed is not None and needed.status is JobStatus.RETIRED:
                    found[job.id] = "its parent " * (needed is not job) + describe_retirement(
                        needed
                    )
        return {key: warning for key, warning in found.items() if warning}

    async def get(self, ref: str) -> JobView:
        """Return a job by id or name; raises ``NotFound`` if it is unknown or deleted."""
        view = await self._find(ref)
        if view is None:
            raise _job_not_found(ref)
        return view

    async def find_pause(self, ref: str) -> AuditEntry | None:
        """Return the audit entry that says who paused a job and why; ``None`` if it is unknown."""
        job = (await self.get(ref)).job
        return await self._find_pause("job", job.id) if job.status is JobStatus.PAUSED else None

    async def list_relatives(self, ref: str) -> Relatives:
        """Return a job's parents and children."""
        job = (await self.get(ref)).job
        return await ParentFinder(self._store, self._scope).list_relatives(job)

    async def resolve_id(self, ref: str) -> str:
        """Resolve a job's id or name to its id; raises ``NotFound`` if it is unknown.

        Deleted jobs are found by id only.
        """
        view = await self._find_including_deleted(ref)
        if view is None:
            raise _job_not_found(ref)
        return view.job.id

    async def find_by_refs(self, refs: Sequence[str]) -> dict[str, Job]:
        """Find visible, undeleted jobs by id or name."""
        ids = {ref: ref.lower() for ref in refs if looks_like_uuid(ref)}
        found = await self._store.find_jobs(self._scope.namespace, refs)
        if ids:
            by_id = await self._store.get_jobs(list(ids.values()))
            found |= {ref: by_id[one] for ref, one in ids.items() if one in by_id}
        return {
            ref: job
            for ref, job in found.items()
            if self._scope.can_see(job) and job.status is not JobStatus.DELETED
        }

    async def page(self, query: JobQuery) -> Page[JobView]:
        """List a page of jobs, limited to the caller's scope."""
        return await self._store.list_jobs(
            replace(query, namespace=self._scope.namespace, any_tags=self._scope.any_tags)
        )

    async def find_by_ids(self, ids: Sequence[str]) -> dict[str, Job]:
        """Find visible jobs by id, including deleted ones."""
        found = await self._store.get_jobs(ids)
        return {job.id: job for job in found.values() if self._scope.can_see(job)}

    # --- creating

    async def create(self, data: object, *, key: str | None = None) -> SavedJob:
        """Store a new job; ``key`` is an idempotency key.

        Raises ``InvalidInput`` for invalid data or a taken name, ``Conflict`` if the key was used
        with another body, and ``CapacityExceeded`` at a storage limit.
        """
        return await self._creation.create(data, key)

    async def create_batch(self, data: object, *, key: str | None = None) -> SavedBatch:
        """Store a batch of new jobs atomically.

        Raises the same errors as ``create``, with indexed fields such as ``jobs.17.schedule.cron``.
        """
        return await self._creation.create_batch(data, key)

    def read_batch_items(self, data: object) -> Sequence[object]:
        """Extract the list from ``{"jobs": [...]}``; raises ``InvalidInput`` if it is invalid."""
        return self._creation.read_batch_items(data)

    def stream(self, *, key: str | None = None) -> JobStream:
        """Return a ``JobStream``, which creates many jobs that succeed or fail independently."""
        return JobStream(self._creation, namespace=self._scope.namespace, now=self._now, key=key)

    # --- changing

    async def put(
        self,
        ref: str,
        data: object,
        *,
        match: VersionCondition | None = None,
        only_new: bool = False,
        wake: bool = True,
    ) -> SavedJob:
        """Create a job by name, or replace its definition if that differs.

        With ``wake``, an ended job becomes active again if it has future fire times. Raises
        ``InvalidInput`` for invalid data, ``NotFound`` for an unknown id, ``Conflict`` if the
        condition ``match`` or ``only_new`` fails, and ``CapacityExceeded`` at a storage limit.
        """
        for _ in range(TRIES):
            view = await self._find(ref)
            if view is None:
                if looks_like_uuid(ref):
                    raise _job_not_found(ref)
                if match is not None:
                    raise Conflict(
                        f"there is no job {ref[:100]!r}, and If-Match asks for one; "
                        "without If-Match it is created",
                        code="version_mismatch",
                    )
                saved = await self._creation.create_with_name(ref, data)
                if saved is not None:
                    return saved
                await self._require_unused_name(ref)
                continue
            if only_new:
                raise Conflict(f"a job {ref!r} already exists", code="already_exists")
            _require_version(view, match)
            change = await self._plan_replacement(view, ref, data, wake)
            action = _EDIT_ACTIONS.get(change.event if change else "", "job.update")
            after = await self._store_change(view, change, action)
            if after is not None:
                return SavedJob(view=after, created=False)
        raise _contention_error(ref)

    async def validate_replacement(self, job: Job, ref: str, data: object) -> JobDefinition | None:
        """Validate a job's new definition; ``None`` if it is unchanged."""
        definition = await self._validate_edit(job, data, self._now())
        if ref == job.name and definition.name not in {None, ref}:
            raise name_mismatch_error()
        same = same_spec(definition.spec, job.spec) and definition.name in {None, job.name}
        return None if same else definition

    async def _plan_replacement(
        self, view: JobView, ref: str, data: object, wake: bool
    ) -> JobChange | None:
        definition = await self.validate_replacement(view.job, ref, data)
        if definition is None:
            return None
        return await self._plan_edit(view, definition, self._now(), wake=wake)

    async def patch(
        self, ref: str, data: object, *, match: VersionCondition | None = None
    ) -> JobView:
        """Change a part of a definition by a JSON merge patch (see ``merge_patch``)."""
        patch = require_object(data)
        if nesting_depth(patch, MAX_PATCH_DEPTH) > MAX_PATCH_DEPTH:
            raise InvalidInput.of("", "is nested too deeply", "too_deep")

        async def decide(view: JobView, now: Millis) -> JobChange | None:
            before: dict[str, Any] = {"name": view.job.name, **spec_to_json(view.job.spec)}
            definition = await self._validate_edit(view.job, merge_patch(before, patch), now)
            wake = patch.get("schedule") is not None
            return await self._plan_edit(view, definition, now, wake=wake)

        return await self._change_with_retry(ref, match, decide, "job.update")

    async def pause(
        self, ref: str, *, until: Millis | None = None, match: VersionCondition | None = None
    ) -> JobView:
        """Pause a job, optionally until an instant, and cancel its waiting executions."""
        by_rule = pausing_rule(self._scope.actor) is not None
        if until is not None:
            (await UpgradeGuard.load(self._store, self._now())).require([TIMED_PAUSE])

        async def decide(view: JobView, now: Millis) -> JobChange | None:
            if by_rule and view.job.status is JobStatus.PAUSED:
                return None  # A rule must not prolong a user's pause.
            return lifecycle.plan_pause(view, now=now, until=until)

        paused = await self._change_with_retry(ref, match, decide, "job.pause")
        if not by_rule:  # A rule may have paused the job before.
            await self._store.set_job_aside(paused.job.id, now=self._now())
        return paused

    async def resume(
        self, ref: str, *, match: VersionCondition | None = None, if_pause_ended: bool = False
    ) -> JobView:
        """Resume a paused job from its next future fire time."""

        async def decide(view: JobView, now: Millis) -> JobChange | None:
            until = view.job.paused_until
            if if_pause_ended and (until is None or until > now):
                return None
            last = await self._store.last_planned_fire(view.job.id, until=now + MAX_PLAN_AHEAD)
            return lifecycle.plan_resume(view, now=now, last_planned=last)

        return await self._change_with_retry(ref, match, decide, "job.resume")

    async def skip(self, ref: str, *, match: VersionCondition | None = None) -> JobView:
        """Skip a job's next fire time; idempotent. Raises ``Conflict`` if it has none."""
        (await UpgradeGuard.load(self._store, self._now())).require([SKIP])

        async def decide(view: JobView, now: Millis) -> JobChange | None:
            return lifecycle.plan_skip(view, now=now)

        return await self._change_with_retry(ref, match, decide, "job.skip")

    async def unskip(self, ref: str, *, match: VersionCondition | None = None) -> JobView:
        """Undo a skip that has not taken effect; idempotent."""

        async def decide(view: JobView, now: Millis) -> JobChange | None:
            return lifecycle.plan_unskip(view, now=now)

        return await self._change_with_retry(ref, match, decide, "job.unskip")

    async def cancel(self, ref: str, *, match: VersionCondition | None = None) -> JobView:
        """Cancel a job and its live executions; idempotent."""

        async def decide(view: JobView, now: Millis) -> JobChange | None:
            await require_maintainer(self._store, self._scope, view.job)
            return lifecycle.plan_cancel(view, now=now)

        view = await self._change_with_retry(ref, match, decide, "job.cancel")
        ended = await self._store.cancel_executions(
            reason=Reason.REQUESTED, now=self._now(), job_id=view.job.id
        )
        if ended:
            self._bus.publish(ExecutionsChanged(executions=ended))
        return view

    async def retire(self, ref: str) -> None:
        """Retire a job that has left its runner's file; idempotent."""

        async def decide(view: JobView, now: Millis) -> JobChange | None:
            await require_maintainer(self._store, self._scope, view.job)
            return lifecycle.plan_retire(view, now=now)

        await self._change_with_retry(ref, None, decide, "job.retire")

    async def delete_with_runner(
        self, runner: str, views: Sequence[JobView], entry: AuditEntry
    ) -> None:
        """Delete a runner and its jobs, all or none; raises ``Conflict`` if a job has to stay."""
        now, ids = self._now(), {view.job.id for view in views}
        for view in views:
            require_reach(self._scope, view.job, edit=True)
            await ParentFinder(self._store, self._scope).require_no_children(view.job, besides=ids)
        changes = [lifecycle.plan_delete(view, now=now) for view in views]
        audit = [
            self._audit_entry(view.job, change.job, "job.delete")
            for view, change in zip(views, changes, strict=True)
        ]
        ended = await self._store.delete_runner(
            self._scope.namespace, runner, deletions=changes, audit=[entry, *audit]
        )
        for change in changes:
            self._publish_change(change, ended[change.job.id])

    async def delete(self, ref: str, *, match: VersionCondition | None = None) -> None:
        """Delete a job. Its executions are kept until the retention period ends."""

        async def decide(view: JobView, now: Millis) -> JobChange | None:
            self._scope.require_target(view.job.spec.target)
            await require_maintainer(self._store, self._scope, view.job)
            await ParentFinder(self._store, self._scope).require_no_children(view.job)
            return lifecycle.plan_delete(view, now=now)

        await self._change_with_retry(ref, match, decide, "job.delete")

    async def delete_if_idle(self, ref: str, *, since: Millis, match: VersionCondition) -> None:
        """Delete a job, unless its last execution is unfinished or has ended since an instant."""

        async def decide(view: JobView, now: Millis) -> JobChange | None:
            last = view.last_execution
            if last is not None and (last.finished_at or now) >= since:
                raise Conflict(f"job {view.job.name!r} has run again")
            await require_maintainer(self._store, self._scope, view.job)
            return lifecycle.plan_delete(view, now=now)

        await self._change_with_retry(ref, match, decide, "job.delete")

    # --- storing changes

    async def _change_with_retry(
        self, ref: str, match: VersionCondition | None, decide: Decider, action: str
    ) -> JobView:
        for _ in range(TRIES):
            view = await self.get(ref)
            _require_version(view, match)
            change = await decide(view, self._now())
            after = await self._store_change(view, change, action)
            if after is not None:
                return after
        raise _contention_error(ref)

    async def _store_change(
        self, view: JobView, change: JobChange | None, action: str
    ) -> JobView | None:
        """Store a job change; return ``None`` if a user or the engine changed the job first."""
        if change is None:
            await self._record_note(action, _audit_subject(view.job))
            return view
        reviewer = IndirectChanges.of(self)
        indirect = await reviewer.review_edit(view.job, change.job, self.namespace_limits)
        if change.job.status is JobStatus.CANCELLED:
            indirect += await reviewer.review_end_of_backfill(view.job)
        now = self._now()
        stored: JobChange | None = change

        def rebase(fire_at: Millis, last_planned: Millis | None) -> JobChange | None:
            nonlocal stored
            stored = lifecycle.rebase_change(
                view, change, fire_at=fire_at, last_planned=last_planned, now=now
            )
            return stored

        ended = await self._store.change_job(
            change.job,
            if_version=view.job.version,
            if_fire_at=view.next_fire_at,
            rebase=rebase,
            timer=change.timer,
            limits=self._limits,
            cancel_waiting=change.cancel_waiting,
            closing=change.closing,
            now=now,
            audit=[self._audit_entry(view.job, change.job, action), *indirect],
        )
        if ended is None or stored is None:
            return None
        self._publish_change(stored, ended)
        after = lifecycle.view_after_change(view, stored, ended)
        return structs.replace(after, warnings=warn_of_change(view, after, ended, now))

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

    async def _plan_edit(
        self, view: JobView, definition: JobDefinition, now: Millis, *, wake: bool
    ) -> JobChange | None:
        self._scope.require_tag(definition.spec.tags)
        self._scope.require_target(view.job.spec.target)
        self._scope.require_target(definition.spec.target)
        last = await self._store.last_planned_fire(view.job.id, until=now + MAX_PLAN_AHEAD)
        return managed_jobs.plan_edit(view, definition, now=now, last_planned=last, wake=wake)

    async def _validate_edit(self, job: Job, data: object, now: Millis) -> JobDefinition:
        await require_maintainer(self._store, self._scope, job)
        runner = self._scope.runner
        data, paused = split_paused(data) if runner else (data, job.spec.paused_in_file)
        definition = read_definition(
            data,
            defaults=self._defaults,
            now=now,
            previous=job.spec.schedule,
            previous_target=job.spec.target,
            own_id=job.id,
        )
        schedule = await self.with_calendar(definition.spec.schedule)
        definition = replace(definition, spec=structs.replace(definition.spec, schedule=schedule))
        if definition.spec.after:
            spec = await ParentFinder(self._store, self._scope).resolve(definition.spec, job)
            require_inherited_interval(spec, self._defaults.min_interval, job)
            definition = replace(definition, spec=spec)
        limits = await self.namespace_limits.get()
        schedule = keep_pins(job.spec.schedule, definition.spec.schedule)
        limits.check_schedule(job.namespace, schedule, job.spec.schedule)
        await require_format(
            self._store, now, "job", spec_to_json(definition.spec), spec_to_json(job.spec)
        )
        await self.check_references(definition.spec, job.spec.target)
        spec = structs.replace(
            definition.spec, schedule=schedule, managed_by=runner, paused_in_file=paused
        )
        return replace(definition, spec=spec)

    async def check_references(self, spec: JobSpec, previous: Target | None = None) -> None:
        """Raise ``InvalidInput`` if a job cannot use a resource that it names.

        What its ``previous`` target needed already is not checked again.
        """
        namespace = self._scope.namespace
        if self._vault is not None and spec.target != previous:
            await self._vault.require_secrets(namespace, spec.target)
        use = spec.target.credential_use()
        if use is not None and use != (previous and previous.credential_use()):
            await CredentialCatalog(self._store).require(namespace, use)
        if spec.pool is not None:
            require_pool(spec.pool, await load_pool_names(self._store, namespace))
        if names := spec.notify_output:
            channels = await self._store.list_documents(namespace, DocumentKind.CHANNEL)
            require_output_channels(names, channels)

    async def _find(self, ref: str) -> JobView | None:
        view = await self._find_including_deleted(ref)
        return None if view is None or view.job.status is JobStatus.DELETED else view

    async def _find_including_deleted(self, ref: str) -> JobView | None:
        normalized = parse_id_or_name(ref)
        if normalized is None:
            return None
        view = await self._store.get_job(self._scope.namespace, normalized, now=self._now())
        return view if view is not None and self._scope.can_see(view.job) else None

    async def _require_unused_name(self, name: str) -> None:
        """Raise ``InvalidInput`` if the name belongs to a job that the caller cannot see."""
        if self._scope.sees_all_jobs:
            return
        view = await self._store.get_job(self._scope.namespace, name, now=self._now())
        if view is not None and not self._scope.can_see(view.job):
            raise InvalidInput.of(
                "name", f"the name {name!r} is already used by another job", "name_taken"
            )


def job_fields(job: Job) -> dict[str, Any]:
    """Return a job's name, status and definition as JSON, for comparing versions of the job."""
    return {"name": job.name, "status": job.status.value, **spec_to_json(job.spec)}


def _audited_fields(job: Job) -> dict[str, Any]:
    instants = {"paused_until": job.paused_until, "skipped_fire_at": job.skipped_fire_at}
    return job_fields(job) | {name: format_optional(at) for name, at in instants.items() if at}


def _audit_subject(job: Job) -> AuditSubject:
    return AuditSubject(type="job", id=job.id, name=job.name)


def _require_version(view: JobView, match: VersionCondition | None) -> None:
    if match is not None and not match.matches(view.job.version):
        raise _version_mismatch(view.job.name, view.job.version)


def _job_not_found(ref: str) -> NotFound:
    return NotFound(f"there is no job {ref[:100]!r}")


def _version_mismatch(ref: str, version: int) -> Conflict:
    return Conflict(
        f"job {ref[:100]!r} is at version {version}, which does not match If-Match; read it again "
        "and retry",
        code="version_mismatch",
    )


def _contention_error(ref: str) -> Conflict:
    return Conflict(
        f"job {ref[:100]!r} is being edited concurrently; try again",
        code="contended",
    )
