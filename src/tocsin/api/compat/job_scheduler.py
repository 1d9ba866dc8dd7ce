"""Emulation of the ``job-scheduler`` API, which calls URLs on six-field cron schedules."""

import re
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Any

from fastapi import APIRouter, Request, Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import public_route, requires
from tocsin.api.compat.error_format import simple_error_body
from tocsin.api.compat.jobs import (
    DialectJobs,
    ExecutionStage,
    Limit,
    get_execution_stage,
    get_http_target,
    get_last_error,
    last_attempt,
    unescape_literal,
)
from tocsin.api.compat.request_fields import RequestFields
from tocsin.api.context import ApiContext
from tocsin.api.executions.render import execution_duration_ms
from tocsin.api.http.responses import json_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.calls.placeholders import escape_placeholders
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import DAY, Millis, format_instant
from tocsin.domain.jobs.model import Job, JobStatus, Json
from tocsin.domain.schedule.cron_description import DAY_NAMES
from tocsin.domain.schedule.cron_syntax_and_day_rule import parse_cron
from tocsin.domain.stats.counters import lateness
from tocsin.store.port import JobView

NAME = "job-scheduler"
PREFIXES = ("/api", "")
error_body = simple_error_body

_TYPE = "ATLEAST_ONCE"
_FIELD_NAMES = {
    "schedule": "schedule",
    "schedule.cron": "schedule",
    "schedule.oncalendar": "schedule",
    "target": "api",
    "target.url": "api",
}
_RETRY: dict[str, Json] = {
    "max_attempts": 4,
    "initial": "1s",
    "factor": 1,
    "jitter": 0,
    "on": ["connection", "dns", "tls", "protocol", "timeout", "3xx", "4xx", "5xx"],
}
"""Three retries after any failure, one second apart."""
_STATUSES = {
    ExecutionStage.SUCCEEDED: "SUCCESS",
    ExecutionStage.FAILED: "FAILED",
    ExecutionStage.CANCELLED: "FAILED",
}
_STATS_WINDOW = 30 * DAY
_MAX_CANCELLED = 1_000
_DRIFT_SAMPLES = 100
"""Number of recent executions used for the average drift."""


def add_routes(router: APIRouter, context: ApiContext) -> None:
    """Add the job, execution, metrics and health routes."""
    limits, stats = context.body_limits, context.services.stats
    strict = context.compat is not None and context.compat.strict

    def scoped(request: Request) -> DialectJobs:
        return DialectJobs(context, request, NAME, _FIELD_NAMES)

    @router.post("/jobs")
    @requires(Action.DEFINE)
    async def create_job(request: Request) -> Response:
        schedule, api = _parse_job(await RequestFields.from_request(request, limits.body))
        view = await scoped(request).create(
            {
                "schedule": _day_and_weekday_schedule(schedule) if strict else {"cron": schedule},
                "metadata": {"cron": schedule} if strict else {},
                "target": {"url": escape_placeholders(api), "body": {}, "timeout": "30s"},
                "retry": {**_RETRY, "factor": 2} if strict else _RETRY,
            }
        )
        return json_response({"jobId": view.job.id, "message": "Job created successfully"}, 201)

    @router.put("/jobs/{job_id}")
    @requires(Action.DEFINE)
    async def update_job(job_id: str, request: Request) -> Response:
        schedule, api = _parse_job(await RequestFields.from_request(request, limits.body))

        def edit(definition: dict[str, Any], _: Job) -> None:
            definition["schedule"] = {"cron": schedule}
            if strict:
                definition["schedule"] = _day_and_weekday_schedule(schedule)
                definition["metadata"]["cron"] = schedule
            definition["target"].pop("log", None)
            definition["target"]["url"] = escape_placeholders(api)

        await scoped(request).update(job_id, edit)
        return json_response({"message": "Job updated successfully"})

    @router.get("/jobs")
    @requires(Action.READ)
    async def list_jobs(request: Request) -> Response:
        return json_response(
            {"jobs": await scoped(request).render_all(lambda view: job_json(view.job))}
        )

    @router.get("/jobs/{job_id}")
    @requires(Action.READ)
    async def get_job(job_id: str, request: Request) -> Response:
        job = (await scoped(request).find(job_id)).job
        summary = await stats.with_scope(get_caller_scope(request)).job_stats(job.id, _STATS_WINDOW)
        succeeded, failed = summary.counts[State.SUCCEEDED], summary.counts[State.FAILED]
        newest = await scoped(request).executions(
            _MAX_CANCELLED, job=job, states=(State.CANCELLED,)
        )
        cancelled = sum(execution.fire_time >= summary.since for execution in newest)
        not_run = summary.counts[State.SKIPPED] + summary.counts[State.CANCELLED] - cancelled
        mean = summary.duration.mean
        return json_response(
            {
                **job_json(job),
                "updatedAt": format_instant(job.updated_at),
                "active": job.status is JobStatus.ACTIVE,
                "stats": {
                    "total": sum(summary.counts.values()) - not_run,
                    "success": succeeded,
                    "failed": failed + cancelled,
                    "avgDuration": None if mean is None else round(mean),
                },
            }
        )

    @router.get("/jobs/{job_id}/executions")
    @requires(Action.READ)
    async def list_executions_of_job(job_id: str, request: Request, limit: Limit = 5) -> Response:
        jobs, now = scoped(request), context.now()
        job = (await jobs.find(job_id)).job
        found = await jobs.executions(limit, job=job)
        return json_response(
            {"jobId": job.id, "executions": [execution_json(execution, now) for execution in found]}
        )

    @router.get("/executions")
    @requires(Action.READ)
    async def list_executions(request: Request, limit: Limit = 100) -> Response:
        now = context.now()
        found = await scoped(request).executions(limit)
        return json_response(
            {
                "executions": [
                    {**execution_json(execution, now), "jobId": execution.job_id}
                    for execution in found
                ]
            }
        )

    @router.get("/metrics")
    @requires(Action.READ, all_tags=True)
    async def get_metrics(request: Request) -> Response:
        jobs = scoped(request)
        scheduled = await jobs.render_all(next_execution_json)
        active = [fire_time for fire_time in scheduled if fire_time is not None]
        overview = await stats.with_scope(get_caller_scope(request)).overview(DAY, next_fires=0)
        counters = overview.stats.totals
        newest = await jobs.executions(_DRIFT_SAMPLES)
        drifts = [late for execution in newest if (late := lateness(execution)) is not None]
        return json_response(
            {
                "scheduler": {
                    "isRunning": await context.is_ready(),
                    "activeJobs": len(active),
                    "activeExecutions": overview.stats.claimed,
                    "totalExecutions": counters.succeeded + counters.failed + counters.cancelled,
                    "averageDrift": round(sum(drifts) / len(drifts)) if drifts else 0,
                },
                "jobs": active,
            }
        )

    @router.get("/health")
    @public_route()
    async def get_health() -> Response:
        healthy = await context.is_ready()
        return json_response(
            {
                "status": "healthy" if healthy else "unhealthy",
                "timestamp": format_instant(context.now()),
            },
            200 if healthy else 503,
        )


