"""A demo endpoint that echoes requests."""

import asyncio
from collections.abc import Mapping

from fastapi import FastAPI, Request, Response
from fastapi.responses import PlainTextResponse

from tocsin.api.auth.route_requirements import public_route
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_bytes
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.parameters import EchoParameters, EchoQuery, parse_bounded_duration
from tocsin.api.http.responses import json_response
from tocsin.api.system.schemas import EchoOut
from tocsin.domain.instant import SECOND
from tocsin.services.demo.definitions import ECHO

MAX_DELAY = 10 * SECOND

_FAILING_NIGHT = "The order database is down. This is only a demonstration: a repair will succeed."
_SECRET = frozenset({"authorization", "cookie", "x-api-key"})


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the echo routes."""

    @public_route()
    async def echo(request: Request, parameters: EchoParameters) -> Response:
        delay = parse_bounded_duration(parameters.delay, "delay", 0, MAX_DELAY, "0s to 10s")
        body = await read_bytes(request, context.body_limits.body)
        if delay:
            await asyncio.sleep(delay / 1_000)
        if _is_failing_night(request.headers, parameters):
            return PlainTextResponse(_FAILING_NIGHT, 503)
        rendered: EchoOut = {
            "method": request.method,
            "path": request.url.path,
            "query": dict(request.query_params),
            # Scripts must not read the session cookie through the echo.
            "headers": {
                name: value for name, value in request.headers.items() if name not in _SECRET
            },
            "body": body.decode("utf-8", "replace"),
        }
        return json_response(rendered, 503 if _should_fail(request.headers, parameters) else 200)

    for method, operation in (("GET", "echoGet"), ("POST", "echoPost")):
        app.add_api_route(
            ECHO,
            echo,
            methods=[method],
            tags=["demo"],
            summary="Echo the request",
            operation_id=operation,
            responses={
                **response_docs(200, EchoOut, "The request", 413),
                503: response_docs(503, EchoOut, "The failure requested by `fail`")[503],
            },
        )


def _is_failing_night(headers: Mapping[str, str], query: EchoQuery) -> bool:
    is_due = query.fail_at is not None and query.fail_at == headers.get("tocsin-fire-time")
    # The key of a period is the id of its first run.
    return is_due and headers.get("idempotency-key") == headers.get("tocsin-period-key")


def _should_fail(headers: Mapping[str, str], query: EchoQuery) -> bool:
    attempt = headers.get("tocsin-attempt", "1")
    return attempt.isdecimal() and int(attempt[:6]) <= query.fail
