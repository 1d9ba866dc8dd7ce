"""One cause is one incident, however far apart its jobs are scheduled."""

from itertools import pairwise

import pytest

from tests.simulation.alerts.clock import HOUR, MINUTE
from tests.simulation.components.installation import STORES
from tests.simulation.proof.site import run

pytestmark = pytest.mark.slow


async def refuse():
    return 500, None


async def fail_at(site, name, time, **fields):
    site.receivers[name] = refuse
    await site.add_job(name, f"{time // MINUTE % 60} {time // HOUR} * * *", **fields)
    await site.jump(time, stay=30)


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

    run(story, store)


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

    run(story)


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

    run(story)


def test_a_child_that_waits_for_a_failed_parent_sends_nothing_more():
    async def story(site):
        site.receivers["extract"] = refuse
        await site.add_job("extract", "0 1 * * *")
        await site.add_job("load", "30 1 * * *", after=["extract"])
        for minutes in range(60, 200, 10):
            await site.jump(minutes * MINUTE, stay=70)
        (incident,) = await site.incidents()
        assert (incident["subject_count"], site.subjects()) == (2, ["Failed: extract"])

    run(story)
