"""Emulation of the ``distributed-scheduler`` API, which calls agent URLs on cron schedules."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import orjson
from fastapi import APIRouter, Request, Response

from tocsin.api.auth.route_requirements import public_route, requires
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
from tocsin.api.http.responses import json_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.calls.placeholders import escape_placeholders
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis, format_instant, format_optional
from tocsin.domain.jobs.model import JobStatus, Json
from tocsin.store.port import JobView

NAME = "distributed-scheduler"
PREFIXES = ("/api", "")

_AGENT = "X-Agent-Id"
"""The header that carries the id of the called agent."""
_METHODS = ("GET", "POST", "PUT", "DELETE")
_RETRIES = {
    "maxAttempts": "max_attempts",
    "backoffMultiplier": "factor",
    "initialDelayMs": "initial",
    "maxDelayMs": "max",
}
_RETRY: Mapping[str, Json] = {
    "max_attempts": 3,
    "factor": 2,
    "initial": "1s",
    "max": "30s",
    "jitter": 0,
    "on": ["connection", "dns", "tls", "protocol", "timeout", "5xx"],
}
_FIELD_NAMES = {
    "description": "name",
    "schedule": "cronExpression",
    "schedule.cron": "cronExpression",
    "target": "agentUrl",
    "target.url": "agentUrl",
    "target.headers": "headers",
    f"target.headers.{_AGENT}": "agentId",
    "target.body": "payload",
    "metadata": "agentId",
    **{f"retry.{ours}": f"retryPolicy.{theirs}" for theirs, ours in _RETRIES.items()},
}
_STATUSES = {
    ExecutionStage.WAITING: "PENDING",
    ExecutionStage.RUNNING: "RUNNING",
    ExecutionStage.RETRYING: "RETRYING",
    ExecutionStage.SUCCEEDED: "SUCCESS",
    ExecutionStage.FAILED: "FAILED",
    ExecutionStage.CANCELLED: "FAILED",
}


def error_body(text: str, errors: Sequence[Mapping[str, Any]]) -> object:
    """Build an error body with per-field details."""
    details = [
        {"path": error["field"].split("."), "message": error["message"], "code": error["code"]}
        for error in errors
    ]
    return {"success": False, "error": text, **({"details": details} if details else {})}


def add_routes(router: APIRouter, context: ApiContext) -> None:
    """Add the schedule, execution and health routes."""
    limits = context.body_limits

    def scoped(request: Request) -> DialectJobs:
        return DialectJobs(context, request, NAME, _FIELD_NAMES)

    @router.post("/schedules")
    @requires(Action.DEFINE)
    async def create_schedule(request: Request) -> Response:
        body = await RequestFields.from_request(request, limits.body)
        body.require("name", "cronExpression", "agentId", "agentUrl")
        edit, enabled = _parse_schedule(body)
        definition: dict[str, Any] = {
            "schedule": {},
            "target": {"timeout": "30s"},
            "retry": dict(_RETRY),
            "metadata": {},
        }
        edit(definition)
        jobs = scoped(request)
        view = await jobs.create(definition, title=body["name"])
        if enabled is False:
            view = await jobs.service.pause(view.job.id)
        return _success_response(schedule_json(view), 201)

    @router.get("/schedules")
    @requires(Action.READ)
    async def list_schedules(request: Request) -> Response:
        return _success_response(await scoped(request).render_all(schedule_json))

    @router.get("/schedules/{schedule_id}")
    @requires(Action.READ)
    async def get_schedule(schedule_id: str, request: Request) -> Response:
        return _success_response(schedule_json(await scoped(request).find(schedule_id)))

    @router.put("/schedules/{schedule_id}")
    @requires(Action.DEFINE)
    async def update_schedule(schedule_id: str, request: Request) -> Response:
        edit, enabled = _parse_schedule(await RequestFields.from_request(request, limits.body))
        jobs = scoped(request)
        view = await jobs.update(schedule_id, lambda definition, _: edit(definition))
        if enabled is False and view.job.status is JobStatus.ACTIVE:
            view = await jobs.service.pause(view.job.id)
        elif enabled and view.job.status is JobStatus.PAUSED:
            view = await jobs.service.resume(view.job.id)
        return _success_response(schedule_json(view))

    @router.delete("/schedules/{schedule_id}")
    @requires(Action.DEFINE)
    async def delete_schedule(schedule_id: str, request: Request) -> Response:
        await scoped(request).delete(schedule_id)
        return json_response({"success": True, "message": "Schedule deleted successfully"})

    @router.get("/schedules/{schedule_id}/executions")
    @requires(Action.READ)
    async def list_executions(schedule_id: str, request: Request, limit: Limit = 50) -> Response:
        jobs = scoped(request)
        job = (await jobs.find(schedule_id)).job
        now = context.now()
        return _success_response(
            [execution_json(execution, now) for execution in await jobs.executions(limit, job=job)]
        )

    @router.get("/health")
    @public_route()
    async def get_health() -> Response:
        healthy = await context.is_ready()
        return json_response(
            {
                "success": healthy,
                "status": "healthy" if healthy else "unhealthy",
                "timestamp": format_instant(context.now()),
            },
            200 if healthy else 503,
        )


def schedule_json(view: JobView) -> dict[str, Json]:
    """Render a job as a schedule object of the ``distributed-scheduler`` API."""
    job, retry = view.job, view.job.spec.retry
    call = get_http_target(job)
    headers = (
        {} if call is None else {name: unescape_literal(value) for name, value in call.headers}
    )
    return {
        "id": job.id,
        "name": job.spec.description or job.name,
        "cronExpression": job.spec.schedule.expression,
        "agentId": job.spec.metadata.get("agentId"),
        "agentUrl": None if call is None else unescape_literal(call.url),
        "httpMethod": None if call is None else call.method,
        "headers": {name: value for name, value in headers.items() if name != _AGENT},
        "payload": None if call is None else unescape_literal(call.decode_body()),
        "retryPolicy": {
            "maxAttempts": retry.max_attempts,
            "backoffMultiplier": retry.factor,
            "initialDelayMs": retry.initial,
            "maxDelayMs": retry.max,
        },
        "enabled": job.status is JobStatus.ACTIVE,
        "createdAt": format_instant(job.created_at),
        "updatedAt": format_instant(job.updated_at),
    }


def execution_json(execution: Execution, now: Millis) -> dict[str, Json]:
    """Render an execution in the JSON format of the ``distributed-scheduler`` API."""
    first = execution.attempts[0] if execution.attempts else None
    return {
        "id": execution.id,
        "scheduleId": execution.job_id,
        "fireTime": format_instant(execution.fire_time),
        "status": _STATUSES[get_execution_stage(execution, now)],
        "attempts": len(execution.attempts),
        "startedAt": None if first is None else format_instant(first.started_at),
        "completedAt": format_optional(execution.finished_at),
        "error": get_last_error(execution),
        "response": _parse_last_response(execution),
    }


def _success_response(data: object, status: int = 200) -> Response:
    return json_response({"success": True, "data": data}, status)


def _parse_schedule(body: RequestFields) -> tuple[Callable[[dict[str, Any]], None], bool | None]:
    """Validate a schedule request body.

    Returns a function that copies the fields into a job definition, and the ``enabled`` field.
    """
    name, agent = body.text("name", 255), body.text("agentId", 255)
    cron, url = body.cron("cronExpression", 5, 6), body.text("agentUrl")
    method, headers = body.choice("httpMethod", _METHODS), body.nested_object("headers")
    for header, value in (headers or {}).items():
        if not isinstance(value, str):
            body.add_error(f"headers.{header[:100]}", "must be a string", "type")
    policy = body.nested_object("retryPolicy") and {
        ours: body.number(theirs, within="retryPolicy") for theirs, ours in _RETRIES.items()
    }
    if policy and policy["max_attempts"] == 0:
        policy["max_attempts"] = 1  # The original's form allows 0 for "no retries".
    enabled = body.boolean("enabled")
    body.raise_if_invalid()

    def edit(definition: dict[str, Any]) -> None:
        target, metadata = definition["target"], definition["metadata"]
        if name is not None:
            definition["description"] = name
        if cron is not None:
            definition["schedule"] = {"cron": cron}
        if url is not None:
            target["url"] = escape_placeholders(url)
            target.pop("log", None)
        if method is not None:
            target["method"] = method
        if "payload" in body:
            for kind in ("body_text", "body_base64"):
                target.pop(kind, None)
            target["body"] = escape_placeholders(body["payload"])
        if agent is not None:
            metadata["agentId"] = agent
        if agent is not None or headers is not None:
            sent = target.get("headers", {})
            if headers is not None:
                sent = {header: escape_placeholders(value) for header, value in headers.items()}
            others = {
                header: value for header, value in sent.items() if header.lower() != _AGENT.lower()
            }
            target["headers"] = {**others, _AGENT: escape_placeholders(metadata.get("agentId", ""))}
        for field, value in (policy or {}).items():
            if value is not None:
                in_ms = field in {"initial", "max"}
                definition["retry"][field] = value / 1_000 if in_ms else value

    return edit, enabled


def _parse_last_response(execution: Execution) -> Json:
    last = last_attempt(execution)
    if last is None or last.response is None:
        return None
    text = last.response.excerpt
    try:
        response: Json = orjson.loads(text)
    except orjson.JSONDecodeError:
        return text
    return response
