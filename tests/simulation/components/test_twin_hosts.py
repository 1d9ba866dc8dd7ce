"""The warning about two hosts that report to one monitor, and what ends it."""

import json
from asyncio import sleep
from functools import partial

import pytest

from tests.support.stories.installation import MINUTE, STORES, Installation, simulate
from tocsin.services.access.random_secrets import new_key_secret

HOUR = 60 * MINUTE
BACKUP = {"schedule": {"every": "1m"}, "grace": "30d", "failures": 10}
BOTH = "db-1", "db-2"
ADMIN_KEY = new_key_secret()[0]


async def send(site, monitor, *hosts, failing=None, status="succeeded"):
    for host in hosts:
        code, _ = await site.deployment.request(
            "POST",
            f"/api/v1/monitors/{monitor}/reports",
            {"status": "failed" if host == failing else status},
            key=ADMIN_KEY,
            headers={"tocsin-host": host},
        )
        assert code < 300


async def report(site, *hosts, times=1, monitors=("backup",), failing=None):
    for _ in range(times):
        for monitor in monitors:
            await send(site, monitor, *hosts, failing=failing)
        await sleep(MINUTE)


async def warn(site, **fields):
    await site.api("PUT", "/monitors/backup", BACKUP | fields)
    await report(site, *BOTH, times=2, failing="db-2")
    assert await site.problems() == []
    await report(site, *BOTH, failing="db-2")


async def add_monitors(site, **hours):
    for name, every in hours.items():
        fields = {"schedule": {"every": f"{every}h"}, "tags": [name]}
        await site.api("PUT", f"/monitors/{name}", BACKUP | fields)


async def live(site, hosts, span, **hours):
    """Report to each monitor in the hours of ``span`` that its interval divides."""
    for hour in span:
        for name, every in hours.items():
            if hour % every == 0:
                await send(site, name, *hosts)
        await site.fast_forward(HOUR)


async def list_shared(site):
    """Return the monitors of each warning."""
    return sorted(
        sorted(subject["name"].removeprefix("monitor/") for subject in incident["subjects"])
        for incident in await site.incidents()
    )


@pytest.mark.slow
def test_a_switch_of_hosts_sends_nothing_and_neither_does_the_switch_back():
    async def story(site):
        await add_monitors(site, backup=1)
        for hosts, hours in ((BOTH, 3), (["db-2"], 5), (BOTH, 3), (["db-1"], 5)):
            await live(site, hosts, range(hours), backup=1)
        assert (await site.incidents(), site.events()) == ([], [])

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_a_clone_gets_one_warning_for_all_its_monitors_and_one_message_when_it_stops(store):
    async def story(site):
        hours = {"backup": 1, "export": 2, "payroll": 4}
        await add_monitors(site, **hours)
        await live(site, BOTH, range(6), **hours)
        assert site.events() == []
        await live(site, BOTH, range(6, 8), **hours)
        assert await list_shared(site) == [["backup", "export"]]
        await live(site, BOTH, range(8, 9), **hours)
        assert await list_shared(site) == [["backup", "export", "payroll"]]
        # A webhook's type is the same for an edit and for an alert about further subjects.
        timeline = await site.api("GET", "/incidents/1/timeline")
        sent = [event for event in timeline["items"] if event["kind"] == "notified"]
        assert [(event["detail"], event["count"]) for event in sent] == [("opened", 1)]

        # The hourly monitor shows the stop before the slowest has missed two runs.
        await live(site, ["db-1"], range(9, 13), **hours)
        assert site.events() == ["opened", "closed"]
        incident = site.messages["ops"][-1]["data"]["incident"]
        assert incident["closing"] == "paused"
        assert incident["closed_note"].startswith("db-2 stopped reporting")
        await live(site, ["db-1"], range(13, 17), **hours)
        assert (await site.problems(), site.events()) == ([], ["opened", "closed"])

    simulate(story, store)


