"""A reboot of Tocsin loses pings, and is quiet unless the work has stopped or is in doubt."""

import pytest

from tests.simulation.alerts.announcements.beginnings import lose_second_ping, reboot
from tests.support.stories.clock import DAY, HOUR, MINUTE
from tests.support.stories.installation import STORES, simulate_with_email

WARNING = "No report while Tocsin was down: backup"


async def get_badges(site):
    """Return what the SVG and the JSON badge of the monitor say."""
    _, svg = await site.deployment.request("GET", "/badge/default/backup.svg")
    _, counts = await site.deployment.request("GET", "/badge/default/backup.json")
    return svg.partition("</title>")[0].split()[-1], counts["status"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cron", "gap", "grace"), [("*/15 4-9 * * *", 15 * MINUTE, 90), ("0 4-9 * * *", HOUR, 360)]
)
@pytest.mark.parametrize("has_stopped", [False, True])
def test_a_lost_ping_waits_for_a_run_that_is_due_within_an_hour(cron, gap, grace, has_stopped):
    async def story(site):
        await lose_second_ping(site, cron, gap)
        await site.jump(4 * HOUR + gap + grace)
        assert await site.health("backup") == "unknown"
        await site.jump(4 * HOUR + 2 * gap + grace - 10)
        assert site.inbox == []
        if not has_stopped:
            await site.report("backup", "succeeded")
        await site.until(site.time + 15)
        assert site.subjects() == ["Missed: backup"] * has_stopped

    simulate_with_email(story)


@pytest.mark.slow
def test_a_miss_below_the_threshold_does_not_bring_the_warning_back():
    async def story(site):
        await lose_second_ping(site, "0 4-9 * * *", HOUR, misses=2)
        for hour in (5, 6):
            await site.jump(hour * HOUR + 6 * MINUTE)
        assert site.inbox == []
        await site.jump(7 * HOUR + 6 * MINUTE)
        assert site.subjects() == ["Missed: backup, 2 in a row"]

    simulate_with_email(story)


def test_reboots_at_every_run_do_not_hide_a_program_that_has_stopped():
    async def story(site):
        await lose_second_ping(site, "0 4-9 * * *", HOUR)
        await site.jump(5 * HOUR + 6 * MINUTE)
        await reboot(site, 6 * HOUR)
        await site.jump(6 * HOUR + 6 * MINUTE)
        assert site.subjects() == [WARNING]

    simulate_with_email(story)


@pytest.mark.parametrize("store", STORES)
def test_a_rare_run_warns_once_with_the_times_of_the_outage_and_closing_ends_that(store):
    async def story(site):
        await lose_second_ping(site, "0 4 * * *", DAY)
        await site.jump(DAY + 5 * HOUR)
        await site.jump(DAY + 5 * HOUR + 2 * MINUTE)
        ((_, subject, text),) = site.inbox
        assert subject == WARNING
        assert "from Wed 03:59 to Wed 04:01" in text
        assert "close this incident" in text

        assert await get_badges(site) == ("unknown", "down")
        (incident,) = await site.open_incidents()
        await site.api("POST", f"/incidents/{incident['id']}/close")
        await site.until(site.time + MINUTE)
        after = await site.api("GET", "/monitors/backup")
        assert (after["health"], *await get_badges(site)) == ("unknown", "unknown", "late")
        assert after["last_report_at"].startswith("2027-01-12T04:00")

        site.inbox.clear()
        for time in (DAY + 9 * HOUR, 2 * DAY + 4.99 * HOUR):
            await site.jump(time)
        assert site.inbox == []
        await site.jump(2 * DAY + 5 * HOUR)
        assert site.subjects() == ["Missed: backup"]

    simulate_with_email(story, store, public_status="default")


@pytest.mark.slow
def test_a_warning_that_nobody_closes_is_the_only_message_until_the_next_run():
    async def story(site):
        await lose_second_ping(site, "0 4 * * 2,3", DAY)
        await site.jump(DAY + 5 * HOUR, stay=2 * MINUTE)
        for day in range(2, 7):
            await site.jump(day * DAY + 8 * HOUR, stay=5)
        await site.jump(7 * DAY + 4 * HOUR)
        await site.report("backup", "succeeded")
        await site.until(site.time + 10)
        assert (site.subjects(), await site.open_incidents()) == ([WARNING], [])

    simulate_with_email(story)


@pytest.mark.slow
def test_a_miss_after_the_warning_alerts_and_gets_its_recovery():
    async def story(site):
        await lose_second_ping(site, "0 4 * * *", DAY)
        await site.jump(DAY + 5 * HOUR, stay=2 * MINUTE)
        await site.jump(2 * DAY + 5 * HOUR, stay=2 * MINUTE)
        await site.report("backup", "succeeded")
        await site.until(site.time + 10)
        assert len(site.inbox) == 3
        assert site.subjects()[-1].startswith("Recovered: backup")

    simulate_with_email(story)


@pytest.mark.slow(except_for=["True"])
@pytest.mark.parametrize("ends", [True, False])
def test_a_long_run_whose_start_was_lost_has_time_to_end(ends):
    async def story(site):
        await site.add_monitor("backup", "0 4 * * *")
        await site.jump(4 * HOUR)
        await site.report("backup", "started")
        await site.jump(6 * HOUR)
        await site.report("backup", "succeeded")
        await reboot(site, DAY + 4 * HOUR)
        for hour in (5, 6):
            await site.jump(DAY + hour * HOUR)
        assert site.inbox == []
        if ends:
            await site.report("backup", "succeeded")
        await site.jump(DAY + 7 * HOUR + 2 * MINUTE)
        assert site.subjects() == [WARNING] * (not ends)

    simulate_with_email(story)
