"""Each stretch of bad runs is announced, whatever happens to its causes and its incident."""

from asyncio import sleep

import pytest

from tests.simulation.alerts.announcements.outages import advance, fail_at, refuse
from tests.simulation.alerts.announcements.pager import add_pager
from tests.simulation.components.runners import add_runner
from tests.simulation.components.sources import Instance
from tests.support.scale import sampled
from tests.support.stories.clock import DAY, HOUR, MINUTE, to_rfc3339
from tests.support.stories.installation import STORES, simulate_with_email

pytestmark = pytest.mark.slow


def alerts_about(site, name):
    """Return when the emails came that name a job, without notices of what a person did."""
    return [
        time
        for time, title, text in site.inbox
        if name in text and not title.startswith(("Acknowledged", "Closed", "Daily"))
    ]


async def describe(site, name):
    subjects = (await site.api("GET", "/incidents/1"))["subjects"]
    return next(subject["alert"] for subject in subjects if subject["name"] == name)


async def block_a_child(site):
    site.receivers["extract"] = refuse
    await site.add_job("extract", "0 1 * * *")
    await site.add_job("load", "30 1 * * *", after=["extract"], timeout="1h")
    await site.jump(HOUR, stay=30)
    await site.jump(HOUR + 30 * MINUTE, stay=2 * MINUTE)
    assert site.subjects() == ["Failed: extract"]


@pytest.mark.parametrize("store", STORES)
def test_a_child_that_fails_after_its_parents_repair_is_announced(store):
    async def story(site):
        pager = await add_pager(site)
        await block_a_child(site)
        site.receivers = {"load": refuse}
        await site.api("POST", "/incidents/1/retry", {})
        await sleep(2 * MINUTE)
        assert site.subjects()[1:2] == pager.pages[1:] == ["Failed: load"]
        assert [title.partition(",")[0] for title in site.subjects()[2:]] == ["Recovered: extract"]

    simulate_with_email(story, store)


def test_a_child_that_runs_long_after_its_parents_repair_raises_no_alert():
    async def story(site):
        pager = await add_pager(site)
        await block_a_child(site)
        site.receivers = {"load": lambda: sleep(20 * MINUTE, (200, None))}
        await site.api("POST", "/incidents/1/retry", {})
        await sleep(22 * MINUTE)
        assert [title.partition(":")[0] for title in site.subjects()[1:]] == ["Recovered"] * 2
        assert (len(pager.pages), pager.open) == (1, set())

    simulate_with_email(story)


@pytest.mark.parametrize("track", [None, "latest"])
def test_a_nightly_child_is_announced_when_its_hourly_parent_recovers_without_it(track):
    async def story(site):
        await site.add_job("sync", "0 * * * *", track=track)
        await site.add_job("export", "30 3 * * *", after=["sync"])
        await site.jump(HOUR, stay=30)
        site.receivers["sync"] = refuse
        await advance(site, 3 * HOUR + 35 * MINUTE, step=30 * MINUTE)
        assert (await describe(site, "export"))["status"] == "covered"
        site.receivers.clear()
        await site.jump(4 * HOUR, stay=7 * MINUTE)
        assert site.subjects()[1:] == ["Late: export"]

    simulate_with_email(story)


@pytest.mark.parametrize("store", STORES)
def test_a_nightly_job_behind_two_frequent_ones_is_announced_at_once(store):
    async def story(site):
        await site.add_job("sync", "0 * * * *", track="latest")
        await site.add_job("index", "5 * * * *", track="latest", after=["sync"])
        await site.add_job("export", "10 2 * * *", after=["index"])
        await advance(site, HOUR + 10 * MINUTE)
        site.receivers["sync"] = refuse
        await advance(site, 2 * HOUR + 15 * MINUTE)
        assert len(alerts_about(site, "export")) == 1

    simulate_with_email(story, store)


