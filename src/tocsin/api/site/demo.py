"""A demo endpoint that echoes requests."""

import asyncio

from fastapi import FastAPI, Request, Response

from tocsin.api.auth.route_requirements import public_route
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_bytes
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.parameters import EchoParameters, parse_bounded_duration
from tocsin.api.http.responses import json_response
from tocsin.api.system.schemas import EchoOut
from tocsin.domain.instant import SECOND

PATH = "/api/v1/demo/echo"
MAX_DELAY = 10 * SECOND

_SECRET = frozenset({"authorization", "cookie", "x-api-key"})


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the echo routes."""

    @public_route()
    async def echo(request: Request, parameters: EchoParameters) -> Response:
        delay = parse_bounded_duration(parameters.delay, "delay", 0, MAX_DELAY, "0s to 10s")
        body = await read_bytes(request, context.body_limits.body)
        if delay:
            await asyncio.sleep(delay / 1_000)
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
        attempt = request.headers.get("tocsin-attempt", "1")
        failing = attempt.isdecimal() and int(attempt[:6]) <= parameters.fail
        return json_response(rendered, 503 if failing else 200)

    for method, operation in (("GET", "echoGet"), ("POST", "echoPost")):
        app.add_api_route(
            PATH,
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
