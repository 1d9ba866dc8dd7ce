"""The periods of a monitor, which its reports, marks and standbys decide."""

import pytest

from tests.api.dependencies.driver import MONITORS, instant
from tests.api.periods.actions import advance, backfill, grid, mark, post
from tests.api.periods.chain import (
    NIGHTLY,
    ONCE,
    finish_runs,
    local,
    on_day,
    states,
    steps,
)
from tests.support.build import DAY, HOUR
from tocsin.domain.periods.identity import PeriodKey

__all__ = ["local"]

FEED = {"monitor": "feed"}
STANDBY = FEED | {"on": "missed"}


@pytest.fixture
async def site(local):
    await local.monitor("feed", schedule={"cron": NIGHTLY}, grace="10m")
    await local.job("load", NIGHTLY, after=[FEED], wait="1h")
    return local


async def miss_night(site):
    await site.go("12T01:00")
    return await site.go("12T01:10")


async def test_a_missed_period_is_done_when_all_standbys_have_succeeded(site):
    for name in ("copy", "index"):
        await site.job(name, after=[STANDBY])
    assert await miss_night(site) == ["copy", "index"]
    assert await site.end("copy") + await site.go() == []
    assert (await grid(site, "load", "status"))["feed"] == ["in_progress"]
    assert await site.end("index") + await site.go() == ["load"]


async def test_neither_a_cancelled_standby_nor_that_of_another_monitor_is_awaited(site):
    await site.monitor("other", schedule={"cron": NIGHTLY}, grace="10m")
    other = STANDBY | {"monitor": "other"}
    for name, after in {
        "copy": [STANDBY, other],
        "old": [STANDBY],
        "foreign": [FEED, other],
    }.items():
        await site.job(name, after=after)
    await post(site, "old/cancel")
    assert await miss_night(site) == ["copy"]
    assert await site.end("copy") + await site.go() == ["foreign", "load"]


async def test_a_marked_period_needs_no_standby(site):
    await site.job("copy", after=[STANDBY])
    await mark(site, "monitors/feed", "skipped", 12)
    assert await miss_night(site) == []
    assert await site.outcomes("copy") == [("skipped", "not_needed")]
    assert (await grid(site, "load"))["feed"] == ["marked"]


@pytest.mark.parametrize(
    ("report", "status", "code"),
    [
        ("started", "done", "not_final"),
        ("succeeded", "skipped", "already_done"),
        ("succeeded", "done", None),
    ],
)
async def test_a_mark_cannot_contradict_a_report(site, report, status, code):
    await site.go("12T01:00")
    await site.report("feed", report)
    assert (await mark(site, "monitors/feed", status, 12)).json().get("code") == code


@pytest.mark.parametrize("subject", ["monitors/feed", "jobs/load"])
async def test_only_scheduled_times_up_to_the_next_can_be_marked(site, subject):
    time = instant("12T01:00")
    for key in (PeriodKey(time + DAY), PeriodKey(time - DAY + HOUR), PeriodKey(time, variant="a")):
        assert (await mark(site, subject, "done", key.id)).status_code == 422, key
    for day in (10, 12):
        assert (await mark(site, subject, "done", day)).is_success


async def test_a_monitor_without_fixed_times_has_no_periods(local):
    await local.monitor("feed", schedule={"every": "1h"})
    await local.job("load", NIGHTLY, after=[FEED])
    await local.job("mail", "0 0 * * *", after=[FEED])
    await local.go("12T01:00")
    assert await grid(local, "load") == {"feed": [None], "load": ["waiting"], "mail": [None]}
    assert (await mark(local, "monitors/feed", "done", 12)).status_code == 422


async def test_each_pause_excuses_only_its_own_periods(site):
    for day in (12, 14):
        for time, action in (("00:00", "pause"), ("02:00", "resume")):
            await site.go(f"{day}T{time}")
            await site.api.ask("POST", f"{MONITORS}/feed/{action}")
    assert (await grid(site, "load"))["feed"] == ["paused", "missed", "paused"]


