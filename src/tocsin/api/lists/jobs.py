"""Routes that pause, resume, update or delete a list of jobs."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from fastapi import FastAPI, Request, Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.jobs.examples import PATCH
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.api.jobs.responses import list_edit_warnings, render_jobs
from tocsin.api.jobs.routes import PREFIX
from tocsin.api.lists.responses import (
    INDEPENDENT,
    PAUSE,
    RESUME,
    Preview,
    list_subjects,
    render_entries,
)
from tocsin.api.lists.schemas import JobListIn, JobListOut, JobListPauseIn, JobListUpdateIn
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import InvalidInput
from tocsin.services.common.pauses import read_pause_end
from tocsin.services.common.validation import validate_input
from tocsin.services.lists.jobs import JobList
from tocsin.services.lists.outcomes import Changed, Outcomes, PauseNote
from tocsin.store.port import JobView

_EXAMPLE = {"jobs": ["nightly-report", "weekly-report"]}


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for lists of jobs."""
    responses = response_docs(200, JobListOut, "The result for each job")

    async def read[T](request: Request, schema: type[T]) -> T:
        return validate_input(schema, await read_json(request, context.body_limits.body))

    def select(request: Request, fields: Mapping[str, Any], *, dry_run: bool) -> JobList:
        scope = get_caller_scope(request)
        return JobList(
            jobs=context.services.jobs.with_scope(scope).with_note(fields.get("note")),
            owners=context.services.owners.with_scope(scope),
            now=context.now,
            refs=fields["jobs"],
            force=fields.get("force", False),
            dry_run=dry_run,
        )

    async def respond(
        request: Request, outcomes: Outcomes[JobView], pauses: Mapping[str, PauseNote] | None = None
    ) -> Response:
        jobs = await render_jobs(context, request, list_subjects(outcomes), with_health=False)
        items = list(render_entries(outcomes, "job", jobs, pauses or {}))
        return await concealed_response(context, request, {"items": items})

    @app.post(
        f"{PREFIX}:pause",
        summary="Pause many jobs",
        description=PAUSE,
        responses=responses,
        openapi_extra=request_docs(JobListPauseIn, {**_EXAMPLE, "until": "2h"}),
    )
    @requires(Action.PAUSE)
    async def pause_jobs(request: Request, *, dry_run: Preview = False) -> Response:
        fields = await read(request, JobListPauseIn)
        until = read_pause_end(fields.get("until"), context.now())
        jobs = select(request, fields, dry_run=dry_run)
        times = await jobs.jobs.read_times(fields.get("times"), until)
        is_bulk = fields.get("bulk", True)
        return await respond(request, await jobs.pause(until=until, times=times, is_bulk=is_bulk))

    @app.post(
        f"{PREFIX}:resume",
        summary="Resume many jobs",
        description=RESUME,
        responses=responses,
        openapi_extra=request_docs(JobListIn, _EXAMPLE),
    )
    @requires(Action.RESUME)
    async def resume_jobs(request: Request, *, dry_run: Preview = False) -> Response:
        jobs = select(request, await read(request, JobListIn), dry_run=dry_run)
        pauses = await jobs.list_pauses() if dry_run else None
        return await respond(request, await jobs.resume(), pauses)

    @app.post(
        f"{PREFIX}:update",
        summary="Update many jobs in the same way",
        description=INDEPENDENT,
        responses=responses,
        openapi_extra=request_docs(JobListUpdateIn, {**_EXAMPLE, "patch": PATCH}),
    )
    @requires(Action.DEFINE)
    async def update_jobs(request: Request) -> Response:
        fields = await read(request, JobListUpdateIn)
        if "name" in (patch := fields["patch"]):
            raise InvalidInput.of("patch.name", "can only be given for one job; leave it out")
        outcomes = await select(request, fields, dry_run=False).update(patch)
        for ref, outcome in outcomes.items():
            if isinstance(outcome, Changed):
                found = await list_edit_warnings(context, request, patch, outcome.subject.job)
                outcomes[ref] = replace(outcome, warnings=[*found, *outcome.warnings])
        return await respond(request, outcomes)

    @app.post(
        f"{PREFIX}:delete",
        summary="Delete many jobs, keeping their history",
        description="Without `force`, those with undone work are refused with `needs_force`. "
        f"Parents and failure handlers go after the jobs that need them. {INDEPENDENT}",
        responses=responses,
        openapi_extra=request_docs(JobListIn, _EXAMPLE),
    )
    @requires(Action.DEFINE)
    async def delete_jobs(request: Request, *, dry_run: Preview = False) -> Response:
        jobs = select(request, await read(request, JobListIn), dry_run=dry_run)
        return await respond(request, await jobs.delete())
