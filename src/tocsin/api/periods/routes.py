"""Routes for the periods of a job."""

from typing import Annotated

from fastapi import FastAPI, Query, Request, Response

from tocsin.api.auth.authenticator import get_caller_scope, scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.paging import period_cursor, read_period_cursor
from tocsin.api.http.parameters import JobRef
from tocsin.api.http.responses import json_response
from tocsin.api.jobs.examples import JOB
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.api.periods.schemas import (
    EditPreviewOut,
    GridOut,
    GridQuery,
    PeriodFilter,
    PeriodList,
    WorkSummaryOut,
    grid_json,
    period_json,
    summary_json,
)
from tocsin.domain.access.permissions import Action
from tocsin.domain.instant import format_instant
from tocsin.services.jobs.schemas import JobIn

_PATH = "/api/v1/jobs/{ref}/periods"


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that list the periods of a job or chain, and those that an edit affects."""
    scoped = scoped_to_caller(context.services.periods)

    @app.get(
        _PATH,
        summary="List a job's periods with their state",
        responses=response_docs(200, PeriodList, "A page of periods", 404),
    )
    @requires(Action.READ)
    async def list_periods(
        ref: JobRef, parameters: Annotated[PeriodFilter, Query()], request: Request
    ) -> Response:
        job, page = await scoped(request).page(
            ref,
            start=parameters.start,
            end=parameters.to,
            states=parameters.state,
            before=read_period_cursor(parameters.cursor),
            limit=parameters.limit,
        )
        listed: PeriodList = {
            "items": [period_json(job, period) for period in page.items],
            "next_cursor": period_cursor(page.next),
            "timezone": job.spec.schedule.timezone,
        }
        return await concealed_response(context, request, listed)

    @app.get(
        f"{_PATH}:grid",
        summary="Get the periods of a job's whole chain",
        responses=response_docs(200, GridOut, "The grid", 404),
    )
    @requires(Action.READ)
    async def get_period_grid(
        ref: JobRef, parameters: Annotated[GridQuery, Query()], request: Request
    ) -> Response:
        before = read_period_cursor(parameters.cursor)
        grid = await scoped(request).grid(ref, before=before, limit=parameters.limit)
        return await concealed_response(context, request, grid_json(grid, period_cursor(grid.next)))

    @app.get(
        f"{_PATH}:summary",
        summary="Get a job's latest period, and whether every period is tracked",
        responses=response_docs(200, WorkSummaryOut, "The summary", 404),
    )
    @requires(Action.READ)
    async def summarize_periods(ref: JobRef, request: Request) -> Response:
        summary = await scoped(request).summarize(ref)
        return await concealed_response(context, request, summary_json(summary))

    @app.post(
        "/api/v1/jobs/{ref}/edits:preview",
        summary="Find the work that a new definition would repeat or drop",
        responses=response_docs(200, EditPreviewOut, "The effect", 404, 409),
        openapi_extra=request_docs(JobIn, JOB),
    )
    @requires(Action.DEFINE)
    async def preview_edit(ref: JobRef, request: Request) -> Response:
        data = await read_json(request, context.body_limits.body)
        jobs = context.services.jobs.with_scope(get_caller_scope(request))
        effect, warnings = await jobs.preview_edit(ref, data)
        repeated = format_instant(effect.repeat[1]) if effect.repeat else None
        return json_response(EditPreviewOut(warnings=warnings, repeated_time=repeated))
