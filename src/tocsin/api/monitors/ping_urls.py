"""The ``/ping/…`` endpoint, compatible with healthchecks.io.

For speed it bypasses the API's routing, authentication and error handling: thousands of cron jobs
may ping at the start of each hour.
"""

import re
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import TypeAlias

import structlog
from msgspec.structs import replace
from starlette.requests import ClientDisconnect, Request
from starlette.types import ASGIApp, Receive, Scope, Send

from tocsin.api.check_ins import endpoint
from tocsin.api.http.timeouts import SharedTimeout
from tocsin.api.monitors.ping_query import NO_QUERY, parse_query
from tocsin.api.server.ping_fast_path import StaticResponse
from tocsin.api.server.security_headers import Header
from tocsin.domain.errors import (
    CapacityExceeded,
    Forbidden,
    NotLeader,
    RateLimitExceeded,
    StoreError,
    TocsinError,
)
from tocsin.domain.executions.keyword_matching import GAP
from tocsin.domain.monitors.model import MonitorSpec
from tocsin.domain.monitors.state import ReportStatus
from tocsin.domain.value import Value
from tocsin.services.check_ins.service import CheckInService
from tocsin.services.common.store_wait import STORE_TIMEOUT, retry_while_unavailable
from tocsin.services.monitors.keywords import KeywordScanner
from tocsin.services.monitors.ping_urls import Ping, PingResult
from tocsin.services.monitors.schemas import MAX_BODY

log = structlog.stdlib.get_logger("tocsin.api")

PREFIX = "/ping/"
PREFIXES = (PREFIX, *endpoint.PREFIXES)
"""The paths of pings, and of the check-ins that are handled with them."""

