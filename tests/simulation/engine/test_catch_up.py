"""A job with the misfire policy ``all`` loses no run to the limit of its queue."""

import asyncio

import pytest

from tests.support.stories.deployment import SLOW_POLLING
from tests.support.stories.installation import MINUTE, simulate

HOUR = 60 * MINUTE
ALL = {"misfire": {"policy": "all"}}


async def miss_a_day(site):
    await site.kill("node-1")
    await site.deployment.skip(24 * HOUR + 30 * MINUTE - site.time % HOUR)
    await site.start("node-1")
    await asyncio.sleep(30)


def test_an_hourly_job_that_queues_makes_up_for_a_whole_day():
    async def story(site):
        await site.add_job("hourly", "0 * * * *", overlap="queue", **ALL)
        await miss_a_day(site)
        assert len(site.ledger["hourly"]) == 24

    simulate(story)


@pytest.mark.parametrize("overlap", ["queue", "allow"])
def test_the_newest_runs_are_made_up_for_and_the_next_one_is_not_displaced(overlap):
    async def story(site):
        async def work():
            await asyncio.sleep(4 * MINUTE)
            return 200, None

        site.receivers["hourly"] = work
        misfire = {"policy": "all", "max": 15}
        await site.add_job("hourly", "0 * * * *", "5m", overlap=overlap, misfire=misfire)
        await miss_a_day(site)
        await asyncio.sleep(70 * MINUTE)
        runs = (await site.api("GET", "/executions?state=succeeded&sort=fire_time"))["items"]
        hours = [int(run["fire_time"][11:13]) for run in runs]
        assert hours == [*range(10, 24), 0, 1]

    simulate(story, **SLOW_POLLING)


@pytest.mark.slow
def test_so_does_its_child_if_that_is_slower_than_the_parent():
    async def story(site):
        async def work():
            await asyncio.sleep(1)
            site.ledger["child"].append(site.time)
            return 200, None

        site.receivers["child"] = work
        await site.add_job("parent", "0 * * * *", overlap="allow", **ALL)
        await site.add_job("child", "0 * * * *", overlap="queue", after=["parent"], **ALL)
        await miss_a_day(site)
        assert len(site.ledger["child"]) == 24

    simulate(story)
