"""Routes that simulate when jobs will run in the coming year, with or without a change."""

from typing import Annotated

from fastapi import FastAPI, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import parse_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.schemas import Instant
from tocsin.api.http.workers import respond_from_worker
from tocsin.api.jobs.examples import REHEARSAL
from tocsin.api.jobs.routes import PREFIX
from tocsin.domain.access.permissions import Action
from tocsin.domain.rehearsal import Kind
from tocsin.services.jobs.rehearsals import RehearsalIn, RehearsalService
from tocsin.services.workers.workspace import Workspace

MAX_NAMED_JOBS = 20
"""Maximum job names listed in a finding; further jobs are only counted."""

_REHEARSE = (
    "Simulates a year of runs before and after a `PUT` of each job. Lists removed, moved and "
    "added runs, the effect of clock changes, and calls per host and minute. Makes no calls and "
    "changes nothing. Needs only read permission, and counts as a read. A request has "
    "at most 1,000 jobs and 366 days.\n"
)


class FindingOut(TypedDict):
    """A notable effect that a schedule simulation found, such as a burst of calls to one host."""

    kind: Kind
    text: Annotated[str, Field(description="A sentence, without a full stop.")]
    jobs: Annotated[list[str], Field(description="The names of up to 20 of them.")]
    job_count: int
    fires: Annotated[int, Field(description="For a `crowd`: the number of calls.")]
    by_change: Annotated[bool, Field(description="Whether the change causes it.")]
    at: Annotated[Instant | None, Field(description="The time, if it is a single instant.")]
    host: Annotated[str | None, Field(description="The host that a `crowd` calls.")]


class RehearsedJobsOut(TypedDict):
    """The numbers of jobs that a simulated change adds, removes, reschedules or leaves alone."""

    new: int
    gone: int
    changed: int
    unchanged: int


class RehearsedFiresOut(TypedDict):
    """The number of scheduled runs before and after a simulated change."""

    before: int
    after: int


class RehearsalOut(TypedDict):
    """The simulated effects of a change on the scheduled runs in a time range."""

    since: Instant
    until: Instant
    jobs: RehearsedJobsOut
    fires: RehearsedFiresOut
    findings: Annotated[list[FindingOut], Field(description="Most important first.")]


class YearOut(RehearsalOut):
    """The simulated runs of the current jobs over the coming year."""

    left_out: Annotated[int, Field(description="Jobs beyond the 10,000 that run next.")]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that simulate the coming year's scheduled runs."""

    @app.post(
        f"{PREFIX}:rehearse",
        summary="Simulate a change over the coming year",
        description=_REHEARSE,
        responses=response_docs(200, RehearsalOut, "The effects on the runs", 404, 409),
        openapi_extra=request_docs(RehearsalIn, REHEARSAL),
    )
    @requires(Action.READ)
    async def rehearse_jobs(request: Request) -> Response:
        limit = context.body_limits.batch
        return await respond_from_worker(context, request, _rehearse, limit=limit)

    @app.get(
        "/api/v1/timeline/year",
        tags=["system"],
        summary="Get the coming year's crowds, clock changes and ending jobs",
        responses=response_docs(200, YearOut, "A rehearsal without a change"),
    )
    @requires(Action.READ)
    async def get_year(request: Request) -> Response:
        return await respond_from_worker(context, request, _rehearse_year)


async def _rehearse(workspace: Workspace) -> object:
    data, scope = parse_json(workspace.read_body()), workspace.scope
    jobs = workspace.draft(scope).jobs.with_scope(scope.for_draft())
    rehearsals = RehearsalService(workspace.now)
    found = await rehearsals.rehearse(data, jobs=jobs, find_scheduled=workspace.find_scheduled)
    return found.to_json(jobs=MAX_NAMED_JOBS)


async def _rehearse_year(workspace: Workspace) -> object:
    found, left_out = await RehearsalService(workspace.now).rehearse_current(
        workspace.find_scheduled
    )
    return {**found.to_json(jobs=MAX_NAMED_JOBS), "left_out": left_out}
