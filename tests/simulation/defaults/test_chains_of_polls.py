"""The children of a poll that leaves out a time, because of an outage or its previous run."""

from asyncio import sleep

import pytest

from tests.support.stories.installation import MINUTE, STORES, simulate

START = 2 * MINUTE
PATIENT = {"wait": "10m"}


class Chain:
    """The poll ``sync`` runs every minute, and each further job after the one before it."""

    def __init__(self, site):
        self.site, self.takes = site, 2

    async def save(self, *children):
        self.site.receivers["sync"] = self._respond
        await self._put("sync", {"schedule": {"cron": "* * * * *"}}, timeout="30m")
        self.names = ["sync", "load", "report"][: len(children) + 1]
        for parent, name, fields in zip(self.names, self.names[1:], children, strict=False):
            await self._put(name, {"after": [parent], **fields})

    async def _put(self, name, fields, **target):
        target["url"] = f"https://app.example.com/{name}"
        await self.site.api("PUT", f"/jobs/{name}", fields | {"target": target})

    async def _respond(self):
        await sleep(self.takes)
        return 200, None

    async def list_runs(self, name):
        return (await self.site.api("GET", f"/jobs/{name}/executions?limit=100"))["items"]

    async def list_done(self, name):
        runs = await self.list_runs(name)
        return sorted(run["fire_time"] for run in runs if run["state"] == "succeeded")

    async def list_alerts(self):
        incidents = await self.site.incidents()
        return {subject["name"] for incident in incidents for subject in incident["subjects"]}


async def restart(chain, after=40):
    await chain.site.until(START + after)
    await chain.site.kill("node-1")
    await sleep(3.5 * MINUTE)
    await chain.site.start("node-1")


async def crash_in_a_run(chain):
    await restart(chain, after=1)


async def slow_run(chain):
    await chain.site.until(START - 5)
    chain.takes = 2.5 * MINUTE
    await chain.site.until(START + 5)
    chain.takes = 2


async def trigger(chain):
    await chain.site.until(START - 5)
    chain.takes = 10
    await chain.site.api("POST", "/jobs/sync/trigger")


def run(story, store="sqlite"):
    simulate(lambda site: story(Chain(site)), store, poll_interval="1s", claim_horizon="2s")


@pytest.mark.slow(except_for=["sqlite-children0-restart"])
@pytest.mark.parametrize("event", [restart, crash_in_a_run, slow_run, trigger])
@pytest.mark.parametrize("children", [[PATIENT, PATIENT], [PATIENT | {"misfire": {"grace": "9m"}}]])
@pytest.mark.parametrize("store", STORES)
def test_a_chain_goes_on_with_the_next_success_without_an_alert(store, children, event):
    async def story(chain):
        await chain.save(*children)
        await event(chain)
        await chain.site.until(9.5 * MINUTE)
        assert await chain.list_alerts() == set()
        for name in chain.names[1:]:
            assert {run["state"] for run in await chain.list_runs(name)} <= {"succeeded", "skipped"}
            assert (await chain.list_done(name))[-1] == "2027-01-12T00:09:00Z"

    run(story, store)


@pytest.mark.slow
def test_a_slower_child_follows_the_next_success():
    async def story(chain):
        await chain.save({"schedule": {"cron": "2 * * * *"}})
        await trigger(chain)
        await chain.site.until(START + MINUTE)
        assert chain.site.ledger["load"] == []
        await sleep(20)
        assert await chain.list_done("load") == ["2027-01-12T00:02:00Z"]
        assert await chain.list_alerts() == set()

    run(story)


@pytest.mark.slow
@pytest.mark.parametrize("fields", [{"track": "every"}, {"misfire": {"policy": "all"}}])
def test_a_tracked_child_does_the_time_after_the_next_success(fields):
    async def story(chain):
        await chain.save(fields)
        await trigger(chain)
        await chain.site.until(START + 2.5 * MINUTE)
        assert await chain.list_alerts() == set()
        assert len(chain.site.ledger["load"]) == 4
        assert (await chain.site.api("GET", "/undone"))["items"] == []

    run(story)


@pytest.mark.slow
@pytest.mark.parametrize("event", [restart, trigger])
@pytest.mark.parametrize("cron", ["30 * * * * *", "*/15 * * * * *"], ids=["offset", "faster"])
def test_a_child_with_its_own_times_is_quiet_and_gives_up_none(cron, event):
    async def story(chain):
        schedule = {"cron": cron, "starts_at": "2027-01-12T00:01:00Z"}  # The parent's first run.
        await chain.save({"schedule": schedule, "overlap": "queue"})
        await event(chain)
        await chain.site.until(9 * MINUTE)
        assert await chain.list_alerts() == set()
        runs = await chain.list_runs("load")
        skips = {run["reason"] for run in runs if run["state"] == "skipped"}
        assert skips <= {"misfire"}

    run(story)


@pytest.mark.slow
def test_a_child_outlasts_a_poll_that_is_slow_but_within_its_timeout():
    async def story(chain):
        await chain.save({"schedule": {"cron": "30 1-59/2 * * * *"}})
        await chain.site.until(START - 5)
        chain.takes = 15 * MINUTE
        await chain.site.until(START + 5)
        chain.takes = 2
        await chain.site.until(START + 19 * MINUTE)
        assert await chain.list_alerts() == set()
        assert (await chain.list_done("load"))[-1] == "2027-01-12T00:19:30Z"

    run(story)


@pytest.mark.slow
def test_a_child_that_is_paused_after_a_skip_is_not_missed():
    async def story(chain):
        await chain.save({})
        await trigger(chain)
        await chain.site.until(START + 20)
        await chain.site.api("POST", "/jobs/load/pause")
        await chain.site.until(START + 6.2 * MINUTE)
        await chain.site.api("POST", "/jobs/load/resume")
        await chain.site.until(START + 9 * MINUTE)
        assert await chain.list_alerts() == set()

    run(story)


@pytest.mark.slow
@pytest.mark.parametrize("cron", ["0 3 * * *", "*/30 * * * *"])
@pytest.mark.parametrize("own", [{}, {"schedule": {"cron": "*/2 * * * *"}}], ids=["follows", "own"])
def test_a_skip_is_forgotten_if_the_parent_then_gets_another_schedule(cron, own):
    async def story(chain):
        await chain.save(own)
        await trigger(chain)
        await chain.site.until(START + 20)
        await chain.site.api("PATCH", "/jobs/sync", {"schedule": {"cron": cron}})
        await chain.site.until(START + 19 * MINUTE)
        assert await chain.list_alerts() == set()
        assert len(chain.site.ledger["load"]) == (10 if own else 2)

    run(story)
