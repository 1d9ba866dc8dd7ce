"""A node that boots with its clock far behind, which is then corrected."""

import asyncio

import pytest

from tests.support.stories.installation import simulate


@pytest.mark.slow(except_for=["all"])
@pytest.mark.parametrize("policy", ["latest", "all"])
def test_a_boot_with_the_clock_days_back_owes_no_time_from_before_the_job_existed(policy):
    calls = []

    async def pay():
        calls.append(1)
        return 200, None

    async def story(site):
        site.hosts["bank.example.com"] = pay
        hour = (site.deployment.clock.now() // 3_600_000 + 12) % 24
        job = {
            "schedule": {"cron": f"0 {hour} * * *"},
            "target": {"url": "https://bank.example.com/{{ fire_date }}"},
            "misfire": {"policy": policy},
        }
        first = (await site.api("PUT", "/jobs/pay", job))["next_fire_at"]
        for days in (-5, 5):
            await site.kill("node-1")
            await site.deployment.skip(days * 86_400)
            await site.start("node-1")
            await asyncio.sleep(60)
        assert ((await site.api("GET", "/undone"))["total"], calls) == (0, [])
        assert (await site.api("GET", "/jobs/pay"))["next_fire_at"] == first

    simulate(story)
