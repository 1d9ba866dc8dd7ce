"""Routes for the recent executions and daily results of jobs, as shown in the web UI."""

from fastapi import FastAPI, Request, Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.parameters import CalendarParameters, JobRef, RecentParameters
from tocsin.api.http.responses import json_response
from tocsin.api.stats.job_history_schemas import (
    CalendarOut,
    RecentOut,
    calendar_json,
    recent_executions_json,
)
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import InvalidInput
from tocsin.domain.schedule.zone_hints import check_zone


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for the recent executions and daily results of jobs."""
    insights, jobs = context.services.insights, context.services.jobs

    @app.get(
        "/api/v1/jobs:recent",
        summary="List recent executions of several jobs",
        description="For the rows of a list: results, success ratio and durations of the newest "
        "`count` executions of each job.",
        responses=response_docs(200, RecentOut, "One entry per job, in request order"),
    )
    @requires(Action.READ)
    async def list_recent(parameters: RecentParameters, request: Request) -> Response:
        scope = get_caller_scope(request)
        seen = await jobs.with_scope(scope).find_by_ids(parameters.job)
        found = await insights.with_scope(scope).recent_executions(
            [job_id for job_id in parameters.job if job_id in seen], parameters.count
        )
        return json_response(recent_executions_json(found))

    @app.get(
        "/api/v1/jobs/{ref}/calendar",
        summary="Get a job's results by day",
        description="By scheduled time, in local days. Of each day the newest 100 executions are "
        "counted; `any_failed` looks at all.",
        responses=response_docs(200, CalendarOut, "One entry per day, oldest first", 404),
    )
    @requires(Action.READ)
    async def get_job_calendar(
        ref: JobRef, parameters: CalendarParameters, request: Request
    ) -> Response:
        try:
            check_zone(parameters.timezone)
        except ValueError as error:
            raise InvalidInput.of("timezone", str(error)) from None
        scope = get_caller_scope(request)
        job_id = await jobs.with_scope(scope).resolve_id(ref)
        days = await insights.with_scope(scope).daily_counts(
            job_id, parameters.days, parameters.timezone
        )
        limits = await insights.history_limits(job_id)
        return json_response(calendar_json(parameters.timezone, days, *limits))
