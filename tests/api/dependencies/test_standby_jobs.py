"""A standby runs once, with the missed time, when a monitor's run does not take place."""

import pytest

from tests.api.dependencies.driver import MONITORS, instant, site
from tests.api.harness import JOBS
from tests.support.build import HOUR, MINUTE

__all__ = ["site"]

STANDBY = [{"monitor": "nightly", "on": "missed"}]
NOT_NEEDED = ("skipped", "not_needed")


@pytest.fixture
async def nightly(site):
    await site.monitor("nightly", schedule={"cron": "0 2 * * *"}, grace="10m")
    await site.job("backup", after=STANDBY)
    return site


async def test_a_standby_runs_for_each_missed_time_and_for_no_other(nightly):
    site = nightly
    for day in (12, 13, 14, 15):
        assert await site.go(f"{day}T02:00") == []
        assert await site.go(f"{day}T02:09:59") == []
        if day in (12, 15):
            assert await site.report("nightly") == []
        assert await site.go(f"{day}T02:10") == ["backup"] * (day in (13, 14))
        if day in (13, 14):
            await site.end("backup")
    assert site.started == [("backup", instant("13T02:00")), ("backup", instant("14T02:00"))]
    outcomes = await site.outcomes("backup")
    assert outcomes[0] == outcomes[3] == NOT_NEEDED


@pytest.mark.slow(except_for=["sqlite-12T01:58-started"])
@pytest.mark.common_sql(except_for=["postgres-12T01:58-failed"])
@pytest.mark.parametrize("status", ["started", "succeeded", "failed"])
@pytest.mark.parametrize("time", ["12T01:58", "12T02:05"])
async def test_any_report_of_the_original_prevents_the_standby_without_an_alert(
    nightly, status, time
):
    site = nightly
    if time > "12T02:00":
        await site.go("12T02:00")
    await site.go(time)
    await site.report("nightly", status)
    await site.go("12T02:05")
    assert await site.go("12T02:30") == []
    assert await site.outcomes("backup") == [NOT_NEEDED]
    await site.go("12T03:00")
    assert all("backup" not in one for one in await site.incidents())
    assert (await site.api.get(f"{JOBS}/backup/stats"))["missed"] == 0


async def test_an_original_that_starts_very_late_runs_too(nightly):
    await nightly.go("12T02:00")
    assert await nightly.go("12T02:10") == ["backup"]
    await nightly.report("nightly", "started")
    assert await nightly.outcomes("backup") == [("claimed", None)]


async def test_with_a_paused_monitor_the_run_is_reported_as_missed(nightly):
    site = nightly
    await site.go("12T02:00")
    await site.api.ask("POST", f"{MONITORS}/nightly/pause")
    assert await site.go("12T02:10") == []
    await site.go("13T02:00")
    assert await site.incidents() == [{"backup": "missed"}]
    await site.go("13T02:01")
    await site.api.ask("POST", f"{MONITORS}/nightly/resume")
    assert await site.go("13T02:10") == ["backup"]


@pytest.mark.common_sql
@pytest.mark.parametrize("status", ["started", "succeeded"])
@pytest.mark.parametrize("resumed", [False, True])
async def test_a_report_that_a_paused_monitor_ignores_still_shows_that_the_original_ran(
    nightly, status, resumed
):
    site = nightly
    await site.api.ask("POST", f"{MONITORS}/nightly/pause")
    await site.go("12T02:00")
    await site.report("nightly", status)
    await site.go("12T09:00")
    if resumed:
        await site.api.ask("POST", f"{MONITORS}/nightly/resume")
    assert await site.go("12T09:01") == []
    assert await site.outcomes("backup") == [NOT_NEEDED]


@pytest.mark.common_sql
@pytest.mark.parametrize("original_ran", [False, True])
@pytest.mark.parametrize(("wait", "until"), [(None, "12T03:10"), ("1h", "12T04:00")])
async def test_after_an_outage_a_standby_waits_for_delayed_reports_as_long_as_the_monitor(
    nightly, wait, until, original_ran
):
    site = nightly
    await site.api.ask("PATCH", f"{MONITORS}/nightly", json={"outage_wait": wait})
    await site.go("12T01:00")
    await site.api.store.record_availability(instant("12T03:00"), gap=MINUTE)
    assert await site.go("12T03:00") == []
    assert await site.go(instant(until) - 1_000) == []
    if original_ran:
        await site.report("nightly")
    assert await site.go(until) == ["backup"] * (not original_ran)
    assert await site.go("12T12:00") == []


async def test_after_a_long_outage_the_misfire_policy_decides_which_times_are_made_up_for(nightly):
    site = nightly
    await site.job("each", after=STANDBY, misfire={"policy": "all"}, overlap="allow")
    await site.go("12T01:00")
    await site.api.store.record_availability(instant("14T03:00"), gap=MINUTE)
    assert await site.go("14T03:00") == []
    await site.go("14T03:10")
    days = [("backup", 14), ("each", 12), ("each", 13), ("each", 14)]
    assert sorted(site.started) == [(name, instant(f"{day}T02:00")) for name, day in days]


@pytest.mark.slow
@pytest.mark.common_sql
async def test_an_interval_counts_from_the_last_report(site):
    await site.monitor("nightly", schedule={"every": "1h"}, grace="5m")
    await site.job("backup", after=STANDBY, overlap="allow")
    starts = []
    for minute in range(20, 4 * 60 + 30, 5):
        now = instant("11T12:00") + minute * MINUTE
        starts += [now] * len(await site.go(now))
        if minute in (20, 80, 140):
            await site.report("nightly")
    assert starts == [instant("11T15:25"), instant("11T15:25") + HOUR]


@pytest.mark.parametrize("trouble", ["missed", "failed"])
async def test_the_next_original_ends_a_miss_of_the_standby_but_not_a_failure(nightly, trouble):
    site = nightly
    await site.patch("backup", wait="1h", retry={"max_attempts": 1})
    if trouble == "missed":
        await site.api.ask("POST", f"{MONITORS}/nightly/pause")
    await site.go("12T02:00")
    if await site.go("12T03:00"):
        await site.end("backup", ok=False)
    assert await site.incidents() == [{"backup": trouble}]
    await site.go("13T02:00")
    await site.report("nightly")
    for time in ("13T02:01", "14T01:00"):
        await site.go(time)
        await site.api.store.reconcile_alerts(site.api.clock.now, full=True)
        assert await site.incidents() == [{"backup": "up" if trouble == "missed" else trouble}]


async def test_an_outage_in_which_the_original_ran_leaves_no_incident(nightly):
    site = nightly
    site.api.clock.now = instant("14T12:00")
    assert await site.report("nightly") == []
    assert await site.outcomes("backup") == [("skipped", "misfire"), NOT_NEEDED]
    await site.go("15T01:00")
    assert await site.incidents() == []
