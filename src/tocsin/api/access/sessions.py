"""Routes for browser sessions, the caller's identity and accessible namespaces."""

from fastapi import FastAPI, Request, Response

from tocsin.api.access.namespaces import accessible_namespaces
from tocsin.api.access.schemas import SessionOut, session_json
from tocsin.api.auth.authenticator import Caller, get_caller
from tocsin.api.auth.cookies import COOKIE, set_cookie
from tocsin.api.auth.route_requirements import public_route, requires_key
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import CSRF, request_docs, response_docs
from tocsin.api.http.responses import json_response
from tocsin.services.access.key_schemas import SignInIn
from tocsin.services.common.validation import validate_input

PATH = "/api/v1/session"

MAX_BODY = 4_096
"""Maximum bytes of a sign-in body, which is read before authentication."""


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the session routes."""
    authenticator = context.authenticator

    async def session_response(caller: Caller) -> Response:
        return json_response(
            session_json(caller, authenticator.auth, await accessible_namespaces(context, caller))
        )

    @app.post(
        PATH,
        summary="Sign a browser in with a key",
        description="Sets a cookie that scripts cannot read and other sites cannot send. The "
        "session ends with its key, or when it is signed out.",
        responses=response_docs(200, SessionOut, "The new session", 401, 403, 429),
        openapi_extra=request_docs(
            SignInIn, {"key": "tcs_k3v9x2ab_0123456789abcdefghijklmnopqrstuvwxyzABCDEFG"}
        ),
    )
    @public_route()
    async def sign_in(request: Request) -> Response:
        data = await read_json(request, MAX_BODY)
        caller, opened = await authenticator.open_session(
            request, validate_input(SignInIn, data)["key"]
        )
        response = await session_response(caller)
        if opened is not None:
            lifetime = opened.session.expires_at - opened.session.created_at
            set_cookie(request, response, COOKIE, opened.token, lifetime)
        return response

    @app.get(
        PATH,
        summary="Get the current identity and permissions",
        responses=response_docs(200, SessionOut, "The session, or the key"),
    )
    @requires_key(before_enrolment=True)
    async def get_session(request: Request) -> Response:
        return await session_response(get_caller(request))

    @app.delete(
        PATH,
        status_code=204,
        summary="Sign out",
        responses=response_docs(204, None, "The session has ended", 507),
        openapi_extra=request_docs(headers=[CSRF]),
    )
    @requires_key(before_enrolment=True)
    async def sign_out(request: Request) -> Response:
        await authenticator.close_session(request, get_caller(request))
        response = Response(status_code=204)
        set_cookie(request, response, COOKIE, "", 0)
        return response
