"""Routes that say who paused a job, a monitor or a pool, and why.

This is not a field of the resource, because released clients compare and send back what they read.
"""

from typing import Annotated

from fastapi import FastAPI, Path, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.responses import json_response
from tocsin.api.http.schemas import Instant
from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.access.permissions import Action
from tocsin.domain.alerts.policy.rule_pauses import pausing_rule
from tocsin.domain.instant import format_instant

_Ref = Annotated[str, Path(description="Id or name.", min_length=1, max_length=100)]
_Name = Annotated[str, Path(description="Name of a pool.", min_length=1, max_length=100)]


class PauseOut(TypedDict):
    """Who paused a resource, when and why."""

    at: Instant
    by: Annotated[str, Field(description="A key, a user, or `rule NAME`.")]
    by_rule: Annotated[bool, Field(description="Whether an alert rule paused it.")]
    note: str | None


class CurrentPauseOut(TypedDict):
    """The pause that is in effect."""

    pause: Annotated[
        PauseOut | None, Field(description="Null if it is not paused, or the audit entry expired.")
    ]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that explain a pause."""
    services = context.services
    responses = response_docs(200, CurrentPauseOut, "Who paused it, when and why", 404)

    @app.get(
        "/api/v1/jobs/{ref}/pause", tags=["jobs"], summary="Get a job's pause", responses=responses
    )
    @requires(Action.READ)
    async def get_job_pause(ref: _Ref, request: Request) -> Response:
        return _response(await services.jobs.with_scope(get_caller_scope(request)).find_pause(ref))

    @app.get(
        "/api/v1/monitors/{ref}/pause",
        tags=["monitors"],
        summary="Get a monitor's pause",
        responses=responses,
    )
    @requires(Action.READ)
    async def get_monitor_pause(ref: _Ref, request: Request) -> Response:
        monitors = services.monitors.with_scope(get_caller_scope(request))
        return _response(await monitors.find_pause(ref))

    @app.get(
        "/api/v1/pools/{name}/pause",
        tags=["jobs"],
        summary="Get a pool's pause",
        responses=responses,
    )
    @requires(Action.READ, all_tags=True)
    async def get_pool_pause(name: _Name, request: Request) -> Response:
        pools = services.pools.with_scope(get_caller_scope(request))
        return _response(await pools.find_pause(name))


def _response(entry: AuditEntry | None) -> Response:
    pause = entry and {
        "at": format_instant(entry.at),
        "by": entry.actor.name,
        "by_rule": pausing_rule(entry.actor) is not None,
        "note": entry.note,
    }
    return json_response({"pause": pause})