def job_json(job: Job) -> dict[str, Json]:
    """Render a job in the JSON format of the ``job-scheduler`` API."""
    call = get_http_target(job)
    return {
        "jobId": job.id,
        "schedule": _submitted_cron(job),
        "api": None if call is None else unescape_literal(call.url),
        "type": _TYPE,
        "createdAt": format_instant(job.created_at),
    }


def next_execution_json(view: JobView) -> dict[str, Json] | None:
    """Render a job's next fire time as JSON; return ``None`` if it will not fire again."""
    if view.next_fire_at is None:
        return None
    return {
        "jobId": view.job.id,
        "schedule": _submitted_cron(view.job),
        "nextExecution": format_instant(view.next_fire_at),
    }


def execution_json(execution: Execution, now: Millis) -> dict[str, Json]:
    """Render an execution in the JSON format of the ``job-scheduler`` API."""
    attempts, last = execution.attempts, last_attempt(execution)
    duration = execution_duration_ms(execution)
    return {
        "executionId": execution.id,
        "scheduledTime": format_instant(execution.fire_time),
        "executedTime": format_instant(attempts[0].started_at) if attempts else None,
        "status": _STATUSES.get(get_execution_stage(execution, now), "PENDING"),
        "httpStatus": None if last is None else last.http_status,
        "duration": None if duration is None else round(duration),
        "errorMessage": get_last_error(execution),
        "retryCount": max(0, len(attempts) - 1),
    }


def _day_and_weekday_schedule(cron: str) -> dict[str, str]:
    """Convert a cron expression to a schedule on which day of month and weekday must both match."""
    try:
        fields = parse_cron(cron)
    except ValueError:
        return {"cron": cron}  # Saving the job reports the error.
    if fields.day_rule.both:
        return {"cron": cron}
    if re.search(r"[L#]|W(?!ED)", " ".join(cron.upper().split()[-3::2])):
        return {"cron": cron}  # Special days are an extension that the original does not have.
    month, day, hour, minute, second = (
        ",".join(_format_ranges(field.values))
        for field in (fields.month, fields.day, fields.hour, fields.minute, fields.second)
    )
    weekdays = ",".join(DAY_NAMES[number % 7][:3] for number in fields.weekday.values)
    return {"oncalendar": f"{weekdays} *-{month}-{day} {hour}:{minute}:{second}"}


def _format_ranges(values: Sequence[int]) -> Iterator[str]:
    for _, run in groupby(enumerate(values), lambda pair: pair[1] - pair[0]):
        first, *rest = (value for _, value in run)
        yield f"{first}..{rest[-1]}" if rest else str(first)


def _submitted_cron(job: Job) -> str | None:
    """Return the cron expression that the client sent, or the job's current one if edited since."""
    stored, sent = job.spec.schedule.expression, job.spec.metadata.get("cron")
    return (
        sent
        if isinstance(sent, str) and stored in _day_and_weekday_schedule(sent).values()
        else stored
    )


def _parse_job(body: RequestFields) -> tuple[str, str]:
    body.require("schedule", "api", "type")
    schedule, api = body.cron("schedule", 6), body.text("api")
    body.choice("type", [_TYPE])
    body.raise_if_invalid()
    return schedule or "", api or ""
