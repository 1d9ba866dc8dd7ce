"""Receiving the body of a delivery, which may be much larger than other requests."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from functools import partial
from typing import Final
from weakref import WeakValueDictionary

from fastapi import Request
from starlette.requests import ClientDisconnect

from tocsin.api.http.body import MAX_VALUES, is_quick_to_parse, stream_bytes
from tocsin.api.http.error_responses import RequestRejected
from tocsin.services.common.scope import CallerScope
from tocsin.services.hooks.bodies import LARGE
from tocsin.services.hooks.deliveries import Delivery, DeliveryReader
from tocsin.services.workers.pool import Offload

MAX_BODY: Final = 32 * 1_048_576
"""GitHub sends up to 25 MB."""

LARGE_AT_ONCE: Final = 3
LARGE_PER_NAMESPACE: Final = 2
"""How many large bodies a node holds in memory. The senders of others wait."""

LARGE_TIMEOUT = 30.0
"""The seconds for which a slow sender may keep the others waiting."""


class BodyReceiver:
    """Reads deliveries with bounded memory."""

    def __init__(self, general_limit: int, offload: Offload) -> None:
        self._general_limit = general_limit
        self._offload = offload
        self._places = asyncio.Semaphore(LARGE_AT_ONCE)
        self._namespaces: WeakValueDictionary[str, asyncio.Semaphore] = WeakValueDictionary()
        self._senders: WeakValueDictionary[str | None, asyncio.Lock] = WeakValueDictionary()

    async def receive(
        self, request: Request, reader: DeliveryReader, scope: CallerScope
    ) -> Delivery:
        """Read a request to its end; rejects an incomplete, oversized or invalid body."""
        limit = max(MAX_BODY, self._general_limit)
        chunks = stream_bytes(request, limit, remedy="the delivery was not accepted")
        try:
            if reader.needs_body:
                return await self._read(chunks, reader, scope)
            async for _ in chunks:  # A sender may not read a response that comes before the end.
                pass
        except TimeoutError, ClientDisconnect:
            detail, close = "the body did not arrive in time", {"Connection": "close"}
            raise RequestRejected(408, "too_slow", detail, headers=close) from None
        return await self._parse(bytearray(), reader, scope)

    async def _read(
        self, chunks: AsyncIterator[bytes], reader: DeliveryReader, scope: CallerScope
    ) -> Delivery:
        body = bytearray()
        async with AsyncExitStack() as stack:
            async with asyncio.timeout(None) as upload:
                async for chunk in chunks:
                    if len(body) <= LARGE < len(body) + len(chunk):
                        await stack.enter_async_context(self._places_of(scope.namespace))
                        await stack.enter_async_context(self._places)
                        upload.reschedule(asyncio.get_running_loop().time() + LARGE_TIMEOUT)
                    body += chunk
            return await self._parse(body, reader, scope)

    async def _parse(self, body: bytearray, reader: DeliveryReader, scope: CallerScope) -> Delivery:
        # A job's later deliveries must not pass one that is being parsed.
        async with self._senders.setdefault(scope.actor.id, asyncio.Lock()):
            if is_quick_to_parse(body) and body.count(b"%") <= MAX_VALUES:
                return reader.read(body)
            return await self._offload(scope, partial(reader.read, body))

    def _places_of(self, namespace: str) -> asyncio.Semaphore:
        return self._namespaces.setdefault(namespace, asyncio.Semaphore(LARGE_PER_NAMESPACE))
