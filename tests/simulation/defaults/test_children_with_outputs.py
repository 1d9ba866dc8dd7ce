"""A frequent child that inherits a poll's output is tracked for the files that the poll names."""

import json
from asyncio import sleep

import pytest

from tests.support.stories.installation import MINUTE, simulate
from tests.support.tables import table

START = 2 * MINUTE
FILE = {"params": {"file": {"inherit": True}}}


async def build(site, query=""):
    """Save ``scan``, which runs every minute, its child ``load``, and that job's child."""
    site.takes, site.status = 2, 200

    async def scan():
        await sleep(site.takes)
        return 200, None, json.dumps({"file": f"{site.time:.0f}.csv"})

    async def load():
        return site.status, None

    site.hosts |= {"scan.example.com": scan, "load.example.com": load}
    jobs = {
        "scan": {"schedule": {"cron": "* * * * *"}, "outputs": ["file"]},
        "load": {"after": ["scan"], "wait": "10m", **FILE},
        "report": {"after": ["load"], "wait": "10m"},
    }
    for name, fields in jobs.items():
        target = {"url": f"https://{name}.example.com/{query * (name == 'load')}", "timeout": "5m"}
        await site.api("PUT", f"/jobs/{name}", fields | {"target": target})


async def slow_poll(site):
    await site.until(START - 5)
    site.takes = 80
    await site.until(START + 5)
    site.takes = 2


async def outage(site):
    await site.until(START + 40)
    await site.kill("node-1")
    await sleep(3.5 * MINUTE)
    await site.start("node-1")


async def pause(site, *names):
    await site.until(START + 40)
    await site.api("POST", "/jobs:pause", {"jobs": names or ["scan", "load", "report"]})
    await sleep(2 * MINUTE)
    await site.api("POST", "/jobs:resume", {"jobs": names or ["scan", "load", "report"]})


async def failure(site):
    await site.until(START - 5)
    site.status = 400
    await site.until(START + 30)
    site.status = 200


@pytest.mark.slow(except_for=["a skipped poll names no file"])
@table(
    ("event", "query", "listed"),
    {
        "a skipped poll names no file": (slow_poll, "", 0),
        "nor does one in an outage": (outage, "", 0),
        "nor a paused one": (pause, "", 0),
        "a file that the child fails to load is undone": (failure, "", 1),
        "so are those that it misses in its own pause": (lambda site: pause(site, "load"), "", 2),
        "a child that sends its time needs each one": (slow_poll, "?at={{ fire_time }}", 1),
    },
)
def test_which_times_are_listed(event, query, listed):
    async def story(site):
        await build(site, query)
        await event(site)
        await site.until(9.5 * MINUTE)
        assert (await site.api("GET", "/undone?job=load"))["total"] == listed
        if not listed:
            assert (await site.api("GET", "/undone"))["total"] == 0
            subjects = [one for incident in await site.incidents() for one in incident["subjects"]]
            assert subjects == []

    simulate(story, poll_interval="1s", claim_horizon="2s")


@pytest.mark.slow
def test_a_file_is_listed_if_another_parent_keeps_it_from_being_loaded():
    async def story(site):
        await build(site)
        await site.add_job("other", "* * * * *")
        await site.api("PATCH", "/jobs/load", {"after": ["scan", "other"], "wait": "30s"})
        await pause(site, "other")
        await site.until(7.5 * MINUTE)
        assert (await site.api("GET", "/undone?job=load"))["total"] == 2
        await site.api("POST", "/jobs/load/repairs")
        await sleep(20)
        assert (await site.api("GET", "/undone?job=load"))["total"] == 0

    simulate(story, poll_interval="1s", claim_horizon="2s")
