"""Helpers for session cookies, which scripts cannot read and other sites cannot send."""

from starlette.requests import Request
from starlette.responses import Response

from tocsin.domain.instant import Millis
from tocsin.services.access.key_schemas import MAX_SECRET

COOKIE = "tocsin_session"


def set_cookie(request: Request, response: Response, name: str, value: str, ttl: Millis) -> None:
    """Set a cookie, or delete it if ``ttl`` is zero."""
    response.set_cookie(
        _prefixed_name(request, name),
        value,
        max_age=ttl // 1_000,
        httponly=True,
        secure=request.scope["scheme"] == "https",
        samesite="strict",
    )


def read_cookie(request: Request, name: str) -> str | None:
    """Return the value of a cookie that ``set_cookie`` has set, or ``None``."""
    full_name = _prefixed_name(request, name)
    # Parsed manually: the standard parser stops at the first malformed cookie, and browsers send
    # the cookies of every port on this host. Ours are never quoted.
    for pair in request.headers.get("cookie", "").split(";"):
        found, _, value = pair.strip().partition("=")
        if found == full_name:
            return value if 0 < len(value) <= MAX_SECRET else None
    return None


def _prefixed_name(request: Request, name: str) -> str:
    """Add the ``__Host-`` prefix over HTTPS, so that sibling domains cannot set the cookie."""
    return f"__Host-{name}" if request.scope["scheme"] == "https" else name
