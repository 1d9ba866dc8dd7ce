"""JSON response helpers."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence

import orjson
from starlette.responses import Response

from tocsin.pacing import cooperatively

JSON = "application/json"

MAX_JOINED_ON_LOOP = 4 * 1_048_576
"""A larger response is joined by a thread, which releases the GIL for it."""


def json_response(
    value: object, status: int = 200, headers: Mapping[str, str] | None = None
) -> Response:
    """Build a JSON response."""
    return Response(orjson.dumps(value), status, headers, JSON)


def replay_headers(replayed: bool) -> dict[str, str]:  # a single flag needs no keyword
    """Return the ``Idempotency-Replayed`` header for a repeated request, or else no headers."""
    return {"Idempotency-Replayed": "true"} if replayed else {}


def items_json(items: Iterable[object], next_cursor: str | None) -> dict[str, object]:
    """Build the body of a paginated list."""
    return {"items": list(items), "next_cursor": next_cursor}


async def large_page_response(items: Iterable[object], next_cursor: str | None) -> Response:
    """Respond like ``items_json``, and let other tasks run between the items."""
    parts = [b'{"items":[']
    async for index, item in cooperatively(enumerate(items)):
        parts += (b"," * (index > 0), orjson.dumps(item))
    parts.append(b'],"next_cursor":%b}' % orjson.dumps(next_cursor))
    return Response(await join_parts(parts), media_type=JSON)


async def join_parts(parts: Sequence[bytes]) -> bytes:
    """Join the parts of a response's body."""
    is_large = sum(map(len, parts)) > MAX_JOINED_ON_LOOP
    return await asyncio.to_thread(b"".join, parts) if is_large else b"".join(parts)
