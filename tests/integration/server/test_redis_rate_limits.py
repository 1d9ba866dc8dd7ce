"""Two nodes on PostgreSQL with a real Redis, which dies in between."""

import base64
import os
import uuid
from collections.abc import Iterator

import pytest

from tests.support.processes.fixtures import ClusterFactory
from tests.support.processes.process import Receiver, Tocsin, wait_until
from tests.support.queues.redis import RedisServer
from tocsin.api.auth.rate_limit_counters import REDIS_PAUSE
from tocsin.cluster.messages import SubscribeItem, encode_item

pytestmark = [pytest.mark.needs("redis"), pytest.mark.alone]

WANTED = encode_item(SubscribeItem())
"""What a node says that has readers of events, as it stands in a message."""

KEY = base64.b64encode(os.urandom(32)).decode()


@pytest.fixture
def redis() -> Iterator[RedisServer]:
    made = RedisServer(password="geheim")
    yield made.start()
    made.close()


def test_redis_shares_limits_and_events_and_its_failure_stops_no_fire(
    cluster: ClusterFactory, receiver: Receiver, redis: RedisServer
) -> None:
    env = {"TOCSIN_REDIS": redis.url, "TOCSIN_RATE_LIMIT": "6/day", "TOCSIN_SECRET_KEY": KEY}
    them = cluster(env=env)
    one, two = them.add(), them.add()

    # What is done on one node is told by the other, by way of Redis.
    listener = redis.client().pubsub()
    listener.psubscribe("tocsin:news:*")
    with one.client.stream("GET", "/api/v1/events", timeout=60) as events:
        lines = events.iter_lines()
        next(lines)
        # Nothing is told before the other node has heard that somebody listens.
        by_redis = iter(lambda: listener.get_message(timeout=60), None)
        assert any(WANTED in bytes(str(message["data"]), "utf-8") for message in by_redis)
        body = {"name": "told", "schedule": {"every": "1d"}, "target": {"log": "x"}}
        assert two.client.post("/api/v1/jobs", json=body).status_code == 201
        assert any("job.created" in line for line in lines)
    assert any(b"created" in bytes(str(message["data"]), "utf-8") for message in by_redis)
    listener.close()

    # Writes to either node count against one limit.
    every = {
        "name": "tick",
        "schedule": {"every": "1s"},
        "target": {"url": receiver.url("/ok")},
    }

    def new_key() -> dict[str, str]:
        """The headers of a key that has no requests counted, in Redis or in a node."""
        made = one.post("/keys", {"name": uuid.uuid4().hex, "role": "editor"})
        return {"Authorization": f"Bearer {made['key']}"}

    def put(node: Tocsin, name: str, key: dict[str, str]) -> int:
        job = {**every, "name": name}
        return node.client.put(f"/api/v1/jobs/{name}", json=job, headers=key).status_code

    def is_shared() -> bool:
        with redis.client() as counting:
            counting.flushdb()
        key = new_key()
        found = [put(node, f"tick-{n}", key) == 429 for n in range(4) for node in (one, two)]
        return found == [False] * 6 + [True] * 2

    # A node for which Redis took too long counts by itself for a while, and refuses none of these.
    wait_until(is_shared, "the seventh write is refused", poll=REDIS_PAUSE)

    # It dies: fires go on, limits are those of each node.
    key = new_key()
    redis.kill()
    before = receiver.count()
    receiver.wait_for(before + 6)
    statuses = [put(one, f"more-{n}", key) for n in range(7)]
    assert statuses == [201] * 6 + [429]
    wait_until(lambda: any(one.events("redis.lost")), "the log says that it is lost")
    assert "geheim" not in one.whole_log()

    redis.start()
    wait_until(lambda: any(one.events("redis.back")), "the log says that it is back")
    before = receiver.count()
    receiver.wait_for(before + 3)
