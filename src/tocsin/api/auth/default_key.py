"""A default API key for clients that cannot send one."""

from collections.abc import Awaitable, Callable, Collection

import structlog
from starlette.requests import Request
from starlette.types import ASGIApp, Receive, Scope, Send

from tocsin.api.auth.authenticator import SAFE_METHODS
from tocsin.api.http.error_responses import problem_response
from tocsin.domain.access.keys import ApiKey
from tocsin.domain.errors import StoreError

log = structlog.stdlib.get_logger("tocsin.api")

_KEYS = frozenset({b"authorization", b"x-api-key"})


class DefaultKeyMiddleware:
    """Middleware that adds a default API key to keyless requests under a path prefix.

    The key's role, namespace and rate limit apply. If the configured key is invalid it is left out,
    because it would count against each client's limit of failed authentications.
    """

    def __init__(
        self,
        app: ASGIApp,
        *,
        prefix: str,
        secret: str,
        find: Callable[[str], Awaitable[ApiKey | None]],
        origins: Collection[str] = (),
    ) -> None:
        """``find`` looks up an API key; ``origins`` lists the web sites that may send writes."""
        self._app = app
        self._prefix = prefix
        self._secret = secret
        self._find = find
        self._origins = origins

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Add the default key to a request without one; reject writes from untrusted web pages."""
        if (
            scope["type"] == "http"
            and scope["path"].startswith(self._prefix)
            and _KEYS.isdisjoint(name for name, _ in scope["headers"])
        ):
            if self._is_untrusted_browser_write(Request(scope)):
                response = problem_response(
                    403,
                    "cross_site",
                    "a page in a browser can make changes here only if TOCSIN_CORS_ORIGINS has its "
                    "origin",
                )
                await response(scope, receive, send)
                return
            if await self._is_key_valid():
                header = (b"authorization", f"Bearer {self._secret}".encode())
                scope = {**scope, "headers": [*scope["headers"], header]}
        await self._app(scope, receive, send)

    def _is_untrusted_browser_write(self, request: Request) -> bool:
        """Return whether a browser sent this write from an origin that is not allowed.

        Without this check any web page could use the default key. An ``Origin`` that matches
        ``Host`` is not enough, because DNS rebinding can make them match.
        """
        origin, site = request.headers.get("origin"), request.headers.get("sec-fetch-site", "none")
        return (
            request.method not in SAFE_METHODS
            and (origin is not None or site != "none")
            and origin not in self._origins
        )

    async def _is_key_valid(self) -> bool:
        try:
            if await self._find(self._secret) is not None:
                return True
        except StoreError:
            return True  # Authentication reports the error.
        log.warning(
            "compat.key_refused",
            reason="the key in TOCSIN_COMPAT_KEY is wrong, has expired, or was revoked",
            remedy="make one with `tocsin keys create`, set it, and start again",
        )
        return False
