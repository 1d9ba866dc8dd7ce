"""A new problem inherits neither the acknowledgement nor the channels of an older one."""

from asyncio import sleep

import pytest

from tests.simulation.alerts.announcements.outages import refuse
from tests.simulation.alerts.announcements.pager import add_pager
from tests.support.stories.clock import HOUR, MINUTE
from tests.support.stories.installation import simulate_with_email

pytestmark = pytest.mark.slow

ESCALATES = {"escalate": {"after": "30m", "channels": ["pager"]}}


async def block_a_chain(site, *children):
    site.receivers["extract"] = refuse
    await site.add_job("extract", "0 1 * * *")
    for parent, child in zip(("extract", *children), children, strict=False):
        await site.add_job(child, "30 1 * * *", after=[parent])
    await site.jump(HOUR, stay=30)


async def fail_the_child(site):
    await site.jump(HOUR + 30 * MINUTE, stay=2 * MINUTE)
    site.receivers = {"load": refuse}
    await site.api("POST", "/incidents/1/retry", {})
    await sleep(7 * MINUTE)


def titles(inbox):
    return [title.partition(",")[0] for _, title, _ in inbox]


@pytest.mark.parametrize(
    ("children", "alert"),
    [
        pytest.param(["load"], "Failed: load", id="it leaves"),
        pytest.param(["load", "report"], "Down: load and 1 more", id="its own child follows it"),
    ],
)
def test_a_childs_failure_escalates_on_its_own_clock(children, alert):
    async def story(site):
        pager = await add_pager(site, default=False)
        await site.api("PUT", "/rules/all", ESCALATES)
        await block_a_chain(site, *children)
        await site.api("POST", "/incidents/1/acknowledge", {})
        await fail_the_child(site)
        assert sorted(titles(site.inbox[2:])) == [alert, "Recovered: extract"]
        assert (await site.api("GET", "/incidents/1"))["closing"] == "recovered"
        await site.jump(2 * HOUR, stay=MINUTE)
        assert pager.pages == []
        await site.jump(2 * HOUR + 3 * MINUTE, stay=MINUTE)
        assert [page.partition(" since")[0][:16] for page in pager.pages] == ["Still down: load"]

    simulate_with_email(story)


def test_each_team_hears_only_of_its_own_job_in_a_chain():
    async def story(site):
        pager = await add_pager(site, default=False)
        await site.add_inbox("finance")
        rule = {"when": {"names": ["extract"]}, "channels": ["team", "pager"]}
        await site.api("PUT", "/rules/data", rule)
        await site.api("PUT", "/rules/rest", {"channels": ["finance"], "position": 9})
        await block_a_chain(site, "load")
        await site.add_job("sum", "30 1 * * *", after=["extract"])
        await fail_the_child(site)
        assert titles(site.inbox) == ["Failed: extract", "Recovered: extract"]
        assert (pager.pages, pager.open) == (["Failed: extract"], set())
        assert sorted(titles(site.inboxes["finance"])) == [
            "Failed: load",
            "Late: load and 1 more",
            "Recovered: sum",
        ]

    simulate_with_email(story)


def test_another_teams_monitors_share_one_incident_while_their_parent_is_down():
    async def story(site):
        await site.add_inbox("shop")
        await site.add_monitor("host", "0 9 * * *")
        await site.report("host", "failed")
        for name in ("cart", "mail"):
            await site.add_monitor(name, "0 9 * * *", parent="host", channels=["shop"])
            await site.report(name, "failed", error=name)
            await site.jump(site.time + 20 * MINUTE)
        assert [found["subject_count"] for found in await site.incidents()] == [2, 1]
        assert site.subjects() == ["Failed: host"]

    simulate_with_email(story)


@pytest.mark.parametrize("severity", [None, "critical", "warning"])
@pytest.mark.parametrize("is_acknowledged", [False, True])
def test_the_first_failure_after_a_warning_is_news(severity, is_acknowledged):
    async def story(site):
        pager = await add_pager(site)
        await site.api("PUT", "/rules/all", {"severity": severity})
        await site.add_monitor("payout", "0 1 * * *", longest_run="1m")
        await site.jump(HOUR)
        await site.report("payout", "started", run="1")
        await sleep(2 * MINUTE)
        if is_acknowledged:
            await site.api("POST", "/incidents/1/acknowledge", {})
            await sleep(5)
        await site.report("payout", "failed", run="1", error="disk full")
        await sleep(5)
        assert pager.pages == ["Running too long: payout", "Failed: payout"]
        assert site.subjects()[-1] == "Failed: payout"
        assert [found["acknowledged_at"] for found in await site.open_incidents()] == [None]

    simulate_with_email(story)


STORM = [f"shard-{letter}" for letter in "abcdefghijklmn"]


async def cause_a_storm(site):
    """Each job calls a host of its own, so that it gets an incident of its own."""
    pager = await add_pager(site)
    for name in STORM:
        site.receivers[name] = refuse
        target = {"url": f"https://app.{name}.example.com/{name}"}
        await site.add_job(name, "0 1 * * *", target=target)
    await site.jump(HOUR, stay=30)
    assert len(pager.pages) == 1
    return pager


@pytest.mark.parametrize("last", ["acknowledge", "close"])
def test_a_storm_is_acknowledged_and_resolved_through_the_alert_that_rang(last):
    async def story(site):
        pager = await cause_a_storm(site)
        (key,) = pager.open

        def list_actions():
            return [event["event_action"] for event in pager.events if event["dedup_key"] == key]

        for number in range(1, len(STORM)):
            await site.api("POST", f"/incidents/{number}/acknowledge", {})
        await sleep(MINUTE)
        assert list_actions() == ["trigger"]
        await site.api("POST", f"/incidents/{len(STORM)}/{last}", {})
        await sleep(MINUTE)
        assert list_actions() == ["trigger", "acknowledge"]
        assert [title.partition(":")[0] for title in site.subjects()[1:]] == [
            *["Closed manually by anonymous"] * (last == "close"),
            "Acknowledged by anonymous",
        ]
        site.receivers.clear()
        await site.jump(25 * HOUR, stay=3 * MINUTE)
        assert (list_actions()[2:], len(pager.pages), pager.open) == (["resolve"], 1, set())

    simulate_with_email(story)


def test_a_failing_chat_does_not_make_the_pager_ring_again():
    async def story(site):
        site.hosts["chat.example.com"] = refuse
        chat = {"kind": "webhook", "settings": {"url": "https://chat.example.com/hook"}}
        await site.api("PUT", "/channels/chat", chat | {"default": True})
        pager = await cause_a_storm(site)
        await sleep(4 * MINUTE)
        assert [page for page in pager.pages if "shard" in page] == pager.pages[:1]

    simulate_with_email(story)


def test_an_edit_of_a_channel_resends_only_what_nobody_has_acknowledged():
    async def story(site):
        for name in ("known", "unseen"):
            await site.add_monitor(name, "0 1 * * *")
            await site.report(name, "failed", error=name)
        await sleep(5)
        await site.api("POST", "/incidents/1/acknowledge", {})
        await sleep(5)
        settings = {"host": "mail.example.com", "from": "a@example.com", "to": ["moved@b.example"]}
        await site.add_inbox("team", settings=settings)
        await sleep(MINUTE)
        assert titles(site.inboxes["moved"]) == ["Still down: unseen"]

    simulate_with_email(story)
