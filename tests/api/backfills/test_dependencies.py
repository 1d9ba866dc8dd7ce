"""Backfills of jobs that have parents or children."""

import pytest

from tests.api.dependencies.driver import MONITORS, site
from tests.api.harness import EXECUTIONS, JOBS
from tocsin.domain.monitors.deadlines import check_deadlines

__all__ = ["site"]

NIGHTLY = "0 1 * * *"
ONCE = {"retry": {"max_attempts": 1}}
FEED = {"monitor": "feed"}


async def backfill(site, job, day, **fields):
    body = {"from": f"2027-01-{day}", "to": f"2027-01-{day}", **fields}
    await site.api.ask("POST", f"{JOBS}/{job}/backfills", status=202, json=body)


async def advance(site, time):
    """Check the backfills at a time, and return the jobs that start."""
    started, store = await site.go(time), site.api.store
    for key in await store.list_due_backfills(site.api.clock.now):
        await store.advance_backfill(key, now=site.api.clock.now)
    return started + await site.go()


@pytest.fixture(autouse=True)
async def pool(site):
    await site.api.ask("PUT", "/api/v1/pools/db", status=201, json={"concurrency": 1})


@pytest.mark.slow(except_for=["sqlite-other-middle", "sqlite-report-parent3"])
@pytest.mark.common_sql(except_for=["postgres-other-load"])
@pytest.mark.parametrize("parent", ["load", "middle", FEED, FEED | {"on": "missed"}])
@pytest.mark.parametrize("job", ["report", "other"])
async def test_a_backfill_leaves_room_for_a_run_that_its_parents_may_release(site, job, parent):
    await site.job("load", NIGHTLY)
    await site.job("middle", after=["load"])
    await site.monitor("feed", schedule={"cron": NIGHTLY}, grace="1m")
    limit = {"overlap": "replace"} if job == "report" else {"pool": "db"}
    await site.job("report", after=[parent], **limit)
    await site.job("other", "0 9 * * *", pool="db")
    await site.go("12T01:00")
    await site.go("12T01:00:59.900")
    await backfill(site, job, 10)
    assert await advance(site, None) == []
    started = await site.go("12T01:01") + await site.end("load") + await site.end("middle")
    assert "report" in started + await site.report("feed")
    await site.end("report")
    assert await advance(site, "12T01:02") == [job]


@pytest.mark.parametrize("job", ["load", "report"])
async def test_a_run_that_waits_for_a_failed_parent_holds_up_no_backfill(site, job):
    await site.job("load", NIGHTLY, pool="db", **ONCE)
    await site.job("report", after=["load"], pool="db", overlap="skip")
    await site.go("12T01:00")
    await site.end("load", ok=False)
    await backfill(site, job, 10, downstream=True)
    assert await advance(site, "12T01:02") == [job]


@pytest.mark.slow
@pytest.mark.common_sql
@pytest.mark.parametrize("status", ["succeeded", "failed"])
async def test_a_downstream_backfill_finds_the_old_report_of_a_monitor(site, status):
    await site.monitor("feed", schedule={"cron": NIGHTLY})
    for day in (12, 13, 14):
        await site.go(f"{day}T01:02")
        await site.report("feed", status if day == 13 else "succeeded")
    await site.job("load", NIGHTLY)
    await site.job("report", after=["load", FEED])
    await backfill(site, "load", 13, downstream=True)
    assert await advance(site, "14T02:00") == ["load"]
    await site.end("load")
    assert await advance(site, "14T02:01") == ["report"] * (status == "succeeded")


async def test_a_waiting_backfill_run_does_not_add_its_job_to_an_incident(site):
    await site.job("other", NIGHTLY, **ONCE)
    await site.go("12T01:00")
    await site.end("other", ok=False)
    await site.job("load", "0 9 * * *")
    await site.job("report", after=["load", "other"])
    await backfill(site, "load", 10, downstream=True)
    await advance(site, "12T02:00")
    await site.end("load")
    assert await advance(site, "12T02:01") == []
    assert await site.incidents() == [{"other": "failed"}]


@pytest.mark.parametrize("requested", ["before", "after"])
async def test_a_run_with_its_own_body_leaves_its_period_to_a_backfill(site, requested):
    await site.job("load", NIGHTLY, **ONCE)
    await site.job("report", after=["load"])
    await site.go("12T01:00")
    await site.end("load", ok=False)
    if requested == "before":
        await backfill(site, "load", 12)
    body = {"fire_time": "2027-01-12", "body": {"only": 1}}
    await site.go("12T02:00")
    await site.api.ask("POST", f"{JOBS}/load/trigger", status=202, json=body)
    await site.go()
    assert await site.end("load") == []
    if requested == "after":
        await backfill(site, "load", 12)
    assert await advance(site, "12T03:00") == ["load"]
    assert await site.end("load") == ["report"]


@pytest.mark.parametrize("rerun", ["retry", "backfill"])
async def test_a_rerun_releases_the_child_although_a_default_has_changed(site, rerun):
    await site.job("load", NIGHTLY, params={"size": {"default": "1"}}, **ONCE)
    await site.job("report", after=["load"])
    await site.go("12T01:00")
    await site.end("load", ok=False)
    if rerun == "backfill":
        await backfill(site, "load", 12)
    await site.patch("load", params={"size": {"default": "2"}})
    if rerun == "retry":
        (failed,) = await site.runs("load")
        await site.api.ask("POST", f"{EXECUTIONS}/{failed['id']}/retry", status=202)
    assert await advance(site, "12T01:01") == ["load"]
    assert await site.end("load") == ["report"]


