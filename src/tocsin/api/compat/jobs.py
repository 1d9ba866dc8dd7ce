"""Job and execution operations shared by the emulated scheduler APIs."""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from enum import Enum, auto
from typing import Annotated, Any, TypeAlias

from fastapi import Query
from starlette.requests import Request

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.compat.error_format import translate_field_errors
from tocsin.api.context import ApiContext
from tocsin.domain.calls.placeholders import JsonTemplate
from tocsin.domain.errors import Conflict, InvalidInput, NotFound
from tocsin.domain.executions.model import Attempt, Execution, Reason, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.codec import spec_to_json
from tocsin.domain.jobs.model import Job, Json
from tocsin.domain.targets.http import HttpTarget
from tocsin.services.common.if_match import VersionCondition
from tocsin.services.monitors.names import derive_name
from tocsin.store.port import ExecutionQuery, JobQuery, JobSort, JobView

MAX_JOBS = 10_000
"""Maximum jobs in a list; the emulated APIs have no pagination."""
_PAGE = 1_000
_MAX_ATTEMPTS = 5

LISTED_STATES = tuple(state for state in State if state is not State.SKIPPED)
"""The execution states that the emulated APIs list; the original schedulers record no skips."""

Limit: TypeAlias = Annotated[int, Query(ge=1)]
"""A result limit, capped at ``_PAGE``."""


class ExecutionStage(Enum):
    """The status of an execution, in the terms of the emulated scheduler APIs."""

    WAITING = auto()
    RUNNING = auto()
    RETRYING = auto()
    SUCCEEDED = auto()
    FAILED = auto()
    CANCELLED = auto()


class DialectJobs:
    """Access to the jobs of one emulated scheduler API (dialect), with a caller's permissions.

    ``field_names`` maps Tocsin's field names to the dialect's. New jobs are tagged with the
    dialect's name, and also with the API key's tags if the key needs those to see the job.
    """

    def __init__(
        self, context: ApiContext, request: Request, dialect: str, field_names: Mapping[str, str]
    ) -> None:
        scope = get_caller_scope(request)
        self.service = context.services.jobs.with_scope(scope)
        self._executions = context.services.executions.with_scope(scope)
        self._as_shown = scope.as_shown
        self._dialect = dialect
        self._field_names = field_names
        self._now = context.now
        seen = scope.grant.allows_tags([dialect])
        self._tags = [dialect, *(() if seen else scope.any_tags or ())]

    async def find(self, ref: str) -> JobView:
        """Return a job by id or name; raise ``NotFound`` unless it belongs to this API."""
        try:
            view = await self.service.get(ref)
        except NotFound:
            view = None
        if view is None or not self._has_dialect_tag(view.job):
            raise NotFound(f"{ref[:100]!r} was not found")
        return self._as_shown(view)

    def _has_dialect_tag(self, job: Job) -> bool:
        return self._dialect in job.spec.tags

    async def render_all[T](self, render: Callable[[JobView], T]) -> list[T]:
        """Return up to ``MAX_JOBS`` jobs, oldest first, each rendered by the function ``render``.

        Jobs are processed a page at a time, so that the event loop is not blocked for long.
        """
        found: list[T] = []
        query = JobQuery(tags=(self._dialect,), sort=JobSort.CREATED, limit=_PAGE, now=self._now())
        while len(found) < MAX_JOBS:
            page = await self.service.page(query)
            found += (render(self._as_shown(view)) for view in page.items)
            if page.next is None:
                break
            query = replace(query, cursor=page.next)
        return found

    async def create(self, definition: dict[str, Any], *, title: str | None = None) -> JobView:
        """Create a job, named after its title if that name is available."""
        definition = {**definition, "tags": self._tags}
        with translate_field_errors(self._field_names):
            if title is not None:
                try:
                    named = {**definition, "name": derive_name(title, self._dialect)}
                    return (await self.service.create(named)).view
                except InvalidInput as error:
                    if not error.is_name_taken:
                        raise
            return (await self.service.create(definition)).view

    async def put(
        self, name: str, definition: dict[str, Any], *, same: Callable[[Job], bool]
    ) -> JobView:
        """Create or replace a job by name; replacing fails unless ``same(old_job)`` is true."""
        definition = {**definition, "tags": self._tags}
        for _ in range(_MAX_ATTEMPTS):
            try:
                existing: Job | None = (await self.service.get(name)).job
            except NotFound:
                existing = None
            match = (
                None
                if existing is None
                else VersionCondition(versions=frozenset({existing.version}))
            )
            with translate_field_errors(self._field_names):
                if existing is not None and not (
                    self._has_dialect_tag(existing) and same(existing)
                ):
                    raise InvalidInput.of("name", "is already used by another job", "name_taken")
                try:
                    put = self.service.put(name, definition, match=match, only_new=existing is None)
                    return (await put).view
                except Conflict as error:
                    if error.code not in {"version_mismatch", "already_exists"}:
                        raise
        raise _contention_error(name)

    async def update(self, ref: str, edit: Callable[[dict[str, Any], Job], None]) -> JobView:
        """Modify a job's definition with the function ``edit`` and save it.

        A job that has ended becomes active again only if ``edit`` replaces its schedule.
        """
        for _ in range(_MAX_ATTEMPTS):
            job = (await self.find(ref)).job
            definition = {"name": job.name, **spec_to_json(job.spec)}
            schedule = definition["schedule"]
            edit(definition, job)
            match = VersionCondition(versions=frozenset({job.version}))
            wake = definition["schedule"] is not schedule
            try:
                with translate_field_errors(self._field_names):
                    put = self.service.put(job.id, definition, match=match, wake=wake)
                    return (await put).view
            except Conflict as error:
                if error.code != "version_mismatch":
                    raise
        raise _contention_error(ref)

    async def delete(self, ref: str) -> None:
        """Delete a job."""
        await self.service.delete((await self.find(ref)).job.id)

    async def executions(
        self, limit: int, *, job: Job | None = None, states: tuple[State, ...] = LISTED_STATES
    ) -> Sequence[Execution]:
        """Return the newest executions of one job, or of all jobs of this API.

        Omits executions that an edit, pause or deletion cancelled before their first attempt.
        """
        query = ExecutionQuery(
            job_id=None if job is None else job.id,
            tags=(self._dialect,) if job is None else (),
            states=states,
            limit=min(limit, _PAGE),
        )
        found: list[Execution] = []
        while True:
            page = await self._executions.page(query)
            found += (view for view in page.items if not _is_cancelled_by_job_change(view))
            if len(found) >= query.limit or page.next is None:
                return found[: query.limit]
            query = replace(query, cursor=page.next)


