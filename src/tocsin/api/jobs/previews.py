"""Routes that preview the upcoming fire times of a job or of an unsaved schedule."""

from dataclasses import replace

from fastapi import FastAPI, Request, Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.parameters import JobRef, PreviewParameters, read_instant
from tocsin.api.http.responses import json_response
from tocsin.api.jobs.examples import PREVIEW
from tocsin.api.jobs.render import preview_json
from tocsin.api.jobs.schemas import PreviewOut
from tocsin.domain.access.permissions import Action
from tocsin.domain.duration import format_duration
from tocsin.domain.monitors.due_times import default_grace
from tocsin.services.jobs.previews import preview, preview_unsaved
from tocsin.services.jobs.schemas import PreviewIn


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that preview upcoming fire times."""

    @app.get(
        "/api/v1/jobs/{ref}/preview",
        summary="Preview a job's next runs, as if it were active",
        responses=response_docs(200, PreviewOut, "The next runs, in the job's zone too", 404),
    )
    @requires(Action.READ)
    async def preview_job(ref: JobRef, parameters: PreviewParameters, request: Request) -> Response:
        after = read_instant(parameters.after, "after")
        view = await context.services.jobs.with_scope(get_caller_scope(request)).get(ref)
        found = preview(
            view.job.spec.schedule,
            after=context.now() if after is None else after,
            count=parameters.count,
        )
        return json_response(preview_json(found))

    @app.post(
        "/api/v1/schedules:preview",
        summary="Preview a schedule's next runs",
        responses=response_docs(200, PreviewOut, "The next runs, in its zone too"),
        openapi_extra=request_docs(PreviewIn, PREVIEW),
    )
    @requires(Action.READ)
    async def preview_schedule(request: Request) -> Response:
        data = await read_json(request, context.body_limits.body)
        jobs = context.services.jobs.with_scope(get_caller_scope(request))
        found = await preview_unsaved(data, now=context.now, with_calendar=jobs.with_calendar)
        # A schedule that fires too often is still previewed, since existing jobs may use it.
        problems = await jobs.schedule_problems(found.schedule)
        preview = preview_json(replace(found, problems=problems))
        if found.fires:
            grace = default_grace(found.schedule, found.fires[0].fire_time)
            preview["monitor_grace"] = format_duration(grace)
        return json_response(preview)
