"""Changes of a list of jobs."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass

from tocsin.domain.alerts.policy.rule_pauses import pausing_rule
from tocsin.domain.errors import TocsinError
from tocsin.domain.instant import Millis
from tocsin.domain.jobs import lifecycle
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.wording.phrases import count_noun
from tocsin.services.jobs.deletions import delete_jobs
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
        """Delete the jobs."""
        found = await self.jobs.find_by_refs(self.refs)
        undone = {} if self.force else await self.jobs.count_undone(list(found.values()))
        counts = {ref: undone[job.name] for ref, job in found.items() if job.name in undone}
        refs = [ref for ref in self.refs if ref not in counts]
        leaving = {found[ref].id for ref in refs if ref in found}
        deleted = await delete_jobs(self.jobs, refs, besides=leaving, dry_run=self.dry_run)

        def describe(ref: str) -> Changed[JobView] | TocsinError:
            if ref in counts:
                work = count_noun(counts[ref], "undone period")
                return needs_force(f"has {work}, which would be lost")
            view = deleted[ref]
            return (
                Changed(subject=view, warnings=view.warnings) if isinstance(view, JobView) else view
            )

        return {ref: describe(ref) for ref in self.refs}
