"""The jobs that runners maintain from the schedules in their files."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from msgspec.structs import replace

from tocsin.domain.access import UNLIMITED
from tocsin.domain.audit import Actor
from tocsin.domain.errors import (
    CapacityExceeded,
    Conflict,
    FieldProblem,
    Forbidden,
    InvalidInput,
    NotFound,
)
from tocsin.domain.job import Job
from tocsin.domain.runners import Runner
from tocsin.services.common.ids import is_name
from tocsin.services.common.scope import CallerScope
from tocsin.services.jobs.managed import managed_job_name
from tocsin.services.jobs.service import JobService
from tocsin.services.jobs.upserts import JobUpserter, Result, UpsertedJob
from tocsin.standalone.runner.config import JOB_KEYS, TARGET_KEYS
from tocsin.store.port import JobQuery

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
    """Each problem with its command, which is empty if all schedules are refused."""
    descriptions: dict[str, str] = field(default_factory=dict)
    """Each valid schedule in words."""
    stored: dict[str, str] = field(default_factory=dict)
    """The status of each job that was already stored as its command defines it."""
    pending: bool = False
    """Whether changes are left for the next poll."""

    def refuse(self, command: str, error: Exception) -> None:
        """Record why a command's job was not stored."""
        problems = [FieldProblem(field="", message=str(error))]
        if isinstance(error, InvalidInput):
            problems = list(error.problems)
        self.errors += [(command, one) for one in problems][: MAX_ERRORS - len(self.errors)]


class ScheduleService:
    """Makes a runner's jobs equal to its schedules. A refused schedule leaves its job as it is."""

    def __init__(self, jobs: JobService, draft: Callable[[CallerScope], JobService]) -> None:
        self._jobs = jobs
        self._draft = draft

    async def check(self, runner: Runner, schedules: Schedules) -> ScheduleReport:
        """Validate schedules, and store nothing."""
        return (await self._compare(runner, schedules))[0]

    async def apply(
        self, runner: Runner, schedules: Schedules, *, complete: bool, address: str | None
    ) -> ScheduleReport:
        """Create and update jobs; if the schedules are ``complete``, delete the runner's others."""
        jobs = self._jobs.with_scope(_runner_scope(runner, address))
        report, changed = await self._compare(runner, schedules)
        removed: list[Job] = []
        if complete and runner.allow_schedules:
            names = {managed_job_name(runner.name, command) for command in schedules}
            removed = [job for job in await _list_jobs(jobs, runner) if job.name not in names]
        for job in removed[:MAX_CHANGES]:
            with suppress(NotFound):
                await jobs.delete(job.id)
        stored = 0
        for command, definition in list(changed.items())[:MAX_CHANGES]:
            try:
                await jobs.put(definition["name"], definition)
                stored += 1
            except (InvalidInput, Forbidden, Conflict, CapacityExceeded) as error:
                report.refuse(command, error)
        report.pending = len(removed) > MAX_CHANGES or (stored > 0 and len(changed) > MAX_CHANGES)
        return report

    async def release_jobs(self, runner: Runner, scope: CallerScope) -> None:
        """Make ordinary jobs of those of a runner that may no longer maintain them."""
        jobs = self._jobs.with_scope(replace(scope, grant=UNLIMITED))
        for job in await _list_jobs(jobs, runner):
            with suppress(NotFound, InvalidInput):  # It is released by its next edit.
                await jobs.patch(job.id, {})

    async def delete_jobs(self, runner: Runner, scope: CallerScope) -> None:
        """Delete the jobs of a runner that was removed."""
        jobs = self._jobs.with_scope(replace(scope, grant=UNLIMITED))
        for job in await _list_jobs(jobs, runner):
            with suppress(NotFound):
                await jobs.delete(job.id)

    async def _compare(
        self, runner: Runner, schedules: Schedules
    ) -> tuple[ScheduleReport, dict[str, dict[str, Any]]]:
        """Validate schedules; also return the definitions that differ from the stored jobs."""
        report, definitions, changed = ScheduleReport(), {}, {}
        if schedules and not runner.allow_schedules:
            remedy = f"an admin can allow them: tocsin runners allow-schedules {runner.name}"
            report.refuse("", Forbidden(f"this runner's schedules are not in force; {remedy}"))
            return report, {}
        for command, fields in schedules.items():
            try:
                definitions[command] = _build_definition(runner, command, fields)
            except InvalidInput as error:
                report.refuse(command, error)
        scope = _runner_scope(runner, None)
        drafted = self._draft(scope).with_scope(scope)
        outcomes = await JobUpserter(drafted).put(list(definitions.values()))
        for command, outcome in zip(definitions, outcomes, strict=True):
            if isinstance(outcome, UpsertedJob):
                report.descriptions[command] = outcome.job.spec.schedule.describe()
                if outcome.result is not Result.UNCHANGED:
                    changed[command] = definitions[command]
                else:
                    report.stored[command] = outcome.job.status.value
            else:
                report.refuse(command, outcome)
        return report, changed


def _runner_scope(runner: Runner, address: str | None) -> CallerScope:
    actor = Actor(type="runner", name=runner.name)
    return CallerScope(namespace=runner.namespace, actor=actor, address=address)


def _build_definition(runner: Runner, command: str, fields: Mapping[str, Any]) -> dict[str, Any]:
    """Build a job for one host and named command. No field of it can name a secret."""
    name = managed_job_name(runner.name, command)
    if not is_name(name):
        raise InvalidInput.of("", f"the job's name {name} has over 100 characters; shorten it")
    for key in fields.keys() - {*JOB_KEYS, *TARGET_KEYS}:
        raise InvalidInput.of(key[:100], "is not a field that this server takes from a runner")
    target = {key: fields[key] for key in TARGET_KEYS if key in fields}
    return {
        **{key: fields[key] for key in JOB_KEYS if key in fields},
        "name": name,
        "target": {**target, "command": command, "runner": [runner.name]},
    }


async def _list_jobs(jobs: JobService, runner: Runner) -> list[Job]:
    """List the jobs that a runner maintains, which are adjacent in the index of names."""
    prefix = managed_job_name(runner.name, "")
    found: list[Job] = []
    page = await jobs.page(JobQuery(cursor=(prefix, _LOWEST_ID)))
    while True:
        found += [one.job for one in page.items if one.job.spec.managed_by == runner.name]
        if page.next is None or not page.items[-1].job.name.startswith(prefix):
            return found
        page = await jobs.page(JobQuery(cursor=page.next))