def test_a_child_is_announced_when_its_run_is_missed():
    async def story(site):
        site.receivers["extract"] = refuse
        await site.add_job("extract", "0 1 * * *")
        await site.add_job("load", "30 1 * * *", after=["extract"], wait="1h")
        await advance(site, 2 * HOUR + 35 * MINUTE, step=30 * MINUTE)
        await sleep(5 * MINUTE)
        assert [time // MINUTE for time in alerts_about(site, "load")] == [155]

    simulate_with_email(story)


@pytest.mark.parametrize("minute", [0, 10])
def test_one_failed_run_of_an_hourly_chain_pages_once(minute):
    async def story(site):
        pager = await add_pager(site)
        await site.add_job("extract", "0 * * * *")
        await site.add_job("load", f"{minute} * * * *", after=["extract"])
        await site.add_job("report", f"{2 * minute} * * * *", after=["load"])
        site.receivers["extract"] = lambda: sleep(0, (500 if site.time // HOUR == 2 else 200, None))
        await advance(site, 4 * HOUR)
        assert (len(pager.pages), pager.open) == (1, set())
        assert site.subjects()[-1].startswith("Recovered: extract and 2 more")

    simulate_with_email(story)


def test_runs_that_are_missed_behind_an_acknowledged_parent_are_announced_without_a_page():
    async def story(site):
        pager = await add_pager(site)
        site.receivers["extract"] = refuse
        await site.add_job("extract", "0 1 * * *")
        await site.add_job("load", "30 1 * * *", after=["extract"], wait="1h")
        await advance(site, 2 * HOUR + 5 * MINUTE, step=30 * MINUTE)
        await site.api("POST", "/incidents/1/acknowledge")
        await sleep(MINUTE)
        await site.jump(2 * HOUR + 30 * MINUTE, stay=7 * MINUTE)
        assert (len(alerts_about(site, "load")), len(pager.pages)) == (1, 1)

    simulate_with_email(story)


async def enter_a_long_gap(site, **fields):
    """Have billing fail at 03:00, in a gap that ends at 04:25."""
    await site.add_job("billing", "0 * * * *", **fields)
    for number, minute in enumerate((60, 61, 65, 81, 145)):
        if minute == 145:
            await site.jump(2 * HOUR, stay=30)
        await fail_at(site, f"job-{number}", minute * MINUTE)
    site.receivers["billing"] = refuse
    await site.jump(3 * HOUR, stay=2 * MINUTE)
    assert (len(await site.incidents()), alerts_about(site, "billing")) == (1, [])


@pytest.mark.parametrize("track", [None, "latest"])
@pytest.mark.parametrize("action", ["acknowledge", "silence", "close"])
def test_what_no_message_has_named_is_announced_once_when_a_person_acts(action, track):
    async def story(site):
        pager = await add_pager(site)
        await enter_a_long_gap(site, track=track)
        pages = len(pager.pages)
        body = {"duration": "1d"} if action == "silence" else {}
        await site.api("POST", f"/incidents/1/{action}", body)
        await sleep(MINUTE)
        await site.jump(3 * HOUR + 50 * MINUTE)
        assert [time // MINUTE for time in alerts_about(site, "billing")] == [182]
        assert len(pager.pages) == pages + 1
        assert len(pager.open) == (0 if action == "close" else 1)

    simulate_with_email(story)


@pytest.mark.parametrize("action", ["acknowledge", "silence", "close"])
def test_an_action_pages_nobody_about_a_child_that_only_waits(action):
    async def story(site):
        pager = await add_pager(site)
        await block_a_child(site)
        body = {"duration": "1d"} if action == "silence" else {}
        await site.api("POST", f"/incidents/1/{action}", body)
        await sleep(3 * MINUTE)
        assert (len(pager.pages), len(site.inbox)) == (1, 3 if action == "close" else 2)
        assert "load" in site.inbox[1][2]

    simulate_with_email(story)


def test_closing_an_incident_in_maintenance_announces_nothing():
    async def story(site):
        await site.api("PUT", "/silences/work", {"ends_at": to_rfc3339(DAY)})
        await fail_at(site, "report", HOUR)
        await site.api("POST", "/incidents/1/silence", {"duration": "1h"})
        await site.api("POST", "/incidents/1/close", {})
        await sleep(2 * MINUTE)
        assert site.inbox == []

    simulate_with_email(story)


def test_what_heals_during_a_gap_is_announced_under_its_own_name():
    async def story(site):
        pager = await add_pager(site)
        await enter_a_long_gap(site)
        assert (await describe(site, "billing"))["at"].startswith(to_rfc3339(265 * MINUTE)[:16])
        del site.receivers["billing"]
        await site.jump(4 * HOUR, stay=30)
        await site.jump(4 * HOUR + 25 * MINUTE, stay=MINUTE)
        assert (
            site.subjects()[-1] == pager.pages[-1] == "Failed and recovered: billing; 5 still down"
        )

    simulate_with_email(story)


def test_a_pager_logs_what_has_healed_with_its_whole_incident_and_pages_nobody():
    async def story(site):
        pager = await add_pager(site)
        await enter_a_long_gap(site)
        pages = len(pager.pages)
        site.receivers.clear()
        await site.api("POST", "/incidents/1/retry", {})
        await sleep(MINUTE)
        *_, logged, resolved = pager.events
        assert logged["payload"]["summary"] == "Failed and recovered: billing"
        assert (resolved["event_action"], len(pager.pages), pager.open) == ("resolve", pages, set())

    simulate_with_email(story)


@pytest.mark.parametrize("store", STORES)
def test_a_recovery_is_announced_while_another_job_stays_down(store):
    async def story(site):
        pager = await add_pager(site)
        await site.add_job("billing", "*/20 4-9 * * *")
        await fail_at(site, "report", 2 * HOUR)
        site.receivers["billing"] = refuse
        await site.jump(4 * HOUR, stay=30)
        del site.receivers["billing"]
        await site.jump(4 * HOUR + 20 * MINUTE, stay=4 * MINUTE)
        assert len(site.inbox) == 2
        await sleep(2 * MINUTE)
        assert site.subjects()[2:] == ["Recovered: billing; 1 still down"]
        assert (len(pager.pages), len(pager.open)) == (2, 1)
        timeline = (await site.api("GET", "/incidents/1/timeline"))["items"]
        assert (timeline[-1]["summary"], timeline[-1]["detail"]) == ("Notified team", "recovered")

    simulate_with_email(story, store)


def test_a_relapse_after_an_announced_recovery_waits_for_no_gap():
    async def story(site):
        await site.add_job("billing", "*/5 3-9 * * *")
        for number, minute in enumerate((60, 61, 65, 81)):
            await fail_at(site, f"job-{number}", minute * MINUTE)
        site.receivers["billing"] = refuse
        await site.jump(3 * HOUR, stay=30)
        await advance(site, 4 * HOUR + 40 * MINUTE)
        await fail_at(site, "nightly", 4 * HOUR + 42 * MINUTE)
        await advance(site, 5 * HOUR + 5 * MINUTE)
        del site.receivers["billing"]
        await advance(site, 7 * HOUR + 5 * MINUTE)
        assert site.subjects()[-1].startswith("Recovered: billing")
        site.receivers["billing"] = refuse
        await advance(site, 7 * HOUR + 10 * MINUTE)
        assert site.subjects()[-1].startswith("Failed: billing")

    simulate_with_email(story)


async def add_host(site, *minutes):
    """Add a watched host with a runner, and a nightly script for each of these minutes."""
    runner, watcher = await add_runner(site), Instance(site, "db-1")
    watcher.envelope = {"kind": "host"}
    watcher.entries = {"dump": {"key": "dump", "schedule": {"cron": "0 9 * * *"}}}
    watcher.idle = {"dump"}
    for minute in minutes:
        target = {"command": "backup", "runner": ["db"]}
        await site.add_job(f"script-{minute}", f"{minute} 0 * * *", target=target)
    await site.until(3 * MINUTE - 10)
    return runner, watcher


@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("first_script", sampled([3, 10, 25], 10))
def test_a_dead_host_is_one_incident(first_script, store):
    async def story(site):
        runner, watcher = await add_host(site, first_script, 35, 45)
        runner.on = watcher.on = False
        await site.until(55 * MINUTE)
        await site.jump(3 * HOUR)
        (incident,) = await site.incidents()
        assert incident["subject_count"] == 5
        assert all(alerts_about(site, f"script-{n}") for n in (first_script, 35, 45))
        assert len(site.inbox) <= 5
        assert "script" not in site.subjects()[-1]

    simulate_with_email(story, store)


def test_a_script_escalates_although_its_dead_host_was_acknowledged():
    async def story(site):
        await site.add_inbox("boss")
        await site.api("PUT", "/rules/all", {"escalate": {"after": "10m", "channels": ["boss"]}})
        runner, watcher = await add_host(site, 30)
        runner.on = watcher.on = False
        await site.until(20 * MINUTE)
        await site.api("POST", "/incidents/1/acknowledge")
        await site.until(43 * MINUTE)
        assert "script-30" in site.inboxes["boss"][0][1]

    simulate_with_email(story)


def test_a_script_with_other_channels_has_its_own_incident():
    async def story(site):
        await site.add_inbox("data")
        await site.api("PUT", "/rules/data", {"when": {"kinds": ["job"]}, "channels": ["data"]})
        runner, watcher = await add_host(site, 10)
        runner.on = watcher.on = False
        await site.until(17 * MINUTE)
        assert [incident["subject_count"] for incident in await site.incidents()] == [1, 2]
        assert "script-10" in site.inboxes["data"][0][1]

    simulate_with_email(story)


def test_an_incident_says_when_its_alert_is_sent():
    async def story(site):
        await site.add_job("poll", "*/30 * * * *", track="latest")
        await site.jump(30 * MINUTE, stay=30)
        site.receivers["poll"] = refuse
        await site.jump(HOUR, stay=30)
        alert = await describe(site, "poll")
        before, time, after = alert["phrase"]
        assert (alert["status"], before + "…" + after) == (
            "second_chance",
            "An alert is sent if the run of … fails too.",
        )
        assert time["at"].startswith(to_rfc3339(90 * MINUTE)[:16])
        await site.jump(90 * MINUTE, stay=30)
        assert (await describe(site, "poll"))["status"] == "sent"

    simulate_with_email(story)


@pytest.mark.parametrize("count", [3, 60])
def test_children_of_any_number_are_covered_until_their_parent_is_paused(count):
    async def story(site):
        site.receivers["extract"] = refuse
        await site.add_job("extract", "0 1 * * *")
        for number in range(count):
            await site.add_job(f"load-{number}", f"{30 + number % 3} 1 * * *", after=["extract"])
        await site.jump(HOUR, stay=30)
        await site.jump(HOUR + 30 * MINUTE, stay=4 * MINUTE)
        assert site.subjects() == ["Failed: extract"]
        await site.api("POST", "/jobs/extract/pause")
        await sleep(6 * MINUTE)
        assert site.subjects()[1].endswith(f"and {count - 1} more")

    simulate_with_email(story)
