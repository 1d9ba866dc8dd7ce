"""JSON response helpers."""

from collections.abc import Iterable, Mapping

import orjson
from starlette.responses import Response

JSON = "application/json"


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
