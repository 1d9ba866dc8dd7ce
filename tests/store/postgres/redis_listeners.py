"""Nodes that listen for messages through Redis."""

import asyncio
from collections.abc import Callable

from tests.support.processes.process import WAIT_TIMEOUT
from tests.support.queues.redis import RedisServer
from tocsin.cluster.redis_transport import RedisTransport


class OtherWay:
    """Remembers what was sent by it."""

    def __init__(self) -> None:
        self.sent: list[bytes] = []

    async def send(self, message: bytes) -> None:
        self.sent.append(message)


class Ear:
    """A node that listens."""

    def __init__(self, server: RedisServer, channel: str = "tocsin:news:a") -> None:
        self.other_way = OtherWay()
        self.heard: list[bytes] = []
        self.missed = 0
        self._changed = asyncio.Event()
        self.news = RedisTransport(server.url, channel=channel, fallback=self.other_way)

    async def start(self) -> None:
        await self.news.start(self._receive, self._miss)

    def _receive(self, message: bytes) -> None:
        self.heard.append(message)
        self._changed.set()

    def _miss(self) -> None:
        self.missed += 1
        self._changed.set()

    async def until(self, condition: Callable[[], bool]) -> None:
        async with asyncio.timeout(WAIT_TIMEOUT):
            while not condition():
                self._changed.clear()
                await self._changed.wait()


async def started(*ears: Ear) -> None:
    for ear in ears:
        await ear.start()
    for ear in ears:
        await ear.until(lambda ear=ear: ear.news.up)  # type: ignore[misc]
