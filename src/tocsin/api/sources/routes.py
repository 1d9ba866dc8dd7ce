"""Routes under ``/api/v1/sources``, through which other schedulers send their inventories."""

from typing import Annotated, Any, TypeAlias

from fastapi import FastAPI, Path, Request, Response

from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.lenient_body import refuse_limits
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.http.warnings import ignore_fields
from tocsin.api.monitors.render import health_json
from tocsin.api.sources.schemas import SourceContactOut, SourceOut, SourcePage
from tocsin.domain.access.permissions import Action
from tocsin.domain.duration import format_duration
from tocsin.domain.instant import Millis, format_instant
from tocsin.domain.sources.environments import describe_conflict
from tocsin.domain.sources.model import Source
from tocsin.domain.sources.names import source_tag
from tocsin.domain.sources.urgency import rate_urgency
from tocsin.services.sources.schemas import MAX_INVENTORY_BYTES, SourceIn
from tocsin.services.sources.service import Contact

PREFIX = "/api/v1/sources"
_ONE = f"{PREFIX}/{{name}}"

SourceName: TypeAlias = Annotated[
    str, Path(description="The name of a source.", min_length=1, max_length=100)
]

INVENTORY = {
    "kind": "celery",
    "instance": "7b0c6d0e-5f0a-4c55-9a53-0f4f3c1d2e11",
    "digest": "v1",
    "entries": [{"key": "Close books", "schedule": {"every": "1h"}}],
}


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes of sources."""
    scoped = scoped_to_caller(context.services.sources)

    async def render(request: Request, source: Source) -> dict[str, Any]:
        count = await scoped(request).count_monitors(source)
        now = context.now()
        urgency = rate_urgency(source, count.healths, now)
        return _source_json(source, now) | {"health": health_json(count), "urgency": urgency}

    @app.get(
        PREFIX, summary="List sources", responses=response_docs(200, SourcePage, "All sources")
    )
    @requires(Action.READ)
    async def list_sources(request: Request) -> Response:
        rendered = [await render(request, source) for source in await scoped(request).list()]
        return json_response(items_json(rendered, None))

    @app.get(
        _ONE, summary="Get a source", responses=response_docs(200, SourceOut, "The source", 404)
    )
    @requires(Action.READ)
    async def get_source(name: SourceName, request: Request) -> Response:
        return json_response(await render(request, await scoped(request).get(name)))

    @app.put(
        _ONE,
        summary="Send a source's inventory",
        description="Each entry gets a monitor. While the entries are unchanged, send only their "
        "`digest`, at every `interval`.",
        responses=response_docs(200, SourceContactOut, "The outcome", 409, 507),
        openapi_extra=request_docs(SourceIn, INVENTORY),
    )
    @requires(Action.PING)
    async def put_source(name: SourceName, request: Request) -> Response:
        limit = min(MAX_INVENTORY_BYTES, context.body_limits.batch)
        data = await read_json(request, limit, remedy="divide the entries among several sources")
        refuse_limits(request, data, SourceIn.__annotations__)
        contact = await scoped(request).put(name, data)
        ignore_fields(request, contact.ignored_fields)
        return json_response(_contact_json(contact, context.now()))

    @app.delete(
        _ONE,
        status_code=204,
        summary="Delete a source with its monitors",
        description="Stop its adapter first, or the next inventory creates them again.",
        responses=response_docs(204, None, "The source is deleted", 404, 409),
    )
    @requires(Action.DEFINE)
    async def delete_source(name: SourceName, request: Request) -> Response:
        await scoped(request).delete(name)
        return Response(status_code=204)


def _summary_json(source: Source, now: Millis) -> dict[str, Any]:
    warnings = () if source.inventory is None else source.inventory.warnings
    return {
        "name": source.name,
        "kind": source.kind,
        "status": source.status(now),
        "cursor": source.cursor,
        "warnings": [{"key": warning.key, "message": warning.message} for warning in warnings],
    }


def _source_json(source: Source, now: Millis) -> dict[str, Any]:
    return _summary_json(source, now) | {
        "tag": source_tag(source.name),
        "owner": source.owner,
        "error": source.current_error(now) or describe_conflict(source, now),
        "interval": format_duration(source.interval),
        "entries": 0 if source.inventory is None else source.inventory.size,
        "instances": [instance.id for instance in source.live_instances(now)],
        "last_seen_at": format_instant(source.seen_at),
        "created_at": format_instant(source.created_at),
    }


def _contact_json(contact: Contact, now: Millis) -> dict[str, Any]:
    return _summary_json(contact.source, now) | {
        "leading": contact.leading,
        "entries_needed": contact.entries_needed,
        **({} if contact.shared is None else {"shared": contact.shared}),
        "monitors": contact.monitors,
        "changes": {"created": 0, "updated": 0, "removed": 0, **contact.changes},
    }
