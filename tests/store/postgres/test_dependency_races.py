"""Transactions that could each miss the other's write lose no release, and break no link.

Each test holds the lock of dependencies until both transactions have done all their other work.
"""

import asyncio

import psycopg
import pytest

from tests.api.dependencies.driver import Site, instant
from tests.api.harness import JOBS, Clock, serving
from tests.store.postgres.waiting import until_waiting
from tests.support import build
from tocsin.store.postgres import PostgresStore

pytestmark = pytest.mark.needs("postgres")


@pytest.fixture
async def sites(url, store, deadlocks):
    """Two nodes, on which ``a`` and ``b`` are the parents of ``child``."""
    other, clock = PostgresStore(url), Clock(instant("11T12:00"))
    await other.open()
    async with serving(store, clock=clock) as first, serving(other, clock=clock) as second:
        site = Site(first)
        for name in "ab":
            await site.job(name, "0 1 * * *")
        await site.job("child", "0 2 * * *", after=["a", "b"])
        await store.register(build.current_node(now=clock.now))
        yield site, Site(second)
    await other.close()
    assert deadlocks() == 0


async def together(url, *requests):
    """Run requests so that none commits before all are ready to, and then in their order."""
    async with await psycopg.AsyncConnection.connect(url) as holder:
        await holder.execute("SELECT 1 FROM facts WHERE name = 'dependencies' FOR UPDATE")
        tasks = []
        for request in requests:
            tasks.append(asyncio.create_task(request))
            await until_waiting(url, len(tasks))
    return await asyncio.gather(*tasks)


def succeed(site, name, on, *, seconds=0):
    """Results of different minutes share no row of counts, as those of different nodes do not."""
    return on.api.record(build.succeed(site.running[name][0], site.api.clock.now + seconds * 1_000))


async def test_two_parents_finish_at_once(url, sites):
    site, other = sites
    await site.go("12T01:00")
    await site.go("12T02:00")
    await together(url, succeed(site, "a", site, seconds=-60), succeed(site, "b", other))
    assert [one.job.name for one in await site.api.claim()] == ["child"]


@pytest.mark.slow
@pytest.mark.parametrize("order", [1, -1])
async def test_a_parent_finishes_while_the_run_of_its_child_is_created(url, sites, order):
    site, other = sites
    await site.go("12T01:00")
    await site.end("a")
    site.api.clock.now = instant("12T02:00")
    await together(url, *[succeed(site, "b", other), site.api.claim()][::order])
    assert [one.job.name for one in await site.api.claim()] == ["child"]


async def test_a_parent_finishes_while_its_child_is_locked(url, sites):
    site, _ = sites
    await site.go("12T01:00")
    await site.go("12T02:00")
    await site.end("a")
    async with await psycopg.AsyncConnection.connect(url) as holder:
        await holder.execute("SELECT 1 FROM executions WHERE job_name = 'child' FOR UPDATE")
        assert await site.end("b") == []
    assert await site.go() == ["child"]


async def test_two_edits_that_form_a_cycle(url, sites):
    edits = (
        one.api.client.patch(f"{JOBS}/{name}", json={"after": [parent]})
        for one, name, parent in zip(sites, "ab", "ba", strict=True)
    )
    first, second = await together(url, *edits)
    assert (first.status_code, second.status_code) == (200, 422)
    assert second.json()["errors"][0]["code"] == "cycle"


@pytest.mark.slow
@pytest.mark.parametrize(("order", "statuses"), [(1, [200, 409]), (-1, [204, 422])])
async def test_a_parent_is_deleted_while_it_is_linked(url, sites, order, statuses):
    site, other = sites
    await site.job("c", "0 1 * * *")
    link = site.api.client.patch(f"{JOBS}/child", json={"after": ["a", "c"]})
    answers = await together(url, *[link, other.api.client.delete(f"{JOBS}/c")][::order])
    assert [one.status_code for one in answers] == statuses


@pytest.mark.slow
@pytest.mark.parametrize("order", [1, -1])
async def test_a_parent_is_rescheduled_while_a_child_copies_its_schedule(url, sites, order):
    site, other = sites
    await site.job("follower", after=["b"])
    edits = [
        site.patch("follower", after=["a"]),
        other.patch("a", schedule={"cron": "0 5 * * *"}),
    ]
    await together(url, *edits[::order])
    await site.go()
    assert (await site.api.get(f"{JOBS}/follower"))["next_fire_at"] == "2027-01-12T05:00:00Z"
