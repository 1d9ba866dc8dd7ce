"""Authentication and error formats compatible with healthchecks.io API clients."""

import re
from collections import deque

import orjson
from starlette.datastructures import Headers, MutableHeaders
from starlette.responses import Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

_PATH = re.compile(r"/api/v[123]/(checks(/.*)?|channels/|badges/?)|/api/v[23]/channels")
MAX_BODY = 65_536
"""The maximum bytes that are read from a client before it is authenticated."""

# With a wildcard origin, browsers withhold the response to a request that carries a cookie.
_CORS = {
    "access-control-allow-origin": "*",
    "access-control-allow-headers": "X-Api-Key, Content-Type",
    "access-control-allow-methods": "GET, POST, DELETE, OPTIONS",
    "access-control-max-age": "600",
}


class HealthchecksAuthMiddleware:
    """Middleware that adapts authentication and errors for healthchecks.io clients.

    It accepts ``api_key`` in the request body, and adds an ``error`` field to error responses. With
    ``any_origin``, it allows CORS requests from every origin.
    """

    def __init__(self, app: ASGIApp, *, any_origin: bool) -> None:
        self._app = app
        self._any_origin = any_origin
        self._headers = {"cache-control": "no-store", **(_CORS if any_origin else {})}

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Adapt a healthchecks.io API request and its response; pass other requests through."""
        if scope["type"] == "http" and _PATH.fullmatch(scope["path"]):
            if scope["method"] == "OPTIONS" and self._any_origin:
                await Response(status_code=204, headers=self._headers)(scope, receive, send)
                return
            headers = Headers(scope=scope)
            has_key = "x-api-key" in headers or "authorization" in headers
            if scope["method"] == "POST" and not has_key:
                receive = await _copy_key_to_header(scope, receive)
            send = _add_headers_and_error_field(send, self._headers)
        await self._app(scope, receive, send)


async def _copy_key_to_header(scope: Scope, receive: Receive) -> Receive:
    """Copy ``api_key`` from the body to a header; return a ``receive`` that replays the body."""
    messages: deque[Message] = deque()
    body = bytearray()
    while len(body) <= MAX_BODY and (not messages or messages[-1].get("more_body")):
        messages.append(await receive())
        body += messages[-1].get("body", b"")
    try:
        data = orjson.loads(body)
    except orjson.JSONDecodeError:
        data = None
    if isinstance(data, dict) and isinstance(key := data.get("api_key"), str):
        scope["headers"] = [*scope["headers"], (b"x-api-key", key.encode())]

    async def replay() -> Message:
        return messages.popleft() if messages else await receive()

    return replay


def _add_headers_and_error_field(send: Send, headers: dict[str, str]) -> Send:
    start: Message | None = None

    async def rewrite(message: Message) -> None:
        nonlocal start
        if message["type"] == "http.response.start":
            MutableHeaders(scope=message).update(headers)
            if Headers(scope=message).get("content-type") == "application/problem+json":
                start = message
                return
        elif start is not None:
            if message.get("body"):
                problem = orjson.loads(message["body"])
                message["body"] = orjson.dumps({**problem, "error": problem.get("detail")})
                MutableHeaders(scope=start)["content-length"] = str(len(message["body"]))
            await send(start)
        await send(message)

    return rewrite
