"""Executions that wait for a pool expire, or are purged or replaced."""

import pytest

from tests.conformance.pools.waiters import add_due, one_offs, queue, started
from tests.support import drive
from tests.support.build import (
    HOUR,
    MINUTE,
    NOW,
    SECOND,
    at,
    every,
    failed_attempt,
    job,
    succeed,
    triggered,
)
from tests.support.drive import add, claim, claim_all, claim_one, record, trigger
from tests.support.pools import put_pool
from tocsin.domain.executions.after_attempt import settle_attempt
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.model import Overlap
from tocsin.store.port.documents import DocumentKind
from tocsin.store.port.pools import PoolUsage
from tocsin.store.sql.pools import concurrency_and_rate, expiry_and_purge


@pytest.fixture(autouse=True)
async def _nodes(store):
    await drive.join(store, "inc-a", "inc-b")


async def set_paused(store, paused=True, now=NOW):
    await store.set_pool_paused("default", "db", paused=paused, now=now)


async def usage(store, now=NOW):
    return (await store.pool_usage("default", now=now)).get("db", PoolUsage())


async def first_wait(store, now=NOW):
    _, waiting = await store.pool_entries("default", "db", limit=1)
    return await store.pool_wait(waiting[0].execution_id, now=now)


async def respond(store, running, status, retry_after, now=NOW):
    attempt = failed_attempt(http_status=status)
    result = settle_attempt(
        running.execution,
        attempt,
        running.job.spec,
        now=now,
        request_written=True,
        retry_after=retry_after,
    )
    await record(store, result, now=now)


def ended(executions):
    assert all(one.state is State.CANCELLED for one in executions)
    return sorted((one.job_name, one.reason) for one in executions)


async def test_a_pause_outlasts_edits_but_not_the_pool(store):
    await set_paused(store)
    await put_pool(store, concurrency=1)
    await put_pool(store, concurrency=1, namespace="shop")
    assert not (await usage(store)).paused, "it did not exist"
    await set_paused(store)
    await add_due(store, *one_offs("ab"), *one_offs("x", namespace="shop"))
    assert await started(store) == ["x"]
    await put_pool(store, concurrency=5)
    assert await started(store, incarnation="inc-b") == []
    assert ((await usage(store)).paused, (await first_wait(store)).reason) == (True, "paused")
    await set_paused(store, False)
    assert await started(store) == ["a", "b"]

    await set_paused(store)
    await store.delete_document(DocumentKind.POOL, "default", "db")
    await put_pool(store, concurrency=1)
    assert not (await usage(store)).paused


async def test_a_429_holds_back_the_pool_for_its_longest_retry_after(store):
    await put_pool(store, concurrency=2)
    await add_due(store, *one_offs("abcd", retry=RetryPolicy(max_attempts=1)))
    first, second = await claim_all(store)
    await respond(store, first, 429, MINUTE)
    await respond(store, second, 429, SECOND)
    result = await claim(store, NOW + 2 * SECOND, incarnation="inc-b")
    assert (list(result.claims), result.exact_at) == ([], NOW + MINUTE)
    wait = await first_wait(store)
    assert (wait.reason, wait.held_until) == ("retry_after", NOW + MINUTE)
    assert (await usage(store)).held_until == NOW + MINUTE
    assert await started(store, NOW + MINUTE - 1) == []
    assert await started(store, NOW + MINUTE) == ["c", "d"]
    assert (await usage(store, NOW + MINUTE)).held_until is None


async def test_only_a_429_with_retry_after_holds_and_the_hold_can_be_ended(store):
    await put_pool(store, concurrency=1)
    await add_due(store, *one_offs("abcde"))
    await respond(store, await claim_one(store), 503, MINUTE)
    await respond(store, await claim_one(store), 429, None)
    await respond(store, await claim_one(store), 429, 100 * HOUR)
    assert (await usage(store)).held_until == NOW + HOUR
    await set_paused(store, False)
    await respond(store, await claim_one(store), 429, MINUTE)
    await drive.rewind_all(store, NOW - 1)
    assert (await usage(store)).held_until is None, "the clock was ahead"


