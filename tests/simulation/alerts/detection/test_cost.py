"""What the safety net costs a healthy job."""

import asyncio

from tests.support.stories.installation import simulate

JOBS = 100

ROWS_PER_SUCCESS = 3
"""The timer moves, and the execution is inserted and then updated."""


def test_an_ordinary_success_writes_no_row_for_the_safety_net():
    async def story(site):
        async def count_rows_of_a_minute():
            before = site.deployment.sqlite.driver.total_changes
            await asyncio.sleep(60)
            return site.deployment.sqlite.driver.total_changes - before

        await site.api("PUT", "/rules/tolerant", {"failures": 3})
        job = {"schedule": {"cron": "* * * * *"}, "target": {"url": "https://app.example.com/"}}
        await site.api("POST", "/jobs:batch", {"jobs": [job] * JOBS})
        await asyncio.sleep(80)
        assert await count_rows_of_a_minute() // JOBS == ROWS_PER_SUCCESS

    simulate(story)
