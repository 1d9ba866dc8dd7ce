"""Pools under concurrent transactions."""

import asyncio

import psycopg
import pytest

from tests.support.build import NOW, at, job
from tests.support.store.drive import add, change, claim, claim_one, join
from tests.support.store.pools import put_pool
from tocsin.store.sql.pools.concurrency_and_rate import LOCKED_RETRY, PoolAdmission

pytestmark = pytest.mark.needs("postgres")


@pytest.mark.slow(except_for=["documents"])
@pytest.mark.parametrize(
    "rows", ["documents", "executions WHERE job_name = 'first'", "jobs WHERE name = 'first'"]
)
async def test_a_lock_neither_delays_other_jobs_nor_changes_the_order(store, url, rows):
    await join(store)
    await put_pool(store, concurrency=0)
    await add(store, job("first", at(NOW), pool="db"), job("second", at(NOW + 1), pool="db"))
    now = NOW + 1
    await claim(store, now)
    await put_pool(store, concurrency=1)
    await add(store, job("free", at(now)))
    with psycopg.connect(url) as other:
        other.execute(f"SELECT FROM {rows} FOR UPDATE")
        result = await claim(store, now)
    assert [one.job.name for one in result.claims] == ["free"]
    assert result.exact_at == now + LOCKED_RETRY
    assert (await claim_one(store, now)).job.name == "first"


async def test_a_job_that_moves_during_a_claim_does_not_bypass_its_new_pool(store, monkeypatch):
    await join(store)
    for name in ("db", "api"):
        await put_pool(store, name, concurrency=0)
    moving = job("moving", at(NOW), pool="db")
    await add(store, moving)
    await claim(store)
    await put_pool(store, concurrency=1)
    read_head, loop = PoolAdmission._read_queue_head, asyncio.get_running_loop()

    def read_and_move(*args):
        head = read_head(*args)
        asyncio.run_coroutine_threadsafe(change(store, moving, pool="api"), loop).result()
        return head

    with monkeypatch.context() as patched:
        patched.setattr(PoolAdmission, "_read_queue_head", read_and_move)
        assert not (await claim(store)).claims
    assert not (await claim(store)).claims
    assert (await store.pool_usage("default", now=NOW))["api"].waiting == 1
