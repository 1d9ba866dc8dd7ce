"""The routes of the list of what needs attention, and of long pauses."""

from collections.abc import Sequence
from typing import Annotated, Any, TypeAlias

from fastapi import FastAPI, Query, Request, Response
from pydantic import BaseModel

from tocsin.api.alerts.render import incident_json
from tocsin.api.attention.schemas import AttentionOut, AttentionSummaryOut, LongPausesOut
from tocsin.api.auth.authenticator import get_caller_scope, scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.paging import DEFAULT_LIMIT
from tocsin.api.http.parameters import Limit
from tocsin.api.http.responses import json_response
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.attention.codec import item_json, trouble_json
from tocsin.domain.attention.headline import build_headline
from tocsin.domain.attention.items import AttentionItem
from tocsin.domain.attention.pauses import Pause
from tocsin.domain.instant import format_instant, format_optional
from tocsin.services.attention.service import ConfirmPausesIn


class AttentionFilter(BaseModel):
    """Query parameters of the list of what needs attention."""

    limit: Limit = DEFAULT_LIMIT


_Filter: TypeAlias = Annotated[AttentionFilter, Query()]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that list what needs attention."""
    services = context.services
    scoped = scoped_to_caller(services.attention)

    async def render_incidents(
        request: Request, items: Sequence[AttentionItem]
    ) -> dict[int | None, dict[str, Any]]:
        scope = get_caller_scope(request)
        numbers = [item.incident for item in items if item.incident is not None]
        views = await services.incidents.with_scope(scope).find_all(numbers)
        silences = await services.active_silences.with_scope(scope).list_for_incidents(views)
        return {
            view.state.number: incident_json(view, silences[view.state.id], context.now())
            for view in views
        }

    @app.get(
        "/api/v1/attention",
        summary="List what needs attention",
        description="Channels that fail, open incidents, what is down without one, undone work by "
        "job, and one item for long pauses. What is acknowledged, silenced or muted comes late. A "
        "key that is limited to tags sees only its own jobs and monitors.",
        responses=response_docs(200, AttentionOut, "The most urgent items"),
    )
    @requires(Action.READ)
    async def list_attention(query: _Filter, request: Request) -> Response:
        found = await scoped(request).list_items(query.limit)
        listed = {"items": list(map(item_json, found.items)), "total": found.total}
        return await concealed_response(context, request, listed)

    @app.get(
        "/api/v1/attention:summary",
        summary="Summarize what needs attention",
        description="The same list as the overview shows it: under a headline, and with one item "
        "for each trouble.",
        responses=response_docs(200, AttentionSummaryOut, "The headline and the first troubles"),
    )
    @requires(Action.READ)
    async def summarize_attention(query: _Filter, request: Request) -> Response:
        overview = await scoped(request).get_overview(query.limit)
        shown = overview.items[: query.limit]
        incidents = await render_incidents(request, shown)
        summary = {
            "headline": build_headline(overview)._asdict(),
            "items": [
                trouble_json(item) | {"details": incidents.get(item.incident)} for item in shown
            ],
            "total": len(overview.items),
            "jobs": overview.jobs,
            "monitors": overview.monitors,
        }
        return await concealed_response(context, request, summary)

    @app.get(
        "/api/v1/pauses",
        summary="List long pauses",
        description="Jobs and monitors that have run before and silences that do not recur, if "
        "they have been in effect for a week and have no end in the next month.",
        responses=response_docs(200, LongPausesOut, "The oldest pauses"),
    )
    @requires(Action.READ)
    async def list_long_pauses(query: _Filter, request: Request) -> Response:
        return _pauses_response(await scoped(request).list_pauses(), query.limit)

    @app.post(
        "/api/v1/pauses:confirm",
        summary="Confirm that long pauses are intended",
        description="They leave the list of what needs attention until their next pause.",
        responses=response_docs(200, LongPausesOut, "The pauses that were confirmed"),
        openapi_extra=request_docs(ConfirmPausesIn, {"all": True}),
    )
    @requires(Action.ACKNOWLEDGE)
    async def confirm_long_pauses(request: Request) -> Response:
        data = await read_json(request, context.body_limits.body)
        return _pauses_response(await scoped(request).confirm_pauses(data), DEFAULT_LIMIT)


def _pauses_response(pauses: Sequence[Pause], limit: int) -> Response:
    items = [
        {
            "kind": pause.subject.kind,
            "id": pause.subject.id,
            "name": pause.subject.name,
            "since": format_instant(pause.since),
            "until": format_optional(pause.until),
        }
        for pause in pauses[:limit]
    ]
    return json_response({"items": items, "total": len(pauses)})
