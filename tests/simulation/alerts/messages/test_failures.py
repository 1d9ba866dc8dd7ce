"""What the messages about one failure say as the days pass."""

import asyncio
import re

import pytest

from tests.simulation.alerts.messages.stories import BERLIN, DATED, respond, run_jobs_at
from tests.support.stories.clock import DAY, HOUR
from tests.support.stories.installation import simulate_with_email
from tocsin.cli.alerts import display, status
from tocsin.cli.display import health


async def read_summary(site, day):
    """Return the text of a day's summary, or nothing if there is none."""
    before = len(site.inbox)
    await site.jump(day * DAY + 8 * HOUR, stay=20)
    return "".join(text for _, _, text in site.inbox[before:] if text.startswith("Daily summary"))


def list_alerts(site):
    return [subject for subject in site.subjects() if not subject.startswith("Daily summary")]


async def fail_once(site):
    await site.add_monitor("backup", "0 2 * * *")
    await site.jump(2 * HOUR)
    await site.report("backup", "failed", error="BACKUP_KEY is not set")
    await asyncio.sleep(5)


def test_a_monitor_that_stops_after_a_failure_says_so_first_every_day(capfd):
    async def story(site):
        await fail_once(site)
        assert (
            health.format_health(await site.api("GET", "/monitors/backup")).plain == "down (failed)"
        )
        for day in (1, 8, 9):
            await site.jump(day * DAY + 4 * HOUR)
            summary = await read_summary(site, day)
            assert "backup: missed every run since Wed 13 Jan 02:00; before that, failed" in summary
            assert "BACKUP_KEY is not set" in summary
        assert list_alerts(site) == ["Failed: backup"]

        status.print_attention(await site.api("GET", "/attention:summary"))
        display.print_incident(await site.api("GET", "/incidents/1"))
        shown = " ".join(capfd.readouterr().out.split())
        assert "backup missed, before that failed" in shown
        assert re.search("Missed since Wed 2027-01-13 02:00.* Before that failed", shown)
        monitor = await site.api("GET", "/monitors/backup")
        assert health.format_health(monitor).plain == "down (missed, before that failed)"

        await site.report("backup", "failed", error="disk full")
        assert "missed" not in str(await site.api("GET", "/attention")).replace("missed_since", "")
        assert (await site.incidents())[0]["subjects"][0]["missed_since"] is None
        assert (
            health.format_health(await site.api("GET", "/monitors/backup")).plain == "down (failed)"
        )

    simulate_with_email(story)


@pytest.mark.slow
def test_a_job_that_misses_its_run_after_a_failure_says_so_first():
    async def story(site):
        await site.api("PUT", "/pools/db", {"concurrency": 1, "expire_after": "1m"})
        await site.add_job("load", "0 2 * * *", pool="db")
        respond(site, "load", 500)
        await run_jobs_at(site, 2 * HOUR)
        await site.api("POST", "/pools/db/pause")
        await run_jobs_at(site, DAY + 2 * HOUR, stay=120)
        summary = await read_summary(site, 1)
        assert "load: missed every run since Wed 13 Jan 02:00; before that, failed" in summary
        assert "HTTP 500" in summary
        job = await site.api("GET", "/jobs/load?include=health")
        assert job["health"]["missed_since"].startswith("2027-01-13T02:00")
        assert list_alerts(site) == ["Failed: load"]

    simulate_with_email(story)


@pytest.mark.slow(except_for=["True"])
@pytest.mark.parametrize("has_neighbour", [False, True])
def test_a_failed_run_is_listed_once_and_at_the_time_of_its_alert(has_neighbour):
    async def story(site):
        monthly = BERLIN | {"cron": "0 2 12 * *"}
        await site.api("PUT", "/jobs/invoices", {"schedule": monthly, "target": DATED})
        respond(site, "invoices", 400)
        await run_jobs_at(site, HOUR)
        if has_neighbour:
            await fail_once(site)
        summary = await read_summary(site, 1)
        assert "Failed Tue 02:00" in site.inbox[0][2]
        (line,) = re.findall("• invoices.*", summary)
        since = "Tue 12 Jan 02:00" + " Europe/Berlin" * has_neighbour
        assert f"failed since {since}; 1 run listed as undone work" in line
        assert ("times in UTC" if has_neighbour else "times in Europe/Berlin") in summary

    simulate_with_email(story)


def test_a_warning_about_undone_work_and_its_entry_are_one_line():
    async def story(site):
        monthly = BERLIN | {"cron": "0 2 12 * *"}
        await site.api("PUT", "/jobs/invoices", {"schedule": monthly, "target": DATED})
        await site.api("POST", "/jobs/invoices/pause")
        await site.jump(6 * HOUR)
        await site.api("POST", "/jobs/invoices/resume")
        await asyncio.sleep(120)
        (incident,) = await site.incidents()
        assert incident["subjects"][0]["title"] == "Work of invoices may not be done"
        assert (await read_summary(site, 1)).count("•") == 1

    simulate_with_email(story)


def test_a_reminder_gives_the_time_of_the_missed_run_and_not_of_its_alert():
    async def story(site):
        await site.api("PUT", "/rules/nag", {"remind": "4h"})
        await site.add_monitor("backup", "0 2 * * *")
        await site.report("backup", "succeeded")
        for hour in (3.5, 7.6):
            await site.jump(hour * HOUR)
        assert site.subjects() == ["Missed: backup", "Still down: backup, since Tue 02:00"]

    simulate_with_email(story)
