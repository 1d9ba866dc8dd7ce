"""The repetition of a batch with its ``Idempotency-Key``."""

from tests.api.harness import JOB, JOBS, serving
from tests.support.store.stores import InMemory


async def test_a_repeated_batch_does_not_read_each_job_separately():
    calls = []

    async def count(method):
        calls.append(method)

    store = InMemory(before=count)
    async with serving(store, headers={"Idempotency-Key": "a"}) as api:
        first = await api.client.post(f"{JOBS}:batch", json={"jobs": [JOB] * 250})
        calls.clear()
        second = await api.client.post(f"{JOBS}:batch", json={"jobs": [JOB] * 250})
    await store.close()
    assert second.json()["items"] == first.json()["items"]
    assert len(calls) < 20