async def test_a_run_is_in_progress_for_no_earlier_period_and_only_up_to_its_limit(site):
    await site.api.ask("PATCH", f"{MONITORS}/feed", json={"longest_run": "1h"})
    await miss_night(site)
    await site.go("13T01:00")
    await site.report("feed", "started")
    assert (await grid(site, "load"))["feed"] == ["missed", "running"]
    await site.go("13T03:00")
    assert (await grid(site, "load", "status"))["feed"] == ["not_done", "not_done"]


async def test_a_repair_runs_only_the_standby_that_failed(site):
    for name in ("copy", "index"):
        await site.job(name, after=[STANDBY], **ONCE)
    await miss_night(site)
    await site.end("copy")
    await site.end("index", ok=False)
    await site.go("12T03:00")
    assert steps(await post(site, "load/repairs")) == [("index", 1), ("load", 1)]
    assert await finish_runs(site) == on_day(12, "index", "load")


@pytest.mark.parametrize(("time", "advised"), [("12T01:05", 0), ("12T01:30", 1), ("12T03:00", 1)])
async def test_a_repair_leaves_a_missed_report_to_the_user(site, time, advised):
    await site.go("12T01:00")
    await site.go(time)
    plan = await post(site, "load/repairs:preview")
    assert (steps(plan), len(plan["remaining"])) == ([], advised)
    assert all("needs the monitor feed first" in left["advice"] for left in plan["remaining"])


@pytest.mark.parametrize("remedy", ["repair", "backfill"])
async def test_a_failed_standby_is_not_repeated_after_its_original_has_run(site, remedy):
    await site.job("dump", NIGHTLY)
    await site.job("copy", after=[STANDBY, "dump"], **ONCE)
    await miss_night(site)
    await finish_runs(site, failing="copy")
    await site.report("feed")
    await (post(site, "copy/repairs") if remedy == "repair" else backfill(site, "copy", 12))
    assert await advance(site) == []
    assert await states(site, "copy") == [("12T01:00", "waived", "not_needed")]


async def test_all_standbys_together_stand_in_for_a_monitor_with_an_interval(local):
    await local.monitor("feed", schedule={"every": "1h"}, grace="10m")
    for name in ("copy", "index"):
        await local.job(name, after=[STANDBY])
    await local.job("load", "5 13 * * *", after=[FEED])
    await local.go("11T13:00")
    assert await local.go("11T13:10") == ["copy", "index"]
    assert await local.end("copy") + await local.go() == []
    assert await local.end("index") + await local.go() == ["load"]


async def test_one_earlier_run_that_goes_on_keeps_the_standby_from_starting(site):
    await site.api.ask("PATCH", f"{MONITORS}/feed", json={"longest_run": "6h"})
    await site.job("copy", after=[STANDBY])
    for time, run in (("11T18:00", "stuck"), ("11T22:00", "busy")):
        await site.go(time)
        await site.report("feed", "started", run=run)
    assert await miss_night(site) == []


async def test_a_time_that_only_the_new_schedule_has_was_not_missed(site):
    await site.job("mail", "0 3 * * *", after=[FEED], misfire={"policy": "skip"})
    await site.go("12T12:00")
    await site.api.ask("PATCH", f"{MONITORS}/feed", json={"schedule": {"cron": "0 2 * * *"}})
    await site.go("13T12:00")
    assert (await grid(site, "mail"))["feed"] == ["schedule_changed", "missed"]


async def test_a_repair_does_not_run_a_standby_that_was_skipped(site):
    await site.job("copy", after=[STANDBY])
    await post(site, "copy/skip")
    await miss_night(site)
    plan = await post(site, "load/repairs:preview")
    assert (steps(plan), [left["job_name"] for left in plan["remaining"]]) == ([], ["load"])


async def test_a_failed_standby_is_backfilled_while_its_original_is_missing(site):
    await site.job("copy", after=[STANDBY], **ONCE)
    await miss_night(site)
    await site.end("copy", ok=False)
    await backfill(site, "copy", 12)
    assert await advance(site) == ["copy"]
