"""The warning about two hosts that report to one monitor, and what ends it."""

from asyncio import sleep

import pytest

from tests.simulation.components.installation import MINUTE, STORES, simulate

BACKUP = {"schedule": {"every": "1m"}, "grace": "1h"}


async def report(site, *hosts, times=1):
    for _ in range(times):
        for host in hosts:
            status, _ = await site.deployment.request(
                "POST",
                "/api/v1/monitors/backup/reports",
                {"status": "succeeded"},
                headers={"tocsin-host": host},
            )
            assert status < 300
        await sleep(MINUTE)


async def warn(site, **fields):
    await site.api("PUT", "/monitors/backup", BACKUP | fields)
    await report(site, "db-1", "db-2", times=2)
    assert await site.problems() == []
    await report(site, "db-1", "db-2")


@pytest.mark.parametrize("store", STORES)
def test_twins_get_one_warning_and_the_death_of_one_is_announced(store):
    async def story(site):
        await warn(site)
        await report(site, "db-2", "db-1")
        (message,) = site.messages["ops"]
        incident = message["data"]["incident"]
        assert incident["severity"] == "warning"
        assert "db-1 and db-2 both report to backup" in incident["subjects"][0]["error"]
        assert "--monitor backup-$(hostname)" in incident["subjects"][0]["hint"]

        await report(site, "db-1", times=4)
        assert site.events().count("opened") == 2
        gone, twins = await site.incidents()
        assert "db-2 has stopped reporting" in gone["subjects"][0]["error"]
        assert (gone["closing"], twins["closing"]) == (None, "paused")

        await site.fast_forward(24 * 60 * MINUTE)
        assert await site.problems() == []
        assert "recovered" not in {incident["closing"] for incident in await site.incidents()}

    simulate(story, store)


@pytest.mark.slow(except_for=["any_host"])
@pytest.mark.parametrize(
    "request_",
    [
        ("PUT", "/monitors/backup", BACKUP | {"any_host": True}),
        ("POST", "/monitors/backup/pause"),
        ("DELETE", "/monitors/backup"),
    ],
    ids=["any_host", "pause", "delete"],
)
def test_the_warning_follows_its_monitor_and_ends_without_a_recovery(request_):
    async def story(site):
        await site.add_channel("dba", default=False)
        rule = {"when": {"kinds": ["monitor"], "names": ["backup"]}, "severity": "info"}
        await site.api("PUT", "/rules/backups", rule)
        await warn(site, channels=["dba"])
        assert (site.events(), site.events("dba")) == ([], ["opened"])

        await site.api(*request_)
        await sleep(20)
        if request_[0] != "DELETE":
            await report(site, "db-1", "db-2", times=3)
        (incident,) = await site.incidents()
        assert (incident["severity"], incident["closing"]) == ("info", "paused")

    simulate(story)


@pytest.mark.slow
def test_a_silence_of_the_monitor_holds_the_warning_back():
    async def story(site):
        await site.api("PUT", "/silences/move", {"when": {"names": ["backup"]}})
        await warn(site)
        assert len(await site.incidents()) == 1
        assert site.events() == []

    simulate(story)
