"""Validation of new jobs, individually or in batches."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from itertools import islice
from typing import Protocol

from msgspec.structs import replace

from tocsin.domain.calendars.binding import bind_calendar
from tocsin.domain.calendars.lost_work import require_no_lost_work
from tocsin.domain.dependencies.graph import cycle_error, parent_job_names
from tocsin.domain.errors import FieldProblem, Forbidden, InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.lifecycle import JobDefinition, plan_create
from tocsin.domain.runners.managed_jobs import mark_managed
from tocsin.domain.runners.model import Runner
from tocsin.domain.runners.warnings import require_possible_selector
from tocsin.domain.schedule.open_days import OpenDays
from tocsin.domain.targets.command import CommandTarget
from tocsin.pacing import cooperatively
from tocsin.services.alerts.report_channels import require_output_channels
from tocsin.services.calendars.lookup import load_calendars
from tocsin.services.common.scope import ScopedService
from tocsin.services.common.upgrade_guard import UpgradeGuard, added_job_features
from tocsin.services.common.validation import MAX_PROBLEMS
from tocsin.services.credentials.cache import CredentialCatalog
from tocsin.services.jobs.batches import BulkJobParser, ValidatedParts
from tocsin.services.jobs.definitions import JobDefaults
from tocsin.services.jobs.dependencies import (
    ParentFinder,
    named_parents,
    require_inherited_interval,
    sort_parents_first,
)
from tocsin.services.jobs.failure_handlers import HandlerFinder
from tocsin.services.jobs.namespace_limits import LimitCache
from tocsin.services.jobs.runner_managed import split_paused
from tocsin.services.pools.service import load_pool_names, require_pool
from tocsin.services.secrets.cache import Vault
from tocsin.store.port import (
    ChildReader,
    DocumentStore,
    JobStore,
    MonitorDefinitionStore,
    NewJob,
    NodeReader,
)
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.runners import RunnerReader

EAGER_GUARD_SIZE = 20
"""From this many jobs, reading the format costs less than searching each job for new features."""

BATCH_SLICE = 1_000
"""Jobs that are validated together, and share what is read for that."""


class _Store(
    ChildReader, DocumentStore, JobStore, MonitorDefinitionStore, NodeReader, RunnerReader, Protocol
): ...


class CreationValidator(ScopedService):
    """Turns a caller's definitions into new jobs that are ready to be stored."""

    def __init__(
        self,
        *,
        store: _Store,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        namespace_limits: LimitCache,
        defaults: JobDefaults,
        max_batch: int,
        vault: Vault | None,
    ) -> None:
        self._store = store
        self._now = now
        self._new_id = new_id
        self._namespace_limits = namespace_limits
        self._defaults = defaults
        self._max_batch = max_batch
        self._vault = vault
        self._parts = ValidatedParts()

    def read_batch_items(self, data: object) -> Sequence[object]:
        """Extract the list from ``{"jobs": [...]}``; raises ``InvalidInput`` if it is invalid."""
        items = data.get("jobs") if isinstance(data, dict) else None
        if not isinstance(data, dict) or not isinstance(items, list):
            raise InvalidInput.of("jobs", 'is required: {"jobs": [...]}', "required")
        unknown = [name for name in data if name != "jobs"]
        if unknown:
            raise InvalidInput.of(
                unknown[0][:100],
                "is an unknown field; the only valid field is jobs",
                "unknown_field",
            )
        if not items:
            raise InvalidInput.of("jobs", "is empty", "too_short")
        if len(items) > self._max_batch:
            raise InvalidInput.of(
                "jobs",
                f"has {len(items):,} entries; {self._max_batch:,} fit into one batch",
                "too_long",
            )
        return items

    async def validate_one(self, data: object, now: Millis) -> NewJob:
        """Return a new job; raises ``InvalidInput`` or ``Forbidden``."""
        (checked,) = await self.validate_many(self.new_parser(now), [data])
        if not isinstance(checked, NewJob):
            raise checked
        return checked

    async def validate_batch(
        self, items: Sequence[object], now: Millis
    ) -> tuple[list[NewJob], list[FieldProblem]]:
        """Return the valid jobs, which may be each other's parents, and the others' problems."""
        reader = self.new_parser(now)
        groups, cycles = await sort_parents_first(items)
        parents = ParentFinder(self._store, self._scope) if len(groups) > 1 else None
        # A batch is stored as a whole, so a handler may even come after a job that names it.
        names = (item.get("name") for item in items if isinstance(item, dict))
        planned = frozenset(name for name in names if isinstance(name, str))
        validator = self.with_scope(replace(self._scope, planned_jobs=planned))
        order = [index for group in groups for index in group]
        new_jobs: dict[int, NewJob] = {}
        problems = [
            problem
            for index, error in islice(cycles.items(), MAX_PROBLEMS)
            for problem in error.with_prefix(f"jobs.{index}").problems
        ]
        for start in range(0, len(order), BATCH_SLICE):
            indexes = order[start : start + BATCH_SLICE]
            part = [items[index] for index in indexes]
            checked = await validator.validate_many(reader, part, parents)
            for index, outcome in zip(indexes, checked, strict=True):
                if isinstance(outcome, NewJob):
                    new_jobs[index] = outcome
                elif isinstance(outcome, InvalidInput):
                    problems.extend(outcome.with_prefix(f"jobs.{index}").problems)
                else:
                    raise outcome
            if len(problems) >= MAX_PROBLEMS:
                break
            await asyncio.sleep(0)
        return [new_jobs[index] for index in sorted(new_jobs)], problems

    def new_parser(self, now: Millis) -> BulkJobParser:
        """Create a ``BulkJobParser`` that validates job definitions for the caller's namespace."""
        return BulkJobParser(
            defaults=self._defaults,
            now=now,
            namespace=self._scope.namespace,
            new_id=self._new_id,
            parts=self._parts,
        )

    def new_parent_finder(self, generations: dict[str, int]) -> ParentFinder:
        """Create a ``ParentFinder`` for the caller."""
        return ParentFinder(self._store, self._scope, generations)

    async def validate_many(
        self, reader: BulkJobParser, items: Sequence[object], parents: ParentFinder | None = None
    ) -> list[NewJob | InvalidInput | Forbidden]:
        """Validate up to ``BATCH_SLICE`` definitions; return a new job or an error for each.

        ``parents`` remembers the new jobs, so that later definitions can name them.
        """
        limits = await self._namespace_limits.get()
        checked: list[NewJob | InvalidInput | Forbidden] = []
        whole, runner = self._scope.sees_all_jobs, self._scope.runner
        guard = None
        if len(items) >= EAGER_GUARD_SIZE:
            guard = await UpgradeGuard.load(self._store)
        credentials = None
        pools: set[str] | None = None
        calendars: Mapping[str, OpenDays] = {}
        channels: Sequence[Document] = ()
        runners: Sequence[Runner] | None = None
        handlers = HandlerFinder(self._store, self._scope)
        if named := named_parents(items):
            parents = parents or ParentFinder(self._store, self._scope)
            await parents.load_ancestors(named)
        async for item in cooperatively(items):
            try:
                fields, paused = split_paused(item) if runner else (item, False)
                new = reader.read(fields)
                if new.job.spec.schedule.days is not None:
                    calendars = calendars or await load_calendars(self._store, new.job.namespace)
                    new = _with_calendar(new, calendars)
                if new.job.spec.after:
                    parents = parents or ParentFinder(self._store, self._scope)
                    new = await self._with_parents(new, parents)
                if new.job.spec.on_failure:
                    new = await _with_handler(new, handlers)
                if runner:
                    new = mark_managed(new, runner, paused=paused)
                spec = new.job.spec
                require_no_lost_work(spec, new.job.created_at)
                if limits.min_intervals:
                    limits.check_schedule(self._scope.namespace, spec.schedule)
                if not whole:
                    self._scope.require_tag(spec.tags)
                self._scope.require_target(spec.target)
                may_reject = guard is None or guard.is_upgrading
                if may_reject and (features := added_job_features(spec)):
                    guard = guard or await UpgradeGuard.load(self._store)
                    guard.require(features)
                if use := spec.target.credential_use():
                    credentials = credentials or CredentialCatalog(self._store)
                    await credentials.require(self._scope.namespace, use)
                if self._vault is not None and (new.written is None or "secret" in new.written):
                    await self._vault.require_secrets(self._scope.namespace, spec.target)
                if (pool := spec.pool) is not None:
                    if pools is None:
                        pools = await load_pool_names(self._store, self._scope.namespace)
                    require_pool(pool, pools)
                if isinstance(spec.target, CommandTarget) and spec.target.runner[1:]:
                    if runners is None:
                        runners = await self._store.list_runners(self._scope.namespace)
                    require_possible_selector(spec.target, runners)
                if spec.notify_output:
                    channels = channels or await self._store.list_documents(
                        self._scope.namespace, DocumentKind.CHANNEL
                    )
                    require_output_channels(spec.notify_output, channels)
            except (InvalidInput, Forbidden) as error:
                checked.append(error.without_frames())
            else:
                # Encoded here, where the loop is paced, and only once.
                checked.append(new if new.written else replace(new, written=new.text))
                handlers.earlier[new.job.name] = new.job
                if parents is not None:
                    parents.add(new.job)
        return checked

    async def _with_parents(self, new: NewJob, parents: ParentFinder) -> NewJob:
        """Check that a new job's parents exist, and give it the schedule that it inherits."""
        job = new.job
        if job.name in parent_job_names(job.spec):
            raise cycle_error([job.name, job.name])
        spec = await parents.resolve(job.spec, job.created_at)
        require_inherited_interval(spec, self._defaults.min_interval)
        definition = JobDefinition(name=job.name, spec=spec)
        return plan_create(definition, job_id=job.id, namespace=job.namespace, now=job.created_at)


async def _with_handler(new: NewJob, handlers: HandlerFinder) -> NewJob:
    """Check a new job's failure handler, and plan the job again if it named that by its id."""
    job = new.job
    if (spec := await handlers.resolve(job.name, job.spec)) is job.spec:
        return new
    definition = JobDefinition(name=job.name, spec=spec)
    return plan_create(definition, job_id=job.id, namespace=job.namespace, now=job.created_at)


def _with_calendar(new: NewJob, calendars: Mapping[str, OpenDays]) -> NewJob:
    """Plan a new job again, with the days of its calendar."""
    job = new.job
    spec = replace(job.spec, schedule=bind_calendar(job.spec.schedule, calendars, job.created_at))
    definition = JobDefinition(name=job.name, spec=spec)
    return plan_create(definition, job_id=job.id, namespace=job.namespace, now=job.created_at)
