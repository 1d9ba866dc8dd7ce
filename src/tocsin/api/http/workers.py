"""Responses that a worker process builds, from parsing the body to serializing the result."""

from collections.abc import AsyncIterator, Callable, Coroutine
from functools import partial
from typing import Any, TypeAlias

import orjson
from starlette.requests import Request
from starlette.responses import Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.context import ApiContext
from tocsin.api.http.body import RAISE_LIMIT, stream_json
from tocsin.api.http.responses import JSON
from tocsin.services.workers.workspace import Workspace, run_in_worker

Work: TypeAlias = Callable[[Workspace], Coroutine[Any, Any, object]]
"""Returns a response body, or a value to serialize. It must be picklable."""


async def respond_from_worker(
    context: ApiContext,
    request: Request,
    work: Work,
    *,
    limit: int | None = None,
    remedy: str = RAISE_LIMIT,
) -> Response:
    """Respond with the result of some work. With ``limit``, it can read the JSON body."""
    body = None
    if limit is not None:
        chunks = stream_json(request, limit, remedy=remedy)
        # Read ahead of the turn, so that a wrong type or length is rejected at once.
        body = _prepend([await anext(chunks, b"")], chunks)
    scope = get_caller_scope(request)
    content = await run_in_worker(context.services, scope, partial(_serialize, work), body)
    return Response(content, media_type=JSON)


async def _serialize(work: Work, workspace: Workspace) -> bytes:
    result = await work(workspace)
    return result if isinstance(result, bytes) else orjson.dumps(result)


async def _prepend(first: list[bytes], rest: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    while first:
        yield first.pop(0)
    async for chunk in rest:
        yield chunk
