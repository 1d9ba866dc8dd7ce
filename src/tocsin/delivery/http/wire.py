"""Request serialization, with checks against request smuggling."""

import re
from collections.abc import Sequence
from functools import lru_cache

from msgspec import Struct

from tocsin.delivery.http.failure import CallFailed
from tocsin.delivery.http.url import Url

RESERVED = frozenset(
    {
        "connection",
        "content-length",
        "expect",
        "keep-alive",
        "proxy-connection",
        "te",
        "trailer",
        "transfer-encoding",
        "upgrade",
    }
)
"""Headers (lower case) that frame the message; only the client writes them."""

_TOKEN = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")
_UNSAFE = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")

_HOST, _USER_AGENT, _ACCEPT, _ACCEPT_ENCODING = 1, 2, 4, 8
_OVERRIDES = {
    "host": _HOST,
    "user-agent": _USER_AGENT,
    "accept": _ACCEPT,
    "accept-encoding": _ACCEPT_ENCODING,
}
# These methods need a Content-Length even for an empty body, or servers respond with 411.
_EXPECT_BODY = frozenset({"POST", "PUT", "PATCH"})


class RequestHead(Struct, frozen=True, gc=False):
    """A serialized request line and headers, reusable across calls."""

    url: Url
    method: str
    start: bytes


class RequestWriter:
    """Serializes the request line and headers of HTTP requests, adding the default headers."""

    def __init__(self, user_agent: str) -> None:
        self._defaults = (
            (_USER_AGENT, f"User-Agent: {user_agent}\r\n"),
            (_ACCEPT, "Accept: */*\r\n"),
            # A compressed excerpt would be unreadable.
            (_ACCEPT_ENCODING, "Accept-Encoding: identity\r\n"),
        )
        self._all_defaults = "".join(line for _, line in self._defaults)

    def start(
        self, method: str, url: Url, headers: Sequence[tuple[str, str]], *, last: bool = False
    ) -> bytes:
        """Serialize the request line and all headers except ``Content-Length``.

        ``last`` adds ``Connection: close``. Raises `CallFailed` (``protocol``) for a method, header
        name or value that is not allowed.
        """
        _check_method(method)
        lines = []
        overridden = 0
        for name, value in headers:
            prefix, override = _prepare_header_name(name)
            if overridden & override & _HOST:
                raise CallFailed("protocol", "the header Host is given twice; keep one")
            overridden |= override
            lines.append(prefix + value)
        # isprintable() is the cheap test that nearly every request passes; what fails it (a tab,
        # an exotic space) is looked at closely.
        if not "".join(lines).isprintable():
            _check_header_values(headers)
        lines.append("")
        if overridden & _HOST:
            begin = f"{method} {url.target} HTTP/1.1\r\n"
        else:
            begin = method + url.request_tail
        defaults = (
            "".join(line for flag, line in self._defaults if not overridden & flag)
            if overridden
            else self._all_defaults
        )
        if last:
            defaults += "Connection: close\r\n"
        try:
            return (begin + defaults + "\r\n".join(lines)).encode()
        except UnicodeEncodeError:
            raise CallFailed(
                "protocol", "a header value contains an unpaired surrogate; remove it"
            ) from None


@lru_cache(maxsize=1024)
def encode_final_headers(method: str, length: int) -> bytes:
    """Return the ``Content-Length`` header, if needed, and the blank line that ends the headers."""
    if length or method in _EXPECT_BODY:
        return b"Content-Length: %d\r\n\r\n" % length
    return b"\r\n"


@lru_cache(maxsize=64)
def _check_method(method: str) -> None:
    if not _TOKEN.fullmatch(method) or method.upper() == "CONNECT":
        raise CallFailed("protocol", "the method is not an HTTP method that can be sent")


@lru_cache(maxsize=1024)
def _prepare_header_name(name: str) -> tuple[str, int]:
    """Validate a header name; return ``"Name: "`` and a bit for the default header it replaces."""
    if not _TOKEN.fullmatch(name):
        raise CallFailed("protocol", "a header name contains invalid characters")
    key = name.lower()
    if key in RESERVED:
        raise CallFailed("protocol", f"the header {name} is written by the client; remove it")
    return f"{name}: ", _OVERRIDES.get(key, 0)


def _check_header_values(headers: Sequence[tuple[str, str]]) -> None:
    for name, value in headers:
        if _UNSAFE.search(value):
            raise CallFailed(
                "protocol",
                f"the value of the header {name} contains a control character; remove it",
            )
