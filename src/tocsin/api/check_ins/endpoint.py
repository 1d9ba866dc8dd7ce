"""The URLs below ``/api/NUMBER/`` to which Sentry's SDKs send. They take the path of a ping."""

import re
from functools import partial
from typing import Any
from urllib.parse import parse_qsl

import orjson
from starlette.requests import ClientDisconnect
from starlette.types import Receive, Scope

from tocsin.api.check_ins.envelope import (
    MAX_SENT,
    TooLarge,
    decompress,
    extract_check_ins,
    parse_object,
    too_large,
)
from tocsin.api.http.timeouts import SharedTimeout
from tocsin.api.server.ping_fast_path import StaticResponse
from tocsin.services.check_ins.service import CheckInService
from tocsin.services.check_ins.translation import read_check_in
from tocsin.services.common.store_wait import STORE_TIMEOUT, retry_while_unavailable

PREFIXES = tuple(f"/api/{digit}" for digit in range(10))
"""The number is that of a project in Sentry, and means nothing here."""

_PATH = re.compile(r"/api/[0-9]{1,20}/(?:envelope|cron/([^/]{1,200})(?:/([^/]{1,200}))?)/?")
_KEY = re.compile(rb"sentry_key=([\w-]{1,200})")


def _json_response(status: int, content: dict[str, str]) -> StaticResponse:
    body = orjson.dumps(content)
    headers = (b"content-type", b"application/json"), (b"content-length", b"%d" % len(body))
    return StaticResponse(status, headers, body)


_ACCEPTED = _json_response(200, {})
_NOT_FOUND = _json_response(404, {"detail": "Tocsin accepts only envelopes and cron check-ins"})
_NO_METHOD = _json_response(405, {"detail": "use POST, or GET for the URL of a cron check-in"})
_NO_KEY = _json_response(401, {"detail": "the DSN needs a valid key with only the action ping"})


class CheckInEndpoint:
    """Responds to the requests of an SDK."""

    def __init__(self, service: CheckInService) -> None:
        self._service = service
        self._timeouts = SharedTimeout(STORE_TIMEOUT)

    async def respond(self, scope: Scope, receive: Receive) -> StaticResponse:
        """Store a request's check-ins; raises what a ping's handler raises."""
        if (path := _PATH.fullmatch(scope["path"])) is None:
            return _NOT_FOUND
        slug, key = path.groups()
        if scope["method"] != "POST" and not (slug and scope["method"] == "GET"):
            return _NO_METHOD
        headers, query, service = dict(scope["headers"]), scope["query_string"], self._service
        if named := _KEY.search(query) or _KEY.search(headers.get(b"x-sentry-auth", b"")):
            key = key or named[1].decode()
        with self._timeouts:
            caller = await retry_while_unavailable(partial(service.authenticate, key or ""))
        if caller is None:
            return _NO_KEY
        try:
            body = await _read_body(receive, headers)
            sent = [_read_cron_request(slug, query, body)] if slug else extract_check_ins(body)
        except TooLarge as error:
            return _json_response(413, {"detail": str(error)})
        record = partial(
            service.record,
            caller,
            address=client[0] if (client := scope.get("client")) else "",
            program=headers.get(b"user-agent", b"").decode("latin-1"),
        )
        for check_in in [read_check_in(data) for data in sent]:
            with self._timeouts:
                await retry_while_unavailable(partial(record, check_in))
        return _ACCEPTED


def _read_cron_request(slug: str, query: bytes, body: bytes) -> dict[str, Any]:
    fields = dict(parse_qsl(query.decode("latin-1")))
    return fields | (parse_object(body) if body.strip() else {}) | {"monitor_slug": slug}


async def _read_body(receive: Receive, headers: dict[bytes, bytes]) -> bytes:
    size = int(headers.get(b"content-length", 0))
    body, has_more = bytearray(), True
    while max(size, len(body)) <= MAX_SENT:
        if not has_more:
            return decompress(bytes(body), headers.get(b"content-encoding", b"").lower())
        message = await receive()
        if message["type"] == "http.disconnect":
            raise ClientDisconnect
        body += message.get("body", b"")
        has_more = message.get("more_body", False)
    raise too_large(f"{MAX_SENT:,} bytes")
