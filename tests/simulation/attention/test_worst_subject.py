"""An incident with several subjects is named and summarized by the worst of them."""

import asyncio

import pytest

from tests.simulation.alerts.announcements.beginnings import lose_second_ping
from tests.simulation.components.office import run
from tests.support.stories.clock import DAY, HOUR
from tests.support.stories.installation import STORES, simulate_with_email


async def get_leaders(site):
    """Return whom the incident and the overview name first."""
    (incident,) = (await site.api("GET", "/incidents"))["items"]
    (item,) = (await site.api("GET", "/attention:summary"))["items"]
    return {incident["subjects"][0]["name"], item["title"].split()[0].rstrip(",")}


async def add_rules(site):
    await site.api("PUT", "/rules/money", {"when": {"tags": ["money"]}, "severity": "critical"})
    await site.api("PUT", "/rules/minor", {"when": {"tags": ["minor"]}, "severity": "warning"})


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("crowd", [0, 80])
def test_the_title_changes_only_when_a_worse_subject_joins(store, crowd):
    async def story(site):
        async def fail(name, tag):
            await site.fail(name, "could not connect to db-1:5432", tags=[tag])

        async def join_crowd(start):
            for number in range(start, start + crowd):
                await site.api("POST", f"/monitors/bulk-{number}/reports", failure)
            await asyncio.sleep(70)

        failure = {"status": "failed", "error": "could not connect to db-1:5432"}
        await add_rules(site)
        for number in range(2 * crowd):
            await site.api("PUT", f"/monitors/bulk-{number}", {"tags": ["minor"]})
        await fail("report", "minor")
        await asyncio.sleep(20)
        await fail("cleanup", "minor")
        await join_crowd(0)
        assert await get_leaders(site) == {"report"}

        await fail("payments", "money")
        await join_crowd(crowd)
        assert await get_leaders(site) == {"payments"}
        assert "Failed: payments and" in site.alerts()[-1]
        await site.go(0, 3)
        await site.mornings(2)
        assert "Daily summary: payments (failed)" in site.summaries()[2]

    run(story, store)


@pytest.mark.slow
def test_a_failure_does_not_hide_behind_a_report_that_was_lost_in_an_outage():
    async def story(site):
        await site.add_monitor("archive", "0 4 12,13,28 * *")
        await site.jump(4 * HOUR - 60)
        await site.report("archive", "succeeded")
        await lose_second_ping(site, "0 4 12,13,28 * *", DAY)
        await site.jump(DAY + 6 * HOUR)
        (incident,) = await site.open_incidents()
        assert [subject["name"] for subject in incident["subjects"]] == ["archive", "backup"]

        await site.report("backup", "failed", error="disk full")
        await site.until(site.time + 90)
        await site.jump(3 * DAY + 8 * HOUR, stay=30)
        (item,) = (await site.api("GET", "/attention:summary"))["items"]
        assert item["title"].startswith("backup")
        assert site.subjects()[-1].startswith("Daily summary: backup (failed)")

    simulate_with_email(story)
