"""Validation of the new definition of an existing job."""

from dataclasses import replace
from typing import Protocol

from msgspec import structs

from tocsin.domain.calendars.lost_work import require_no_lost_work
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.lifecycle import JobDefinition
from tocsin.domain.jobs.model import Job, JobSpec
from tocsin.domain.runners.warnings import require_possible_selector
from tocsin.domain.schedule.pinned_runs import keep_pins
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.command import CommandTarget
from tocsin.services.alerts.report_channels import require_output_channels
from tocsin.services.calendars.lookup import with_calendar
from tocsin.services.common.scope import ScopedService
from tocsin.services.common.upgrade_guard import UpgradeGuard, added_job_features
from tocsin.services.common.validation import require_object
from tocsin.services.credentials.cache import CredentialCatalog
from tocsin.services.jobs.definitions import JobDefaults, read_definition
from tocsin.services.jobs.dependencies import ParentFinder, require_inherited_interval
from tocsin.services.jobs.failure_handlers import HandlerFinder
from tocsin.services.jobs.namespace_limits import LimitCache
from tocsin.services.jobs.runner_managed import require_maintainer, split_paused
from tocsin.services.jobs.stated_fields import omit_unstated
from tocsin.services.pools.service import load_pool_names, require_pool
from tocsin.services.secrets.cache import Vault
from tocsin.store.port import (
    ChildReader,
    DocumentStore,
    JobStore,
    MonitorDefinitionStore,
    NodeReader,
    RunnerReader,
)
from tocsin.store.port.documents import DocumentKind


class _Store(
    ChildReader, DocumentStore, JobStore, MonitorDefinitionStore, NodeReader, RunnerReader, Protocol
): ...


class EditValidator(ScopedService):
    """Checks a new definition against the previous one, the limits and what it refers to."""

    def __init__(
        self,
        *,
        store: _Store,
        defaults: JobDefaults,
        namespace_limits: LimitCache,
        vault: Vault | None,
    ) -> None:
        self._store = store
        self._defaults = defaults
        self._namespace_limits = namespace_limits
        self._vault = vault

    async def validate(self, job: Job, data: object, now: Millis) -> JobDefinition:
        """Return a job's new definition; raises ``InvalidInput`` or ``Conflict``."""
        await require_maintainer(self._store, self._scope, job)
        runner = self._scope.runner
        data, paused = split_paused(data) if runner else (data, job.spec.paused_in_file)
        definition = read_definition(
            omit_unstated(data, job.spec, self._defaults),
            defaults=self._defaults,
            now=now,
            previous=job.spec.schedule,
            previous_target=job.spec.target,
            own_id=job.id,
            as_before=bool(runner) and _keeps_values(job, data),
        )
        schedule = await with_calendar(self._store, job.namespace, definition.spec.schedule, now)
        definition = replace(definition, spec=structs.replace(definition.spec, schedule=schedule))
        if definition.spec.after:
            spec = await ParentFinder(self._store, self._scope).resolve(definition.spec, now, job)
            require_inherited_interval(spec, self._defaults.min_interval, job)
            definition = replace(definition, spec=spec)
        require_no_lost_work(definition.spec, now, job.spec)
        handlers = HandlerFinder(self._store, self._scope)
        await handlers.require_still_fit(job, definition.spec)
        if definition.spec.on_failure:
            spec = await handlers.resolve(definition.name, definition.spec, job)
            definition = replace(definition, spec=spec)
        limits = await self._namespace_limits.get()
        schedule = keep_pins(job.spec.schedule, definition.spec.schedule)
        limits.check_schedule(job.namespace, schedule, job.spec.schedule)
        if features := added_job_features(definition.spec, job.spec):
            (await UpgradeGuard.load(self._store)).require(features)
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
        target = spec.target
        is_changed = previous is not None and target != previous
        if isinstance(target, CommandTarget) and target.runner[1:] and is_changed:
            require_possible_selector(target, await self._store.list_runners(namespace))
        if spec.pool is not None:
            require_pool(spec.pool, await load_pool_names(self._store, namespace))
        if names := spec.notify_output:
            channels = await self._store.list_documents(namespace, DocumentKind.CHANNEL)
            require_output_channels(names, channels)


def _keeps_values(job: Job, data: object) -> bool:
    """Whether a runner's job from 0.9.0 keeps its defaults, which it does until its file asks.

    A runner puts its jobs again by itself, so nobody would have asked for the change.
    """
    fields = require_object(data)
    return not (job.spec.defaults or fields.get("use_defaults") or fields.get("preset"))
