"""A command without a timeout makes no second attempt while it hangs, so none is waited for."""

import asyncio

import pytest

from tests.simulation.periods.site import story
from tests.support.stories.installation import MINUTE, simulate


class Runner:
    def __init__(self, site, key):
        self._site, self._key, self._attempts = site, key, 0

    async def _post(self, path, body):
        deployment, url = self._site.world.deployment, f"/api/v1/runner/{path}"
        status, response = await deployment.request("POST", url, body, self._site.name, self._key)
        assert status == 200, response
        return response

    async def take(self):
        poll = {"commands": ["dump"], "capacity": 9, "wait": 0}
        (self._run,) = (await self._post("poll", poll))["offers"]
        self._attempts += 1
        await self.send("take")

    async def send(self, what, **body):
        await self._post(f"runs/{self._run}/{what}", {"claim": f"{self._attempts:016}", **body})

    async def hang_until(self, *times):
        """Return the severities of the job's incidents after each time."""
        severities = []
        for time in times:
            await self._site.go(time)
            await self.send("heartbeat")
            await asyncio.sleep(60)
            incidents = await self._site.items("/incidents?subject=dump")
            severities.append({found["severity"] for found in incidents})
        return severities


@pytest.mark.slow(except_for=["first attempt"])
@pytest.mark.parametrize("is_second", [False, True], ids=["first attempt", "second attempt"])
@story
async def test_a_hung_command_turns_critical_a_day_after_its_attempt_began(site, is_second):
    runner = Runner(site, (await site.post("/runners", {"name": "db"}))["key"])
    target = {"command": "dump", "runner": ["db"], "heartbeat_timeout": "1d"}
    await site.add_job("dump", "0 2 * * tue", target=target, retry={"on": ["exit"]})
    await site.visit("01-12T02:00")
    await runner.take()
    hour = "02"
    if is_second:
        await runner.hang_until("01-12T11:59")
        await runner.send("result", exit_code=1)
        await asyncio.sleep(10)
        await runner.take()
        hour = "12"
    *_, before, after = await runner.hang_until(
        "01-12T20:00", "01-13T01:00", f"01-13T{hour}:05", f"01-13T{hour}:11"
    )
    assert ("critical" in before, "critical" in after) == (False, True)


@pytest.mark.slow(except_for=["skip"])
@pytest.mark.parametrize(
    "fields",
    [
        pytest.param({"overlap": "skip"}, id="skip"),
        pytest.param({"overlap": "queue"}, id="queue"),
        pytest.param({"overlap": "skip", "track": "latest"}, id="with second chances"),
    ],
)
def test_a_hung_command_that_blocks_its_job_is_announced_as_critical_once(fields):
    async def hang(site):
        key = (await site.api("POST", "/runners", {"name": "db"}))["key"]

        async def post(path, body):
            url = f"/api/v1/runner/{path}"
            status, response = await site.deployment.request("POST", url, body, "default", key)
            assert status == 200, response
            return response

        async def poll():
            return (await post("poll", {"commands": ["dump"], "capacity": 9, "wait": 0}))["offers"]

        async def take():
            while not (offers := await poll()):
                await asyncio.sleep(20)
            (run,) = offers
            await post(f"runs/{run}/take", claim := {"claim": f"{site.time:016.0f}"})
            return run, claim

        async def hang_until(minute):
            while site.time < began + minute * MINUTE:
                await asyncio.sleep(MINUTE)
                await poll()
                await post(f"runs/{run}/heartbeat", claim)
            return [
                (message["type"], message["data"]["incident"]["severity"])
                for message in site.messages["ops"]
                if message["type"] != "incident.changed"
            ]

        target = {"command": "dump", "runner": ["db"], "heartbeat_timeout": "30m"}
        await poll()
        await site.add_job("dump", "*/5 * * * *", target=target, **fields)
        run, claim = await take()
        await post(f"runs/{run}/result", claim | {"exit_code": 0})
        run, claim = await take()
        began = site.time
        assert await hang_until(13) == [("incident.opened", "warning")]
        told = await hang_until(21)
        assert [severity for _, severity in told] == ["warning", "critical"]
        assert await hang_until(70) == told

    simulate(hang)
