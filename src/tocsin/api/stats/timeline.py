"""Routes under ``/api/v1/timeline`` that show past and upcoming runs over time."""

from fastapi import FastAPI, Request, Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.parameters import (
    JobTimelinesParameters,
    TimelineParameters,
    TimelinePeriodParameters,
    TimelineQuery,
    read_instant,
    read_step,
)
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.stats.period_schemas import BandList, timeline_period_json
from tocsin.api.stats.timeline_schemas import (
    LanesOut,
    TimelineOut,
    job_timelines_json,
    timeline_json,
)
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import DAY, HOUR, Millis

MAX_PAST = 14 * DAY
MAX_AHEAD = 60 * DAY
MAX_STEPS = 500
MONTH = 30 * DAY
MAX_PERIOD_RANGE = 400 * DAY


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for the overall timeline, per-job timelines and outage periods."""
    timeline = context.services.timeline

    @app.get(
        "/api/v1/timeline",
        summary="Get past results and upcoming runs",
        description="Past executions count in the minute they ended; future runs come from the "
        "schedules. Only the 10,000 jobs that run next are included: see `complete_until`. A key "
        "limited by tags gets its own jobs, with their newest 5,000 executions by scheduled time: "
        "see `complete_since`.",
        responses=response_docs(200, TimelineOut, "Counts by step, and the next runs by name"),
    )
    @requires(Action.READ)
    async def get_timeline(parameters: TimelineParameters, request: Request) -> Response:
        since, until, step = read_time_range(parameters, context.now())
        return json_response(
            timeline_json(
                await timeline.with_scope(get_caller_scope(request)).timeline(since, until, step)
            )
        )

    @app.get(
        "/api/v1/timeline/lanes",
        summary="Get the timeline of each job and monitor",
        description="Each row of the period report has a lane, as has each job or monitor with "
        "upcoming runs. A single run in a step has its "
        "instant; consecutive steps with runs form one span with a count. Past executions count "
        "by scheduled time, and a monitor's runs by their end.",
        responses=response_docs(200, LanesOut, "In the order of the report, then by name"),
    )
    @requires(Action.READ)
    async def list_lanes(parameters: JobTimelinesParameters, request: Request) -> Response:
        since, until, step = read_time_range(parameters, context.now())
        scope, text, limit = get_caller_scope(request), parameters.text, parameters.limit
        report = await context.services.period_report.with_scope(scope).get(since, until, text=text)
        lanes = await timeline.with_scope(scope).lanes(
            report, since, until, step, text=text, limit=limit
        )
        return json_response(job_timelines_json(report, *lanes))

    @app.get(
        "/api/v1/timeline/bands",
        summary="List outages, pauses and silences",
        responses=response_docs(200, BandList, "The newest 500, oldest first", 404),
    )
    @requires(Action.READ)
    async def list_bands(parameters: TimelinePeriodParameters, request: Request) -> Response:
        now, scope = context.now(), get_caller_scope(request)
        until = read_instant(parameters.until, "until") or now
        since = read_instant(parameters.since, "since") or until - MONTH
        if not until - MAX_PERIOD_RANGE <= since < until:
            raise InvalidInput.of("since", "must be within 400 days before until", "out_of_range")
        job, services = parameters.job, context.services
        if parameters.monitor is None:
            job_id = None if job is None else await services.jobs.with_scope(scope).resolve_id(job)
            found = await services.bands.with_scope(scope).list_for_jobs(
                since, until, job_id=job_id
            )
        elif job is None:
            record = await services.monitors.with_scope(scope).get(parameters.monitor)
            found = await services.bands.with_scope(scope).list_for_monitor(
                since, until, record.monitor
            )
        else:
            raise InvalidInput.of("monitor", "conflicts with job; give one of them", "conflict")
        return json_response(items_json(map(timeline_period_json, found), None))


def read_time_range(parameters: TimelineQuery, now: Millis) -> tuple[Millis, Millis, Millis]:
    """Return a timeline's start, end and bucket length; raise ``InvalidInput`` if out of range."""
    since, until = read_instant(parameters.since, "since"), read_instant(parameters.until, "until")
    step = read_step(parameters.step)
    since = now - HOUR if since is None else since
    until = now + HOUR if until is None else until
    if not now - MAX_PAST <= since <= now + MAX_AHEAD:
        raise InvalidInput.of(
            "since", "must be between 14 days ago and 60 days from now", "out_of_range"
        )
    if not since < until <= now + MAX_AHEAD:
        raise InvalidInput.of("until", "must be after since, by at most 60 days", "out_of_range")
    if (until - since) > MAX_STEPS * step:
        raise InvalidInput.of("step", f"makes more than {MAX_STEPS} steps", "out_of_range")
    return since, until, step
