"""Trigger URLs and their refusals."""

from dataclasses import replace

import pytest

from tests.support.build import (
    NOW,
    job,
)
from tests.support.store.drive import (
    add,
    delete,
)
from tests.support.store.stores import InMemory
from tocsin.domain.hooks.model import Hook
from tocsin.domain.hooks.refusals import FailureCount, Refusal, RefusalReason

A, B = job("a"), job("b")
REFUSAL = Refusal(job_id=A.id, reason=RefusalReason.RATE, detail="", at=NOW)


@pytest.fixture
async def store():
    store = InMemory()
    await add(store, A, B)
    for of in (A, B):
        await store.put_hook(Hook(job_id=of.id, token_hash=of.name, created_at=NOW))
    yield store
    await store.close()


async def test_deleting_a_hook_leaves_those_of_other_jobs(store):
    assert [await store.delete_hook(A.id) for _ in range(2)] == [True, False]
    assert (await store.find_hook("b")).job_id == B.id


async def test_a_refusal_replaces_only_that_of_the_same_job_and_reason(store):
    later = [
        replace(REFUSAL, job_id=B.id, at=NOW + 1),
        replace(REFUSAL, reason=RefusalReason.SIZE, at=NOW + 2),
        replace(REFUSAL, at=NOW + 3),
    ]
    for refusal in (REFUSAL, *later):
        await store.put_refusal(refusal)

    assert await store.list_refusals() == later[::-1]


async def test_deleting_a_refusal_spares_its_successor(store):
    other, successor = replace(REFUSAL, job_id=B.id), replace(REFUSAL, at=NOW + 1)
    for refusal in (REFUSAL, other, successor):
        await store.put_refusal(refusal)

    await store.delete_refusals([REFUSAL, other])

    assert await store.list_refusals() == [successor]


async def test_failed_deliveries_count_only_for_existing_jobs(store):
    await delete(store, B)
    count = FailureCount(count=2, first_at=NOW, last_at=NOW)

    assert await store.add_failed_deliveries(dict.fromkeys("abc", count), now=NOW) == {A.id: count}
