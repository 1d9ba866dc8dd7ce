"""Events and rate limits through a real Redis Sentinel."""

import asyncio
import socket
import subprocess
from contextlib import AsyncExitStack, closing, contextmanager
from itertools import count
from types import SimpleNamespace

import pytest
from redis.asyncio import Redis
from redis.asyncio.sentinel import MasterNotFoundError

from tests.store.postgres.redis_listeners import Ear, started
from tests.support.processes.process import WAIT_TIMEOUT, die_together, free_port, wait_until
from tests.support.queues.redis import RedisServer, redis_with_tls
from tocsin.api.auth.rate_limit_counters import RateCounters, parse_rate
from tocsin.cluster.redis_pool import make_pool
from tocsin.cluster.sentinel_url import parse_sentinel_url
from tocsin.node.settings import Settings

pytestmark = pytest.mark.needs("redis")


@contextmanager
def sentinel(home, primary, options, *, ready):
    config, log = home / "sentinel.conf", home / "sentinel.log"
    log.touch()
    config.write_text(
        f"bind 127.0.0.1\ndir {home}\nlogfile {log}\nrequirepass s3ntinel\n"
        f"sentinel monitor main 127.0.0.1 {primary.port} 1\n{options}\n"
    )
    with subprocess.Popen([*die_together(), "redis-server", config, "--sentinel"]) as process:
        try:
            wait_until(lambda: ready in log.read_text(), "the sentinel is ready")
            yield
        finally:
            process.kill()


@pytest.mark.exhaustive
@pytest.mark.alone
async def test_nodes_follow_a_failover_although_one_sentinel_hangs(tmp_path, monkeypatch):
    monkeypatch.setattr("tocsin.api.auth.rate_limit_counters.REDIS_PAUSE", 0)
    async with AsyncExitStack() as stack:
        primary, replica = (stack.enter_context(closing(RedisServer().start())) for _ in "ab")
        with primary.client() as first, replica.client() as second:
            first.config_set("repl-diskless-sync-delay", 0)
            second.replicaof("127.0.0.1", primary.port)
            wait_until(lambda: second.info()["master_link_status"] == "up", "replication")
        port = free_port()
        options = f"port {port}\nsentinel down-after-milliseconds main 2000"
        stack.enter_context(sentinel(tmp_path, primary, options, ready="+slave"))
        hanging = stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        hosts = f"127.0.0.1:{hanging},127.0.0.1:{port}"
        url = Settings(redis=f"redis+sentinel://{hosts}/main/2?sentinel_password=s3ntinel").redis
        sender, listener = (Ear(SimpleNamespace(url=url)) for _ in "ab")
        one, two = RateCounters(redis=url), RateCounters(redis=url)
        for close in (sender.news.stop, listener.news.stop, one.close, two.close):
            stack.push_async_callback(close)
        await started(sender, listener)

        async def until_shared(message):
            async with asyncio.timeout(WAIT_TIMEOUT):
                for number in count():
                    await sender.news.send(message)
                    hit = parse_rate("1/day"), f"{message}{number}"
                    await one.hit(*hit)
                    if not (await two.hit(*hit)).allowed and message in listener.heard:
                        return
                    await asyncio.sleep(0.2)

        await until_shared(b"before")
        primary.kill()
        await until_shared(b"after")
        with replica.client() as client:
            assert list(client.info("keyspace")) == ["db2"]


async def test_tls_and_passwords_apply_to_sentinel_and_redis(tmp_path):
    port = free_port()
    options = (
        f"port 0\ntls-port {port}\ntls-replication yes\ntls-auth-clients no\n"
        "tls-cert-file redis.pem\ntls-key-file redis.key\ntls-ca-cert-file authority.pem\n"
        "sentinel auth-pass main geheim"
    )

    async def ping(password):
        query = f"ssl_ca_certs={tmp_path}/authority.pem&sentinel_password={password}"
        url = f"rediss+sentinel://:geheim@127.0.0.1:{port}/main?{query}"
        async with Redis.from_pool(make_pool(url, connect_timeout=30, read_timeout=30)) as client:
            return await client.ping()

    with (
        closing(redis_with_tls(tmp_path).start()) as primary,
        sentinel(tmp_path, primary, options, ready="+monitor"),
    ):
        assert await ping("s3ntinel")
        with pytest.raises(MasterNotFoundError, match=f": 127.0.0.1:{port} - .*Authentication"):
            await ping("wrong")


def test_addresses_have_a_default_port():
    parsed = parse_sentinel_url("redis+sentinel://user:a%2Cb@s1,[::1]:5000,[::2]/main")
    assert parsed.sentinels == (("s1", 26379), ("::1", 5000), ("::2", 26379))


@pytest.mark.parametrize("rest", ["s1", "s1/", "/main", "s1,/main", "s1:70000/main", "s1/main/x"])
def test_an_invalid_url_is_rejected_with_an_example(rest):
    with pytest.raises(ValueError, match="HOST2:26379/SERVICE"):
        Settings(redis=f"redis+sentinel://{rest}")
