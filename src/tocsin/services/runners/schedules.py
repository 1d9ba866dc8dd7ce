"""The jobs that runners maintain from the schedules in their files."""

from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import chain
from typing import Any

from msgspec.structs import replace

from tocsin.domain.access.audit import Actor, AuditEntry
from tocsin.domain.access.permissions import UNLIMITED
from tocsin.domain.errors import (
    CapacityExceeded,
    Conflict,
    FieldProblem,
    Forbidden,
    InvalidInput,
    NotFound,
)
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.runners.model import Runner
from tocsin.pacing import cooperatively
from tocsin.services.common.inventories import compare_inventory
from tocsin.services.common.scope import CallerScope
from tocsin.services.jobs.dependencies import parents_first
from tocsin.services.jobs.indirect_changes import require_reach
from tocsin.services.jobs.runner_managed import managed_job_name, may_maintain
from tocsin.services.jobs.service import JobService
from tocsin.services.jobs.upserts import JobUpserter, Result, UpsertedJob
from tocsin.services.runners.definitions import build_definition
from tocsin.store.port import JobQuery, JobView

MAX_CHANGES = 50
"""Jobs that one poll changes. The runner takes its runs in between, and then sends the rest."""

MAX_ERRORS = 20

_LOWEST_ID = "00000000-0000-0000-0000-000000000000"

Schedules = Mapping[str, Mapping[str, Any]]
"""The schedule and policies of each command, as in a runner's file."""


@dataclass(kw_only=True, slots=True)
class ScheduleReport:
    """What became of a runner's schedules."""

    errors: list[tuple[str, FieldProblem]] = field(default_factory=list)
    """Each problem with its command, which is empty if the files have no such command."""
    descriptions: dict[str, str] = field(default_factory=dict)
    """Each valid schedule in words."""
    stored: dict[str, str] = field(default_factory=dict)
    """The status of each job that was already stored as its command defines it."""
    changes: int = 0
    """The number of jobs that were stored."""

    @property
    def pending(self) -> bool:
        """Whether further changes are left for the next poll."""
        return self.changes >= MAX_CHANGES

    def refuse(self, command: str, error: Exception) -> None:
        """Record why a command's job was not stored."""
        problems = [FieldProblem(field="", message=str(error))]
        if isinstance(error, InvalidInput):
            problems = list(error.problems)
        self.errors += [(command, problem) for problem in problems][: MAX_ERRORS - len(self.errors)]


class ScheduleService:
    """Makes a runner's jobs equal to its schedules. A refused schedule leaves its job as it is."""

    def __init__(self, jobs: JobService, draft: Callable[[CallerScope], JobService]) -> None:
        self._jobs = jobs
        self._draft = draft

    async def check(self, runner: Runner, schedules: Schedules) -> ScheduleReport:
        """Validate schedules, and store nothing."""
        return (await self._compare(runner, schedules))[0]

    async def apply(
        self, runner: Runner, schedules: Schedules, *, retire: bool, address: str | None
    ) -> ScheduleReport:
        """Create and update jobs, and ``retire`` the runner's others."""
        jobs = self._jobs.with_scope(runner_scope(runner, address))
        report, changed = await self._compare(runner, schedules)
        if retire and runner.allow_schedules:
            names = {managed_job_name(runner.name, command) for command in schedules}
            for view in await _list_jobs(jobs, runner, besides=names):
                job = view.job
                if job.status is JobStatus.RETIRED or report.pending:
                    continue
                try:
                    await jobs.retire(job.id)
                    report.changes += 1
                except (InvalidInput, NotFound, Conflict, CapacityExceeded) as error:
                    reason = error.problems[0].message if isinstance(error, InvalidInput) else error
                    report.refuse("", Conflict(f"{job.name} is still scheduled: {reason}"))
        commands = list(changed)
        for index in chain(*parents_first(list(changed.values()))[0]):
            if report.pending:
                break
            definition = changed[commands[index]]
            try:
                await jobs.put(definition["name"], definition)
                report.changes += 1
            except (InvalidInput, Forbidden, Conflict, CapacityExceeded) as error:
                report.refuse(commands[index], error)
        return report

    async def require_reach(self, runner: Runner, scope: CallerScope) -> None:
        """Raise ``Forbidden`` unless a caller could edit each of a runner's jobs."""
        for view in await _list_jobs(self._unlimited_jobs(scope), runner):
            require_reach(scope, view.job, edit=True)

    async def release_jobs(self, runner: Runner, scope: CallerScope) -> None:
        """Make ordinary jobs of those of a runner that may no longer maintain them."""
        jobs = self._unlimited_jobs(scope)
        for view in await _list_jobs(jobs, runner):
            with suppress(NotFound, InvalidInput):  # It is released by its next edit.
                await jobs.patch(view.job.id, {})

    async def delete_runner(self, runner: Runner, scope: CallerScope, entry: AuditEntry) -> None:
        """Delete a runner and its jobs; if that raises ``Conflict``, nothing has changed."""
        views = await _list_jobs(self._unlimited_jobs(scope), runner)
        await self._jobs.with_scope(scope).delete_with_runner(runner.name, views, entry)

    def _unlimited_jobs(self, scope: CallerScope) -> JobService:
        """Return the jobs of a caller's namespace, whatever the caller's key may see."""
        return self._jobs.with_scope(replace(scope, grant=UNLIMITED))

    async def _compare(
        self, runner: Runner, schedules: Schedules
    ) -> tuple[ScheduleReport, dict[str, dict[str, Any]]]:
        """Validate schedules; also return the definitions that differ from the stored jobs."""
        report, definitions, changed = ScheduleReport(), {}, {}
        if schedules and not runner.allow_schedules:
            remedy = f"an admin can allow them: tocsin runners allow-schedules {runner.name}"
            report.refuse("", Forbidden(f"this runner's schedules are not in force; {remedy}"))
            return report, {}
        scope = runner_scope(runner, None)
        drafted = self._draft(scope).with_scope(scope)
        names = {managed_job_name(runner.name, command) for command in schedules}
        stored = await drafted.find_by_refs(sorted(names))
        siblings = names - {
            job.name for job in stored.values() if not may_maintain(runner.name, job)
        }
        async for command, fields in cooperatively(schedules.items()):
            try:
                definitions[command] = build_definition(runner.name, command, fields, siblings)
            except InvalidInput as error:
                report.refuse(command, error)
        outcomes = await JobUpserter(drafted).put(list(definitions.values()))
        async for command, outcome in cooperatively(zip(definitions, outcomes, strict=True)):
            if isinstance(outcome, UpsertedJob):
                report.descriptions[command] = outcome.job.spec.schedule.describe()
                if outcome.result is not Result.UNCHANGED:
                    changed[command] = definitions[command]
                else:
                    report.stored[command] = outcome.job.status.value
            else:
                report.refuse(command, outcome)
        return report, changed


def runner_scope(runner: Runner, address: str | None) -> CallerScope:
    """Return the caller that a runner's request counts as."""
    actor = Actor(type="runner", name=runner.name)
    return CallerScope(namespace=runner.namespace, actor=actor, address=address)


async def _list_jobs(
    jobs: JobService, runner: Runner, *, besides: Collection[str] = ()
) -> list[JobView]:
    """List the jobs that a runner maintains, except for those with the given names."""
    compared = await compare_inventory(
        besides,
        lambda cursor: jobs.page(JobQuery(cursor=cursor)),
        (managed_job_name(runner.name, ""), _LOWEST_ID),
        name_of=lambda view: view.job.name,
        is_own=lambda view: view.job.spec.managed_by == runner.name,
    )
    return compared.unlisted
