"""The commit of a staged batch, and a conflicting write on another node, do not miss each other."""

import asyncio

import psycopg
import pytest

from tests.api.harness import serving
from tests.api.resources.plans import job
from tests.store.postgres.waiting import until_waiting
from tests.support.store.staged_batches import (
    ACCEPTED_AFTERWARDS,
    ALL,
    BATCH,
    CONFLICTING,
    NEW,
    count_parts,
    names,
    prepare,
    stage_each_job,
)
from tocsin.store.postgres import PostgresStore

pytestmark = [pytest.mark.needs("postgres"), pytest.mark.slow]


@pytest.fixture
async def nodes(url, store, deadlocks, monkeypatch):
    stage_each_job(monkeypatch)
    other = PostgresStore(url)
    await other.open()
    async with serving(store) as first, serving(other) as second:
        await prepare(first)
        yield first, second
    await other.close()
    assert deadlocks() == 0


async def overlapping(url, *requests):
    """Start each request when the one before has done its checks, but cannot commit."""
    async with await psycopg.AsyncConnection.connect(url) as holder:
        await holder.execute("LOCK TABLE audit IN SHARE MODE")
        tasks = []
        for request in requests:
            tasks.append(asyncio.create_task(request))
            await until_waiting(url, len(tasks))
    return await asyncio.gather(*tasks)


@pytest.mark.parametrize("case", CONFLICTING)
async def test_a_write_that_is_under_way_refuses_the_batch(url, nodes, case):
    (first, second), (method, path, body, status) = nodes, CONFLICTING[case]
    write, batch = await overlapping(
        url,
        second.client.request(method, path, json=body),
        first.client.post(BATCH, json={"jobs": NEW}),
    )
    assert (write.is_success, batch.status_code) == (True, status)
    assert {"child", "large", "daily"}.isdisjoint(await names(first.store))
    assert await count_parts(first.store) == 0


@pytest.mark.parametrize("case", CONFLICTING)
async def test_a_write_during_the_commit_finds_the_whole_batch(url, nodes, case):
    (first, second), (method, path, body, _) = nodes, CONFLICTING[case]
    batch, write = await overlapping(
        url,
        first.client.post(BATCH, json={"jobs": NEW}),
        second.client.request(method, path, json=body),
    )
    assert (batch.status_code, write.is_success) == (201, case in ACCEPTED_AFTERWARDS)
    assert (await names(first.store), await count_parts(first.store)) == (ALL, 0)


async def test_a_batch_that_is_sent_to_two_nodes_is_created_once(url, nodes):
    options = {"json": {"jobs": NEW}, "headers": {"Idempotency-Key": "once"}}
    responses = await overlapping(url, *(api.client.post(BATCH, **options) for api in nodes))
    assert len({tuple(new["id"] for new in got.json()["items"]) for got in responses}) == 1
    assert (await names(nodes[0].store), await count_parts(nodes[0].store)) == (ALL, 0)


async def test_a_batch_without_parents_is_not_staged(nodes, monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.changes.large_writes.StagedBatch.stage", None)
    await nodes[0].ask("POST", BATCH, json={"jobs": [job("a"), job("b")]}, status=201)
