"""What a claim does with work that it cannot start."""

import pytest

from tests.store.rows import sql
from tests.support.build import NOW, at, fail, job, succeed, triggered
from tests.support.store.drive import claim, claim_all, claim_one, ids, record, trigger
from tests.unit.store.scenarios import ON_DEMAND, finish, hourly, runs_of, start
from tocsin.domain.executions.model import State
from tocsin.domain.jobs.model import Overlap
from tocsin.store.port import ClaimScope

SCOPE = ClaimScope(skipped_namespaces=frozenset(), since=0, ahead_since=0)


async def test_an_unreadable_run_is_postponed_and_holds_up_no_other(store):
    await start(store, of := hourly("a", schedule=ON_DEMAND))
    await trigger(store, bad := triggered(of, NOW - 1))
    await sql(store, "UPDATE executions SET attempts = '{'")
    await trigger(store, good := triggered(of))

    assert ids(await claim_all(store)) == {good.id}
    assert store.table("executions")[bad.id].available_at > NOW


@pytest.mark.parametrize(
    ("damage", "state"),
    [
        ("UPDATE jobs SET spec = '{', version = 2", State.PENDING),
        ("DELETE FROM jobs", State.CANCELLED),
    ],
)
async def test_runs_wait_for_an_unreadable_job_and_end_with_a_lost_one(store, damage, state):
    await start(store, of := job())
    call = await claim_one(store)
    await trigger(store, triggered(of))
    await sql(store, damage)

    await record(store, fail(call, NOW))

    assert await claim_all(store) == []
    assert [run.state for run in runs_of(store, of)] == [state, state]


async def test_a_claim_stops_after_examining_enough_fire_times(store, monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.claims.assignment.MAX_EXAMINED_FIRES", 2)
    await start(store, job(), job(), job())

    claimed = await claim(store)

    assert (len(claimed.claims), claimed.more) == (2, True)


@pytest.mark.parametrize("extra", [0, 100])
async def test_a_queued_run_that_is_left_asks_for_another_claim_without_a_bound(
    store, monkeypatch, extra
):
    monkeypatch.setattr("tocsin.store.sql.claims.candidates.EXTRA_CANDIDATES", extra)
    queues = [hourly(name, overlap=Overlap.QUEUE) for name in "ab"]
    await start(store, *queues)
    await claim_all(store)
    for of in queues:
        await trigger(store, triggered(of))
    await finish(store, a=succeed, b=succeed)

    claimed = await claim(store, exact_limit=1, scope=SCOPE)

    assert (len(claimed.claims), claimed.more, claimed.resume_at) == (1, True, None)


async def test_a_retry_takes_its_turn_from_the_end_of_its_delay(store):
    await start(store, job("retry"), job("fire", at(NOW + 1)))
    await record(store, retry := fail(await claim_one(store, ahead=0), NOW))

    assert (await claim_one(store, retry.available_at, limit=1, scope=SCOPE)).job.name == "fire"
