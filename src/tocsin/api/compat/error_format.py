"""Translation of Tocsin's errors into the formats of the emulated scheduler APIs."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import Any, TypeAlias

import orjson
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from tocsin.api.http.error_responses import MEDIA_TYPE
from tocsin.api.http.responses import JSON
from tocsin.domain.compat import ROOT
from tocsin.domain.errors import InvalidInput

ErrorFormatter: TypeAlias = Callable[[str, Sequence[Mapping[str, Any]]], object]
"""Builds an error body from a message and a list of field errors."""

_STATUSES = {409: 400, 412: 400, 422: 400}
"""The original servers use 400 for both invalid input and conflicts."""


def simple_error_body(text: str, _: Sequence[Mapping[str, Any]]) -> object:
    """Return the common error body ``{"error": text}``."""
    return {"error": text}


@contextmanager
def translate_field_errors(field_names: Mapping[str, str]) -> Iterator[None]:
    """Re-raise ``InvalidInput`` with its fields renamed to those of the emulated API."""
    try:
        yield
    except InvalidInput as error:
        problems = [
            replace(
                problem,
                field=_dialect_field_name(problem.field, field_names),
                # Tocsin's message mentions fields that these clients lack.
                message="has no time to come" if problem.field == "schedule" else problem.message,
            )
            for problem in error.problems
        ]
        raise InvalidInput(list(dict.fromkeys(problems))) from None


def _dialect_field_name(field: str, field_names: Mapping[str, str]) -> str:
    """Translate a Tocsin field path to the emulated API's name, by longest matching prefix."""
    prefix, below = field, ""
    while prefix:
        if prefix in field_names:
            return field_names[prefix] + below
        prefix, dot, last = prefix.rpartition(".")
        below = f".{last}{below}" if dot else below
    return field


class DialectErrorMiddleware:
    """Middleware that converts errors under ``/compat/NAME`` to the emulated API's format.

    It wraps the other middleware, so it also converts rate limit and unknown-route errors.
    """

    def __init__(self, app: ASGIApp, *, formatters: Mapping[str, ErrorFormatter]) -> None:
        self._app = app
        self._formatters = formatters

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Forward a request, rewriting its error response if the path is an emulated API's."""
        path = scope["path"] if scope["type"] == "http" else ""
        name = path.removeprefix(ROOT).partition("/")[0] if path.startswith(ROOT) else ""
        formatter = self._formatters.get(name)
        await self._app(
            scope, receive, send if formatter is None else _ErrorRewriter(send, formatter)
        )


class _ErrorRewriter:
    """An ASGI ``send`` wrapper that converts RFC 9457 errors to an emulated API's format."""

    def __init__(self, send: Send, formatter: ErrorFormatter) -> None:
        self._send = send
        self._formatter = formatter
        self._start: Message | None = None
        self._body = b""

    async def __call__(self, message: Message) -> None:
        if message["type"] == "http.response.start" and _is_problem_response(message):
            self._start = message
            return
        start = self._start
        if start is None:
            await self._send(message)
            return
        self._body += message.get("body", b"")
        if message.get("more_body"):
            return
        # HEAD responses have no body.
        body = self._translate_body() if self._body else b""
        headers = [
            header
            for header in start["headers"]
            if header[0] not in {b"content-type", b"content-length"}
        ]
        headers += [
            (b"content-type", JSON.encode()),
            (b"content-length", str(len(body)).encode()),
        ]
        status = _STATUSES.get(start["status"], start["status"])
        await self._send({**start, "status": status, "headers": headers})
        await self._send({"type": "http.response.body", "body": body})

    def _translate_body(self) -> bytes:
        problem = orjson.loads(self._body)
        errors = [error for error in problem["errors"] if error["field"]]
        text = "; ".join(f"{error['field']}: {error['message']}" for error in errors)
        return orjson.dumps(self._formatter(text or problem["detail"], errors))


def _is_problem_response(message: Message) -> bool:
    return (b"content-type", MEDIA_TYPE.encode()) in message["headers"]
