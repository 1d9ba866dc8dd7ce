"""Pools limit claims across jobs and nodes."""

import asyncio

import pytest

from tests.store.pools.waiters import add_due, one_offs, queue, started
from tests.store.rows import sql
from tests.support.build import (
    HOUR,
    MINUTE,
    NOW,
    SECOND,
    at,
    every,
    fail,
    job,
    node,
    succeed,
    triggered,
)
from tests.support.engine.printer_target import PrinterTarget
from tests.support.store import drive
from tests.support.store.drive import (
    add,
    change,
    claim,
    claim_all,
    claim_one,
    record,
    stored,
    trigger,
)
from tests.support.store.pools import put_pool
from tocsin.domain.executions.model import Reason
from tocsin.domain.jobs.model import Overlap
from tocsin.domain.targets import registry
from tocsin.store.port.documents import DocumentKind


async def test_waiters_start_in_order_on_any_node(store):
    await put_pool(store, concurrency=2)
    await add_due(store, *one_offs("edcba"), job("free", at(NOW)))
    first = {one.job.name: one for one in await claim_all(store)}
    assert set(first) == {"e", "d", "free"}
    assert await started(store, incarnation="inc-b") == []
    assert await queue(store) == (["e", "d"], ["c", "b", "a"])
    usage = (await store.pool_usage("default", now=NOW))["db"]
    assert (usage.running, usage.waiting, usage.waiting_since) == (2, 3, NOW)

    await record(store, succeed(first["d"], NOW))
    third = await claim_one(store, NOW + SECOND, incarnation="inc-b")
    assert third.job.name == "c"
    assert third.execution == await stored(store, third)
    assert await queue(store) == (["e", "c"], ["b", "a"])


async def test_a_claim_does_no_work_for_pools_while_none_has_executions(store, monkeypatch):
    await put_pool(store, concurrency=1)
    await add_due(store, job("free", at(NOW)), job("later", at(NOW + HOUR), pool="db"))
    for name in ("PoolAdmission", "add_to_pool_queues"):
        monkeypatch.delattr(f"tocsin.store.sql.claims.due_work.{name}")
    assert await started(store) == ["free"]


async def test_a_pooled_job_is_not_claimed_ahead(store):
    await put_pool(store, concurrency=1)
    await add(store, job("a", at(NOW + 500), pool="db"))
    result = await claim(store)
    assert (list(result.claims), result.exact_at) == ([], NOW + 500)


async def test_pools_of_the_same_name_in_two_namespaces_are_separate(store):
    for namespace in ("default", "shop"):
        await put_pool(store, concurrency=1, namespace=namespace)
        await add_due(store, *one_offs("ab", namespace=namespace))
    assert await started(store) == ["a", "a"]


async def test_schedules_retries_and_triggers_share_one_queue(store):
    await put_pool(store, concurrency=1)
    flaky, slow = one_offs(["flaky", "slow"])
    manual = job("manual", at(NOW + HOUR), pool="db")
    await add_due(store, flaky, slow, manual, job("later", at(NOW + 2 * SECOND), pool="db"))
    await record(store, fail(await claim_one(store), NOW))  # Due again in a second.
    running = await claim_one(store)
    assert running.job.name == "slow", "a retry holds no slot during its delay"
    await trigger(store, triggered(manual, NOW + 500))
    order, now = [], NOW + 3 * SECOND
    for _ in range(3):
        assert await started(store, now) == []
        await record(store, succeed(running, now), now=now)
        running = await claim_one(store, now)
        order.append(running.job.name)
    assert order == ["manual", "flaky", "later"]


@pytest.mark.parametrize("how", ["cancel", "delete", "crash", "release_claims"])
async def test_no_slot_leaks(store, how):
    await put_pool(store, concurrency=1)
    await add_due(store, *one_offs("ab"))
    held = await claim_one(store, incarnation="inc-b")
    match how:
        case "cancel":
            await store.cancel_executions(reason=Reason.REQUESTED, now=NOW, job_id=held.job.id)
        case "delete":
            await drive.delete(store, held.job)
            assert await started(store) == [], "its call is still running"
            await record(store, fail(held, NOW), incarnation="inc-b")
        case "crash":
            await store.leave("inc-b")
            assert await started(store) == [], "it is not rescued yet"
            await drive.rescue_all(store)
        case "release_claims":
            await store.release_claims("inc-b", [held.execution.id], now=NOW)
    assert await started(store) == ["a" if how == "release_claims" else "b"]


