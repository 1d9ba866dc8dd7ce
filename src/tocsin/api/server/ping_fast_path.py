"""A fast path for pings that bypasses middleware and caches rendered responses.

Middleware and uvicorn's header checks take longer than handling the ping itself. Clients get the
same responses as through the full application.
"""

from collections.abc import Awaitable, Callable, Sequence
from functools import lru_cache
from typing import Any, NamedTuple

from starlette.requests import ClientDisconnect
from starlette.types import Receive, Scope
from uvicorn.middleware.proxy_headers import ProxyHeadersMiddleware
from uvicorn.protocols.http.httptools_impl import STATUS_LINE, RequestResponseCycle

from tocsin.api.server.request_log import get_or_create_request_id
from tocsin.api.server.security_headers import Header, security_headers


class StaticResponse(NamedTuple):
    """A complete HTTP response that is written without header validation.

    The headers must include ``Content-Length`` and must not contain client input.
    """

    status: int
    headers: tuple[Header, ...]
    body: bytes


class FastPath:
    """A handler that serves requests under a path prefix without the ASGI middleware.

    The callback ``respond`` builds each response and must raise nothing but ``ClientDisconnect``.
    """

    def __init__(
        self,
        prefix: str | tuple[str, ...],
        respond: Callable[[Scope, Receive], Awaitable[StaticResponse]],
        *,
        trusted: Sequence[str],
    ) -> None:
        self.prefix = prefix
        self._respond = respond
        self._proxies = ProxyHeadersMiddleware(_noop_app, list(trusted)) if trusted else None

    async def handle_request(self, cycle: RequestResponseCycle) -> None:
        """Handle a request and write its response, in place of uvicorn's ``run_asgi``."""
        scope: Any = cycle.scope
        transport = cycle.transport
        try:
            if self._proxies is not None:
                await self._proxies(scope, cycle.receive, cycle.send)
            response = await self._respond(scope, cycle.receive)  # type: ignore[arg-type]
            if cycle.flow.write_paused and not cycle.disconnected:
                await cycle.flow.drain()
        except ClientDisconnect:
            return
        except BaseException:
            transport.abort()
            raise
        if cycle.disconnected:
            return
        cycle.response_started = cycle.response_complete = True
        transport.write(
            b"%bx-request-id: %b\r\n%b\r\n%b"
            % (
                _render_head(response, scope["scheme"], *cycle.default_headers),
                get_or_create_request_id(scope),
                b"" if cycle.keep_alive else b"connection: close\r\n",
                b"" if scope["method"] == "HEAD" else response.body,
            )
        )
        if not cycle.keep_alive:
            transport.close()
        cycle.on_response()


@lru_cache(maxsize=32)
def _render_head(response: StaticResponse, scheme: str, *server_headers: Header) -> bytes:
    headers = (*server_headers, *security_headers(response.headers, path="", scheme=scheme))
    return STATUS_LINE[response.status] + b"".join(b"%b: %b\r\n" % header for header in headers)


async def _noop_app(*_: object) -> None:
    pass
