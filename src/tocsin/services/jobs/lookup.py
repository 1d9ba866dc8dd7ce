"""Finding and listing the jobs that a caller can see."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import batched
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.access.permissions import DEFAULT_NAMESPACE, Action
from tocsin.domain.alerts.policy.rule_pauses import pausing_rule
from tocsin.domain.dependencies.advice import advise, may_need_advice
from tocsin.domain.dependencies.graph import parent_job_names
from tocsin.domain.dependencies.offers import list_offered_names
from tocsin.domain.errors import NotFound
from tocsin.domain.jobs.health import JobCondition, JobHealth
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.periods.tracking import count_entries, tracks_schedule
from tocsin.domain.runners.warnings import (
    NO_SCRIPTS,
    describe_retirement,
    runner_warning,
    wanted_command,
)
from tocsin.domain.targets.command import CommandTarget
from tocsin.services.common.ids import looks_like_uuid, parse_id_or_name
from tocsin.services.common.scope import AuditedService
from tocsin.services.jobs.dependencies import ParentFinder, Relatives
from tocsin.store.port import (
    AuditStore,
    ChildReader,
    JobQuery,
    JobStore,
    JobView,
    MonitorDefinitionStore,
    Page,
    RunnerReader,
)
from tocsin.store.port.access import ActionQuery
from tocsin.store.port.periods import PeriodReaderStore
from tocsin.store.port.write_cost import JOBS_PER_READ


class LookupStore(
    AuditStore,
    ChildReader,
    JobStore,
    MonitorDefinitionStore,
    RunnerReader,
    PeriodReaderStore,
    Protocol,
):
    """What reading jobs needs from the store."""


class JobLookup[StoreT: LookupStore](AuditedService[StoreT]):
    """The part of ``JobService`` that changes nothing."""

    _script_advice = ""

    def explain_server_refusal(self) -> str | None:
        """Say that the server runs no scripts and how it could, to a caller who may define one."""
        advice = self._find_script_advice()
        return NO_SCRIPTS + advice if advice and self._scope.grant.allows(Action.COMMAND) else None

    def _find_script_advice(self) -> str:
        """The server's runner works for one namespace, so its options do not concern the others."""
        return self._script_advice if self._scope.namespace == DEFAULT_NAMESPACE else ""

    async def find_warnings(self, jobs: Sequence[Job]) -> dict[str, str]:
        """Return, by job id, why valid jobs cannot run as defined, such as an unknown runner."""
        commands = {job.id: target for job in jobs if (target := wanted_command(job))}
        runners = await self._store.list_runners(self._scope.namespace) if commands else ()
        advice = self._find_script_advice()
        found = {key: runner_warning(target, runners, advice) for key, target in commands.items()}
        names = sorted({name for job in jobs for name in parent_job_names(job.spec)})
        stored = await self._store.resolve_jobs(self._scope.namespace, names) if names else {}
        parents = {name: job for name, job in stored.items() if self._scope.can_see(job)}
        for job in jobs:
            for needed in (*map(parents.get, parent_job_names(job.spec)), job):
                if needed is not None and needed.status is JobStatus.RETIRED:
                    prefix = "" if needed is job else "its parent "
                    found[job.id] = prefix + describe_retirement(needed)
        return {key: warning for key, warning in found.items() if warning}

    async def get(self, ref: str) -> JobView:
        """Return a job by id or name; raises ``NotFound`` if it is unknown or deleted."""
        view = await self._find(ref)
        if view is None:
            raise job_not_found_error(ref)
        return view

    async def find_pause(self, ref: str) -> AuditEntry | None:
        """Return the audit entry that says who paused a job and why; ``None`` if it is unknown."""
        return await self.find_pause_of((await self.get(ref)).job)

    async def find_pause_of(self, job: Job) -> AuditEntry | None:
        """Like ``find_pause``, for a job that is loaded."""
        return await self._find_pause("job", job.id) if job.status is JobStatus.PAUSED else None

    async def find_pausing_rule(self, job: Job) -> str | None:
        """Return the name of the alert rule that has begun a paused job's pause, if any."""
        entry = await self._find_pause("job", job.id)
        return None if entry is None else pausing_rule(entry.actor)

    async def find_bulk_pauses(self, jobs: Iterable[Job]) -> set[str]:
        """Return the ids of those jobs whose pause a bulk pause began."""
        began = {job.id: job.paused_at for job in jobs if job.is_paused and job.paused_at}
        return await self._store.read_periods(
            lambda reader: reader.find_bulk_pauses(began), now=self._now()
        )

    async def list_relatives(self, ref: str) -> Relatives:
        """Return a job's parents and children."""
        job = (await self.get(ref)).job
        return await ParentFinder(self._store, self._scope).list_relatives(job, self._now())

    async def advise_on_chain(self, job: Job, before: Job | None = None) -> str | None:
        """Return the warnings about a saved job's relatives and hosts; ``before`` saves a read."""
        finder, is_edited = ParentFinder(self._store, self._scope), job.version > 1
        is_same = before is not None and list_offered_names(before.spec) <= list_offered_names(
            job.spec
        )
        lost = await finder.warn_of_lost_values(job) if is_edited and not is_same else []
        if not may_need_advice(job):
            return "; ".join(lost) or None
        spec, handler = job.spec, job.spec.on_failure
        parents = await finder.list_parents(job)
        found = await self.find_by_refs([handler]) if handler else {}
        is_command = isinstance(spec.target, CommandTarget)
        runners = await self._store.list_runners(job.namespace) if is_command else ()
        advice = advise(spec, parents, found.get(handler or ""), runners, self._now())
        return "; ".join([*lost, *advice]) or None

    async def was_resumed(self, kind: str, subject_id: str) -> bool:
        """Whether the audit log has a resumption of a job or monitor."""
        query = ActionQuery(
            namespace=self._scope.namespace,
            subject_type=kind,
            subjects=[subject_id],
            actions=(f"{kind}.resume",),
            limit=1,
        )
        return bool(await self._store.list_actions(query))

    async def owes_paused_times(self, job: Job) -> bool:
        """Whether a pause of a job would put its scheduled times on the list of undone work."""
        if job.spec.schedule.is_on_demand:
            return False
        return await self._store.read_periods(partial(tracks_schedule, job=job), now=self._now())

    async def holds_work(self, job: Job) -> bool:
        """Whether the work that a job's pause stops is to run afterwards."""
        return await self._store.read_periods(
            lambda reader: bool(reader.list_held_pauses(job.id)), now=self._now()
        )

    async def count_undone(self, jobs: Sequence[Job]) -> dict[str, int]:
        """Return by name the number of undone periods, for those of some jobs that have any."""
        counts: dict[str, int] = {}
        for part in batched(jobs, JOBS_PER_READ, strict=False):
            counts |= await self._store.read_periods(
                partial(count_entries, jobs=part), now=self._now()
            )
        return counts

    async def resolve_id(self, ref: str) -> str:
        """Resolve a job's id or name to its id; raises ``NotFound`` if it is unknown.

        Deleted jobs are found by id only.
        """
        view = await self._find_including_deleted(ref)
        if view is None:
            raise job_not_found_error(ref)
        return view.job.id

    async def find_by_refs(self, refs: Sequence[str]) -> dict[str, Job]:
        """Find visible, undeleted jobs by id or name."""
        ids = {ref: ref.lower() for ref in refs if looks_like_uuid(ref)}
        found = await self._store.find_jobs(self._scope.namespace, refs)
        if ids:
            by_id = await self._store.get_jobs(list(ids.values()))
            found |= {ref: by_id[job_id] for ref, job_id in ids.items() if job_id in by_id}
        return {ref: job for ref, job in found.items() if self.is_available(job)}

    def is_available(self, job: Job) -> bool:
        """Whether the caller can see a job, and it is not deleted."""
        return self._scope.can_see(job) and job.status is not JobStatus.DELETED

    async def measure(self, refs: Sequence[str]) -> dict[str, int]:
        """Return the bytes that ``find_by_refs`` would load for each name or lowercase id."""
        return await self._store.measure_jobs(self._scope.namespace, refs)

    async def page(self, query: JobQuery) -> Page[JobView]:
        """List a page of jobs, limited to the caller's scope."""
        return await self._store.list_jobs(
            replace(query, namespace=self._scope.namespace, any_tags=self._scope.any_tags)
        )

    async def get_conditions(self, views: Sequence[JobView]) -> Mapping[str, JobCondition]:
        """Return the health of jobs that the caller has read, by id."""
        ids = [view.job.id for view in views]
        return await self._store.get_job_conditions(ids, now=self._now())

    async def count_by_health(self) -> Mapping[JobHealth, int]:
        """Count the jobs that the caller can see, without deleted and retired ones."""
        return await self._store.count_jobs_by_health(
            self._scope.namespace, now=self._now(), any_tags=self._scope.any_tags
        )

    async def find_by_ids(self, ids: Sequence[str]) -> dict[str, Job]:
        """Find visible jobs by id, including deleted ones."""
        found = await self._store.get_jobs(ids)
        return {job.id: job for job in found.values() if self._scope.can_see(job)}

    async def _find(self, ref: str) -> JobView | None:
        view = await self._find_including_deleted(ref)
        return None if view is None or view.job.status is JobStatus.DELETED else view

    async def _find_including_deleted(self, ref: str) -> JobView | None:
        normalized = parse_id_or_name(ref)
        if normalized is None:
            return None
        view = await self._store.get_job(self._scope.namespace, normalized, now=self._now())
        return view if view is not None and self._scope.can_see(view.job) else None


def job_not_found_error(ref: str) -> NotFound:
    """Build the error for a job that is unknown or hidden."""
    return NotFound(f"there is no job {ref[:100]!r}")
