"""A pool's slots, rate, pause and queue are its own."""

import pytest

from tests.store.pools.waiters import (
    add_due,
    first_wait,
    one_offs,
    queue,
    set_paused,
    started,
    usage,
)
from tests.support.build import (
    NOW,
)
from tests.support.store.drive import (
    claim_all,
    join,
)
from tests.support.store.pools import put_pool
from tests.support.store.stores import InMemory
from tocsin.domain.executions.model import Reason
from tocsin.store.port.documents import DocumentKind
from tocsin.store.port.pools import PoolUsage


@pytest.fixture
async def store():
    store = InMemory()
    await join(store)
    yield store
    await store.close()


@pytest.mark.parametrize(("namespace", "name"), [("ops", "db"), ("default", "web")])
@pytest.mark.parametrize("limit", [{"concurrency": 1}, {"rate": "1/hour", "burst": 1}])
async def test_a_full_and_paused_pool_does_not_hold_back_another(store, namespace, name, limit):
    await put_pool(store, **limit)
    await put_pool(store, name, namespace, **limit)
    await add_due(store, *one_offs("wxyz", name, namespace=namespace))
    await claim_all(store)
    await set_paused(store, False)
    await store.set_pool_paused(namespace, name, paused=True, now=NOW)
    await add_due(store, *one_offs("ab"))

    assert await started(store) == ["a"]
    assert await usage(store) == PoolUsage(running=1, waiting=1, waiting_since=NOW)
    assert (await first_wait(store)).position == 1
    assert [
        run.job_name for run in await store.purge_pool("default", "db", since=NOW, now=NOW)
    ] == ["b"]


async def test_a_cancelled_run_no_longer_counts_in_the_queue(store):
    await put_pool(store, concurrency=0)
    await add_due(store, *(waiting := one_offs("abc")))
    await claim_all(store)

    await store.cancel_executions(reason=Reason.REQUESTED, now=NOW, job_id=waiting[0].id)

    assert await queue(store) == ([], ["b", "c"])
    assert ((await usage(store)).waiting, (await first_wait(store)).position) == (2, 1)


async def test_adding_a_paused_pool_does_not_pause_one_that_has_its_name(store):
    await put_pool(store)

    assert not await store.add_paused_pool(
        await store.get_document("default", DocumentKind.POOL, "db")
    )
    assert not (await usage(store)).paused
