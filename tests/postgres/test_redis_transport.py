"""News between nodes by way of a real Redis, and by another while it is away."""

import asyncio
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.support.process import WAIT_TIMEOUT
from tests.support.redis import RedisServer, redis_with_tls
from tocsin.cluster.redis_transport import RedisTransport

pytestmark = pytest.mark.needs("redis")

OLD = "tocsin:news:/tocsin"
"""What older nodes call their channel, in all clusters whose databases have the same name."""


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
        self.news = RedisTransport(
            server.url, channel=channel, old_channel=OLD, fallback=self.other_way
        )
        self.news.receive = self._receive
        self.news.missed = self._miss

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


@pytest.fixture(autouse=True)
def _no_redis_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    """A slow machine must not look like a Redis that is down."""
    monkeypatch.setattr("tocsin.cluster.redis_transport.TIMEOUT", WAIT_TIMEOUT)


async def started(*ears: Ear) -> None:
    for ear in ears:
        await ear.news.start()
    for ear in ears:
        await ear.until(lambda ear=ear: ear.news.up)  # type: ignore[misc]


async def test_news_reaches_every_node_of_the_channel() -> None:
    server = RedisServer(password="geheim").start()
    one, two, stranger = Ear(server), Ear(server), Ear(server, "tocsin:news:b")
    await started(one, two, stranger)
    await one.news.send(b"hello")
    await two.until(lambda: bool(two.heard))
    await one.until(lambda: bool(one.heard))
    await stranger.news.send(b"own")
    await stranger.until(lambda: bool(stranger.heard))
    assert (one.heard, two.heard, stranger.heard) == ([b"hello"], [b"hello"], [b"own"])
    assert one.other_way.sent == []
    for ear in (one, two, stranger):
        await ear.news.stop()
    server.close()


async def test_older_nodes_hear_and_are_heard_once() -> None:
    server = RedisServer().start()
    one, two = Ear(server), Ear(server)
    await started(one, two)
    with server.client() as older, older.pubsub(ignore_subscribe_messages=True) as ear:
        await one.news.send(b"for nobody older")
        await two.until(lambda: bool(two.heard))
        ear.subscribe(OLD)
        assert ear.get_message(timeout=60) is None, "the answer to the subscription"
        await one.news.send(b"for all")
        message = ear.get_message(timeout=60)
        assert message is not None
        assert message["data"] == b"for all"
        older.publish(OLD, b"from an older one")
        for each in (one, two):
            await each.until(lambda each=each: b"from an older one" in each.heard)  # type: ignore[misc]
            assert each.heard == [b"for nobody older", b"for all", b"from an older one"]
    for each in (one, two):
        await each.news.stop()
    server.close()


async def test_without_redis_news_takes_the_other_way(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tocsin.cluster.redis_transport.PAUSE", 0.05)
    server = RedisServer().start()
    ear = Ear(server)
    await started(ear)
    missed = ear.missed
    server.kill()
    await ear.news.send(b"one")
    assert ear.other_way.sent == [b"one"]
    assert not ear.news.up
    server.start()
    await ear.until(lambda: ear.news.up)
    assert ear.missed > missed, "what was sent meanwhile may be lost"
    await ear.news.send(b"two")
    await ear.until(lambda: bool(ear.heard))
    assert ear.heard == [b"two"]
    assert ear.other_way.sent == [b"one"]
    await ear.news.stop()
    server.close()


async def test_a_redis_that_was_never_there_stops_nothing() -> None:
    server = RedisServer()
    ear = Ear(server)
    await ear.news.start()
    await ear.news.send(b"one")
    assert ear.other_way.sent == [b"one"]
    await ear.news.stop()
    server.close()


async def test_news_travels_by_tls(tmp_path: Path) -> None:
    server = redis_with_tls(tmp_path).start()
    one, two = Ear(server), Ear(server)
    await started(one, two)
    await one.news.send(b"hello")
    await two.until(lambda: bool(two.heard))
    assert two.heard == [b"hello"]
    for ear in (one, two):
        await ear.news.stop()
    server.close()
