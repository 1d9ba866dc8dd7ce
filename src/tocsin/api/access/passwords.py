"""Routes that sign a browser in with a password, and that set one."""

import structlog
from fastapi import FastAPI, Request, Response
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import (
    check_same_origin,
    get_caller,
    get_client_address,
    unauthorized_error,
)
from tocsin.api.auth.cookies import COOKIE, set_cookie
from tocsin.api.auth.failure_limiter import normalize_address
from tocsin.api.auth.route_requirements import public_route, requires_key
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import json_response
from tocsin.services.access.passwords import ClientAddress
from tocsin.services.access.people_schemas import (
    ChangePasswordIn,
    PasswordLinkIn,
    PasswordSignInIn,
    SetPasswordIn,
)

log = structlog.stdlib.get_logger("tocsin.api")

PATH = "/api/v1/session/password"
MAX_BODY = 8_192

_LINK = {"token": "0123456789abcdefghijklmnopqrstuvwxyzABCDEFG"}
_PASSWORD = {"password": "a long and unusual phrase"}


class PasswordLinkOut(TypedDict):
    """The account whose password a link sets."""

    email: str


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for the passwords of accounts."""
    passwords = context.services.passwords
    app.state.passwords = passwords.sessions.accepts_passwords

    def signed_in(request: Request, token: str) -> Response:
        response = Response(status_code=204)
        set_cookie(request, response, COOKIE, token, passwords.sessions.lifetime)
        return response

    @app.post(
        PATH,
        status_code=204,
        summary="Sign a browser in with a password",
        description="An unknown address gets the same response as a wrong password. With the "
        "right password, a missing or wrong `code` of a second factor gets 422.",
        responses=response_docs(204, None, "Signed in", 401, 403, 409, 429, 507),
        openapi_extra=request_docs(PasswordSignInIn, {"email": "ops@example.com", **_PASSWORD}),
    )
    @public_route()
    async def sign_in_with_password(request: Request) -> Response:
        client = client_of(request)
        token = await passwords.sign_in(await _read_body(request), client)
        if token is None:
            log.warning("auth.refused", address=client.address, path=PATH)
            raise unauthorized_error("the email address or the password is wrong")
        return signed_in(request, token)

    @app.post(
        f"{PATH}/link",
        summary="Check an invitation or a reset link",
        responses=response_docs(200, PasswordLinkOut, "The link is valid", 403, 404, 409),
        openapi_extra=request_docs(PasswordLinkIn, _LINK),
    )
    @public_route()
    async def check_password_link(request: Request) -> Response:
        account = await passwords.check_link(await _read_body(request))
        return json_response({"email": account.name})

    @app.post(
        f"{PATH}/set",
        status_code=204,
        summary="Set a password with a link",
        description="Uses the link up, ends the account's sessions, and signs this browser in.",
        responses=response_docs(204, None, "Signed in", 403, 404, 409, 429, 507),
        openapi_extra=request_docs(SetPasswordIn, _LINK | _PASSWORD),
    )
    @public_route()
    async def set_password(request: Request) -> Response:
        data = await _read_body(request)
        return signed_in(request, await passwords.use_link(data, client_of(request)))

    @app.post(
        f"{PATH}/change",
        status_code=204,
        summary="Change your password",
        description="Ends the account's sessions, and gives this browser a new one.",
        responses=response_docs(204, None, "The password is changed", 409, 429, 507),
        openapi_extra=request_docs(
            ChangePasswordIn, {"current_password": "the phrase until now", **_PASSWORD}
        ),
    )
    @requires_key()
    async def change_password(request: Request) -> Response:
        user, data = get_caller(request).user, await _read_body(request)
        return signed_in(request, await passwords.change(user, data, client_of(request)))


async def _read_body(request: Request) -> object:
    check_same_origin(request)
    return await read_json(request, MAX_BODY)


def client_of(request: Request) -> ClientAddress:
    """Return where a request came from."""
    address = get_client_address(request)
    return ClientAddress(address=address, network=normalize_address(address))
