"""Adding, listing and cancelling the backfills of several jobs."""

import pytest

from tests.support.build import (
    HOUR,
    MINUTE,
    NOW,
    job,
    triggered,
)
from tests.support.store.drive import (
    add,
    stored,
    trigger,
)
from tests.support.store.stores import InMemory
from tocsin.domain.backfills.model import Backfill
from tocsin.services.common.ids import Uuid7

A, B = job("a"), job("b")


@pytest.fixture
async def store():
    store = InMemory()
    await add(store, A, B)
    yield store
    await store.close()


def backfill(of, now=NOW):
    return Backfill(
        id=Uuid7(lambda: now)(),
        job_id=of.id,
        namespace=of.namespace,
        job_version=1,
        first=NOW - HOUR,
        last=NOW - MINUTE,
        timezone="UTC",
        created_at=now,
        created_by="ann",
        progress_at=now,
        patience=HOUR,
        check_at=now,
    )


@pytest.mark.parametrize("busy", [A, B], ids=["own job", "downstream"])
async def test_a_running_backfill_of_any_of_its_jobs_prevents_a_new_one(store, busy):
    running = await store.add_backfill(backfill(busy))

    assert await store.add_backfill(backfill(A), downstream=[backfill(B)]) == running
    assert await store.list_open_backfills() == [running]


async def test_a_cancellation_spares_other_jobs_and_manual_runs(store):
    await store.add_backfill(backfill(A))
    other = await store.add_backfill(backfill(B))
    await trigger(store, manual := triggered(A))

    await store.cancel_backfills(A.id, now=NOW)

    assert await store.list_due_backfills(NOW) == [other.id]
    assert (await stored(store, manual)).live


async def test_a_job_lists_its_newest_backfills_until_their_end_has_expired(store):
    for offset, of in enumerate([A, A, A, B]):
        await store.add_backfill(backfill(of, NOW + offset))
        await store.cancel_backfills(of.id, now=NOW + offset)

    async def listed(of):
        return [found.created_at - NOW for found in await store.list_backfills(of.id, 2)]

    assert (await listed(A), await listed(B)) == ([2, 1], [3])
    await store.delete_history(before=NOW + 2, limit=9)
    assert await listed(A) == [2]
