"""The incident about a node that has more work than it can do."""

import json
from asyncio import sleep

import pytest

from tests.support.stories.installation import MINUTE, simulate

LIMITS = {"max_in_flight": 16, "max_in_flight_per_lane": 8, "poll_interval": "1s"}
HOSTS = [f"host-{number}.example.com" for number in range(8)]


async def add_load(site, hosts, schedule, count=150, takes=8):
    """Add jobs with slow calls; the node makes two of 8 s in a second."""

    async def respond():
        await sleep(takes)
        return 200, None

    site.hosts |= dict.fromkeys(hosts, respond)
    jobs = [
        {
            "name": f"job-{number}",
            "schedule": schedule,
            "target": {"url": f"https://{hosts[number % len(hosts)]}/"},
        }
        for number in range(count)
    ]
    await site.api("POST", "/jobs:batch", {"jobs": jobs}, namespace="shop")


def test_a_lasting_backlog_opens_an_incident_that_names_its_cause_and_ends_by_itself():
    async def story(site):
        await site.add_channel("shop", namespace="shop")
        await add_load(site, HOSTS, {"cron": "* * * * *"}, count=180)
        await sleep(2.6 * MINUTE)
        whole, cause = sorted(await site.problems(), key=lambda problem: problem["name"])
        assert (whole["kind"], whole["name"], whole["critical"]) == (
            "node_saturated",
            "node-1",
            True,
        )
        assert "they wait for over a minute" in whole["cause"]
        assert whole["cause"].endswith("It is limited by its number of concurrent calls")
        assert whole["remedy"].startswith("Raise TOCSIN_MAX_IN_FLIGHT. ")
        assert (cause["name"], cause["namespace"]) == ("node-1/shop", "shop")
        assert (site.events(), site.events("shop")) == (["opened"], ["opened"])
        assert "shop" not in json.dumps([await site.incidents(), site.messages["ops"]])

        for number in range(180):
            await site.api("DELETE", f"/jobs/job-{number}", namespace="shop")
        await sleep(3 * MINUTE)
        assert await site.problems() == []
        assert (site.events(), site.events("shop")) == (["opened", "closed"],) * 2

    simulate(story, **LIMITS)


async def slow_target(site):
    await add_load(site, HOSTS[:1], {"cron": "* * * * *"})


async def single_burst(site):
    await add_load(site, HOSTS, {"cron": "1 * * * *"}, count=130)


async def job_at_its_limit(site):
    await add_load(site, HOSTS, {"cron": "0 0 1 1 *"}, count=1, takes=0.8)
    for _ in range(300):
        await site.api("POST", "/jobs/job-0/trigger", namespace="shop")


@pytest.mark.exhaustive(except_for=["slow_target", "single_burst"])
@pytest.mark.slow
@pytest.mark.parametrize("load", [slow_target, single_burst, job_at_its_limit])
def test_other_backlogs_are_no_saturation(load):
    async def story(site):
        await load(site)
        for _ in range(17):
            await sleep(10)
            assert await site.problems() == []
        runs = await site.api("GET", "/executions?state=succeeded&limit=200", namespace="shop")
        assert max(run["lateness_ms"] for run in runs["items"]) > 50_000

    simulate(
        story,
        **LIMITS,
        max_in_flight_per_job=2,
        max_claimed=16 if load is job_at_its_limit else 20_000,
    )
