"""Routes that manage enrolment tokens, and the one with which a host registers itself."""

from typing import Annotated

import structlog
from fastapi import FastAPI, Path, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import (
    get_client_address,
    read_api_key,
    scoped_to_caller,
    unauthorized_error,
)
from tocsin.api.auth.route_requirements import public_route, requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.http.schemas import Instant, page_schema
from tocsin.api.runners import protocol
from tocsin.domain.access.permissions import Action
from tocsin.domain.instant import format_instant
from tocsin.services.common.validation import validate_input
from tocsin.services.runners.enrolment import EnrolmentToken, EnrolmentTokenIn

log = structlog.stdlib.get_logger("tocsin.api")

PREFIX = "/api/v1/enrolment-tokens"


class EnrolmentTokenOut(TypedDict):
    """A token with which hosts register themselves as runners."""

    id: str
    labels: list[str]
    allow_schedules: bool
    created_at: Instant
    expires_at: Instant


class EnrolmentSecretOut(EnrolmentTokenOut):
    """A token with its secret, which is returned only once."""

    token: str


EnrolmentTokenList = page_schema("EnrolmentTokenList", EnrolmentTokenOut, "The unexpired tokens.")


class _EnrolIn(TypedDict):
    name: Annotated[str, Field(max_length=255)]
    key: Annotated[str, Field(pattern="^tcs_runner_[A-Za-z0-9]{43,128}$")]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes of enrolment."""
    limit, enrolment = context.body_limits.body, context.services.enrolment
    scoped = scoped_to_caller(enrolment)

    @app.get(
        PREFIX,
        summary="List enrolment tokens",
        responses=response_docs(200, EnrolmentTokenList, "The unexpired tokens, oldest first"),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def list_enrolment_tokens(request: Request) -> Response:
        return json_response(items_json(list(map(_token_json, await scoped(request).all())), None))

    @app.post(
        PREFIX,
        status_code=201,
        summary="Create an enrolment token",
        description="Until it expires, any number of hosts can register with `tocsin runner "
        "setup`. It cannot replace or change an existing runner.",
        responses=response_docs(201, EnrolmentSecretOut, "The token, with its secret", 409, 507),
        openapi_extra=request_docs(EnrolmentTokenIn, {"labels": ["db"], "allow_schedules": True}),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def create_enrolment_token(request: Request) -> Response:
        token, secret = await scoped(request).create(await read_json(request, limit))
        return json_response(_token_json(token) | {"token": secret}, 201)

    @app.delete(
        f"{PREFIX}/{{id}}",
        status_code=204,
        summary="Revoke an enrolment token",
        description="The runners that enrolled with it stay.",
        responses=response_docs(204, None, "The token is revoked", 404, 507),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def revoke_enrolment_token(
        token_id: Annotated[str, Path(alias="id", description="Id of the token.", max_length=100)],
        request: Request,
    ) -> Response:
        await scoped(request).revoke(token_id)
        return Response(status_code=204)

    @app.post(f"{protocol.PREFIX}/enrol", include_in_schema=False)
    @public_route()
    async def enrol(request: Request) -> Response:
        secret, address = read_api_key(request), get_client_address(request)
        token = None if secret is None else await enrolment.authenticate(secret)
        if token is None:
            log.warning("auth.refused", address=address, path=protocol.PREFIX)
            raise unauthorized_error(
                "the enrolment token is unknown, expired or revoked; create one with "
                "'tocsin runners token'"
            )
        body = validate_input(_EnrolIn, await read_json(request, protocol.MAX_BODY))
        runner = await enrolment.enrol(token, body["name"], body["key"], address=address)
        return json_response(protocol.identity_json(runner))


def _token_json(token: EnrolmentToken) -> dict[str, object]:
    return {
        "id": token.id,
        "labels": token.labels,
        "allow_schedules": token.allow_schedules,
        "created_at": format_instant(token.created_at),
        "expires_at": format_instant(token.expires_at),
    }
