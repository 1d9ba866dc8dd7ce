"""Routes under ``/api/v1/channels`` that manage and test alert channels."""

from collections.abc import Sequence
from typing import Annotated, Any, TypeAlias

from fastapi import FastAPI, Query, Request, Response

from tocsin.api.alerts.examples import CHANNEL
from tocsin.api.alerts.render import channel_json, delivery_json
from tocsin.api.alerts.schemas import (
    ChannelKindList,
    ChannelList,
    ChannelOut,
    DeliveryPage,
    TestOut,
)
from tocsin.api.auth.authenticator import get_caller_scope, scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.paging import id_cursor, read_id_cursor
from tocsin.api.http.parameters import PageParameters
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.http.warnings import warn
from tocsin.api.resources.documents import DocumentRef, add_document_routes
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import Conflict
from tocsin.services.alerts.schemas import ChannelIn
from tocsin.services.resources.broken_references import list_broken_users
from tocsin.services.resources.handlers import make_handlers
from tocsin.store.port.documents import Document, DocumentKind

PREFIX = "/api/v1/channels"
_ONE = f"{PREFIX}/{{name}}"

_Force: TypeAlias = Annotated[
    bool, Query(description="Delete it even if rules, monitors, digests or boards name it.")
]
_DryRun: TypeAlias = Annotated[bool, Query(description="Respond without deleting it.")]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that manage and test channels."""
    scoped = scoped_to_caller(context.services.channels)

    @app.get(
        "/api/v1/channel-kinds",
        summary="List channel kinds and their settings",
        responses=response_docs(200, ChannelKindList, "All kinds"),
    )
    @requires(Action.READ)
    async def list_channel_kinds(request: Request) -> Response:
        return json_response(items_json(scoped(request).described, None))

    async def render(channels: Sequence[Document]) -> list[dict[str, Any]]:
        service = context.services.channels
        states = await service.delivery_states(channels)
        return [
            channel_json(service.redacted(channel), states[channel.name]) for channel in channels
        ]

    async def delete_channel(
        name: DocumentRef, request: Request, *, force: _Force = False, dry_run: _DryRun = False
    ) -> Response:
        await scoped(request).require_no_senders(name)
        handlers = make_handlers(context.services, get_caller_scope(request))
        if users := await list_broken_users(handlers, DocumentKind.CHANNEL, name, deleted=True):
            if not force:
                raise Conflict(
                    f"the channel {name} is named by {users}; change that first, or delete it "
                    "with force=true",
                    code="channel_named",
                )
            warn(request, f"this breaks {users}")  # Stored names are safe in a header.
        if not dry_run:
            await scoped(request).delete(name)
        return Response(status_code=204)

    add_document_routes(
        app,
        context,
        DocumentKind.CHANNEL,
        schemas=(ChannelIn, ChannelOut, ChannelList),
        example=CHANNEL,
        render=render,
        delete=delete_channel,
    )

    @app.post(
        f"{_ONE}/test",
        summary="Send a test through a channel",
        responses=response_docs(200, TestOut, "The test result", 404),
    )
    @requires(Action.DEFINE, all_tags=True)
    async def test_channel(name: DocumentRef, request: Request) -> Response:
        error = await scoped(request).send_test(name)
        unselected = (await scoped(request).find_unselected()).get(name)
        return json_response({"arrived": error is None, "error": error, "unselected": unselected})

    @app.get(
        f"{_ONE}/deliveries",
        summary="List a channel's deliveries",
        responses=response_docs(200, DeliveryPage, "Newest first", 404),
    )
    @requires(Action.READ, all_tags=True)
    async def list_deliveries(
        name: DocumentRef, query: PageParameters, request: Request
    ) -> Response:
        before = read_id_cursor(query.cursor, "deliveries")
        found = await scoped(request).deliveries(name, limit=query.limit + 1, before=before)
        page = found[: query.limit]
        last = page[-1].id if len(found) > len(page) else None
        return json_response(items_json(map(delivery_json, page), id_cursor(last, "deliveries")))
