"""Routes that list and summarize the caller's namespaces."""

from typing import Annotated, Any

from fastapi import FastAPI, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.access.schemas import NamespacePage
from tocsin.api.alerts.render import incident_json
from tocsin.api.alerts.schemas import IncidentOut
from tocsin.api.attention.schemas import HeadlineOut
from tocsin.api.auth.authenticator import Caller, get_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.http.schemas import page_schema
from tocsin.domain.access.permissions import DEFAULT_NAMESPACE, Action
from tocsin.domain.attention.headline import build_headline
from tocsin.domain.instant import HOUR
from tocsin.domain.jobs.health import JobHealth
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.monitors.model import Health
from tocsin.services.common.scope import CallerScope

LISTED_INCIDENTS = 5


class NamespaceSummaryOut(TypedDict):
    """The current state of a namespace."""

    name: str
    headline: HeadlineOut
    attention: Annotated[int, Field(description="The troubles that need attention.")]
    active_jobs: int
    jobs_down: int
    jobs_unknown: int
    succeeded: Annotated[int, Field(description="Executions in the last hour.")]
    failed: Annotated[int, Field(description="Executions in the last hour.")]
    missed: Annotated[int, Field(description="Runs that were missed in the last hour.")]
    monitors: int
    monitors_down: int
    monitors_unknown: int
    failing_channels: int
    open_incidents: int
    undeliverable_incidents: Annotated[
        int, Field(description="Open incidents that have no working channel.")
    ]
    incidents: Annotated[list[IncidentOut], Field(description="The newest 5 open incidents.")]


NamespaceSummaryList = page_schema(
    "NamespaceSummaryList",
    NamespaceSummaryOut,
    "The state of all namespaces that a key can access, by name.",
)


async def accessible_namespaces(context: ApiContext, caller: Caller) -> list[str]:
    """Return the sorted namespaces that a caller can access."""
    return sorted(caller.namespaces or {DEFAULT_NAMESPACE, *await context.namespaces()})


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the namespace routes."""
    services = context.services

    @app.get(
        "/api/v1/namespaces",
        summary="List accessible namespaces",
        description="Namespaces that have jobs, monitors, keys or alert settings, and `default`. "
        "The first of these creates a namespace.",
        responses=response_docs(200, NamespacePage, "Namespaces, by name"),
    )
    @requires(Action.READ)
    async def list_namespaces(request: Request) -> Response:
        names = await accessible_namespaces(context, get_caller(request))
        return json_response(items_json(({"name": name} for name in names), None))

    async def summarize(scope: CallerScope) -> dict[str, Any]:
        stats = (await services.stats.with_scope(scope).overview(HOUR, next_fires=0)).stats
        overview = await services.attention.with_scope(scope).get_overview(limit=0)
        incidents = services.incidents.with_scope(scope)
        newest = (await incidents.list(open=True, limit=LISTED_INCIDENTS)).items
        silences = await services.active_silences.with_scope(scope).list_for_incidents(newest)
        jobs, monitors = overview.jobs, overview.monitors
        alerting = await incidents.alerting_status()
        return {
            "name": scope.namespace,
            "headline": build_headline(overview)._asdict(),
            "attention": len(overview.troubles),
            "active_jobs": stats.jobs.get(JobStatus.ACTIVE, 0),
            "jobs_down": jobs[JobHealth.DOWN],
            "jobs_unknown": jobs[JobHealth.UNKNOWN],
            "succeeded": stats.totals.succeeded,
            "failed": stats.totals.failed,
            "missed": stats.totals.missed,
            "monitors": sum(monitors.values()),
            "monitors_down": monitors[Health.DOWN],
            "monitors_unknown": monitors[Health.UNKNOWN],
            "failing_channels": len(alerting.failing_channels),
            "open_incidents": await incidents.count_open() if newest else 0,
            "undeliverable_incidents": len(alerting.undeliverable),
            "incidents": [
                incident_json(view, silences[view.state.id], context.now()) for view in newest
            ],
        }

    @app.get(
        "/api/v1/namespaces:summary",
        summary="Summarize the state of all accessible namespaces",
        responses=response_docs(200, NamespaceSummaryList, "Namespaces, by name"),
    )
    @requires(Action.READ, all_tags=True)
    async def summarize_namespaces(request: Request) -> Response:
        caller = get_caller(request)
        names = await accessible_namespaces(context, caller)
        scopes = map(caller.scope_in_namespace, names)
        items = [await summarize(scope) for scope in scopes if scope.sees_all_jobs]
        return json_response(items_json(items, None))
