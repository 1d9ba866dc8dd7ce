"""The handler for jobs."""

from collections.abc import AsyncIterator, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any, override

from tocsin.domain.calendars.lost_work import lacks_when_closed
from tocsin.domain.dependencies.links import (
    list_links,
)
from tocsin.domain.errors import Conflict, TocsinError
from tocsin.domain.jobs.codec import INHERITED_SCHEDULE
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.resources.kinds import SECRET, DocumentKind
from tocsin.domain.resources.references import (
    CAN_RUN,
    NEEDED_TO_RUN,
    Reference,
    job_references,
)
from tocsin.domain.schedule.when_closed_and_repeat import WhenClosed
from tocsin.services.common.if_match import VersionCondition
from tocsin.services.common.masking import masked_definition
from tocsin.services.jobs import schemas as job_schemas
from tocsin.services.jobs.deletions import delete_jobs
from tocsin.services.jobs.dependencies import parents_first, sort_by_links, warn_of_order
from tocsin.services.jobs.hidden_failures import describe_hidden_failures
from tocsin.services.jobs.service import JobService
from tocsin.services.jobs.stated_fields import stated_json
from tocsin.services.jobs.typed_text import SAVED_AS_TEXT, has_text_for_placeholder
from tocsin.services.jobs.upserts import JobUpserter, UpsertedJob
from tocsin.services.jobs.writer import job_fields
from tocsin.services.resources.steps import (
    Handler,
    Resource,
    Step,
    StepAction,
    to_save,
)
from tocsin.services.resources.subject_exports import build_export, describe_passed_time
from tocsin.store.port import JobQuery

BATCH = 1_000
"""Jobs that are read or saved together."""

MAX_TRIES = 10
"""How often a job is saved whose version the edits of its ancestors keep raising."""

_ENDED = (JobStatus.COMPLETED, JobStatus.CANCELLED, JobStatus.RETIRED)


