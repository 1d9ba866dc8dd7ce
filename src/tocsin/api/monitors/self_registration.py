"""The ``/schedulers`` API, through which programs register and report their status.

It is compatible with existing clients of other scheduler monitoring systems.
"""

from collections.abc import Mapping
from typing import Annotated, Any, TypeAlias

from fastapi import FastAPI, Path, Query, Request, Response

from tocsin.api.auth.authenticator import get_caller, scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json, read_optional_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import json_response
from tocsin.api.http.routing import Route, warn_of_unknown_parameters
from tocsin.api.http.warnings import ignore_fields
from tocsin.api.monitors.examples import REGISTRATION, STATUS
from tocsin.api.monitors.render import (
    ignored_fields_json,
    redacted_scheduler_json,
    scheduler_json,
    scheduler_report_json,
)
from tocsin.api.monitors.report_source import identify_sender
from tocsin.api.monitors.schemas import HeartbeatOut, SchedulerOut, SchedulerReportOut
from tocsin.domain.access.permissions import Action
from tocsin.domain.instant import format_instant
from tocsin.domain.monitors.model import MonitorOrigin
from tocsin.services.monitors.schemas import RegistrationIn, StatusIn
from tocsin.services.monitors.self_registration import RegisteredProgram

PREFIX = "/api/v1/schedulers"
_ONE = f"{PREFIX}/{{scheduler_id:path}}"
"""Programs choose their ids, which may contain slashes, so longer paths are added first."""
MAX_HISTORY = 1_000

SchedulerRef: TypeAlias = Annotated[
    str, Path(description="The program's own identifier.", min_length=1, max_length=200)
]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the registration, status and heartbeat routes, with and without ``/api/v1``."""
    limits = context.body_limits
    scoped = scoped_to_caller(context.services.schedulers)
    first = len(app.routes)

    @app.post(
        f"{PREFIX}/register",
        status_code=201,
        summary="Register a program (idempotent)",
        responses=response_docs(201, SchedulerOut, "The program", 409, 507),
        openapi_extra=request_docs(RegistrationIn, REGISTRATION),
    )
    @requires(Action.PING)
    @warn_of_unknown_parameters()
    async def register_scheduler(request: Request) -> Response:
        data = await read_json(request, limits.body)
        return _program_response(request, await scoped(request).register(data), data, 201)

    @app.put(
        f"{_ONE}/status",
        summary="Report a registered program's status",
        responses=response_docs(200, SchedulerOut, "The program", 404),
        openapi_extra=request_docs(StatusIn, STATUS),
    )
    @requires(Action.PING)
    @warn_of_unknown_parameters()
    async def put_scheduler_status(scheduler_id: SchedulerRef, request: Request) -> Response:
        data = await read_json(request, limits.body)
        found = await scoped(request).record_status(
            scheduler_id, data, sender=identify_sender(request)
        )
        return _program_response(request, found, data)

    @app.post(
        f"{_ONE}/heartbeat",
        summary="Send a registered program's heartbeat",
        responses=response_docs(200, HeartbeatOut, "The heartbeat is recorded", 400, 404, 413, 415),
    )
    @requires(Action.PING)
    @warn_of_unknown_parameters()
    async def send_scheduler_heartbeat(scheduler_id: SchedulerRef, request: Request) -> Response:
        data = await read_optional_json(request, limits.body)
        found = await scoped(request).record_heartbeat(
            scheduler_id, data, sender=identify_sender(request)
        )
        ignore_fields(request, found.ignored_fields)
        return json_response(
            {
                "message": "Heartbeat received",
                "scheduler_id": scheduler_id,
                "timestamp": format_instant(context.now()),
                **ignored_fields_json(found.ignored_fields),
            }
        )

    @app.get(
        PREFIX,
        summary="List registered programs",
        responses=response_docs(200, SchedulerOut, "All programs", listed=True),
    )
    @requires(Action.READ)
    @warn_of_unknown_parameters()
    async def list_schedulers(request: Request) -> Response:
        return json_response([scheduler_json(program) for program in await scoped(request).list()])

    @app.get(
        f"{_ONE}/history",
        summary="List a registered program's reports",
        responses=response_docs(200, SchedulerReportOut, "Newest first", 404, listed=True),
    )
    @requires(Action.READ)
    @warn_of_unknown_parameters()
    async def get_scheduler_history(
        scheduler_id: SchedulerRef,
        request: Request,
        limit: Annotated[int, Query(ge=1, description=f"{MAX_HISTORY:,} at most are kept.")] = 50,
    ) -> Response:
        found, reports = await scoped(request).history(scheduler_id, min(limit, MAX_HISTORY))
        return json_response([scheduler_report_json(found, report) for report in reports])

    @app.get(
        _ONE,
        summary="Get a registered program",
        responses=response_docs(200, SchedulerOut, "The program", 404),
    )
    @requires(Action.READ)
    @warn_of_unknown_parameters()
    async def get_scheduler(scheduler_id: SchedulerRef, request: Request) -> Response:
        return json_response(scheduler_json(await scoped(request).get(scheduler_id)))

    for route in app.routes[first:]:
        # The routes were added above, and all have this class.
        assert isinstance(route, Route)  # noqa: S101
        alias, methods = route.path.removeprefix("/api/v1"), list(route.methods or ())
        app.add_api_route(alias, route.endpoint, methods=methods, include_in_schema=False)


def _program_response(
    request: Request, program: RegisteredProgram, sent: Mapping[str, Any], status: int = 200
) -> Response:
    """Respond to a report. A key that may not read sees only the programs that it registered."""
    ignore_fields(request, program.ignored_fields)
    caller, creator = get_caller(request), program.state.defined_by
    # Version 0.1 did not record which key created a monitor. The next key that registers it again
    # becomes its creator.
    unclaimed = creator is None and program.monitor.origin is MonitorOrigin.REPORT
    if caller.grant.allows(Action.READ) or creator == caller.scope.actor.name or unclaimed:
        return json_response(scheduler_json(program), status)
    return json_response(redacted_scheduler_json(program, sent), status)
