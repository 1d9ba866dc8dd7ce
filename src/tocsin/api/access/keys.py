"""Admin routes under ``/api/v1/keys`` that create, list, rotate and revoke API keys."""

from fastapi import FastAPI, Request, Response

from tocsin.api.access.schemas import KeyCreatedOut, KeyOut, KeyPage, key_json
from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json, read_optional_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.paging import encode_cursor, read_key_cursor
from tocsin.api.http.parameters import KeyRef, PageParameters
from tocsin.api.http.responses import items_json, json_response
from tocsin.domain.access.permissions import Action
from tocsin.services.access.key_schemas import KeyIn, RotateIn
from tocsin.services.access.keys import KeyWithSecret

PREFIX = "/api/v1/keys"


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that manage API keys."""
    limits = context.body_limits
    scoped = scoped_to_caller(context.services.keys)

    def secret_response(created: KeyWithSecret, status: int) -> Response:
        rendered = {**key_json(created.key, context.now()), "key": created.secret}
        return json_response(rendered, status, {"Location": f"{PREFIX}/{created.key.id}"})

    @app.post(
        PREFIX,
        status_code=201,
        summary="Create a key",
        description="The secret is returned only once. A key cannot have more permissions, a "
        "later expiry or a higher rate limit than the key that creates it.",
        responses=response_docs(201, KeyCreatedOut, "The new key, with its secret", 507),
        openapi_extra=request_docs(KeyIn, {"name": "ci", "role": "editor", "expires_in": "90d"}),
    )
    @requires(Action.ADMIN)
    async def create_key(request: Request) -> Response:
        return secret_response(
            await scoped(request).create(await read_json(request, limits.body)), 201
        )

    @app.get(
        PREFIX,
        summary="List keys",
        description="Keys in the caller's namespaces, in order of creation.",
        responses=response_docs(200, KeyPage, "A page of keys"),
    )
    @requires(Action.ADMIN)
    async def list_keys(parameters: PageParameters, request: Request) -> Response:
        keys, now = await scoped(request).list(), context.now()
        last = read_key_cursor(parameters.cursor)
        if last is not None:
            keys = [key for key in keys if (key.created_at, key.id) > last]
        part = keys[: parameters.limit]
        last = (part[-1].created_at, part[-1].id) if len(keys) > len(part) else None
        next_cursor = encode_cursor(last, "keys")
        return json_response(items_json((key_json(key, now) for key in part), next_cursor))

    @app.get(
        f"{PREFIX}/{{ref}}",
        summary="Get a key",
        responses=response_docs(200, KeyOut, "The key", 404),
    )
    @requires(Action.ADMIN)
    async def get_key(ref: KeyRef, request: Request) -> Response:
        return json_response(key_json(await scoped(request).get(ref), context.now()))

    @app.post(
        f"{PREFIX}/{{ref}}/rotate",
        summary="Rotate a key",
        responses=response_docs(200, KeyCreatedOut, "The key, with its new secret", 404, 409, 507),
        openapi_extra=request_docs(RotateIn, {"overlap": "24h"}, required=False),
    )
    @requires(Action.ADMIN)
    async def rotate_key(ref: KeyRef, request: Request) -> Response:
        data = await read_optional_json(request, limits.body)
        return secret_response(await scoped(request).rotate(ref, data), 200)

    @app.delete(
        f"{PREFIX}/{{ref}}",
        status_code=204,
        summary="Revoke a key",
        description="Takes effect immediately on this node and within seconds on the others. The "
        "key's sessions end, and the key stays in the list.",
        responses=response_docs(204, None, "The key is revoked", 404, 409, 507),
    )
    @requires(Action.ADMIN)
    async def revoke_key(ref: KeyRef, request: Request) -> Response:
        await scoped(request).revoke(ref)
        return Response(status_code=204)
