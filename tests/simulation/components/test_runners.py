"""Runners that are offline, have rejected their file, or are drained."""

from asyncio import sleep

import pytest

from tests.simulation.components.runners import Runner, add_runner
from tests.support.stories.installation import MINUTE, simulate
from tocsin.cli.cluster import status
from tocsin.domain.components import runners
from tocsin.services.access.random_secrets import new_runner_key

NOTICED = 3 * MINUTE + 15
"""The longest time from a runner's last poll to its incident."""


def test_an_offline_runner_alerts_its_own_namespace_until_it_returns():
    async def story(site):
        await site.add_channel("shop", "shop")
        runner = await add_runner(site, namespace="shop")
        await site.api("POST", "/runners", {"name": "never-connected"})
        runner.on = False
        await sleep(NOTICED)
        (message,) = site.messages["shop"]
        (subject,) = message["data"]["incident"]["subjects"]
        assert (subject["name"], subject["host"]) == ("runner/db-1", "db-1.example.com")
        assert "`tocsin runners drain db-1`" in subject["hint"]
        assert (await site.metric())["runner_offline"] == 1
        assert await site.problems() == []
        runner.on = True
        await sleep(2 * MINUTE)
        assert (site.events("shop"), site.events()) == (["opened", "closed"], [])

    simulate(story)


@pytest.mark.slow
def test_thirty_runners_share_one_incident_and_a_few_messages(capfd):
    async def story(site):
        fleet = [await add_runner(site, f"web-{number}") for number in range(30)]
        for runner in fleet:
            runner.on = False
        await sleep(NOTICED + MINUTE)
        assert [one["down_count"] for one in await site.incidents()] == [30]
        assert site.events() in (["opened"], ["opened", "grew"])
        stats, alerting = await site.api("GET", "/stats"), await site.api("GET", "/alerting")
        node = {"server": "", "ready": True, "readiness": {}, "cluster": {}, "restore": {}}
        node |= {"retries": [], "skipping": []}
        summary = await site.api("GET", "/attention:summary")
        status._print_status(node | {"stats": stats, "alerting": alerting, "summary": summary})
        shown = " ".join(capfd.readouterr().out.split())
        assert "Problems runner web-0: The runner is offline" in shown
        assert (shown.count("Remedy: "), "and 27 more" in shown) == (1, True)

    simulate(story)


@pytest.mark.slow
def test_an_outage_of_tocsin_neither_opens_nor_closes_an_incident():
    async def story(site):
        healthy, gone = await add_runner(site), await add_runner(site, "db-2")
        gone.on = False
        await sleep(NOTICED)
        await site.kill("node-1")
        healthy.on = False
        await sleep(10 * MINUTE)
        await site.start("node-1")
        await sleep(15)
        healthy.on = True
        await sleep(NOTICED)
        assert [one["name"] for one in await site.problems()] == ["db-2"]
        assert site.events() == ["opened"]

    simulate(story)


@pytest.mark.slow
def test_a_runner_that_was_long_gone_before_it_was_noticed_is_not_reported(monkeypatch):
    monkeypatch.setattr(runners, "LONG_GONE", 5 * MINUTE * 1_000)

    async def story(site):
        old, new = await add_runner(site, "old"), await add_runner(site, "new")
        old.on = False
        await site.kill("node-1")
        await sleep(6 * MINUTE)
        await site.start("node-1")
        await new.poll()
        new.on = False
        await sleep(7 * MINUTE)
        assert [one["name"] for one in await site.problems()] == ["new"]

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize(("method", "action"), [("POST", "/drain"), ("DELETE", "")])
def test_draining_or_removing_ends_the_incident_without_a_recovery(method, action):
    async def story(site):
        (await add_runner(site)).on = False
        await sleep(NOTICED)
        await site.api(method, f"/runners/db-1{action}")
        await sleep(NOTICED)
        assert [one["closing"] for one in await site.incidents()] == ["paused"]
        assert await site.problems() == []

    simulate(story)


def test_a_rejected_file_is_reported_until_it_is_corrected():
    async def story(site):
        runner = await add_runner(site)
        runner.host["config_error"] = "/etc/tocsin/runner.toml: scrip: unknown key"
        await sleep(MINUTE)
        (problem,) = await site.problems()
        assert problem["cause"] == "Rejected: /etc/tocsin/runner.toml: scrip: unknown key"
        assert "unknown key" in (await site.api("GET", "/runners/db-1"))["config_error"]
        del runner.host["config_error"]
        await sleep(2 * MINUTE)
        assert site.events() == ["opened", "closed"]

    simulate(story)


def test_a_host_that_enrolled_is_reported_until_its_first_poll():
    async def story(site):
        token = (await site.api("POST", "/enrolment-tokens", {}))["token"]
        key = new_runner_key()
        await site.api("POST", "/runner/enrol", {"name": "db-1", "key": key}, key=token)
        await sleep(2 * MINUTE)
        (problem,) = await site.problems()
        assert "has never polled" in problem["cause"]
        site.tasks.append(Runner(site, key, "db-1").task)
        await sleep(MINUTE)
        assert site.events() == ["opened", "closed"]

    simulate(story)


@pytest.mark.slow
def test_a_dead_runner_does_not_recover_when_another_connects():
    async def story(site):
        dead = await add_runner(site)
        dead.on = False
        for _ in "stored", "not stored yet":
            await dead.poll()
        await sleep(NOTICED)
        await add_runner(site, "db-2")
        await sleep(MINUTE)
        assert (await site.api("GET", "/runners/db-1"))["status"] == "offline"
        assert site.events() == ["opened"]

    simulate(story)
