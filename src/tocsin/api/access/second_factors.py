"""Routes for second factors: one's own, and an admin's reset."""

from typing import Annotated

from fastapi import FastAPI, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.access.passwords import MAX_BODY, client_of
from tocsin.api.access.people import PREFIX, PersonRef
from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.cookies import COOKIE, set_cookie
from tocsin.api.auth.route_requirements import requires, requires_key
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import json_response
from tocsin.domain.access.permissions import Action
from tocsin.services.access.people_schemas import ConfirmAppIn, ReauthenticationIn

PATH = "/api/v1/session/second-factor"

_PROOF = {"current_password": "a long and unusual phrase", "code": "123456"}


class SecondFactorOut(TypedDict):
    """The state of the caller's second factor. Keys and single sign-on have none."""

    enabled: bool
    required: bool
    recovery_codes_left: int


class NewAppOut(TypedDict):
    """The secret for an authenticator app, which is shown only once."""

    secret: Annotated[str, Field(description="In base32.")]
    url: Annotated[str, Field(description="The `otpauth:` URL, for a link or a QR code.")]
    token: Annotated[str, Field(description="Confirms the app, within 15 minutes.")]


class RecoveryCodesOut(TypedDict):
    """Codes that each stand in for the app once. They are shown only once."""

    recovery_codes: list[str]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for second factors."""
    scoped = scoped_to_caller(context.services.second_factors)
    people = scoped_to_caller(context.services.people)

    def with_session(request: Request, response: Response, token: str) -> Response:
        set_cookie(request, response, COOKIE, token, context.services.passwords.sessions.lifetime)
        return response

    @app.get(
        PATH,
        summary="Get the state of your second factor",
        responses=response_docs(200, SecondFactorOut, "The state"),
    )
    @requires_key(before_enrolment=True)
    async def get_second_factor(request: Request) -> Response:
        factor, is_required = await scoped(request).get()
        rendered: SecondFactorOut = {
            "enabled": factor is not None,
            "required": is_required,
            "recovery_codes_left": len(factor.recovery_hashes) if factor else 0,
        }
        return json_response(rendered)

    @app.post(
        f"{PATH}/start",
        summary="Start to add or replace your authenticator app",
        description="Needs a master key. The app counts only once it is confirmed.",
        responses=response_docs(200, NewAppOut, "The secret", 409, 429, 507),
        openapi_extra=request_docs(ReauthenticationIn, _PROOF),
    )
    @requires_key(before_enrolment=True)
    async def start_second_factor(request: Request) -> Response:
        data = await read_json(request, MAX_BODY)
        new = await scoped(request).start(data, client_of(request), context.base_url(request))
        return json_response({"secret": new.secret, "url": new.url, "token": new.token})

    @app.post(
        f"{PATH}/confirm",
        summary="Confirm your authenticator app with a code",
        description="Replaces any earlier app and recovery codes, ends the account's sessions, "
        "and gives this browser a new one.",
        responses=response_docs(200, RecoveryCodesOut, "The recovery codes", 409, 507),
        openapi_extra=request_docs(ConfirmAppIn, {"token": "v1.0a1b2c3d.AbCd", "code": "123456"}),
    )
    @requires_key(before_enrolment=True)
    async def confirm_second_factor(request: Request) -> Response:
        data = await read_json(request, MAX_BODY)
        codes, token = await scoped(request).confirm(data, client_of(request))
        return with_session(request, json_response({"recovery_codes": codes}), token)

    @app.post(
        f"{PATH}/remove",
        status_code=204,
        summary="Remove your second factor",
        description="Ends the account's sessions, and gives this browser a new one.",
        responses=response_docs(204, None, "It is removed", 409, 429, 507),
        openapi_extra=request_docs(ReauthenticationIn, _PROOF),
    )
    @requires_key()
    async def remove_second_factor(request: Request) -> Response:
        token = await scoped(request).remove(await read_json(request, MAX_BODY), client_of(request))
        return with_session(request, Response(status_code=204), token)

    @app.post(
        f"{PREFIX}/{{ref}}/reset-second-factor",
        status_code=204,
        summary="Reset an account's second factor",
        description="Removes it and ends the account's sessions, if it has one. Needs an admin of "
        "all the account's namespaces. The password stays valid.",
        responses=response_docs(204, None, "The account has no second factor", 404, 409, 507),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def reset_second_factor(ref: PersonRef, request: Request) -> Response:
        await people(request).reset_second_factor(ref)
        return Response(status_code=204)
