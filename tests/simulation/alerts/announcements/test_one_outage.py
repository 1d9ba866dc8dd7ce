"""One outage is one incident, however far apart its jobs are scheduled. A second one is news."""

from asyncio import sleep
from itertools import pairwise

import pytest

from tests.simulation.alerts.announcements.outages import advance, fail_at, refuse
from tests.simulation.alerts.announcements.pager import add_pager
from tests.support.stories.clock import HOUR, MINUTE
from tests.support.stories.installation import STORES, simulate_with_email
from tests.support.tables import table

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("apart", [2, 10])
def test_a_nights_outage_of_25_jobs_sends_at_most_eight_emails(apart, store):
    async def story(site):
        await site.add_channel()
        for number in range(25):
            await fail_at(site, f"job-{number}", HOUR + number * apart * MINUTE)
        await site.jump(7 * HOUR + 30 * MINUTE, stay=30)
        (incident,) = await site.incidents()
        last = site.inbox[-1][2]
        assert all(f"job-{number}" in last for number in range(25))
        assert (last.count("HTTP 500"), "`tocsin incidents retry 1`" in last) == (1, True)
        gaps = [after[0] - before[0] for before, after in pairwise(site.inbox)]
        assert all(gap >= min(4**n, 120) * MINUTE for n, gap in enumerate(gaps))
        counts = {message["data"]["incident"]["subject_count"] for message in site.messages["ops"]}
        assert counts == set(range(1, 26))
        site.receivers.clear()
        await site.api("POST", f"/incidents/{incident['id']}/retry", {})
        await site.jump(7 * HOUR + 40 * MINUTE, stay=30)
        assert site.subjects()[-1].startswith("Recovered")
        assert len(site.inbox) <= 8

    simulate_with_email(story, store)


@pytest.mark.parametrize("track", [None, "latest"])
def test_that_night_sends_at_most_twelve_emails_if_a_poll_succeeds_hourly(track):
    async def story(site):
        async def poll():
            return (200 if site.time < HOUR or site.time % HOUR < MINUTE else 500), None

        site.receivers["poll"] = poll
        await site.add_job("poll", "*/15 * * * *", track=track)
        for minute in range(15, 451, 5):
            if 65 <= minute < 65 + 250 and minute % 10:
                await fail_at(site, f"job-{minute}", minute * MINUTE)
            else:
                await site.jump(minute * MINUTE, stay=70)
        assert all(any(f"job-{n}" in text for _, _, text in site.inbox) for n in range(65, 315, 10))
        assert len(site.inbox) <= 12

    simulate_with_email(story)


@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("healthy_minutes", [5, 20, 100])
def test_a_second_outage_pages_although_a_nightly_job_keeps_the_first_open(healthy_minutes, store):
    async def story(site):
        pager = await add_pager(site)
        await site.add_job("orders", "*/5 * * * *")
        await site.add_job("nightly", "5 0 * * *")
        site.receivers = {"orders": refuse, "nightly": refuse}
        await advance(site, 10 * MINUTE)
        site.receivers.clear()
        await advance(site, (10 + healthy_minutes) * MINUTE)
        before = len(pager.pages)
        site.receivers["orders"] = refuse
        await advance(site, (15 + healthy_minutes) * MINUTE)
        assert len(pager.pages) == before + 1
        assert len(await site.open_incidents()) == (2 if healthy_minutes == 100 else 1)
        await advance(site, (45 + healthy_minutes) * MINUTE)
        assert len(pager.pages) == before + 1

    simulate_with_email(story, store)


@table(
    ("first", "second", "minutes", "incidents"),
    {
        "within five minutes any status joins": (500, 503, 4, 1),
        "later another status is another outage": (500, 503, 60, 2),
        "gateway errors count as one status": (502, 504, 60, 1),
        "the same status joins for six hours": (500, 500, 355, 1),
    },
)
def test_a_later_failure_needs_the_same_status(first, second, minutes, incidents):
    async def story(site):
        for name, status, time in [("a", first, 10), ("b", second, 10 + minutes)]:
            await site.add_job(name, f"{time % 60} {time // 60} * * *")
            site.receivers[name] = lambda status=status: sleep(0, (status, None))
            await site.jump(time * MINUTE, stay=30)
        assert len(await site.incidents()) == incidents

    simulate_with_email(story)


def test_the_six_hours_count_from_the_opening():
    async def story(site):
        for hour in (1, 5, 8):
            await fail_at(site, f"job-{hour}", hour * HOUR)
        assert [incident["subject_count"] for incident in await site.incidents()] == [1, 2]

    simulate_with_email(story)


@pytest.mark.parametrize("minutes", [2, 260])
def test_another_teams_job_neither_pages_nor_keeps_the_page_open(minutes):
    async def story(site):
        pager = await add_pager(site, default=False)
        rule = {"when": {"names": ["payout"]}, "channels": ["team", "pager"]}
        await site.api("PUT", "/rules/payments", rule)
        await fail_at(site, "payout", HOUR)
        await fail_at(site, "report", HOUR + minutes * MINUTE)
        await sleep(2 * MINUTE)
        del site.receivers["payout"]
        await site.api("POST", "/jobs/payout/trigger")
        await sleep(MINUTE)
        assert (len(pager.pages), pager.open) == (1, set())
        assert "Failed: report" in site.subjects()

    simulate_with_email(story)


@pytest.mark.parametrize("why", ["six hours", "acknowledged", "other error"])
def test_what_separates_incidents(why):
    async def story(site):
        await fail_at(site, "first", 10 * MINUTE)
        if why == "acknowledged":
            await site.api("POST", "/incidents/1/acknowledge")
        if why == "other error":
            site.hosts["db.example.com"] = refuse
        target = {"target": {"url": "https://db.example.com/"}} if site.hosts else {}
        await fail_at(
            site, "second", (6 if why == "six hours" else 1) * HOUR + 15 * MINUTE, **target
        )
        assert len(await site.incidents()) == 2

    simulate_with_email(story)


@pytest.mark.parametrize("why", ["never repeats", "higher severity"])
def test_urgent_growth_is_announced_within_a_minute(why):
    async def story(site):
        rule = {"when": {"names": ["job-*"]}, "severity": "warning"}
        if why == "higher severity":
            await site.api("PUT", "/rules/minor", rule)
        for number in range(5):
            await fail_at(site, f"job-{number}", HOUR + number * 20 * MINUTE)
        fields = {"delivery": "at_most_once"} if why == "never repeats" else {}
        await fail_at(site, "payout", 2 * HOUR + 25 * MINUTE, **fields)
        await site.until(2 * HOUR + 26 * MINUTE + 5)
        assert any("payout" in text for _, _, text in site.inbox)

    simulate_with_email(story)


def test_a_child_that_waits_for_a_failed_parent_sends_nothing_more():
    async def story(site):
        site.receivers["extract"] = refuse
        await site.add_job("extract", "0 1 * * *")
        await site.add_job("load", "30 1 * * *", after=["extract"])
        for minutes in range(60, 200, 10):
            await site.jump(minutes * MINUTE, stay=70)
        (incident,) = await site.incidents()
        assert (incident["subject_count"], site.subjects()) == (2, ["Failed: extract"])

    simulate_with_email(story)
