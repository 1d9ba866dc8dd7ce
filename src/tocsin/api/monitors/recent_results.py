"""The route for the recent results of monitors, as shown in the web UI's list."""

from collections.abc import Sequence
from typing import Annotated

from fastapi import FastAPI, Query, Request, Response
from pydantic import BaseModel, Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.responses import json_response
from tocsin.api.http.schemas import Instant
from tocsin.domain.access.permissions import Action
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.monitors.state import Report
from tocsin.store.port.monitors import MonitorWithState


class RecentResultsQuery(BaseModel):
    """Query parameters of the recent results of monitors."""

    monitor: Annotated[
        list[Annotated[str, Field(min_length=36, max_length=36)]],
        Field(max_length=100, description="Ids of monitors."),
    ] = []
    count: Annotated[int, Field(ge=1, le=50, description="Results per monitor.")] = 20


class MonitorResultOut(TypedDict):
    """How a run of a monitored program ended."""

    status: Annotated[str, Field(description="`succeeded`, `failed`, `skipped` or `ended`.")]
    at: Instant
    duration_ms: int | None


class MonitorRecentOut(TypedDict):
    """A monitor's recent results and its last success."""

    monitor_id: str
    results: Annotated[list[MonitorResultOut], Field(description="Newest first.")]
    last_success_at: Instant | None


class RecentResultsOut(TypedDict):
    """The recent results of each requested monitor, in the order of the request."""

    items: list[MonitorRecentOut]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the route for the recent results of monitors."""
    scoped = scoped_to_caller(context.services.monitors)

    @app.get(
        "/api/v1/monitors:recent",
        summary="List recent results of several monitors",
        responses=response_docs(200, RecentResultsOut, "One entry per monitor, in request order"),
    )
    @requires(Action.READ)
    async def list_recent_results(
        parameters: Annotated[RecentResultsQuery, Query()], request: Request
    ) -> Response:
        found = await scoped(request).list_recent_results(parameters.monitor, parameters.count)
        return json_response({"items": [_recent_json(*recent) for recent in found]})


def _recent_json(record: MonitorWithState, reports: Sequence[Report]) -> MonitorRecentOut:
    return {
        "monitor_id": record.monitor.id,
        "results": [
            {
                "status": report.status,
                "at": format_instant(report.happened_at),
                "duration_ms": report.duration,
            }
            for report in reports
        ],
        "last_success_at": format_optional(record.state.succeeded_at),
    }
