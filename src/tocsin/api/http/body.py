"""Size-limited reading and parsing of JSON request bodies."""

import codecs
from collections.abc import AsyncIterator, Iterator
from functools import partial
from typing import Any

import orjson
from starlette.requests import Request

from tocsin.api.auth.authenticator import get_caller_scope, has_caller
from tocsin.api.http.duplicate_keys import reject_duplicate_keys
from tocsin.api.http.error_responses import RequestRejected
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.json_errors import explain_json_error, locate_decode_error
from tocsin.services.common.scope import CallerScope
from tocsin.services.workers.pool import WorkerPool

_CLOSE = {"Connection": "close"}
RAISE_LIMIT = "split it, or raise the server's limit (TOCSIN_MAX_BODY, TOCSIN_MAX_BATCH_BODY)"
NDJSON_TYPES = frozenset({"application/x-ndjson", "application/ndjson", "application/jsonl"})
"""Media types of newline-delimited JSON."""

_Path = tuple[str | int, ...]

_READ = "tocsin.body_read"

SMALL_BODY = 1_048_576
MAX_VALUES = 40_000
"""The bytes and values of JSON that the node itself parses, in about 10 ms."""

MAX_WALK = 200
"""Maximum depth searched for NUL characters."""


def mark_body_read(request: Request) -> None:
    """Record that the route takes care of the body, so that it causes no warning."""
    request.scope[_READ] = True


def is_body_read(request: Request) -> bool:
    """Return whether the route has taken care of the body."""
    return _READ in request.scope


async def read_bytes(request: Request, limit: int, *, remedy: str = RAISE_LIMIT) -> bytes:
    """Read the body, rejecting it (413) as soon as it exceeds ``limit`` bytes."""
    chunks = [chunk async for chunk in stream_bytes(request, limit, remedy=remedy)]
    return chunks[0] if len(chunks) == 1 else b"".join(chunks)


async def stream_bytes(request: Request, limit: int, *, remedy: str) -> AsyncIterator[bytes]:
    """Yield the body in chunks, with the limit of ``read_bytes``."""
    mark_body_read(request)
    announced = request.headers.get("content-length")
    if announced is not None and announced.isdigit() and int(announced) > limit:
        raise _body_too_large_error(limit, remedy)
    size = 0
    async for chunk in request.stream():
        size += len(chunk)
        if size > limit:
            raise _body_too_large_error(limit, remedy)
        yield chunk


async def read_json(
    request: Request,
    limit: int,
    *,
    remedy: str = RAISE_LIMIT,
    urgent_for: CallerScope | None = None,
) -> Any:
    """Read and parse a JSON body. One that is ``urgent_for`` a caller passes other heavy requests.

    Rejects other media types (415), oversized bodies (413), invalid JSON (400) and U+0000, which
    databases cannot store (422).
    """
    _check_media_type(request)
    raw = await read_bytes(request, limit, remedy=remedy)
    return await _parse_where_it_fits(request, raw, urgent_for)


def is_quick_to_parse(raw: bytes | bytearray) -> bool:
    """Return whether the node can parse JSON itself. No other thread runs meanwhile."""
    if len(raw) <= 2 * MAX_VALUES:
        return True
    return len(raw) <= SMALL_BODY and sum(map(raw.count, (b",", b"[", b"{"))) <= MAX_VALUES


async def _parse_where_it_fits(
    request: Request, raw: bytes, urgent_for: CallerScope | None = None
) -> Any:
    if is_quick_to_parse(raw) or not (urgent_for or has_caller(request)):
        return parse_json(raw)
    workers: WorkerPool = request.app.state.workers
    offload = workers.offload_urgent if urgent_for else workers.offload
    return await offload(urgent_for or get_caller_scope(request), partial(_parse_in_worker, raw))


def _parse_in_worker(raw: bytes) -> Any:
    value = parse_json(raw)
    try:
        orjson.dumps(value)
    except orjson.JSONEncodeError:  # No route accepts it, and it could not be pickled.
        raise InvalidInput.of("", "is nested too deeply", "too_deep") from None
    return value


