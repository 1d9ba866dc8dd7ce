"""Routes for signing a browser in through an OpenID provider.

The provider redirects the browser to the web UI, which then posts the authorization code to the
API. Unlike a redirect, this POST carries ``SameSite=Strict`` cookies and is forwarded to the
leader.
"""

from typing import TYPE_CHECKING, Annotated

from fastapi import FastAPI, Request, Response
from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import check_same_origin, get_client_address, sso_error_to_http
from tocsin.api.auth.cookies import COOKIE, read_cookie, set_cookie
from tocsin.api.auth.route_requirements import public_route
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import json_response
from tocsin.domain.errors import Conflict
from tocsin.domain.instant import MINUTE
from tocsin.services.access.sso_errors import SsoError
from tocsin.services.common.validation import STRICT, validate_input

if TYPE_CHECKING:
    from tocsin.services.access.sso import SingleSignOn

PATH = "/api/v1/session/oidc"
MAX_BODY = 16_384
SIGN_IN_TIMEOUT = 15 * MINUTE


class AuthorizationOut(TypedDict):
    """The URL of the OpenID provider's sign-in page."""

    url: str


@with_config(STRICT)
class CallbackIn(TypedDict):
    """The query parameters with which the OpenID provider redirected the browser back."""

    code: Annotated[str, Field(pattern=r"^[ -~]+$")]
    state: Annotated[str, Field(pattern=r"^[0-9a-f]{64}$")]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that begin and complete a sign-in."""
    app.state.browser_sso = context.sso is not None and bool(context.sso.provider.client_id)

    def require_sso(request: Request) -> SingleSignOn:
        check_same_origin(request)
        if context.sso is None or not app.state.browser_sso:
            raise Conflict("single sign-on needs TOCSIN_OIDC_ISSUER and TOCSIN_OIDC_CLIENT_ID")
        return context.sso

    @app.post(
        PATH,
        summary="Begin single sign-on",
        description="Sets a cookie that binds the sign-in to this browser.",
        responses=response_docs(200, AuthorizationOut, "Where to send the browser", 403, 409, 502),
    )
    @public_route()
    async def begin_single_sign_on(request: Request) -> Response:
        try:
            url, state, verifier = await require_sso(request).begin_sign_in()
        except SsoError as error:
            raise sso_error_to_http(request, error) from None
        response = json_response({"url": url})
        set_cookie(request, response, _verifier_cookie_name(state), verifier, SIGN_IN_TIMEOUT)
        return response

    @app.post(
        f"{PATH}/callback",
        status_code=204,
        summary="Complete single sign-on",
        responses=response_docs(204, None, "Signed in", 401, 403, 409, 502),
        openapi_extra=request_docs(
            CallbackIn, {"code": "SplxlOBeZQQYbYS6WxSbIA", "state": "0f" * 32}
        ),
    )
    @public_route()
    async def complete_single_sign_on(request: Request) -> Response:
        data = await read_json(request, MAX_BODY)
        callback = validate_input(CallbackIn, data)
        sso, cookie = require_sso(request), _verifier_cookie_name(callback["state"])
        verifier = read_cookie(request, cookie) or ""
        try:
            token = await sso.complete_sign_in(
                **callback, verifier=verifier, address=get_client_address(request)
            )
        except SsoError as error:
            raise sso_error_to_http(request, error) from None
        response = Response(status_code=204)
        set_cookie(request, response, COOKIE, token, sso.session_lifetime)
        set_cookie(request, response, cookie, "", 0)
        return response


def _verifier_cookie_name(state: str) -> str:
    """Return a cookie name that is unique to one sign-in, as several tabs may each begin one."""
    return f"tocsin_oidc_{state[:8]}"
