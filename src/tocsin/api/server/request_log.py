"""Request ids, access logging and last-resort error handling."""

import re
import time
from random import Random

import structlog
from starlette.requests import ClientDisconnect
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from tocsin.api.http.error_responses import internal_error_response
from tocsin.api.server.security_headers import security_headers
from tocsin.domain.deferred.report_token import REPORT_PATH
from tocsin.domain.secrets.credential_patterns import mask_credentials

log = structlog.stdlib.get_logger("tocsin.api")

_ID = re.compile(rb"[\x21-\x7e]{1,100}")
_REPORT_SECRET = re.compile(rf"^({REPORT_PATH}/[^/]*\.)[^/.]*")
_random_bits = Random().getrandbits  # noqa: S311  # ids tell requests apart and open nothing


class RequestLogMiddleware:
    """Middleware that logs requests and adds ``X-Request-Id`` and security headers.

    Unhandled errors are logged and become a generic 500.
    """

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Run and log a request, adding the request id and security headers to the response."""
        if scope["type"] != "http":
            await self._app(scope, receive, send)
            return
        request_id = get_or_create_request_id(scope)
        started = time.perf_counter()
        status = 0

        async def send_with_id(message: Message) -> None:
            nonlocal status
            if message["type"] == "http.response.start":
                status = message["status"]
                headers = security_headers(
                    message.get("headers", ()), path=scope["path"], scheme=scope["scheme"]
                )
                message["headers"] = [*headers, (b"x-request-id", request_id)]
            await send(message)

        try:
            await self._app(scope, receive, send_with_id)
        except ClientDisconnect:
            log.debug("api.client_left", path=_loggable_path(scope))
        except Exception:
            log.exception(
                "api.failed",
                method=scope["method"],
                path=_loggable_path(scope),
                request_id=request_id.decode(),
            )
            if status:
                raise
            await internal_error_response()(scope, receive, send_with_id)
        log.debug(
            "api.request",
            method=scope["method"],
            path=_loggable_path(scope),
            status=status,
            duration_ms=round((time.perf_counter() - started) * 1_000, 2),
            request_id=request_id.decode(),
        )


def get_or_create_request_id(scope: Scope) -> bytes:
    """Return the client's ``X-Request-Id`` if it is short printable ASCII, or else a random id."""
    for name, value in scope["headers"]:
        if name == b"x-request-id" and _ID.fullmatch(value):
            return bytes(value)
    return b"%016x" % _random_bits(64)


def _loggable_path(scope: Scope) -> str:
    path: str = scope["path"]
    if path.startswith(REPORT_PATH):
        return _REPORT_SECRET.sub(r"\1…", path)
    return mask_credentials(path) if "tcs_" in path else path  # The token of a trigger URL.
