"""The rule for what a request changes or starts in resources other than the one that it names.

A report or a delivery is owed its runs, so it is never refused for them. It acts for whoever made
the link or the trigger URL, and that request is the one that is reviewed.
"""

from collections.abc import AsyncIterator, Iterable, Sequence
from typing import Any, Protocol

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.access.permissions import Action
from tocsin.domain.calendars.edits import edit_schedule
from tocsin.domain.dependencies.graph import (
    InheritedFields,
    affects_children,
    affects_standbys,
    follow_edit,
    gains_trigger,
)
from tocsin.domain.errors import Forbidden, InvalidInput
from tocsin.domain.executions.model import Execution
from tocsin.domain.jobs.codec import spec_to_json
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.resources.kinds import JOB, MONITOR, DocumentKind
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.open_days import OpenDays
from tocsin.services.common.masking import masked_diff
from tocsin.services.common.scope import AuditedService, CallerScope
from tocsin.services.jobs.followers import FollowerWalk, stream_jobs
from tocsin.services.jobs.namespace_limits import LimitCache
from tocsin.services.jobs.runner_managed import may_maintain
from tocsin.services.jobs.started_jobs import Runs, StartedJobs, StartedJobStore
from tocsin.store.port import (
    AuditStore,
    BackfillReader,
    DocumentStore,
)
from tocsin.store.port.documents import ResourceUser
from tocsin.store.port.write_cost import JOBS_PER_READ


class IndirectChangeStore(
    AuditStore,
    BackfillReader,
    DocumentStore,
    StartedJobStore,
    Protocol,
):
    """What the search for the affected resources needs."""


def require_reach(scope: CallerScope, job: Job, *, edit: bool = False) -> None:
    """Raise ``Forbidden`` unless the caller could act on a job directly, or could ``edit`` it.

    The error names the job only to a caller who can read it.
    """
    if not scope.can_see(job):
        raise Forbidden(
            "this would also affect a job that has none of the tags that you are limited to; "
            "it needs a key or role that covers both"
        )
    if scope.runner is not None and not may_maintain(scope.runner, job):
        raise Forbidden(
            "this would also change a job that follows it, and is not in this runner's files; "
            "give that job its own schedule first"
        )
    for action in (Action.DEFINE, job.spec.target.required_action) if edit else ():
        if action is not None and not scope.grant.allows(action):
            raise Forbidden(
                f"this would also change {_mention(scope, job)}, which needs the permission "
                f"{action}; use a key that has it"
            )


