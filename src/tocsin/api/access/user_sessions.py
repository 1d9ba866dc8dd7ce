"""Admin routes that list and end the browser sessions of people."""

from typing import Annotated

from fastapi import FastAPI, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.access.schemas import KeyOut, key_json
from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.http.schemas import Instant, page_schema
from tocsin.api.http.warnings import warn
from tocsin.domain.access.permissions import Action
from tocsin.domain.instant import format_instant
from tocsin.services.access.user_sessions import EndSessionsIn

PREFIX = "/api/v1/sessions"


class UserSessionOut(TypedDict):
    """A browser in which a person has signed in."""

    user: str
    subject: Annotated[str, Field(description="The claim `sub`, or an account's id.")]
    address: str
    created_at: Instant
    expires_at: Instant


UserSessionPage = page_schema("UserSessionPage", UserSessionOut, "All sessions of users.")


class EndedSessionsOut(TypedDict):
    """The result of signing a user out."""

    ended: Annotated[int, Field(description="The number of sessions.")]
    keys: Annotated[
        list[KeyOut], Field(description="The active keys that the user created. They stay valid.")
    ]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that manage the sessions of users."""
    scoped = scoped_to_caller(context.services.user_sessions)

    @app.get(
        PREFIX,
        summary="List the sessions of people",
        responses=response_docs(200, UserSessionPage, "The open sessions, oldest first"),
    )
    @requires(Action.ADMIN, all_namespaces=True)
    async def list_user_sessions(request: Request) -> Response:
        items = (
            {
                "user": identity.name,
                "subject": identity.subject,
                "address": session.address,
                "created_at": format_instant(session.created_at),
                "expires_at": format_instant(session.expires_at),
            }
            for identity, session in await scoped(request).list()
        )
        return json_response(items_json(items, None))

    @app.post(
        f"{PREFIX}:end",
        summary="End the sessions of a user",
        description="Takes effect on every node within seconds. Disable the user at the provider "
        "first, or they can sign in again.",
        responses=response_docs(200, EndedSessionsOut, "What has ended, and what has not", 507),
        openapi_extra=request_docs(EndSessionsIn, {"user": "leaver@example.com"}),
    )
    @requires(Action.ADMIN, all_namespaces=True)
    async def end_user_sessions(request: Request) -> Response:
        ended = await scoped(request).end(await read_json(request, context.body_limits.body))
        if not ended.is_known:
            warn(request, "nobody is known by this name or address, so nobody was signed out")
        keys = [key_json(key, context.now()) for key in ended.keys]
        return json_response({"ended": ended.count, "keys": keys})