@pytest.mark.slow
@pytest.mark.common_sql
@pytest.mark.parametrize("wait", ["1h", "9h"])
async def test_a_waiting_child_runs_once_even_if_its_wait_ends_before_the_backfill(site, wait):
    await site.job("load", NIGHTLY, **ONCE)
    await site.job("report", after=["load"], wait=wait)
    await site.go("12T01:00")
    await site.end("load", ok=False)
    await backfill(site, "load", 12, downstream=True)
    assert await advance(site, "12T03:00") == ["load"]
    assert await site.end("load") + await advance(site, "12T03:01") == ["report"]
    await site.end("report")
    assert await advance(site, "12T03:02") == []
    (ended,) = (await site.api.get(f"{JOBS}/report/backfills"))["items"]
    assert ended["state"] == "succeeded"


async def test_a_run_that_waits_for_a_paused_monitor_holds_up_no_backfill(site):
    await site.monitor("feed", schedule={"cron": NIGHTLY})
    await site.job("report", after=[FEED], pool="db")
    await site.go("12T01:00")
    await site.api.ask("POST", f"{MONITORS}/feed/pause")
    await backfill(site, "report", 10)
    assert await advance(site, "12T01:02") == ["report"]


@pytest.mark.parametrize("has_reported", [False, True])
async def test_a_run_that_waits_for_an_overdue_monitor_holds_up_no_backfill(site, has_reported):
    await site.monitor("feed", schedule={"cron": NIGHTLY}, grace="5m")
    await site.job("report", after=[FEED], overlap="replace")
    if has_reported:
        await site.report("feed")
    await site.go("12T01:00")
    await backfill(site, "report", 10)
    assert await advance(site, "12T01:02") == []
    await site.go("12T01:10")
    await site.api.store.check_monitors(check_deadlines, now=site.api.clock.now)
    assert await advance(site, "12T01:11") == ["report"]


async def test_a_failed_parents_backfill_runs_although_another_parent_is_expected(site):
    await site.monitor("feed", schedule={"cron": NIGHTLY})
    await site.job("load", NIGHTLY, pool="db", **ONCE)
    await site.job("report", after=["load", FEED], pool="db")
    await site.go("12T01:00")
    await site.end("load", ok=False)
    await backfill(site, "load", 12)
    assert await advance(site, "12T01:02") == ["load"]


async def run_load_before_feed(site, **report):
    await site.monitor("feed", schedule={"cron": NIGHTLY})
    await site.job("load", NIGHTLY)
    await site.job("report", after=["load", FEED], **report)
    await site.go("12T01:00")
    await site.end("load")


async def test_a_child_that_ran_on_old_data_is_repeated(site):
    await run_load_before_feed(site)
    assert await site.report("feed") == ["report"]
    await site.go("12T01:01")
    await backfill(site, "load", 12, downstream=True, all=True)
    assert await advance(site, "12T01:02") == ["load"]
    await site.go("12T01:02:10")
    await site.end("load")
    await site.end("report")
    assert await advance(site, "12T01:03") == ["report"]


async def test_a_child_waits_for_its_parents_repeat_and_runs_once(site):
    await run_load_before_feed(site)
    await site.go("12T01:01")
    await backfill(site, "load", 12, downstream=True, all=True)
    assert await advance(site, "12T01:02") == ["load"]
    assert await site.report("feed") == []
    await site.go("12T01:02:10")
    assert await site.end("load") == ["report"]
    await site.end("report")
    assert await advance(site, "12T01:03") == []
    (ended,) = (await site.api.get(f"{JOBS}/report/backfills"))["items"]
    assert ended["state"] == "succeeded"


async def repeat_load_while_report_waits_for_feed(site):
    await run_load_before_feed(site, wait="1h")
    await backfill(site, "load", 12, downstream=True, all=True)
    assert await advance(site, "12T01:01") == ["load"]
    await site.end("load")
    assert await advance(site, "12T01:02") == []


async def test_a_child_that_waits_for_a_second_parent_runs_once(site):
    await repeat_load_while_report_waits_for_feed(site)
    assert await advance(site, "12T01:30") == []
    assert await site.report("feed") == ["report"]
    await site.end("report")
    assert await advance(site, "12T03:00") == []
    (ended,) = (await site.api.get(f"{JOBS}/report/backfills"))["items"]
    assert ended["state"] == "succeeded"


async def test_a_period_that_a_second_parent_blocks_is_given_up_and_repaired_once(site):
    await repeat_load_while_report_waits_for_feed(site)
    assert await advance(site, "12T02:30") == []
    (ended,) = (await site.api.get(f"{JOBS}/report/backfills"))["items"]
    assert ended["state"] == "failed"
    assert "report" in str(await site.incidents())
    assert await site.report("feed") == []
    await site.api.ask("POST", f"{JOBS}/report/repairs", status=202, json={})
    assert await advance(site, "12T02:31") == ["report"]
    await site.end("report")
    assert await advance(site, "12T03:00") == []


async def test_old_results_find_their_starts_if_only_one_of_them_has_a_run_id(site):
    await site.monitor("feed", schedule={"cron": NIGHTLY})
    for day, start, end in ((12, None, "a"), (13, "b", None), (14, None, None)):
        await site.go(f"{day}T01:00")
        await site.report("feed", "started", run=start)
        await site.go(f"{day}T01:01")
        await site.report("feed", run=end)
    await site.job("load", NIGHTLY)
    await site.job("report", after=["load", FEED])
    await backfill(site, "load", 13, downstream=True)
    assert await advance(site, "14T02:00") == ["load"]
    await site.end("load")
    assert await advance(site, "14T02:01") == ["report"]