def _is_cancelled_by_job_change(execution: Execution) -> bool:
    """Return whether a job edit, pause or deletion cancelled an execution before any attempt."""
    changes = {Reason.CHANGED, Reason.PAUSED, Reason.DELETED}
    return execution.reason in changes and not execution.attempts


def _contention_error(ref: str) -> Conflict:
    return Conflict(f"{ref[:100]!r} is being changed by others; try again", code="contended")


def get_execution_stage(execution: Execution, now: Millis) -> ExecutionStage:
    """Map an execution's state at ``now`` to the status that other schedulers would report."""
    match execution.state:
        case State.SUCCEEDED:
            return ExecutionStage.SUCCEEDED
        case State.FAILED:
            return ExecutionStage.FAILED
        case State.CANCELLED | State.SKIPPED:
            return ExecutionStage.CANCELLED
        case State.PENDING | State.CLAIMED:
            if execution.attempts:
                return ExecutionStage.RETRYING
            # An execution can be claimed before it is due.
            running = execution.state is State.CLAIMED and execution.due <= now
            return ExecutionStage.RUNNING if running else ExecutionStage.WAITING


def get_last_error(execution: Execution) -> str | None:
    """Return an execution's latest error message, if any."""
    last = last_attempt(execution)
    if last is not None and last.error is not None:
        return last.error
    if execution.state in {State.FAILED, State.CANCELLED} and execution.reason is not None:
        return f"{execution.state.value}: {execution.reason.value}"
    return None


def last_attempt(execution: Execution) -> Attempt | None:
    """Return an execution's last attempt, or ``None`` if it has none."""
    return execution.attempts[-1] if execution.attempts else None


def get_http_target(job: Job) -> HttpTarget | None:
    """Return a job's HTTP target, if any."""
    target = job.spec.target
    return target if isinstance(target, HttpTarget) else None


def unescape_literal(value: Json) -> Json:
    """Remove template escaping from a JSON value, unless the value contains placeholders."""
    try:
        template = JsonTemplate.parse(value)
    except ValueError:
        return value
    return json.loads(template.render({})) if template.is_constant and template.templates else value
