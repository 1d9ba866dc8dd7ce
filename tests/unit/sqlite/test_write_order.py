"""Which claims overtake the writes that wait for SQLite's writer."""

import asyncio
from threading import Event

import pytest

from tests.support.build import claim_request
from tests.support.store.drive import join
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.store.sqlite import SqliteStore, migrate


@pytest.mark.parametrize(
    ("claim", "order"),
    [
        ({"limit": 0}, ["claim", "write"]),
        ({"is_shared": True}, ["claim", "write"]),
        ({"is_shared": True, "yielding": frozenset({"busy"})}, ["write", "claim"]),
        ({}, ["write", "claim"]),
    ],
    ids=["due now", "beside other namespaces", "a backlog", "a large batch"],
)
async def test_short_claims_overtake_queued_writes(tmp_path, claim, order):
    migrate(tmp_path / "tocsin.db")
    store, release, finished = SqliteStore(tmp_path / "tocsin.db"), Event(), []
    await store.open()
    await join(store)

    async def note(name, work):
        await work
        finished.append(name)

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(store._db.write(lambda _: release.wait(), "lease"))
        tasks.create_task(note("write", store._db.write(lambda _: None)))
        tasks.create_task(note("claim", store.claim(claim_request(**claim), plan_fires)))
        await asyncio.sleep(0)
        release.set()
    await store.close()
    assert finished == order
