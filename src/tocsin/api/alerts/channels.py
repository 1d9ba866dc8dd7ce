"""``/api/v1/channels``: where alerts go."""

from fastapi import FastAPI, Request, Response

from tocsin.api.alerts.examples import CHANNEL
from tocsin.api.alerts.render import channel_json, delivery_json
from tocsin.api.alerts.settings import DocumentRef, DryRunQuery
from tocsin.api.alerts.shapes import (
    ChannelKindList,
    ChannelList,
    ChannelOut,
    DeliveryPage,
    TestOut,
)
from tocsin.api.context import ApiContext
from tocsin.api.gate.auth import scope_of
from tocsin.api.gate.needs import needs
from tocsin.api.http.answers import items_json, json_answer
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import answers, takes
from tocsin.api.http.paging import id_cursor, read_id_cursor
from tocsin.api.monitors.routes import PageQuery
from tocsin.domain.access import Action
from tocsin.services.alerts.channels import ChannelService
from tocsin.services.alerts.shapes import ChannelIn

PREFIX = "/api/v1/channels"
_ONE = f"{PREFIX}/{{name}}"
_BODY = (400, 413, 415)


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add setting up and trying channels."""
    limits = context.body_limits

    def of(request: Request) -> ChannelService:
        return context.services.channels.within(scope_of(request))

    @app.get(
        "/api/v1/channel-kinds",
        tags=["alerts"],
        summary="List channel kinds and their settings",
        operation_id="listChannelKinds",
        responses=answers(200, ChannelKindList, "All kinds"),
    )
    @needs(Action.READ)
    async def list_kinds(request: Request) -> Response:
        return json_answer(items_json(of(request).described, None))

    @app.get(
        PREFIX,
        tags=["alerts"],
        summary="List channels",
        operation_id="listChannels",
        responses=answers(200, ChannelList, "All channels, by name"),
    )
    @needs(Action.READ, whole=True)
    async def list_channels(request: Request) -> Response:
        found = await of(request).list()
        states = await of(request).states(found)
        return json_answer(items_json((channel_json(one, states[one.name]) for one in found), None))

    @app.get(
        _ONE,
        tags=["alerts"],
        summary="Get a channel",
        operation_id="getChannel",
        responses=answers(200, ChannelOut, "The channel", 404),
    )
    @needs(Action.READ, whole=True)
    async def get_channel(name: DocumentRef, request: Request) -> Response:
        found = await of(request).get(name)
        return json_answer(channel_json(found, (await of(request).states([found]))[name]))

    @app.put(
        _ONE,
        tags=["alerts"],
        summary="Create or replace a channel",
        operation_id="putChannel",
        responses=answers(
            200,
            ChannelOut,
            "The updated channel",
            *_BODY,
            409,
            507,
            also={201: "The new channel"},
        ),
        openapi_extra=takes(ChannelIn, CHANNEL),
    )
    @needs(Action.DEFINE, whole=True)
    async def put_channel(
        name: DocumentRef, request: Request, *, dry_run: DryRunQuery = False
    ) -> Response:
        data = await read_json(request, limits.body)
        found, new = await of(request).put(name, data, only_check=dry_run)
        state = (await of(request).states([found]))[name]
        return json_answer(channel_json(found, state), 201 if new else 200)

    @app.delete(
        _ONE,
        status_code=204,
        tags=["alerts"],
        summary="Delete a channel",
        operation_id="deleteChannel",
        responses=answers(204, None, "The channel is deleted", 404),
    )
    @needs(Action.DEFINE, whole=True)
    async def delete_channel(name: DocumentRef, request: Request) -> Response:
        await of(request).delete(name)
        return Response(status_code=204)

    @app.post(
        f"{_ONE}/test",
        tags=["alerts"],
        summary="Send a test through a channel",
        operation_id="testChannel",
        responses=answers(200, TestOut, "The test result", 404),
    )
    @needs(Action.DEFINE, whole=True)
    async def test_channel(name: DocumentRef, request: Request) -> Response:
        error = await of(request).test(name)
        return json_answer({"arrived": error is None, "error": error})

    @app.get(
        f"{_ONE}/deliveries",
        tags=["alerts"],
        summary="List a channel's deliveries",
        operation_id="listDeliveries",
        responses=answers(200, DeliveryPage, "Newest first", 404),
    )
    @needs(Action.READ, whole=True)
    async def list_deliveries(name: DocumentRef, asked: PageQuery, request: Request) -> Response:
        before = read_id_cursor(asked.cursor, "deliveries")
        found = await of(request).deliveries(name, limit=asked.limit + 1, before=before)
        page = found[: asked.limit]
        last = page[-1].id if len(found) > len(page) else None
        return json_answer(items_json(map(delivery_json, page), id_cursor(last, "deliveries")))
