"""News between nodes by way of a real Redis, and by another while it is away."""

from pathlib import Path

import pytest

from tests.store.postgres.redis_listeners import Ear, started
from tests.support.processes.process import WAIT_TIMEOUT
from tests.support.queues.redis import RedisServer, redis_with_tls

pytestmark = pytest.mark.needs("redis")


@pytest.fixture(autouse=True)
def _no_redis_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    """A slow machine must not look like a Redis that is down."""
    monkeypatch.setattr("tocsin.cluster.redis_transport.TIMEOUT", WAIT_TIMEOUT)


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
    await ear.start()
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