_UUID = re.compile(r"[0-9a-fA-F]{8}(?:-?[0-9a-fA-F]{4}){3}-?[0-9a-fA-F]{12}")
_UUID_PATH = re.compile(PREFIX + r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")
_STATUS_BY_SUFFIX = {
    "start": ReportStatus.STARTED,
    "fail": ReportStatus.FAILED,
    "log": ReportStatus.LOG,
}
_METHODS = frozenset({"GET", "HEAD", "POST", "PUT", "OPTIONS"})
_MAX_READ_BYTES = 10_000_000
"""Bytes of a body that are read; beyond them the connection is closed."""
_MAX_SCAN_BYTES = 1_000_000_000
"""The same limit for a monitor with keywords."""
_TAIL_BYTES = 20_000
"""Bytes kept from the end of a long body, where a program reports its error or result."""


PingHandler: TypeAlias = Callable[[Ping], Awaitable[PingResult]]
SpecLookup: TypeAlias = Callable[[Ping], Awaitable[MonitorSpec | None]]


def _text_response(status: int, text: str, *, headers: tuple[Header, ...] = ()) -> StaticResponse:
    body = text.encode("utf-8", "replace")
    always = (
        (b"content-type", b"text/plain; charset=utf-8"),
        (b"content-length", b"%d" % len(body)),
        (b"ping-body-limit", b"%d" % MAX_BODY),
        (b"access-control-allow-origin", b"*"),
        (b"cache-control", b"no-cache, no-store"),
    )
    return StaticResponse(status, always + headers, body)


_RESPONSES = {
    PingResult.OK: _text_response(200, "OK"),
    PingResult.CREATED: _text_response(201, "Created"),
    PingResult.NOT_FOUND: _text_response(404, "not found"),
    PingResult.AMBIGUOUS: _text_response(409, "ambiguous slug"),
}
_ALLOWED = b", ".join(sorted(method.encode() for method in _METHODS))
_PREFLIGHT = _text_response(
    204,
    "",
    headers=(
        (b"access-control-allow-methods", _ALLOWED),
        (b"access-control-allow-headers", b"*"),
        (b"access-control-max-age", b"600"),
    ),
)
_NO_METHOD = _text_response(405, "method not allowed", headers=((b"allow", _ALLOWED),))
_IGNORED_PARAMETER = (
    b"tocsin-warning",
    b"a query parameter was ignored; valid are rid, msg, message, create=1 with a slug, and "
    b"status, state, status_code or exit_code without a suffix",
)
_UNAVAILABLE = _text_response(503, "try again", headers=((b"retry-after", b"2"),))


class _PingPath(Value, frozen=True):
    """The parsed path of a ping."""

    ping_id: str | None = None
    key: str = ""
    slug: str = ""
    status: ReportStatus = ReportStatus.SUCCEEDED
    exit_status: int | None = None
    has_suffix: bool = False


class PingMiddleware:
    """Middleware that handles pings and check-ins."""

    def __init__(
        self,
        app: ASGIApp,
        *,
        ingest: PingHandler,
        check_ins: CheckInService,
        find_spec: SpecLookup | None = None,
    ) -> None:
        self._check_ins = endpoint.CheckInEndpoint(check_ins)
        self._app = app
        self._ingest = ingest
        self._find_spec = find_spec
        self._timeouts = SharedTimeout(STORE_TIMEOUT)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Respond to a ping or a check-in; pass other requests to the wrapped application."""
        if scope["type"] != "http" or not scope["path"].startswith(PREFIXES):
            await self._app(scope, receive, send)
            return
        with suppress(ClientDisconnect):
            status, headers, body = await self.respond(scope, receive)
            await send({"type": "http.response.start", "status": status, "headers": list(headers)})
            body = b"" if scope["method"] == "HEAD" else body
            await send({"type": "http.response.body", "body": body})

    async def respond(self, scope: Scope, receive: Receive) -> StaticResponse:
        """Parse and store a ping, and return the success or error response.

        Raises ``ClientDisconnect`` if the client disconnects while sending the body.
        """
        if not scope["path"].startswith(PREFIX):
            try:
                return await self._check_ins.respond(scope, receive)
            except ClientDisconnect:
                raise
            except Exception as error:  # noqa: BLE001  # _error_response logs it
                return _error_response(error)
        method = scope["method"]
        if method not in _METHODS:
            return _NO_METHOD
        if method == "OPTIONS":
            return _PREFLIGHT
        address = _parse_ping_path(scope["path"])
        if address is None:
            return _text_response(400, "invalid url format")
        query = parse_query(scope["query_string"]) if scope["query_string"] else NO_QUERY
        run = query.run
        if run and _UUID.fullmatch(run) is None:
            return _text_response(400, "invalid uuid format")
        stated = None if address.has_suffix else query.status
        headers, client = dict(scope["headers"]), scope.get("client")
        has_body = headers.get(b"content-length", b"0") != b"0" or b"transfer-encoding" in headers
        ping = Ping(
            ping_id=address.ping_id,
            key=address.key,
            slug=address.slug,
            create=address.ping_id is None and query.create == "1",
            status=stated or address.status,
            unknown_word=query.unknown_word if stated else "",
            body=query.message.encode("utf-8", "replace") or None,
            exit_status=address.exit_status,
            run=_canonical_uuid(run) if run else "",
            address=client[0] if client else "",
            method=method,
            program=headers.get(b"user-agent", b"").decode("latin-1"),
        )
        try:
            if has_body:
                scan = partial(self._create_scanner, ping)
                body = await _read_body(Request(scope, receive), scan)
                ping = replace(ping, body=body or ping.body)
            response = _RESPONSES[await self._call_with_retry(self._ingest, ping)]
        except ClientDisconnect:
            raise
        except Exception as error:  # noqa: BLE001  # _error_response logs it
            response = _error_response(error)
        # Accept a ping with unknown query parameters, which clients add to bypass caches. Rejecting
        # it would cause a false alarm.
        ignores_create = query.create is not None and not ping.create
        if query.has_other_parameters or ignores_create or query.status is not stated:
            return response._replace(headers=(*response.headers, _IGNORED_PARAMETER))
        return response

    async def _create_scanner(self, ping: Ping) -> KeywordScanner:
        find = self._find_spec
        return KeywordScanner(None if find is None else await self._call_with_retry(find, ping))

    async def _call_with_retry[T](self, call: Callable[[Ping], Awaitable[T]], ping: Ping) -> T:
        """Retry while the store is unavailable; raises ``TimeoutError`` after ``STORE_TIMEOUT``."""
        with self._timeouts:
            return await retry_while_unavailable(partial(call, ping))


def _error_response(error: Exception) -> StaticResponse:
    match error:
        case NotLeader():
            # This node has just lost the leadership. That is not logged as a lost ping, because the
            # request is passed on to the next leader.
            return _UNAVAILABLE
        case StoreError():
            log.warning("ping.not_heard", error=str(error))
            return _UNAVAILABLE
        case RateLimitExceeded():
            wait = (b"retry-after", b"%d" % error.wait)
            return _text_response(429, "rate limit exceeded", headers=(wait,))
        case Forbidden():
            return _text_response(403, str(error))
        case CapacityExceeded():
            return _text_response(507, str(error))
        case TocsinError():
            return _text_response(400, str(error))
        case TimeoutError():
            log.warning("ping.not_heard", error="the store did not respond")
            return _UNAVAILABLE
    log.error("ping.failed", exc_info=error)
    return _text_response(500, "something went wrong inside Tocsin")


def _parse_ping_path(path: str) -> _PingPath | None:
    """Parse a ping path, ``UUID[/status]`` or ``key/slug[/status]``; return ``None`` if invalid."""
    if _UUID_PATH.fullmatch(path):
        return _PingPath(path[-36:])
    # Concatenated URLs often contain extra slashes.
    parts = list(filter(None, path.removeprefix(PREFIX).split("/")))
    if not parts:
        return None
    if _UUID.fullmatch(parts[0]) is not None:
        parsed, rest = _PingPath(ping_id=_canonical_uuid(parts[0])), parts[1:]
    elif len(parts) >= 2:
        parsed, rest = _PingPath(key=parts[0], slug=parts[1]), parts[2:]
    else:
        return None
    if not rest:
        return parsed
    if len(rest) > 1:
        return None
    suffix = rest[0]
    status_name, exit_status = _STATUS_BY_SUFFIX.get(suffix), None
    if status_name is None:
        if not (
            suffix.isascii() and suffix.isdecimal() and int(suffix[:4]) <= 255 and len(suffix) < 4
        ):
            return None
        exit_status = int(suffix)
        status_name = ReportStatus.FAILED if exit_status else ReportStatus.SUCCEEDED
    return replace(parsed, status=status_name, exit_status=exit_status, has_suffix=True)


def _canonical_uuid(text: str) -> str:
    if len(text) == 36:
        return text.lower()
    digits = text.replace("-", "").lower()
    return "-".join((digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]))


async def _read_body(
    request: Request, create_scanner: Callable[[], Awaitable[KeywordScanner]]
) -> bytes | None:
    """Return the body's first ``MAX_BODY`` and last ``_TAIL_BYTES``, and findings in between."""
    body = bytearray()
    size, is_complete = 0, True
    scanner: KeywordScanner | None = None
    async for chunk in request.stream():
        size += len(chunk)
        body += chunk
        if scanner is not None:
            await scanner.feed(chunk)
        elif size > MAX_BODY + _TAIL_BYTES:
            scanner = await create_scanner()
            await scanner.feed(bytes(body))
        else:
            continue
        del body[MAX_BODY:-_TAIL_BYTES]
        if size > (_MAX_SCAN_BYTES if scanner.is_needed else _MAX_READ_BYTES):
            is_complete = False
            break
    kept = bytes(body)
    if scanner is not None:
        head, tail = kept[:MAX_BODY], kept[MAX_BODY:]
        kept = head + GAP + scanner.omitted_keywords(head, tail) + tail
        kept = scanner.restate_numbers(kept, is_complete=is_complete)
    return kept or None
