"""Responses that a worker builds, from parsing the body to serializing the result."""

from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from functools import partial
from typing import Any, TypeAlias

import orjson
from starlette.requests import Request
from starlette.responses import Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.context import ApiContext
from tocsin.api.http.body import RAISE_LIMIT, SMALL_BODY, is_quick_to_parse, parse_json, stream_json
from tocsin.api.http.interpreter_tuning import tune_for_batch
from tocsin.api.http.responses import json_response
from tocsin.domain.errors import InvalidInput
from tocsin.services.workers.workspace import Workspace, run_in_turn, run_in_worker

MAX_BATCH_ITEM = 3 * 1_048_576
"""Bounds the validation of one job. The limits of a valid job's fields add up to less."""

Work: TypeAlias = Callable[[Workspace], Coroutine[Any, Any, object]]
"""Returns a response, or a value to serialize. It must be picklable."""


async def respond_from_worker(
    context: ApiContext,
    request: Request,
    work: Work,
    *,
    limit: int | None = None,
    remedy: str = RAISE_LIMIT,
) -> Response:
    """Respond with the result of some work. With ``limit``, it can read the JSON body."""
    services, scope, respond = context.services, get_caller_scope(request), partial(_respond, work)
    if limit is None:
        return await run_in_worker(services, scope, respond, [])
    async with services.workers.receive(scope, stream_json(request, limit, remedy=remedy)) as body:
        return await run_in_worker(services, scope, respond, body)


@asynccontextmanager
async def read_batch(context: ApiContext, request: Request) -> AsyncIterator[Any]:
    """Parse the body of a batch of jobs, which the node then validates and saves.

    A worker parses a large one, and the caller keeps the turn until the block ends. The block is
    subject to ``tune_for_batch``.
    """
    chunks = stream_json(request, context.body_limits.batch)
    services, scope = context.services, get_caller_scope(request)
    async with services.workers.receive(scope, chunks) as body:
        if sum(map(len, body)) <= SMALL_BODY and is_quick_to_parse(raw := b"".join(body)):
            with tune_for_batch():
                yield parse_json(raw)
            return
        async with services.workers.turn(scope) as turn:
            with tune_for_batch():
                data = await run_in_turn(turn, services, scope, _parse_batch, body)
                turn.hand_over()
                try:
                    yield data
                finally:
                    data["jobs"].clear()  # Before garbage collection resumes.


async def _parse_batch(workspace: Workspace) -> Any:
    data = parse_json(workspace.read_body())
    for index, item in enumerate(workspace.services.jobs.read_batch_items(data)):
        try:
            size = len(orjson.dumps(item))
        except orjson.JSONEncodeError:
            raise InvalidInput.of(f"jobs.{index}", "is nested too deeply", "too_deep") from None
        if size > MAX_BATCH_ITEM:
            message = f"has {size:,} bytes as JSON; a job can have {MAX_BATCH_ITEM:,}"
            raise InvalidInput.of(f"jobs.{index}", message, "too_long")
    return data


async def _respond(work: Work, workspace: Workspace) -> Response:
    result = await work(workspace)
    return result if isinstance(result, Response) else json_response(result)
