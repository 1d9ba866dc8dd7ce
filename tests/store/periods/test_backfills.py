"""How every store keeps the backfills of a repair."""

import asyncio
from dataclasses import replace
from uuid import uuid4

from tests.support import build
from tests.support.build import DAY, HOUR, NOW, job
from tests.support.store.drive import add, claim_one, join, record, trigger
from tocsin.domain.backfills.model import Backfill, BackfillState
from tocsin.domain.periods.series import pack_times

DAYS = [NOW - 2 * DAY, NOW - DAY]


async def add_job(store):
    daily = job(schedule=build.cron("0 0 * * *"))
    await add(store, daily, after=NOW)
    return daily


def backfill(of, **fields):
    return Backfill(
        id=str(uuid4()),
        job_id=of.id,
        namespace=of.namespace,
        job_version=of.version,
        first=DAYS[0],
        last=DAYS[-1],
        timezone="UTC",
        periods=pack_times(DAYS),
        created_at=NOW,
        created_by="ann",
        progress_at=NOW,
        patience=HOUR,
        check_at=NOW,
        **{"all": False} | fields,
    )


async def test_backfills_are_added_together_or_not_at_all(store):
    parent, child = await add_job(store), await add_job(store)
    running = await store.add_backfill(backfill(child))
    follower = backfill(child, repair=True)
    leader = backfill(parent, repair=True, downstream_ids=(follower.id,))
    assert await store.add_backfill(leader, downstream=[follower]) == running
    assert await store.get_backfills([leader.id, follower.id]) == []

    await store.cancel_backfills(child.id, now=NOW)
    assert await store.add_backfill(leader, downstream=[follower]) == leader
    for expected in ([leader, follower], [follower, leader]):
        ids = [str(uuid4()), *(added.id for added in expected)]
        assert await store.get_backfills(ids) == expected


async def test_simultaneous_checks_start_one_run_and_skip_a_period_done_meanwhile(store):
    load = await add_job(store)
    await join(store)
    added = await store.add_backfill(backfill(load))
    await trigger(store, build.triggered(load, original_fire_time=DAYS[0]))
    await record(store, build.succeed(await claim_one(store), NOW))

    assert await store.list_due_backfills(NOW) == [added.id]
    checks = await asyncio.gather(*(store.advance_backfill(added.id, now=NOW) for _ in range(3)))
    assert [run.original_fire_time for runs in checks for run in runs] == DAYS[1:]
    await record(store, build.succeed(await claim_one(store), NOW))
    (ended,) = await store.list_backfills(load.id, 1)
    assert (ended.state, ended.remaining) == (BackfillState.SUCCEEDED, 0)


async def test_a_repeated_request_gets_its_first_backfill_even_if_that_has_ended(store):
    load = await add_job(store)
    first, second = backfill(load), backfill(load)
    await store.add_backfill(first, request=build.request(result=[first.id]))
    await store.cancel_backfills(load.id, now=NOW)
    repeated = await store.add_backfill(second, request=build.request(result=[second.id]))
    assert (repeated.id, await store.get_backfills([second.id])) == (first.id, [])


async def test_a_job_lists_only_its_own_backfills_newest_first(store):
    jobs = sorted([await add_job(store) for _ in range(3)], key=lambda added: added.id)
    ids = sorted(str(uuid4()) for _ in range(9))
    for backfill_id, owner in zip(ids, jobs * 3, strict=True):
        await store.add_backfill(replace(backfill(owner), id=backfill_id))
        await store.cancel_backfills(owner.id, now=NOW)
    assert [found.id for found in await store.list_backfills(jobs[1].id, 2)] == [ids[7], ids[4]]
