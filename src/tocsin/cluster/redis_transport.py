"""The Redis transport for messages between nodes, with a fallback while Redis is down.

Delivery is best effort on both transports; polling finds any change whose message was lost.
"""

import asyncio
from collections.abc import Callable
from typing import Any

import structlog
from redis.asyncio import Redis

from tocsin.cluster.redis_pool import make_pool
from tocsin.cluster.relay import Transport

log = structlog.stdlib.get_logger("tocsin.cluster")

PAUSE = 1.0
"""Seconds between connection attempts."""

TIMEOUT = 1.0
"""The timeout in seconds for publishing a message or connecting."""

PING_EVERY = 5.0
IDLE_TIMEOUT = 15.0
"""Seconds without traffic after which a connection is considered dead."""


class RedisTransport:
    """Broadcasts messages over Redis pub/sub, or over ``fallback`` while Redis is down.

    Redis channels span databases, so ``channel`` is unique per cluster.

    The ``receive`` callback gets every message, including this node's, in the event loop. The
    ``missed`` callback runs when messages may have been lost.
    """

    def __init__(self, url: str, *, channel: str, fallback: Transport) -> None:
        self._client: Redis = Redis.from_pool(
            make_pool(url, connect_timeout=TIMEOUT, read_timeout=None)
        )
        self._channel = channel
        self._fallback = fallback
        self._listening: asyncio.Task[None] | None = None
        self._loss_logged = False
        self.up = False
        """Whether Redis is connected now."""

    async def start(self, receive: Callable[[bytes], None], missed: Callable[[], None]) -> None:
        """Start listening, retrying while Redis is down."""
        self._listening = asyncio.create_task(
            self._listen_forever(receive, missed), name="redis-news"
        )

    async def stop(self) -> None:
        """Close the connections."""
        if self._listening is not None:
            self._listening.cancel()
            await asyncio.gather(self._listening, return_exceptions=True)
        await self._client.aclose()

    async def send(self, message: bytes) -> None:
        """Publish a message on Redis, or else on the fallback transport, whose errors propagate."""
        if self.up:
            try:
                async with asyncio.timeout(TIMEOUT):
                    await self._client.publish(self._channel, message)
            except Exception as error:  # noqa: BLE001  # the fallback is used after any error
                self._on_disconnected(error)
            else:
                return
        await self._fallback.send(message)

    async def _listen_forever(
        self, receive: Callable[[bytes], None], missed: Callable[[], None]
    ) -> None:
        while True:
            try:
                async with self._client.pubsub() as listener:
                    await self._listen(listener, receive, missed)
            except Exception as error:  # noqa: BLE001  # the listener must survive any error
                self._on_disconnected(error)
            await asyncio.sleep(PAUSE)

    async def _listen(
        self, listener: Any, receive: Callable[[bytes], None], missed: Callable[[], None]
    ) -> None:
        loop = asyncio.get_running_loop()
        async with asyncio.timeout(TIMEOUT):
            await listener.subscribe(self._channel)
        received_at = loop.time()
        while True:
            message = await listener.get_message(timeout=PING_EVERY)
            if message is None:
                if loop.time() - received_at > IDLE_TIMEOUT:
                    raise TimeoutError(f"no word for {IDLE_TIMEOUT:g} s")
                await listener.ping()
                continue
            received_at = loop.time()
            if message["type"] == "subscribe":
                self._on_connected()
                missed()
            elif message["type"] == "message":
                receive(message["data"])

    def _on_connected(self) -> None:
        self.up = True
        if self._loss_logged:
            log.info("redis.back", what="events")
        self._loss_logged = False

    def _on_disconnected(self, error: Exception) -> None:
        self.up = False
        if not self._loss_logged:
            log.warning(
                "redis.lost",
                what="events",
                error=" ".join(str(error).split()) or type(error).__name__,
                remedy="events go through the database until Redis is back",
            )
        self._loss_logged = True
