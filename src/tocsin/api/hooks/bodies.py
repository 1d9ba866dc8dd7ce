"""Receiving the body of a delivery, which may be much larger than other requests."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from typing import Final

from fastapi import Request
from starlette.requests import ClientDisconnect

from tocsin.api.http.body import stream_bytes
from tocsin.api.http.error_responses import RequestRejected
from tocsin.services.hooks.bodies import LARGE
from tocsin.services.hooks.deliveries import Delivery, DeliveryReader

MAX_BODY: Final = 32 * 1_048_576
"""GitHub sends up to 25 MB."""

LARGE_AT_ONCE: Final = 2
"""How many large bodies a node holds in memory. The senders of others wait."""

LARGE_TIMEOUT = 30.0
"""The seconds for which a slow sender may keep the others waiting."""


class BodyReceiver:
    """Reads deliveries with bounded memory."""

    def __init__(self, general_limit: int) -> None:
        self._general_limit = general_limit
        self._large = asyncio.Semaphore(LARGE_AT_ONCE)

    async def receive(self, request: Request, reader: DeliveryReader) -> Delivery:
        """Read a request to its end; rejects an incomplete, oversized or invalid body."""
        limit = max(MAX_BODY, self._general_limit)
        chunks = stream_bytes(request, limit, remedy="the delivery was not accepted")
        try:
            if reader.needs_body:
                return await self._read(chunks, reader)
            async for _ in chunks:  # A sender may not read a response that comes before the end.
                pass
        except (TimeoutError, ClientDisconnect):
            detail, close = "the body did not arrive in time", {"Connection": "close"}
            raise RequestRejected(408, "too_slow", detail, headers=close) from None
        return reader.read(b"")

    async def _read(self, chunks: AsyncIterator[bytes], reader: DeliveryReader) -> Delivery:
        received = bytearray()
        async with AsyncExitStack() as held:
            async for chunk in chunks:
                if len(received) <= LARGE < len(received) + len(chunk):
                    await held.enter_async_context(self._large)
                    await held.enter_async_context(asyncio.timeout(LARGE_TIMEOUT))
                received += chunk
            body = bytes(received)
            received.clear()
            if len(body) <= LARGE:
                return reader.read(body)
            return await asyncio.to_thread(reader.read, body)