async def test_a_purge_cancels_only_the_backlog(store):
    await put_pool(store, concurrency=1)
    await put_pool(store, "api", concurrency=0)
    serial = job("serial", every(SECOND), pool="db", overlap=Overlap.QUEUE)
    await add_due(store, *one_offs("ab"), *one_offs("x", "api"))
    await add(store, serial, job("late", at(NOW + 2 * SECOND), pool="db"))
    for seconds in range(3):
        await claim_all(store, NOW + seconds * SECOND)
    times = {"since": NOW + SECOND, "now": NOW + 2 * SECOND}
    purged = await store.purge_pool("default", "db", **times)
    assert ended(purged) == [("b", Reason.PURGED)] + [("serial", Reason.PURGED)] * 3
    assert [await drive.stored(store, one) for one in purged] == list(purged)
    assert not await store.purge_pool("default", "db", **times)
    assert (await queue(store), await queue(store, "api")) == ((["a"], ["late"]), ([], ["x"]))
    assert (await store.stats(since=0, now=NOW)).totals.cancelled == 4


async def test_a_waiter_expires_after_its_own_wait_even_in_a_paused_pool(store):
    await put_pool(store, concurrency=1, expire_after="1m")
    await add(store, job("overdue", at(NOW - HOUR), pool="db"), after=NOW - 2 * HOUR)
    await add(store, job("next", at(NOW + SECOND), pool="db"))
    await set_paused(store)
    for now in (NOW, NOW + SECOND, NOW + MINUTE - 1):
        assert not (await claim(store, now)).closed
    assert ended((await claim(store, NOW + MINUTE)).closed) == [("overdue", Reason.EXPIRED)]
    await set_paused(store, False)
    assert await started(store, NOW + MINUTE) == ["next"]
    assert not (await claim(store, NOW + HOUR)).closed, "a running execution does not expire"


async def test_no_expired_waiter_starts_while_others_are_cancelled(store, monkeypatch):
    monkeypatch.setattr(concurrency_and_rate, "CHUNK", 2)
    monkeypatch.setattr(expiry_and_purge, "_EXPIRED", expiry_and_purge._EXPIRED.limit(2))
    await put_pool(store, concurrency=0)
    await add_due(store, *one_offs("abcde"))
    await claim(store)
    await put_pool(store, concurrency=9, expire_after="1m")
    results = [await claim(store, NOW + MINUTE) for _ in range(3)]
    assert [one for result in results for one in result.claims] == []
    assert sum(len(result.closed) for result in results) == 5


@pytest.mark.parametrize("by", ["schedule", "trigger"])
async def test_a_replacement_inherits_the_place_but_not_the_expiry(store, by):
    await put_pool(store, concurrency=0, expire_after="90s")
    schedule = every(MINUTE if by == "schedule" else HOUR)
    sync = job("sync", schedule, pool="db", overlap=Overlap.REPLACE)
    await add(store, sync, job("other", at(NOW + 50 * SECOND), pool="db"))
    for seconds in (0, 50):
        await claim(store, NOW + seconds * SECOND)
    for now in (NOW + MINUTE, NOW + 2 * MINUTE):
        if by == "trigger":
            added, _ = await trigger(store, triggered(sync, now), now=now)
            assert added == await drive.stored(store, added)
        await claim(store, now)
        assert await queue(store) == ([], ["sync", "other"])
    assert (await usage(store)).waiting_since == NOW
    await put_pool(store, concurrency=1, expire_after="90s")
    assert (await claim_one(store, now)).execution.fire_time == now


async def test_the_replacement_of_a_running_execution_waits_its_turn(store):
    await put_pool(store, concurrency=1)
    sync = job("sync", every(MINUTE), pool="db", overlap=Overlap.REPLACE)
    await add(store, sync, job("other", at(NOW + SECOND), pool="db"))
    assert await started(store) == ["sync"]
    other = await claim_one(store, NOW + MINUTE)
    assert other.job.name == "other"
    await record(store, succeed(other, NOW + MINUTE), now=NOW + MINUTE)
    assert await started(store, NOW + MINUTE) == ["sync"]