class IndirectChanges(AuditedService[IndirectChangeStore]):
    """Checks the effects of a request on other resources as if they were direct requests.

    Each review raises ``Forbidden``, or ``InvalidInput`` for a limit. The caller stores the
    returned audit entries with its own change.
    """

    @classmethod
    def of(cls, service: AuditedService[IndirectChangeStore]) -> IndirectChanges:
        """Return the reviewer for the store and caller of a service."""
        return cls(store=service._store, now=service._now, new_id=service._new_id).with_scope(
            service._scope
        )

    def review_action(
        self, action: str, jobs: Iterable[Job], origin: Job | Monitor
    ) -> list[AuditEntry]:
        """Review an action on a job that passes on to other jobs, and edits none of them."""
        entries = []
        for job in jobs:
            require_reach(self._scope, job)
            entries.append(self._entry(action, _subject(job), _name(origin)))
        return entries

    async def review_run(self, job: Job, run: Execution) -> list[AuditEntry]:
        """Review a requested run, whose success starts followers and releases waiting runs."""
        if run.is_narrowed or not (run.counts_for_children or job.spec.schedule.is_on_demand):
            return []
        return await self.review_runs([Runs(job, run.logical_time, run.logical_time)], job)

    async def review_runs(
        self, requested: Iterable[Runs], origin: Job | Monitor
    ) -> list[AuditEntry]:
        """Like ``review_run``, for ranges of periods. Their own jobs are left to the caller."""
        return await self._review_starts(StartedJobs(self._store).after_runs(requested), origin)

    async def review_miss(self, monitor: Monitor) -> list[AuditEntry]:
        """Review the end of a pause or a run that keeps a monitor's standbys waiting."""
        return await self._review_starts(StartedJobs(self._store).after_miss(monitor), monitor)

    async def _review_starts(
        self, jobs: AsyncIterator[Job], origin: Job | Monitor
    ) -> list[AuditEntry]:
        audit = list[AuditEntry]()
        async for job in jobs:
            audit.append(*self.review_action("job.trigger", [job], origin))
        return audit

    async def review_trigger_source(self, action: str, job: Job) -> list[AuditEntry]:
        """Review a new trigger URL or first parent, which will also start a job's followers."""
        audit = list[AuditEntry]()
        if job.spec.schedule.is_on_demand:
            walk = FollowerWalk(self._store, job, None)
            async for follower, _ in walk:
                # Paused ones too, because nothing reviews the source when they resume.
                if follower.inherits:
                    require_reach(self._scope, follower.job, edit=True)
                    audit.append(self._entry(action, _subject(follower.job), _name(job)))
                    walk.descend(follower, None)
        return audit

    async def review_end_of_backfill(self, job: Job) -> list[AuditEntry]:
        """Review the end of a job's running backfill, which ends those that follow it."""
        newest = await self._store.list_backfills(job.id, 1)
        ids = [key for backfill in newest if backfill.running for key in backfill.downstream_ids]
        if not ids:
            return []
        running = [child.job_id for child in await self._store.get_backfills(ids) if child.running]
        followers = await self._store.resolve_jobs(self._scope.namespace, running)
        return self.review_action("job.cancel_backfill", followers.values(), job)

    async def review_edit(
        self, before: Job | Monitor, after: Job | Monitor, limits: LimitCache
    ) -> list[AuditEntry]:
        """Review the edit of a parent, whose children take over its name and schedule."""
        audit, checked = list[AuditEntry](), set[Schedule]()
        if isinstance(before, Job) and isinstance(after, Job) and gains_trigger(before, after):
            audit = await self.review_trigger_source("job.link", after)
        if isinstance(before, Job) and isinstance(after, Job) and before.name != after.name:
            audit += await self._review_handler_rename(before, after)
        if not affects_children(before, after):
            return audit
        starts_standbys = affects_standbys(before, after)
        walk = FollowerWalk(self._store, after, InheritedFields.of(after))
        async for follower, parent in walk:
            old, new = follower.job, follow_edit(follower, parent)
            if new == old.spec:
                # Whether or not a run waits now, because the edit also applies to later ones.
                if starts_standbys and new.after[follower.position].standby:
                    audit.append(*self.review_action("job.update", [old], after))
                continue
            require_reach(self._scope, old, edit=True)
            if (schedule := new.schedule) != old.spec.schedule and schedule not in checked:
                checked.add(schedule)
                if problems := await limits.find_schedule_problems(old.namespace, schedule):
                    (problem,) = problems
                    raise self._limit_error(problem.field, old, problem.message)
            diff = masked_diff(spec_to_json(old.spec), spec_to_json(new))
            audit.append(self._entry("job.update", _subject(old), _name(after), *diff))
            walk.descend(follower, InheritedFields(old.name, schedule, new.is_poll, new.outputs))
        return audit

    async def _review_handler_rename(self, before: Job, after: Job) -> list[AuditEntry]:
        """Review the rename of a failure handler, which the jobs that name it take over."""
        audit, last = list[AuditEntry](), ""
        diff = {"on_failure": before.name}, {"on_failure": after.name}
        while page := await self._store.list_handled_jobs(before, after=last, limit=JOBS_PER_READ):
            for job in page:
                require_reach(self._scope, job, edit=True)
                audit.append(self._entry("job.update", _subject(job), _name(after), *diff))
            last = page[-1].id
        return audit

    async def review_days(
        self, calendar: str, days: OpenDays, limits: LimitCache
    ) -> list[AuditEntry]:
        """Review a calendar's new days, which become part of the schedules that name it."""
        namespace, via = self._scope.namespace, f"{DocumentKind.CALENDAR} {calendar}"
        users = await self._store.find_users(namespace, DocumentKind.CALENDAR, calendar)
        audit, checked = list[AuditEntry](), set[Schedule]()
        async for job in self._load_jobs(users):
            require_reach(self._scope, job, edit=True)
            # A draft may have another version of the job.
            if (old := job.spec.schedule).calendar == calendar and old not in checked:
                checked.add(old)
                new = edit_schedule(old, days, self._now() + 1).schedule
                problems = await limits.find_schedule_problems(namespace, new)
                # A job that is older than the limit must not block every edit of its calendar.
                if problems and (new.shortest_gap() or 0) < (old.shortest_gap() or 0):
                    raise self._limit_error("", job, problems[0].message)
            audit.append(self._entry("job.update", _subject(job), via))
        for kind, name, _ in users:
            if kind == MONITOR and (found := await self._store.find_monitor(namespace, name)):
                audit.append(self._entry("monitor.update", _subject(found.monitor), via))
            elif kind == DocumentKind.SILENCE:
                # Not an update, whose entry the timeline reads as the whole silence.
                subject = AuditSubject(type=str(kind), name=name)
                audit.append(self._entry("silence.reschedule", subject, via))
        return audit

    async def review_pool(
        self, pool: str, action: str = "job.limit", *, edit: bool = True
    ) -> list[AuditEntry]:
        """Review a pool's new limits or state, which govern its jobs and leave them unchanged."""
        users = await self._store.find_users(self._scope.namespace, DocumentKind.POOL, pool)
        audit = list[AuditEntry]()
        async for job in self._load_jobs(users):
            require_reach(self._scope, job, edit=edit)
            audit.append(self._entry(action, _subject(job), f"{DocumentKind.POOL} {pool}"))
        return audit

    def _load_jobs(self, users: Sequence[ResourceUser]) -> AsyncIterator[Job]:
        names = [user.name for user in users if user.kind == JOB]
        return stream_jobs(self._store, self._scope.namespace, names)

    def _limit_error(self, field: str, job: Job, cause: str) -> InvalidInput:
        subject = _mention(self._scope, job)
        message = f"would give {subject} a schedule that {cause}; change that job first"
        return InvalidInput.of(field, message, "too_often")

    def _entry(
        self,
        action: str,
        subject: AuditSubject,
        via: str,
        before: dict[str, Any] | None = None,
        after: dict[str, Any] | None = None,
    ) -> AuditEntry:
        return self._new_audit_entry(action, subject, before, {**(after or {}), "via": via})


def _mention(scope: CallerScope, job: Job) -> str:
    return f"the job {job.name}" if scope.grant.allows(Action.READ) else "a job"


def _name(origin: Job | Monitor) -> str:
    return f"{_subject(origin).type} {origin.name}"


def _subject(changed: Job | Monitor) -> AuditSubject:
    kind = JOB if isinstance(changed, Job) else MONITOR
    return AuditSubject(type=kind, id=changed.id, name=changed.name)
