"""Loopback-only access for when authentication is off."""

from starlette.requests import Request

from tocsin.api.auth.authenticator import (
    SAFE_METHODS,
    Caller,
    anonymous_caller,
    check_permission,
    check_same_origin,
)
from tocsin.api.auth.route_requirements import RoutePermission
from tocsin.api.http.error_responses import RequestRejected

_FORWARDED = frozenset({b"forwarded", b"via", b"x-forwarded-for", b"x-real-ip"})
_LOOPBACK_NAMES = frozenset({"localhost", "127.0.0.1", "[::1]"})


class LoopbackAuthenticator:
    """The authenticator used when authentication is off: it accepts only local requests.

    Any web page open in a local browser can send requests to localhost. Cross-site writes are
    therefore rejected, and ``Host`` must be a loopback name, which prevents DNS rebinding.
    """

    auth = "off"

    async def authorize(self, request: Request, permission: RoutePermission) -> Caller:
        """Allow a request from the local machine, unless it is a write from another web site."""
        if not _is_local(request):
            raise RequestRejected(
                403,
                "forbidden",
                "authentication is off, so only requests to a loopback address such as "
                "http://127.0.0.1 or http://localhost are answered, and none that a proxy hands on",
            )
        if request.method not in SAFE_METHODS:
            check_same_origin(request)
        caller = anonymous_caller(request)
        check_permission(caller, permission)
        return caller

    async def try_authenticate(self, request: Request) -> Caller | None:
        """Return the anonymous caller for a loopback request."""
        if not _is_local(request):
            return None
        return anonymous_caller(request)

    async def open_session(self, request: Request, secret: str) -> tuple[Caller, None]:  # noqa: ARG002
        """Authorize the request without creating a session."""
        return await self.authorize(request, RoutePermission()), None

    async def close_session(self, request: Request, caller: Caller) -> None:
        """Do nothing: there are no sessions."""


def _is_local(request: Request) -> bool:
    """Return whether a request is addressed to a loopback host and did not come through a proxy.

    A proxy could be reachable from the internet and rewrite the ``Host`` header to localhost.
    """
    if not _FORWARDED.isdisjoint(name for name, _ in request.scope["headers"]):
        return False
    host = request.headers.get("host", "").lower()
    host = host.partition("]")[0] + "]" if host.startswith("[") else host.partition(":")[0]
    return host in _LOOPBACK_NAMES or host.endswith(".localhost")