def stream_json(request: Request, limit: int, *, remedy: str = RAISE_LIMIT) -> AsyncIterator[bytes]:
    """Check the media type, and yield the unparsed JSON body in chunks."""
    _check_media_type(request)
    return stream_bytes(request, limit, remedy=remedy)


async def read_optional_json(request: Request, limit: int) -> Any:
    """Read a JSON body, treating an empty body as ``{}``."""
    raw = await read_bytes(request, limit)
    if not raw.strip():
        return {}
    _check_media_type(request)
    return await _parse_where_it_fits(request, raw)


async def read_untyped_json(request: Request, limit: int) -> Any:
    """Like ``read_optional_json``, for any media type: other products' clients often send none."""
    raw = await read_bytes(request, limit)
    return await _parse_where_it_fits(request, raw) if raw.strip() else {}


def parse_json(raw: bytes) -> Any:
    """Parse a JSON body, rejecting invalid syntax (400), duplicate keys and U+0000 (422)."""
    return _decode_json(raw, "body", "line {line} column {column}")


def parse_line(raw: bytes) -> Any:
    """Parse one NDJSON line, with the checks of ``parse_json``."""
    return _decode_json(raw, "line", "column {column}")


def _decode_json(raw: bytes, what: str, where: str) -> Any:
    raw = raw.removeprefix(codecs.BOM_UTF8)
    try:
        value = orjson.loads(raw)
    except orjson.JSONDecodeError as error:
        raise _invalid_json_error(raw, error, what, where) from None
    if b"\\u0000" in raw:
        _reject_nul(value)
    reject_duplicate_keys(raw, value)
    return value


def is_ndjson(request: Request) -> bool:
    """Return whether the body is NDJSON; rejects compressed NDJSON (415)."""
    content_type = request.headers.get("content-type")
    if content_type is None or content_type.partition(";")[0].strip().lower() not in NDJSON_TYPES:
        return False
    _reject_compressed(request)
    return True


def _invalid_json_error(
    raw: bytes, error: orjson.JSONDecodeError, what: str, where: str
) -> RequestRejected:
    line, column = error.lineno, error.colno
    try:
        reason = explain_json_error(raw.decode(), error.pos) or error.msg.partition(": line ")[0]
    except UnicodeDecodeError as undecodable:
        reason = "this character is not UTF-8; save or send the text as UTF-8"
        line, column = locate_decode_error(undecodable)
    message = f"{where.format(line=line, column=column)}: {reason}"
    return RequestRejected(
        400,
        "invalid_json",
        f"the {what} is not JSON at {message}",
        errors=[FieldProblem(field="", message=message, code="invalid_json")],
    )


def _reject_nul(value: object) -> None:
    for path in _find_fields_with_nul(value, ()):
        raise InvalidInput.of(
            ".".join(str(part)[:100] for part in path), "holds the character U+0000", "invalid"
        )


def _reject_compressed(request: Request) -> None:
    if "content-encoding" in request.headers:
        raise RequestRejected(
            415, "unsupported_media_type", "compressed bodies are not taken; send it as it is"
        )


def _check_media_type(request: Request) -> None:
    _reject_compressed(request)
    content_type = request.headers.get("content-type")
    if content_type is None or content_type == "application/json":
        return
    kind = content_type.partition(";")[0].strip().lower()
    if kind != "application/json" and not (
        kind.startswith("application/") and kind.endswith("+json")
    ):
        raise RequestRejected(
            415,
            "unsupported_media_type",
            "the body must be JSON: send it with Content-Type: application/json",
        )


def _find_fields_with_nul(value: object, path: _Path) -> Iterator[_Path]:
    if isinstance(value, str):
        if "\0" in value:
            yield path
    elif len(path) == MAX_WALK:
        yield path
    elif isinstance(value, dict):
        for key, item in value.items():
            if "\0" in key:
                yield path
            yield from _find_fields_with_nul(item, (*path, key))
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield from _find_fields_with_nul(item, (*path, index))


def _body_too_large_error(limit: int, remedy: str) -> RequestRejected:
    # What is left of the body is not read, so the connection cannot be used again.
    return RequestRejected(
        413,
        "payload_too_large",
        f"the body is larger than {limit:,} bytes; {remedy}",
        headers=_CLOSE,
    )
