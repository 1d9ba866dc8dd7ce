"""Short stories that each end in a message. They begin on Tuesday 12 January at 00:00 UTC."""

import asyncio
from unittest.mock import patch

from tests.simulation.alerts.announcements.beginnings import (
    Application,
    lose_second_ping,
    start_after_five_successes,
)
from tests.support.stories.clock import DAY, HOUR, MINUTE
from tocsin.domain.sources import entries as removals

BERLIN = {"cron": "0 2 * * *", "timezone": "Europe/Berlin"}
"""It is due at 01:00 UTC."""
DATED = {"url": "https://app.example.com/invoices", "body": "{{ fire_time }}"}

STORIES = []


def story(function):
    STORIES.append(function)
    return function


async def run_jobs_at(site, time, stay=10):
    await site.jump(time - 10, stay=10 + stay)


def respond(site, name, status, text=""):
    async def receiver():
        return status, None, text

    site.receivers[name] = receiver


@story
async def a_backup_fails_and_then_stops_running(site):
    await site.api("PUT", "/monitors/backup", {"schedule": BERLIN})
    for day in range(2):
        await site.jump(day * DAY + HOUR)
        await site.report("backup", "failed", error="pg_dump: No space left on device")
    await site.jump(2 * DAY + 3 * HOUR)
    await site.jump(2 * DAY + 8 * HOUR, stay=20)
    await site.report("backup", "succeeded")
    await asyncio.sleep(5)


@story
async def a_deploy_fails_a_job_whose_work_stays_undone(site):
    await site.api("PUT", "/rules/nag", {"remind": "20h"})
    await site.api("PUT", "/jobs/invoices", {"schedule": BERLIN, "target": DATED})
    respond(site, "invoices", 502)
    await run_jobs_at(site, HOUR, 6 * MINUTE)
    await site.jump(21 * HOUR + MINUTE)
    site.receivers.clear()
    await run_jobs_at(site, DAY + HOUR)
    await site.jump(DAY + 8 * HOUR, stay=20)


@story
async def a_url_redirects_to_a_login_page(site):
    await site.add_job("reminders", "0 2 * * *")
    respond(site, "reminders", 302, "https://app.example.com/accounts/login")
    await run_jobs_at(site, 2 * HOUR)


@story
async def an_import_misses_a_run(site):
    await site.add_monitor("import", "0 * * * *")
    await site.jump(HOUR)
    await site.report("import", "succeeded")
    await site.jump(2 * HOUR + 7 * MINUTE)


@story
async def a_new_monitor_never_reports(site):
    await site.add_monitor("renew-certificates", "0 * * * *")
    await site.jump(HOUR + 7 * MINUTE)


@story
async def a_run_starts_late(site):
    await site.api("PUT", "/rules/punctual", {"late": "1m"})
    await site.api("PUT", "/pools/warehouse", {"concurrency": 1})
    await site.api("POST", "/pools/warehouse/pause")
    await site.add_job("price-list", "0 2 * * *", pool="warehouse")
    await run_jobs_at(site, 2 * HOUR, 2 * MINUTE)


@story
async def a_run_exceeds_its_limit(site):
    await site.add_monitor("reindex", "0 2 * * *", longest_run="30m")
    await site.jump(2 * HOUR)
    await site.report("reindex", "started")
    await site.jump(2 * HOUR + 31 * MINUTE)


@story
async def a_run_takes_longer_than_usual(site):
    await start_after_five_successes(site)
    await site.jump(5 * DAY + 6.5 * HOUR)


@story
async def heartbeats_stop(site):
    await site.add_monitor("video-export", "0 2 * * *", stale_after="5m")
    await site.jump(2 * HOUR)
    await site.report("video-export", "started", run="1")
    await site.report("video-export", "heartbeat", run="1")
    await site.jump(2 * HOUR + 15 * MINUTE)


@story
async def a_reboot_loses_a_ping(site):
    await lose_second_ping(site, "0 4 * * *", DAY)
    await site.jump(DAY + 5 * HOUR)
    await site.jump(DAY + 5 * HOUR + 2 * MINUTE)


@story
async def a_lock_skips_every_run(site):
    await site.add_monitor("sync-orders", "0 * * * *")
    for hour in range(1, 6):
        await site.jump(hour * HOUR)
        await site.report("sync-orders", "skipped", skip_reason="locked")


@story
async def most_runs_fail(site):
    await site.api("PUT", "/monitors/fx-rates", {"failures": 3})
    for status in ("failed", "failed", "succeeded") * 7:
        await site.report("fx-rates", status, error="HTTP 429" if status == "failed" else None)
    await asyncio.sleep(5)


@story
async def restarts_starve_an_interval(site):
    app = await Application(site).start()
    for minute in range(25, 180, 25):
        await app.restart_at(minute * MINUTE)
    await app.assert_alert(3 * HOUR)


@story
async def a_scheduler_loses_an_entry_and_then_stops_for_a_while(site):
    entries = [
        {"key": key, "schedule": {"cron": "0 4 1 * *"}} for key in ("stock", "send-newsletter")
    ]

    async def make_contact(minutes):
        for _ in range(minutes):
            body = {"kind": "celery", "instance": "web-1", "interval": "1m", "entries": entries}
            await site.api("PUT", "/sources/shop", body)
            await site.jump(site.time + MINUTE - 3)

    with patch.object(removals, "ESTABLISHED_AFTER", 1):
        await make_contact(2)
        entries.pop()
        await make_contact(50)
    await site.fast_forward(20 * MINUTE)
    await make_contact(1)
    await asyncio.sleep(MINUTE)


@story
async def a_pause_costs_a_run(site):
    await site.api("PUT", "/jobs/invoices", {"schedule": BERLIN, "target": DATED})
    await site.api("POST", "/jobs/invoices/pause")
    await site.jump(6 * HOUR)
    await site.api("POST", "/jobs/invoices/resume")
    await asyncio.sleep(2 * MINUTE)


@story
async def a_job_starts_without_a_day_of_its_parent(site):
    await site.api("PUT", "/jobs/invoices", {"schedule": {"cron": "0 2 * * *"}, "target": DATED})
    await site.add_job("statement", "0 3 13 * *", after=["invoices"])
    respond(site, "invoices", 400)
    await run_jobs_at(site, 2 * HOUR)
    site.receivers.clear()
    await run_jobs_at(site, DAY + 2 * HOUR)
    site.inbox.clear()
    await run_jobs_at(site, DAY + 3 * HOUR, MINUTE)


@story
async def an_outage_skips_runs(site):
    await site.add_job("send-emails", "*/5 * * * *")
    await asyncio.sleep(20)
    await site.kill("node-1")
    await site.until(32 * MINUTE)
    await site.start("node-1")
    await asyncio.sleep(MINUTE)


@story
async def two_hosts_report_to_one_monitor(site):
    await site.add_monitor("db-dump", "0 2 * * *")
    for day in range(3):
        await site.jump(day * DAY + 2 * HOUR)
        for host in ("db-1", "db-2"):
            path, body = "/api/v1/monitors/db-dump/reports", {"status": "succeeded"}
            await site.deployment.request("POST", path, body, headers={"tocsin-host": host})
    await asyncio.sleep(MINUTE)


@story
async def a_dump_is_unusually_small(site):
    await site.add_monitor("db-dump", "0 2 * * *", usual=["bytes"])
    for day, size in enumerate([*range(11_000_000, 11_700_000, 100_000), 14_000]):
        await site.jump(day * DAY + 2 * HOUR)
        await site.report("db-dump", "succeeded", message=f"bytes={size}")
    await asyncio.sleep(80)
