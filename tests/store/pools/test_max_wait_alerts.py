"""Long waits for a pool open incidents."""

import pytest

from tests.store.pools.waiters import add_due, one_offs
from tests.store.rows import sql
from tests.support.build import (
    HOUR,
    MINUTE,
    NOW,
    SECOND,
    at,
    every,
    succeed,
)
from tests.support.store.drive import claim_all, claim_one, record
from tests.support.store.pools import put_pool
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.jobs.model import Overlap


async def minutes(desk, count):
    """Claim each minute, and return the claims."""
    claims = []
    for _ in range(count):
        claims += await claim_all(desk.store, desk.clock.now())
        await desk.wait(MINUTE)
    return claims


@pytest.mark.slow
@pytest.mark.common_sql(except_for=["postgres-allow"])
@pytest.mark.parametrize("overlap", [Overlap.ALLOW, Overlap.SKIP, Overlap.QUEUE])
async def test_only_a_wait_beyond_max_wait_opens_an_incident(desk, store, overlap):
    await put_pool(store, concurrency=0, max_wait="10m")
    await desk.job("sync", schedule=every(MINUTE), pool="db", overlap=overlap)
    await minutes(desk, 9)
    assert desk.news() == []
    await minutes(desk, 2)
    assert desk.news() == ["ops opened sync"]
    ((subject,),) = (view.subjects for view in await desk.incidents())
    assert (subject.trouble, subject.since) == ("late", NOW)
    assert subject.error == (
        "waiting for the pool db: it is paused, and starts no run until `tocsin pools resume db`"
    )
    await put_pool(store, concurrency=1, max_wait="10m")
    now = desk.clock.now()
    await record(store, succeed(await claim_one(store, now), now), now=now)
    await desk.wait(SECOND)
    if overlap is Overlap.ALLOW:
        assert desk.news() == [], "the next run has waited too long as well"
        while claims := await claim_all(store, now):
            await record(store, succeed(claims[0], now), now=now)
        await desk.wait(SECOND)
    assert desk.news() == ["ops closed"]


async def test_waiters_share_an_incident_that_names_the_holder(desk, store):
    await put_pool(store, concurrency=1, max_wait="1m")
    await add_due(store, *one_offs(["backup", "report", "vacuum"]))
    await minutes(desk, 2)
    (view,) = await desk.incidents()
    assert {one.name: one.error for one in view.subjects} == dict.fromkeys(
        ["report", "vacuum"], "waiting for the pool db: its slots are used by backup"
    )


@pytest.mark.slow
@pytest.mark.common_sql
async def test_a_run_that_starts_after_a_permitted_wait_is_not_overdue(desk, store):
    await put_pool(store, concurrency=0, max_wait="1h")
    await desk.job("sync", schedule=every(MINUTE), pool="db", overlap=Overlap.SKIP)
    await minutes(desk, 20)
    await put_pool(store, concurrency=1, max_wait="1h")
    await minutes(desk, 42)
    assert desk.news() == []
    await minutes(desk, 3)
    assert desk.news() == ["ops opened sync"], "it hangs"


async def test_waiters_that_are_always_replaced_open_an_incident(desk, store):
    await put_pool(store, concurrency=0, max_wait="1h")
    await desk.job("sync", schedule=every(MINUTE), pool="db", overlap=Overlap.REPLACE)
    await minutes(desk, 4)
    assert desk.news() == ["ops opened sync"]
    ((subject,),) = (view.subjects for view in await desk.incidents())
    assert "succeeded; waiting for the pool db: it is paused" in subject.error


async def test_an_expired_run_opens_an_incident(desk, store):
    await put_pool(store, concurrency=0, max_wait="1h", expire_after="1m")
    await desk.job("sync", schedule=every(HOUR), pool="db")
    await minutes(desk, 8)
    ((subject,),) = (view.subjects for view in await desk.incidents())
    assert (subject.trouble, subject.since) == ("missed", NOW)
    assert subject.error == "the run expired while it waited for its pool"


async def test_a_missing_pool_opens_an_incident_and_leaves_no_rows(desk, store):
    of = await desk.job("sync", schedule=at(NOW), pool="gone")
    await minutes(desk, 16)
    assert desk.news() == ["ops opened sync"]
    (ended,) = await store.cancel_executions(reason=Reason.REQUESTED, now=NOW, job_id=of.id)
    assert ended.state is State.CANCELLED
    await minutes(desk, 1)
    assert await sql(store, "SELECT * FROM pool_entries") == []
