"""Bodies of routes that accept any body. What has no effect causes a warning, not an error."""

import asyncio
from typing import Any, TypeVar

from starlette.requests import ClientDisconnect, Request

from tocsin.api.http.body import is_body_read, parse_json, read_bytes
from tocsin.api.http.error_responses import RequestRejected
from tocsin.api.http.warnings import ignore_fields, warn
from tocsin.domain.errors import InvalidInput
from tocsin.services.common.validation import validate_input

MAX_BODY = 65_536
UNREAD_BODY_TIMEOUT = 1.0
"""Seconds that a finished response waits for a body that its route does not take."""

T = TypeVar("T")


async def read_lenient(request: Request, schema: type[T]) -> T:
    """Return the fields of the body that are valid in ``schema``, and warn of all others.

    The schema must have only optional fields. The content type is not checked.
    """
    valid = {}
    for name, value in (await _read_object(request)).items():
        if value is None:
            continue
        if name in schema.__annotations__:
            try:
                validate_input(schema, {name: value})
            except InvalidInput as error:
                warn(request, f"{name} {error.problems[0].message}")
            else:
                valid[name] = value
                continue
        ignore_fields(request, [name])
    return validate_input(schema, valid)


async def warn_of_unread_body(request: Request) -> None:
    """Warn if the request has a body that its route did not read."""
    if is_body_read(request):
        return
    headers = request.headers
    if headers.get("content-length", "0") == "0" and "transfer-encoding" not in headers:
        return
    try:
        async with asyncio.timeout(UNREAD_BODY_TIMEOUT):
            fields = await _read_object(request)
    except (TimeoutError, ClientDisconnect):
        warn(request, "the body was ignored")
    else:
        ignore_fields(request, (name for name, value in fields.items() if value is not None))


async def _read_object(request: Request) -> dict[str, Any]:
    try:
        raw = await read_bytes(request, MAX_BODY)
        data = parse_json(raw) if raw.strip() else None
    except (InvalidInput, RequestRejected):
        data = False
    if isinstance(data, dict):
        return data
    if data is not None:
        warn(request, f"the body was ignored: it is not a JSON object of up to {MAX_BODY:,} bytes")
    return {}
