"""What a mark does to the runs of its periods."""

import pytest

from tests.support.build import (
    NOW,
    SECOND,
    fail,
    job,
)
from tests.support.store.drive import (
    add,
    claim_all,
    delete,
    executions,
    join,
    record,
)
from tests.support.store.stores import InMemory
from tocsin.domain.errors import NotFound
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marks import Mark, MarkKind

DONE = Mark(kind=MarkKind.DONE, at=NOW + SECOND)
KEYS = [PeriodKey(NOW)]


@pytest.fixture
async def store():
    store = InMemory()
    await join(store)
    yield store
    await store.close()


@pytest.mark.parametrize("now", [NOW, NOW + SECOND])
async def test_a_due_period_that_is_marked_before_its_claim_does_not_run(store, now):
    await add(store, of := job(created_at=NOW - SECOND, updated_at=NOW - SECOND))

    result = await store.mark_periods({of.id: KEYS}, Mark(kind=MarkKind.DONE, at=now))

    assert [(run.fire_time, run.state) for run in result.ended] == [(NOW, State.SKIPPED)]
    assert await claim_all(store, now) == []


async def test_a_mark_ends_the_waiting_retry_of_each_job(store):
    await add(store, a := job(), b := job())
    await record(store, *(fail(claimed, NOW) for claimed in await claim_all(store)))

    await store.mark_periods({a.id: KEYS, b.id: KEYS}, DONE)

    assert [run.reason for run in await executions(store)] == [Reason.SUPERSEDED] * 2


async def test_nothing_is_marked_if_one_of_the_jobs_was_deleted(store):
    await add(store, kept := job(), gone := job())
    await delete(store, gone)

    with pytest.raises(NotFound):
        await store.mark_periods({kept.id: KEYS, gone.id: KEYS}, DONE)
    assert store.rows["period_marks"] == 0
