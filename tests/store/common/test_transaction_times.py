"""The store reports the duration of each transaction."""

import time

import pytest

from tests.support import build
from tocsin.domain.errors import NotFound


@pytest.fixture
def times(store):
    found = {"read": [], "write": []}
    store.time_transactions(on_read=found["read"].append, on_write=found["write"].append)
    return found


async def test_reads_and_writes_are_reported_separately(store, times):
    await store.get_jobs([build.job().id])
    assert (len(times["read"]), len(times["write"])) == (1, 0)
    await store.set_metadata("name", "value", if_value=None)
    assert (len(times["read"]), len(times["write"])) == (1, 1)


@pytest.mark.parametrize("kind", ["read", "write"])
async def test_a_failed_transaction_is_reported_with_its_duration(store, times, kind):
    def fail(_):
        time.sleep(0.01)
        raise NotFound("nothing")

    with pytest.raises(NotFound):
        await getattr(store._db, kind)(fail)
    [seconds] = times[kind]
    assert seconds >= 0.01