@pytest.mark.parametrize("store", STORES)
def test_a_host_that_fails_while_the_other_succeeds_warns_after_three_times(store):
    async def story(site):
        await warn(site)
        assert site.events() == ["opened"]
        incident = site.messages["ops"][0]["data"]["incident"]
        assert incident["severity"] == "warning"
        assert "db-1 and db-2 both report to backup" in incident["subjects"][0]["error"]
        assert "failed on db-2" in incident["subjects"][0]["error"]
        assert "tocsin exec --monitor backup-$(hostname)" in incident["subjects"][0]["hint"]

    simulate(story, store)


@pytest.mark.slow
def test_only_monitors_with_the_same_hosts_rule_and_channels_share_a_warning():
    async def story(site):
        await site.add_channel("dba", default=False)
        await site.api("PUT", "/rules/minor", {"when": {"names": ["minor"]}, "severity": "info"})
        await warn(site, channels=["ops", "dba"])
        for name in ("alike", "minor", "elsewhere"):
            await site.api("PUT", f"/monitors/{name}", BACKUP | {"channels": ["dba", "ops"]})
        await site.api("PUT", "/monitors/private", BACKUP | {"channels": ["ops"]})
        for _ in range(3):
            await send(site, "elsewhere", "db-2", "db-3", failing="db-2")
            await report(site, *BOTH, monitors=["alike", "minor", "private"], failing="db-2")
        shared = [["alike", "backup"], ["elsewhere"], ["minor"], ["private"]]
        assert await list_shared(site) == shared

    simulate(story)


@pytest.mark.slow
def test_a_shared_warning_lasts_while_the_host_reports_to_one_monitor_and_hides_the_others():
    async def story(site):
        for name in ("backup", "payroll"):
            await site.api("PUT", f"/monitors/{name}", BACKUP | {"tags": [name]})
        await report(site, *BOTH, times=3, monitors=["backup", "payroll"], failing="db-2")
        for _ in range(5):
            await send(site, "payroll", "db-1")
            await report(site, *BOTH)
        assert site.events() == ["opened"]

        grant = {"name": "backup", "role": "operator", "tags": ["backup"]}
        key = (await site.api("POST", "/keys", grant))["key"]
        path = f"/incidents/{(await site.incidents())[0]['id']}"
        for any_host in (False, True):
            await site.api(
                "PUT", "/monitors/backup", BACKUP | {"tags": ["backup"], "any_host": any_host}
            )
            await sleep(20)
            paths = "/incidents", path, f"{path}/timeline", "/alerting", "/attention"
            seen = json.dumps([await site.api("GET", path, key=key) for path in paths])
            assert "backup" in seen
            assert "payroll" not in seen
        assert site.events() == ["opened", "closed"]
        assert "db-2 stopped reporting" in seen

    site = Installation("sqlite")
    site.api = partial(site.api, key=ADMIN_KEY)
    simulate(story, site=site, auth="on", bootstrap_key=ADMIN_KEY)


@pytest.mark.slow
def test_a_start_on_the_remaining_host_does_not_renew_the_warning_of_a_slower_monitor():
    async def story(site):
        await add_monitors(site, export=3)
        await live(site, BOTH, range(7), export=3)
        await site.api("PUT", "/monitors/backup", BACKUP)
        await report(site, *BOTH, times=3, failing="db-2")
        await report(site, "db-1", times=5)
        await send(site, "export", "db-1", status="started")
        await sleep(MINUTE)
        assert site.events() == ["opened", "closed"]

    simulate(story)


@pytest.mark.slow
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
            await report(site, *BOTH, times=3, failing="db-2")
        (incident,) = await site.incidents()
        assert (incident["severity"], incident["closing"]) == ("info", "paused")
        assert not site.messages["dba"][-1]["data"]["incident"]["closed_note"]

    simulate(story)


@pytest.mark.slow
def test_a_silence_of_the_monitor_holds_the_warning_back():
    async def story(site):
        await site.api("PUT", "/silences/move", {"when": {"names": ["backup"]}})
        await warn(site)
        assert len(await site.incidents()) == 1
        assert site.events() == []

    simulate(story)
