"""A job with the misfire settings of an adopted line, after an outage of the server."""

from asyncio import sleep

import pytest

from tests.support.stories.clock import now
from tests.support.stories.installation import MINUTE, simulate


@pytest.mark.slow(except_for=["the next run starts at once"])
@pytest.mark.parametrize("second", [5, 45], ids=["the next run starts at once", "it starts later"])
def test_a_run_that_an_outage_prevents_alerts(second):
    async def story(site):
        job = {
            "schedule": {"cron": "* * * * *"},
            "target": {"url": "https://app.example.com/dump"},
            "misfire": {"policy": "skip", "grace": "30s"},
        }
        await site.api("PUT", "/jobs/dump", job)
        await sleep(70)
        await site.kill("node-1")
        await sleep(4 * MINUTE + second - now())
        await site.start("node-1")
        await sleep(3 * MINUTE)
        (incident,) = await site.incidents()
        assert [subject["trouble"] for subject in incident["subjects"]] == ["missed"]
        assert incident["closed_at"]
        assert site.events()

    simulate(story)