async def test_cancelled_waiters_do_not_block_the_queue(store):
    await put_pool(store, concurrency=0)
    many = job("many", at(NOW + HOUR), pool="db")
    await add(store, many, job("last", at(NOW), pool="db"))
    for number in range(120):
        await trigger(store, triggered(many, NOW - 1, salt=str(number)))
    assert await started(store) == []
    await drive.pause(store, many)
    assert await queue(store) == ([], ["last"])
    await put_pool(store, concurrency=1)
    first = await claim(store)
    assert first.claims or first.exact_at == NOW + 1
    assert [one.job.name for one in first.claims] + await started(store, NOW + 1) == ["last"]


async def test_the_rate_spaces_starts_and_names_the_next_instant(store):
    await put_pool(store, rate="3/second", burst=2)
    await add_due(store, *one_offs("abcdefg"))
    result = await claim(store)
    assert (len(result.claims), result.exact_at) == (2, NOW + 334)
    assert await started(store, NOW + 333, incarnation="inc-b") == []
    assert await started(store, NOW + 334, incarnation="inc-b") == ["c"]
    assert await started(store, NOW + 100) == [], "a delayed request finds no token"
    assert await started(store, NOW + 667) == ["d"]
    assert await started(store, NOW + HOUR) == ["e", "f"], "idle time saves one burst"


async def test_a_clock_that_was_ahead_does_not_stop_the_rate(store):
    await put_pool(store, rate="1/second")
    await add_due(store, *one_offs("ab"))
    assert await started(store, NOW + HOUR) == ["a"]
    await drive.rewind_all(store, NOW)
    assert await started(store, NOW + SECOND) == ["b"]


async def test_edits_of_the_pool_reach_the_backlog(store):
    await put_pool(store, concurrency=0)
    await add_due(store, *one_offs("abcdef"))
    assert await started(store) == []
    await put_pool(store, concurrency=2)
    assert await started(store) == ["a", "b"]
    await put_pool(store, concurrency=1)
    assert await started(store) == []
    await put_pool(store, rate="1/hour")
    assert await started(store) == ["c"]
    await put_pool(store, rate="10/second")
    assert await started(store, NOW + 100) == ["d"]


async def test_a_job_takes_its_executions_along_to_another_pool(store):
    await put_pool(store, concurrency=0)
    await put_pool(store, "api", concurrency=0)
    of = job("a", at(NOW))
    await add(store, of)
    await claim_one(store)
    await trigger(store, triggered(of))
    of = await change(store, of, pool="db")
    assert await started(store) == []
    assert await queue(store) == (["a"], ["a"]), "what runs already counts"
    of = await change(store, of, pool="api")
    assert await started(store) == []
    assert (await queue(store), await queue(store, "api")) == ((["a"], []), ([], ["a"]))
    await change(store, of, pool=None)
    assert await started(store) == ["a"]


async def test_a_retry_from_before_the_job_had_a_pool_waits_for_its_time(store):
    await put_pool(store, concurrency=1)
    of = job("a", at(NOW))
    await add(store, of)
    await record(store, fail(await claim_one(store), NOW))
    await change(store, of, pool="db")
    assert await started(store, NOW + 999) == []
    assert await started(store, NOW + SECOND) == ["a"]


@pytest.mark.parametrize(
    ("overlap", "waiting", "runs"),
    [(Overlap.ALLOW, 3, 3), (Overlap.SKIP, 1, 1), (Overlap.QUEUE, 1, 3), (Overlap.REPLACE, 1, 1)],
)
async def test_a_waiter_counts_for_the_overlap_policy(store, overlap, waiting, runs):
    await put_pool(store, concurrency=0)
    await add(store, job("a", every(MINUTE), pool="db", overlap=overlap))
    for now in (NOW, NOW + MINUTE, NOW + 2 * MINUTE):
        assert await started(store, now) == []
    assert await queue(store) == ([], ["a"] * waiting)
    await put_pool(store, concurrency=1)
    for _ in range(runs):
        await record(store, succeed(await claim_one(store, now), now), now=now)
    assert await started(store, now) == []
    assert await sql(store, "SELECT * FROM pool_entries") == []


