"""Routes under ``/api/v1/channels`` that manage and test alert channels."""

from collections.abc import Sequence
from typing import Any

from fastapi import FastAPI, Request, Response

from tocsin.api.alerts.examples import CHANNEL
from tocsin.api.alerts.render import channel_json, delivery_json
from tocsin.api.alerts.schemas import (
    ChannelKindList,
    ChannelList,
    ChannelOut,
    DeliveryPage,
    TestOut,
)
from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.paging import id_cursor, read_id_cursor
from tocsin.api.http.parameters import PageParameters
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.resources.documents import DocumentRef, add_document_routes
from tocsin.domain.access.permissions import Action
from tocsin.services.alerts.schemas import ChannelIn
from tocsin.store.port.documents import Document, DocumentKind

PREFIX = "/api/v1/channels"
_ONE = f"{PREFIX}/{{name}}"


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

    add_document_routes(
        app,
        context,
        DocumentKind.CHANNEL,
        schemas=(ChannelIn, ChannelOut, ChannelList),
        example=CHANNEL,
        render=render,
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
