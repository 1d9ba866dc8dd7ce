"""Executions that wait for a pool expire, or are purged or replaced."""

import pytest

from tests.store.pools.waiters import (
    add_due,
    one_offs,
    queue,
    set_paused,
    started,
    usage,
)
from tests.support.build import (
    HOUR,
    MINUTE,
    NOW,
    SECOND,
    at,
    every,
    job,
    succeed,
    triggered,
)
from tests.support.store import drive
from tests.support.store.drive import add, claim, claim_all, claim_one, record, trigger
from tests.support.store.pools import put_pool
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.jobs.model import Overlap
from tocsin.store.sql.pools import concurrency_and_rate, expiry_and_purge


def ended(executions):
    assert all(one.state is State.CANCELLED for one in executions)
    return sorted((one.job_name, one.reason) for one in executions)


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