class JobHandler(Handler[Job]):
    """Handles jobs, in batches."""

    refers_to = (
        SECRET,
        DocumentKind.CALENDAR,
        DocumentKind.CHANNEL,
        DocumentKind.CREDENTIAL,
        DocumentKind.POOL,
    )
    has_tags = True

    @cached_property
    def _jobs(self) -> JobService:
        return self._services.jobs.with_scope(self._scope)

    @property
    @override
    def read_only(self) -> Collection[str]:
        return job_schemas.READ_ONLY

    @override
    async def all(self) -> AsyncIterator[Resource[Job]]:
        query: JobQuery | None = JobQuery(limit=BATCH)
        while query is not None:
            page = await self._jobs.page(query)
            for view in page.items:
                yield _job_resource(view.job)
            query = None if page.next is None else replace(query, cursor=page.next)

    @override
    async def find(self, names: Collection[str]) -> Mapping[str, Resource[Job]]:
        found = await self._jobs.find_by_refs(list(names))
        return {name: _job_resource(job) for name, job in found.items()}

    @override
    async def find_renamed(self, ids: Collection[str]) -> Mapping[str, str]:
        return {id_: resource.name for id_, resource in (await self.find(ids)).items()}

    @override
    async def save(self, steps: Sequence[Step[Job]]) -> None:
        pending = to_save(steps)
        groups, cycles = parents_first([definition for _, definition in pending])
        for index, error in cycles.items():
            pending[index][0].fail(error)
        # A handler that waits for its job is saved later. A step's plan has found its handler.
        planned = {step.name for step, _ in pending}
        planned.update(step.after.stored.spec.on_failure or "" for step, _ in pending if step.after)
        jobs = self._jobs.with_scope(replace(self._scope, planned_jobs=frozenset(planned)))
        starts = [(group, at) for group in groups for at in range(0, len(group), BATCH)]
        for group, start in starts:
            batch = [pending[index] for index in group[start : start + BATCH]]
            tried: dict[str, int] = {}
            for _ in range(MAX_TRIES):
                # An earlier step's edit can reach a job late, in the background.
                versions = await self._expected_versions([step for step, _ in batch])
                batch = [
                    (step, definition)
                    for step, definition in batch
                    if not step.error or versions.get(step.name) != tried.get(step.name)
                ]
                await _save_jobs(jobs, batch, tried := versions)
                if not (batch := [item for item in batch if _has_other_version(item[0])]):
                    break
        saved = [(step, step.after.stored) for step in steps if step.after]
        warnings = await self._jobs.find_warnings([job for _, job in saved])
        for step, job in saved:
            step.warning = step.warning or warnings.get(job.id)

    @override
    def saving_order(self, steps: Sequence[Step[Job]]) -> Iterator[Sequence[Step[Job]]]:
        pending = to_save(steps)
        groups, cycles = parents_first([definition for _, definition in pending])
        return ([pending[index][0]] for group in (*groups, cycles) for index in group)

    async def _expected_versions(self, steps: Sequence[Step[Job]]) -> dict[str, int]:
        """Return the versions that updates require.

        The edit of a parent, handler or calendar in an earlier step gives a job a new version.
        """
        planned = {
            step.name: step.before.stored for step in steps if step.planned_version and step.before
        }
        followers = {
            job.id: name
            for name, job in planned.items()
            if list_links(job.spec) or job.spec.schedule.calendar
        }
        found = await self._jobs.find_by_refs(list(followers)) if followers else {}
        wanted = {step.name: step.after.stored.spec for step in steps if step.after}
        for id_, job in found.items():
            name = followers[id_]
            old = planned[name].spec
            same_times = (
                old.inherits_schedule or job.spec.schedule.to_json() == old.schedule.to_json()
            )
            same_parents = len(job.spec.after) == len(old.after) and all(
                parent in (*old.after, *wanted[name].after) for parent in job.spec.after
            )
            same_handler = job.spec.on_failure in (old.on_failure, wanted[name].on_failure)
            rest = replace(
                job.spec, schedule=old.schedule, after=old.after, on_failure=old.on_failure
            )
            # Its defaults follow from the parent's schedule, so only what it states is compared.
            same_rest = stated_json(rest) == stated_json(old)
            if same_times and same_parents and same_handler and same_rest:
                planned[name] = job
        return {name: job.version for name, job in planned.items()}

    @override
    async def delete(self, name: str) -> str | None:
        return "; ".join((await self._jobs.delete(name)).warnings) or None

    async def delete_many(self, steps: Sequence[Step[Job]], besides: Collection[str]) -> None:
        """Delete jobs that only those with the ids ``besides`` may still name as their handler."""
        outcomes = await delete_jobs(self._jobs, [step.name for step in steps], besides=besides)
        for step in steps:
            if isinstance(outcome := outcomes[step.name], TocsinError):
                step.fail(outcome)
            else:
                step.warn(*outcome.warnings)

    async def retire(self, name: str, besides: Collection[str]) -> None:
        """Retire a job that only the jobs with the ids ``besides`` need."""
        await self._jobs.retire(name, besides=besides)

    @override
    def deletion_order(self, resources: Sequence[Resource[Job]]) -> Sequence[Resource[Job]]:
        links = {index: list_links(job.stored.spec) for index, job in enumerate(resources)}
        groups, _ = sort_by_links([job.name for job in resources], links)
        return [resources[index] for group in groups[::-1] for index in group]

    @override
    def export(self, stored: Job) -> dict[str, Any]:
        fields = stated_json(self._scope.mask(stored).spec)
        if fields.pop(INHERITED_SCHEDULE, None):
            del fields["schedule"]
        elif lacks_when_closed(stored.spec):  # Another installation would refuse the file.
            fields["schedule"] = fields["schedule"] | {"when_closed": WhenClosed.SKIP.value}
        return build_export(fields, paused=stored.status is JobStatus.PAUSED)

    @override
    def left_out(self, stored: Job, now: int) -> str | None:
        if runner := stored.spec.managed_by:
            return f"is defined in the file of the runner {runner}"
        if stored.status in _ENDED:
            return f"is {stored.status}, and would not run again"
        return describe_passed_time(stored.spec.schedule, now)

    @override
    def can_prune(self, stored: Job) -> bool:
        return stored.spec.managed_by is None

    @override
    def compared(self, stored: Job) -> dict[str, Any]:
        return job_fields(stored)

    @override
    def masked(self, stored: Job) -> dict[str, Any]:
        return masked_definition(job_fields(stored))

    @override
    async def advice(self, step: Step[Job]) -> str | None:
        if step.action not in {StepAction.CREATE, StepAction.UPDATE} or step.after is None:
            return None
        job, before = step.after.stored, step.before.stored if step.before else None
        as_text = SAVED_AS_TEXT if has_text_for_placeholder([step.definition]) else None
        order, chain = (
            warn_of_order(step.definition, job),
            await self._jobs.advise_on_chain(job, before),
        )
        warnings = describe_hidden_failures(job), order, chain, as_text
        return "; ".join(filter(None, warnings)) or None

    @override
    def warning(self, step: Step[Job]) -> str | None:
        before, after = (
            resource and resource.stored.spec for resource in (step.before, step.after)
        )
        if (
            before
            and after
            and before.inherits_schedule
            and not after.after
            and after.schedule.is_on_demand
        ):
            return "no longer runs by itself: without `after`, it needs a `schedule`"
        if (
            step.action is StepAction.KEEP
            and step.before
            and step.before.stored.status is JobStatus.CANCELLED
        ):
            return "stays cancelled; to start it again, delete it and apply the file"
        return None

    @override
    def references(self, stored: Job) -> Iterable[Reference]:
        unused = () if stored.status in CAN_RUN else NEEDED_TO_RUN
        return (found for found in job_references(stored.spec) if found.kind not in unused)

    @override
    async def check_references(self, stored: Job) -> None:
        await self._jobs.check_references(stored.spec)


