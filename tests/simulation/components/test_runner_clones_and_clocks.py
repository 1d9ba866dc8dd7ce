"""One instance of a runner has its key. Clones, wrong clocks and old versions open incidents."""

import asyncio
from asyncio import sleep

import pytest

from tests.support.stories.installation import MINUTE, STORES, simulate


class Instance:
    """Polls as a runner does: at length while it is accepted, and every 5 s while it is refused."""

    def __init__(self, site, key, **host):
        self.accepted = []
        self.body = {"hostname": "db-1", "commands": ["backup"], "capacity": 8, **host}
        self._task = asyncio.create_task(self._poll(site, key))

    async def _poll(self, site, key):
        while True:
            body = self.body | {"wait": 45 * any(self.accepted[-1:])}
            status, self.response = await site.deployment.request(
                "POST", "/api/v1/runner/poll", body, key=key
            )
            self.accepted.append(status == 200)
            await sleep(0.01 if status == 200 else 5)

    def stop(self):
        self._task.cancel()


async def register(site):
    return (await site.api("POST", "/runners", {"name": "db-1"}))["key"]


async def kinds(site):
    return [one["kind"] for one in await site.problems()]


@pytest.mark.parametrize("store", STORES)
def test_a_clone_is_refused_and_reported_and_never_takes_over(store):
    async def story(site):
        key = await register(site)
        original = Instance(site, key, instance="boot-1")
        await sleep(10)
        clone = Instance(site, key, instance="copy", hostname="staging")
        await sleep(2.5 * MINUTE)
        assert all(original.accepted)
        assert clone.response["code"] == "runner_in_use"
        (problem,) = await site.problems()
        assert (problem["kind"], "staging" in problem["cause"]) == ("runner_cloned", True)
        runner = await site.api("GET", "/runners/db-1")
        assert (runner["hostname"], runner["clones"]) == ("db-1", ["staging"])

        original.stop()
        await sleep(80)
        rebooted = Instance(site, key, instance="boot-2")
        await sleep(20)
        assert (rebooted.accepted[-1], any(clone.accepted)) == (True, False)

        key = (await site.api("POST", "/runners/db-1/rotate"))["key"]
        for one in rebooted, clone:
            one.stop()
        chosen = Instance(site, key, instance="copy", hostname="staging")
        await sleep(MINUTE)
        assert (all(chosen.accepted), await kinds(site)) == (True, [])
        chosen.stop()

    simulate(story, store)


NEW = {"instance": "a"}
SLOW = pytest.mark.exhaustive


@pytest.mark.slow(except_for=["same state, new host name"])
@pytest.mark.parametrize(
    ("before", "after", "overlap", "at_once"),
    [
        pytest.param(NEW, NEW | {"hostname": "pod-2"}, 0, True, id="same state, new host name"),
        pytest.param(NEW, {"instance": "b"}, 0, False, id="reboot", marks=SLOW),
        pytest.param(NEW, {"instance": "b", "hostname": "pod-2"}, 50, False, id="rolling update"),
    ],
)
def test_a_successor_needs_no_manual_step(before, after, overlap, at_once):
    async def story(site):
        key = await register(site)
        first = Instance(site, key, **before)
        await sleep(1)
        second = Instance(site, key, **after)
        await sleep(overlap)
        first.stop()
        await sleep(76)
        assert (second.accepted[0], second.accepted[-1]) == (at_once, True)
        await sleep(MINUTE)
        assert await site.incidents() == []
        second.stop()

    simulate(story)


def test_only_the_first_boot_after_a_clean_stop_is_accepted_at_once():
    async def story(site):
        key = await register(site)

        async def is_accepted(instance, process, stopped, **host):
            runner = Instance(
                site, key, instance=instance, process=process, stopped_process=stopped, **host
            )
            await sleep(1)
            runner.stop()
            return runner.accepted[0]

        assert await is_accepted("boot-1", "a", "")
        assert await is_accepted("boot-1", "b", "a")
        assert not await is_accepted("copy-of-running-host", "c", "a")
        assert not await is_accepted("renamed-copy", "d", "b", hostname="staging")
        assert await is_accepted("boot-2", "e", "b")
        assert not await is_accepted("copy-of-stopped-host", "f", "b")

    simulate(story)


def test_a_clock_that_is_far_off_opens_an_incident():
    async def story(site):
        runner = Instance(site, await register(site), instance="a", clock_offset=-200)
        await sleep(40)
        assert await kinds(site) == []
        runner.body["clock_offset"] = -8_000
        await sleep(40)
        (problem,) = await site.problems()
        assert (problem["kind"], "behind" in problem["cause"]) == ("runner_clock", True)
        assert (await site.api("GET", "/runners/db-1"))["clock_offset_ms"] == -8_000
        runner.body["clock_offset"] = 0
        await sleep(2 * MINUTE)
        assert await kinds(site) == []
        runner.stop()

    simulate(story)


@pytest.mark.parametrize("store", STORES)
def test_a_runner_that_is_too_old_gets_no_work_and_its_own_incident(store):
    async def story(site):
        key = await register(site)
        old = Instance(site, key, instance="a", version="0.8.0")
        await sleep(1)
        target = {"command": "backup", "runner": ["db-1"], "start_timeout": "1h"}
        job = await site.api(
            "POST", "/jobs", {"name": "backup", "schedule": {"cron": "@yearly"}, "target": target}
        )
        assert "db-1 is too old" in job["warning"]
        await sleep(5 * MINUTE)
        assert not any(old.accepted)
        assert (await site.api("GET", "/runners/db-1"))["too_old"]
        assert "0.8.0, and the server needs 0.9.0" in old.response["detail"]
        (problem,) = await site.problems()
        assert (problem["kind"], problem["critical"]) == ("runner_too_old", True)
        for text in (old.response["detail"], problem["remedy"]):
            assert "sudo python3 tocsin.pyz runner setup" in text

        await site.api("POST", "/jobs/backup/trigger")
        await sleep(20)
        old.stop()
        new = Instance(site, key, instance="b", version="0.9.0")
        await sleep(1)
        assert new.accepted[0]
        assert len(new.response["offers"]) == 1
        await sleep(2 * MINUTE)
        assert await kinds(site) == []
        new.stop()

    simulate(story, store=store)
