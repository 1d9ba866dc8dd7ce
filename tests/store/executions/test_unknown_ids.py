"""A text that is no id matches nothing, although PostgreSQL would reject it as a UUID."""

from tests.support.build import NOW, job, triggered
from tests.support.store.drive import add, executions, stored, trigger
from tocsin.domain.executions.model import Reason


async def test_nothing_is_found_or_cancelled(store):
    await add(store, pay := job("pay"))
    await trigger(store, run := triggered(pay, NOW))
    assert await store.get_execution("pay") is None
    assert await store.pool_wait("pay", now=NOW) is None
    assert await executions(store, job_id="pay") == []
    assert list(await store.get_backfills(["pay"])) == []
    for selection in ({"execution_id": "pay"}, {"job_id": "pay"}, {}):
        assert not await store.cancel_executions(reason=Reason.REQUESTED, now=NOW, **selection)
    assert (await stored(store, run)).live