async def _save_jobs(
    jobs: JobService, batch: Sequence[tuple[Step[Job], dict[str, Any]]], versions: Mapping[str, int]
) -> None:
    for step, definition in batch:
        step.error = None
        if step.renamed_from:
            await _rename_job(jobs, step, definition, versions.get(step.name))
    batch = [(step, definition) for step, definition in batch if not step.renamed_from]
    items = [
        {**definition, "if_version": versions[step.name]} if step.name in versions else definition
        for step, definition in batch
    ]
    creations = {step.name: step.creation for step, _ in batch}
    outcomes = await JobUpserter(jobs).put(items, creations=creations) if items else ()
    for (step, _), outcome in zip(batch, outcomes, strict=True):
        if isinstance(outcome, UpsertedJob):
            _note_saved(step, outcome.job, outcome.warnings)
        else:
            assert isinstance(outcome, TocsinError)  # noqa: S101  # others are raised
            step.fail(outcome)


def _has_other_version(step: Step[Job]) -> bool:
    return isinstance(step.error, Conflict) and step.error.code == "version_mismatch"


async def _rename_job(
    jobs: JobService, step: Step[Job], definition: object, version: int | None
) -> None:
    match = VersionCondition(versions=frozenset({version})) if version else None
    with step.catching():
        saved = await jobs.put(step.ref, definition, match=match)
        _note_saved(step, saved.view.job, saved.view.warnings)


def _note_saved(step: Step[Job], job: Job, warnings: Sequence[str]) -> None:
    step.after = _job_resource(job)
    step.warning = step.warning or "; ".join(warnings) or None


def _job_resource(job: Job) -> Resource[Job]:
    return Resource(name=job.name, id=job.id, version=job.version, stored=job)