async def test_free_call_slots_are_shared_between_pools(store):
    for pool, names in (("db", "abcd"), ("api", "wxyz")):
        await put_pool(store, pool, concurrency=10)
        await add_due(store, *one_offs(names, pool))
    result = await claim(store, exact_limit=4)
    assert {one.job.name for one in result.claims} == set("abwx")
    assert result.exact_at == NOW + 1


async def test_a_waiter_keeps_its_turn_only_if_some_node_can_run_it(store, monkeypatch):
    monkeypatch.setattr(registry, "TARGETS", [*registry.TARGETS, PrinterTarget])
    lobby = frozenset({"printer:lobby"})
    await put_pool(store, concurrency=0)
    printer = job("print", at(NOW - SECOND), pool="db", target=PrinterTarget("lobby"))
    await add_due(store, printer, *one_offs("ab"))
    assert await started(store, capabilities=lobby) == []
    await put_pool(store, concurrency=1)
    await record(store, succeed(await claim_one(store), NOW))
    await store.renew("inc-b", now=NOW, ttl=MINUTE, load={"capabilities": [*lobby]})
    assert await started(store) == []
    assert await started(store, incarnation="inc-b", capabilities=lobby) == ["print"]


async def test_a_busy_job_is_skipped(store):
    await put_pool(store, concurrency=0)
    first, second = one_offs("ab")
    await add_due(store, first, second)
    await claim(store)
    await put_pool(store, concurrency=1)
    assert await started(store, busy_lanes=frozenset({first.spec.lane})) == []
    assert await started(store, busy_jobs=frozenset({first.id})) == ["b"]


async def test_concurrent_claims_never_exceed_the_limit(store):
    await put_pool(store, concurrency=3)
    await add_due(store, *one_offs([f"job-{number}" for number in range(12)]))
    names = [f"inc-{number}" for number in range(4)]
    for name in names:
        await store.register(node(name))
    done = []
    while len(done) < 12:
        results = await asyncio.gather(*(claim(store, incarnation=name) for name in names))
        claims = [one for result in results for one in result.claims]
        assert len(claims) <= 3
        for one in claims:
            await record(store, succeed(one, NOW), incarnation=one.execution.owner)
        done += [one.job.name for one in claims]
    assert len(set(done)) == 12


async def test_a_waiter_names_what_it_waits_for(store):
    await put_pool(store, concurrency=1)
    await add_due(store, *one_offs("abc"))
    held = await claim_one(store)
    (last,) = await drive.executions(store, job_id=job("c").id)
    assert last.waits_for_pool
    wait = await store.pool_wait(last.id, now=NOW)
    assert (wait.pool, wait.reason, wait.position, wait.since) == ("db", "concurrency", 2, NOW)
    assert [one.execution_id for one in wait.holders] == [held.execution.id]
    assert await store.pool_wait(held.execution.id, now=NOW) is None
    for limits, reason in (({"concurrency": 0}, "paused"), ({"rate": "1/hour"}, "node")):
        await put_pool(store, **limits)
        assert (await store.pool_wait(last.id, now=NOW)).reason == reason
    assert await started(store) == ["b"]
    assert (await store.pool_wait(last.id, now=NOW)).reason == "rate"
    await store.delete_document(DocumentKind.POOL, "default", "db")
    assert await started(store, NOW + 2 * HOUR) == []
    assert (await store.pool_wait(last.id, now=NOW)).reason == "missing"


async def test_a_pool_is_used_by_jobs_that_can_still_run(store):
    await put_pool(store, concurrency=1)
    decoy = job("decoy", at(NOW + HOUR), metadata={"pool": "db"})
    await add_due(store, *one_offs(["done", "running"]), job("z", at(NOW + HOUR), pool="db"), decoy)
    await record(store, succeed(await claim_one(store), NOW))
    assert await drive.user_names(store, "default", "pool", "db", limit=5) == ["running", "z"]
    assert await drive.user_names(store, "shop", "pool", "db", limit=5) == []
