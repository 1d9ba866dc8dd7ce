"""The route ``/api/v1/events``, which streams job and execution changes as server-sent events."""

import asyncio
from collections.abc import AsyncGenerator, Collection, Sequence
from contextlib import suppress

from fastapi import FastAPI, Request, Response
from starlette.types import Receive, Send
from starlette.types import Scope as AsgiScope

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.events.log import TYPES, EventSubscription, VisibilityCheck, parse_event_types
from tocsin.api.http.error_responses import RequestRejected
from tocsin.api.http.openapi import LAST_EVENT_ID, request_docs, response_docs
from tocsin.api.http.parameters import EventParameters
from tocsin.api.http.routing import reauthorize
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import InvalidInput
from tocsin.services.common.scope import CallerScope

REAUTH_INTERVAL = 2.0
"""Seconds between authorization checks of an open stream."""

SEND_TIMEOUT = 30.0
"""Seconds that a reader may leave a write waiting before it is dropped."""


class EventStream(Response):
    """A streaming response that ends if the client disconnects or reads too slowly."""

    media_type = "text/event-stream"

    def __init__(self, events: AsyncGenerator[bytes], request: Request) -> None:
        super().__init__(headers={"Cache-Control": "no-store", "X-Accel-Buffering": "no"})
        del self.headers["content-length"]
        self._events = events
        self._request = request

    async def __call__(self, scope: AsgiScope, receive: Receive, send: Send) -> None:  # noqa: ARG002
        """Send events until the stream ends, or the client disconnects or loses access."""
        await send(
            {
                "type": "http.response.start",
                "status": self.status_code,
                "headers": self.raw_headers,
            }
        )
        pump = asyncio.create_task(self._send_events(send))
        forbidden = asyncio.create_task(_wait_until_forbidden(self._request))
        tasks = [pump, forbidden, asyncio.create_task(_wait_for_disconnect(receive))]
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        if done == {forbidden}:
            with suppress(TimeoutError):
                await _end_stream(send)

    async def _send_events(self, send: Send) -> None:
        try:
            async for chunk in self._events:
                async with asyncio.timeout(SEND_TIMEOUT):
                    await send({"type": "http.response.body", "body": chunk, "more_body": True})
            await _end_stream(send)
        except TimeoutError:
            return
        finally:
            await self._events.aclose()


async def _end_stream(send: Send) -> None:
    async with asyncio.timeout(SEND_TIMEOUT):
        await send({"type": "http.response.body", "body": b"", "more_body": False})


async def _wait_until_forbidden(request: Request) -> None:
    while await reauthorize(request, Action.READ) is None:  # noqa: ASYNC110  # any node may revoke
        await asyncio.sleep(REAUTH_INTERVAL)


async def _wait_for_disconnect(receive: Receive) -> None:
    while (await receive())["type"] != "http.disconnect":
        pass


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the route that streams job and execution changes as server-sent events."""

    def visibility_check(scope: CallerScope) -> VisibilityCheck | None:
        if scope.sees_all_jobs:
            return None

        async def visible_job_ids(ids: Sequence[str]) -> Collection[str]:
            return await context.services.jobs.with_scope(scope).find_by_ids(ids)

        return visible_job_ids

    @app.get(
        "/api/v1/events",
        status_code=200,
        summary="Stream job and execution events (server-sent events)",
        description="Resumes after `Last-Event-ID`. If that event is unknown, the "
        "first event is `reset`: reload your data and continue.\n\n"
        f"Types: {', '.join(f'`{event_type}`' for event_type in TYPES)}, `reset`.",
        response_class=EventStream,
        responses=response_docs(200, None, "An endless event stream"),
        openapi_extra=request_docs(headers=[LAST_EVENT_ID]),
    )
    @requires(Action.READ)
    async def stream_events(request: Request, parameters: EventParameters) -> Response:
        scope = get_caller_scope(request)
        reader = scope.actor.id
        limit = context.events.rejection_reason(reader)
        if limit is not None:
            raise RequestRejected(
                503,
                "too_many_readers",
                f"too many event streams are open, {limit}; try again later",
                headers={"Retry-After": "10"},
            )
        last_id = request.headers.get("last-event-id") or parameters.last_event_id
        subscription = EventSubscription(
            types=_parse_types(parameters.types),
            job=parameters.job,
            namespace=scope.namespace,
            visible=visibility_check(scope),
            reader=reader,
            max_rate=parameters.max_rate,
        )
        return EventStream(context.events.read(last_id, subscription), request)


def _parse_types(text: str | None) -> frozenset[str] | None:
    if text is None:
        return None
    try:
        return parse_event_types([word.strip() for word in text.split(",")])
    except ValueError as error:
        raise InvalidInput.of(
            "types",
            f"{str(error)!r} is not one of job, execution, {', '.join(TYPES)}",
            "not_one_of",
        ) from None
