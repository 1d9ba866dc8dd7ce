"""Changes of a list of jobs."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass

from tocsin.domain.alerts.policy.rule_pauses import pausing_rule
from tocsin.domain.dependencies.links import list_links
from tocsin.domain.errors import TocsinError
from tocsin.domain.instant import Millis
from tocsin.domain.jobs import lifecycle
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.wording.phrases import count_noun
from tocsin.services.jobs.dependencies import sort_by_links
from tocsin.services.jobs.service import JobService
from tocsin.services.lists.outcomes import (
    CREATED_PAUSED,
    PAUSED_BY_FILE,
    Changed,
    Outcomes,
    needs_force,
    try_each,
)
from tocsin.services.resources.file_pauses import identify_pause
from tocsin.services.resources.owner_records import OwnerService
from tocsin.store.port import JobView


@dataclass(frozen=True, kw_only=True, slots=True)
class JobList:
    """The jobs of one request. The services have the caller's scope."""

    jobs: JobService
    owners: OwnerService
    now: Callable[[], Millis]
    refs: Sequence[str]
    force: bool
    dry_run: bool

    async def pause(self, *, until: Millis | None, owed: bool | None) -> Outcomes[JobView]:
        """Pause the jobs."""

        async def pause_job(ref: str) -> Changed[JobView]:
            view = await self.jobs.get(ref)
            if view.job.status is JobStatus.PAUSED and not self.force:
                return Changed(subject=view, is_changed=False)
            change = lifecycle.plan_pause(view, now=self.now(), until=until, owed=owed)
            due = view.next_fire_at
            includes_time = due is not None and (until is None or due < until)
            owes = owed is not False and includes_time
            owes = owes and await self.jobs.owes_paused_times(view.job)
            if not self.dry_run:
                view = await self.jobs.pause(view.job.id, until=until, owed=owed)
            return Changed(
                subject=view, is_changed=change is not None, warnings=view.warnings, owes_times=owes
            )

        return await try_each(self.refs, pause_job)

    async def resume(self) -> Outcomes[JobView]:
        """Resume the jobs."""
        lines = set() if self.force else await self.owners.list_file_pauses()

        async def resume_job(ref: str) -> Changed[JobView]:
            view = await self.jobs.get(ref)
            if lifecycle.plan_resume(view, now=self.now(), last_planned=None) is None:
                return Changed(subject=view, is_changed=False)
            if not self.force:
                await self._require_pause_by_user(view.job, lines)
            if not self.dry_run:
                view = await self.jobs.resume(view.job.id)
            return Changed(subject=view, warnings=view.warnings)

        return await try_each(self.refs, resume_job)

    async def _require_pause_by_user(self, job: Job, lines: Collection[tuple[str, str]]) -> None:
        if job.spec.paused_in_file or (job.id, identify_pause(job)) in lines:
            raise needs_force(PAUSED_BY_FILE)
        if job.paused_version is None:
            raise needs_force(CREATED_PAUSED)
        entry = await self.jobs.find_pause(job.id)
        if entry and (rule := pausing_rule(entry.actor)):
            raise needs_force(f"was paused by the rule {rule}, because it kept failing")

    async def update(self, patch: object) -> Outcomes[JobView]:
        """Apply one merge patch to the jobs."""

        async def update_job(ref: str) -> Changed[JobView]:
            before = (await self.jobs.get(ref)).job
            view = await self.jobs.patch(before.id, patch)
            is_changed = view.job.version != before.version
            return Changed(subject=view, is_changed=is_changed, warnings=view.warnings)

        return await try_each(self.refs, update_job)

    async def delete(self) -> Outcomes[JobView]:
        """Delete the jobs, each before those that it needs."""
        found = await try_each(self.refs, self.jobs.get)
        views = {view.job.id: view for view in found.values() if isinstance(view, JobView)}
        jobs = [view.job for view in views.values()]
        undone = {} if self.force else await self.jobs.count_undone(jobs)
        leaving = {job.id for job in jobs if job.name not in undone}

        async def delete_job(job_id: str) -> Changed[JobView]:
            view = views[job_id]
            if count := undone.get(view.job.name):
                raise needs_force(f"has {count_noun(count, 'undone period')}, which would be lost")
            if self.dry_run:
                await self.jobs.require_removable(view.job, children=leaving, handled=leaving)
                return Changed(subject=view)
            deleted = await self.jobs.delete(job_id, besides=leaving)
            return Changed(subject=view, warnings=deleted.warnings)

        links = {index: list_links(job.spec) for index, job in enumerate(jobs)}
        by_id: Outcomes[JobView] = {}
        for group in reversed(sort_by_links([job.name for job in jobs], links)[0]):
            by_id |= await try_each((jobs[index].id for index in group), delete_job)
            leaving -= {key for key, outcome in by_id.items() if isinstance(outcome, TocsinError)}
        return {
            ref: by_id[view.job.id] if isinstance(view, JobView) else view
            for ref, view in found.items()
        }
