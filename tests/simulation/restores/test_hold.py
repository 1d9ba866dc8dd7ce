"""A held node stores what arrives, does nothing by itself, and says so."""

import asyncio

import pytest

from tests.simulation.periods.world import STEP
from tests.simulation.restores.stories import NIGHTLY, ONCE, story

pytestmark = pytest.mark.slow


@story
async def test_it_is_ready_and_quiet_and_deletes_nothing(site):
    deployment = site.world.deployment
    deployment.polling |= {"watchdog_url": f"https://app.example.com/{site.name}/alerts-of-dog"}
    calls = []

    async def respond(url, *rest):
        calls.append(url)
        return (200, None) if "dog" in url else await site.world._respond(url, *rest)

    deployment._respond = respond
    await site.add_channel()
    await site.add_job("poll", NIGHTLY, retention="1d")
    await site.post("/monitors", {"name": "backup", "schedule": {"cron": NIGHTLY}})
    await site.visit("01-12T01:00")
    await site.restore("01-20T12:00", "drill")
    calls.clear()
    await site.post("/monitors/backup/reports", {"status": "failed"})
    await site.stay_held("01-23T12:00")
    assert calls == []
    assert len(await site.executions("poll")) == 1
    assert len(await site.items("/monitors/backup/reports")) == 1
    assert (await deployment.request("GET", "/readyz"))[0] == 200
    assert "tocsin_restore_held 1" in (await deployment.request("GET", "/metrics"))[1]
    status, refusal = await site.send("POST", "/jobs:try", site.definition("poll", NIGHTLY))
    assert (status, refusal["code"], calls) == (409, "held", [])

    assert (await site.send("POST", "/restore/release"))[1]["code"] == "drill"

    await site.restore("01-23T13:00")
    await site.release()
    assert "tocsin_restore_held 0" in (await deployment.request("GET", "/metrics"))[1]
    assert {url.rpartition("/")[2] for url in calls} == {"poll", "alerts", "alerts-of-dog"}


@story
async def test_it_alerts_after_an_hour_and_then_daily_from_one_node(site):
    await site.add_channel()
    await site.restore("01-13T12:00")
    deployment = site.world.deployment
    await deployment.start("node-2")
    counts = []
    for time in ("01-13T12:59", "01-14T12:59"):
        await site.stay_held(time)
        counts.append(len(site.messages))
        await asyncio.sleep(2 * STEP)
        counts.append(len(site.messages))
        for second in deployment.running[1:]:  # After the next jump, it would see no valid lease.
            await deployment.stop(second, graceful=True)
    assert counts == [0, 1, 1, 2]
    assert "tocsin database release" in str(site.messages[0])
    await site.release()
    assert site.events() == ["incident.opened", "incident.opened", "incident.closed"]


@story
async def test_monitors_take_the_gap_for_an_outage(site):
    await site.add_channel()
    await site.post("/monitors", {"name": "backup", "schedule": {"cron": NIGHTLY}, "grace": "1h"})
    await site.go("01-12T01:00")
    await site.post("/monitors/backup/reports", {"status": "succeeded"})
    await site.restore("01-13T12:00")
    await site.release()
    assert (site.messages, await site.down()) == ([], {})


class Command:
    """A job whose command a runner takes."""

    def __init__(self, site):
        self.site = site

    async def add(self, **fields):
        self.key = (await self.site.post("/runners", {"name": "db-1"}))["key"]
        await self.poll()
        target = {"command": "pay", "runner": ["db-1"], "timeout": "48h"}
        await self.site.post("/jobs", {"name": "pay", "target": target, **fields})
        await self.site.trigger("pay")

    async def request(self, path, body):
        return await self.site.world.deployment.request(
            "POST", f"/api/v1/runner/{path}", body, self.site.name, key=self.key
        )

    async def poll(self):
        body = {"hostname": "db-1", "commands": ["pay"], "capacity": 1, "wait": 0}
        return (await self.request("poll", body))[1]["offers"]

    async def send(self, run, action, **body):
        return await self.request(f"runs/{run}/{action}", {"claim": "c" * 32, **body})


@story
async def test_a_runner_gets_no_waiting_command(site):
    command = Command(site)
    await command.add()
    (run,) = await command.poll()
    await site.restore("01-12T00:02")
    assert await command.poll() == []
    assert (await command.send(run, "take"))[0] == 409
    await site.release()
    assert await command.poll() == [run]


@pytest.mark.parametrize(
    ("during_hold", "state"), [("result", "succeeded"), ("heartbeat", "claimed"), ("", "cancelled")]
)
@story
async def test_a_running_command_is_settled_by_its_runner_or_listed(site, during_hold, state):
    command = Command(site)
    await command.add(**ONCE)
    (run,) = await command.poll()
    assert (await command.send(run, "take"))[0] == 200
    await command.send(run, "heartbeat")
    await site.restore("01-12T06:00")
    if during_hold:
        fields = {"exit_code": 0} if during_hold == "result" else {}
        assert (await command.send(run, during_hold, **fields))[0] < 300
    await site.act("/restore/release")
    assert [run["state"] for run in await site.executions("pay")] == [state]
    assert await site.checks("pay") == ([12] if state == "cancelled" else [])
    if state != "succeeded":
        assert not (await command.send(run, "heartbeat"))[1]["cancel"]
    await asyncio.sleep(STEP)
    assert await command.poll() == []


@story
async def test_after_a_long_hold_a_team_is_warned_of_its_work_and_of_the_restore(site):
    await site.add_channel()
    await site.add_job("pay", NIGHTLY, **ONCE)
    await site.add_job("poll", NIGHTLY)
    await site.visit("01-12T01:00")
    await site.restore("01-14T12:00")
    await site.stay_held("01-14T15:00")
    await site.release()
    await asyncio.sleep(300)
    assert await site.down() == {"undone/pay": "degraded", "outage/tocsin": "degraded"}
    (notice,) = [str(message) for message in site.messages if "1 run of poll" in str(message)]
    assert "restored from a backup" in notice
