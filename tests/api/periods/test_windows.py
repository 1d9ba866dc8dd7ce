"""The periods that the ``{{ since }}`` window of a run includes."""

import pytest

from tests.api.dependencies.driver import instant
from tests.api.periods.actions import advance, backfill, grid, mark, post
from tests.api.periods.chain import (
    NIGHTLY,
    ONCE,
    finish_runs,
    local,
    on_day,
    run_night,
)
from tests.support import build

__all__ = ["local"]

WINDOWED = {"target": {"url": "https://example.com/sync?since={{ since }}"}, **ONCE}


def since(site):
    return site.running["sync"][0].execution.context.since


@pytest.mark.slow
async def test_a_window_does_not_do_a_period_for_which_one_parent_failed(local):
    for name in ("eu", "us"):
        await local.job(name, NIGHTLY, **ONCE)
    await local.job("sync", after=["eu", "us"], wait="1h", **WINDOWED)
    for day, failing in ((12, "eu"), (13, "sync"), (14, None)):
        await run_night(local, day, failing=failing)
    assert (await grid(local, "sync"))["sync"] == ["upstream", "window", "succeeded"]


@pytest.mark.parametrize("marked", [(), (13, 14)])
async def test_the_first_window_begins_at_the_newest_done_period(local, marked):
    await local.job("sync", NIGHTLY, **ONCE)
    for day in (12, 13, 14):
        await local.go(f"{day}T01:00")
        await local.end("sync", ok=day == 12)
    for day in marked:
        await mark(local, "jobs/sync", "done", day)
    await local.go("14T12:00")
    await post(local, "sync/trigger")
    await local.go()
    await local.end("sync")
    await local.patch("sync", **WINDOWED)
    await local.go("15T01:00")
    assert since(local) == instant("14T01:00" if marked else "12T01:00")


async def test_a_period_in_the_window_of_a_running_call_cannot_be_marked(local):
    await local.job("sync", NIGHTLY, **WINDOWED)
    await run_night(local, 12, failing="sync")
    await local.go("13T01:00")
    assert (await mark(local, "jobs/sync", "done", 12)).json()["code"] == "not_final"


async def test_a_failed_extra_run_is_no_gap_before_a_mark(local):
    await local.job("sync", NIGHTLY, **WINDOWED)
    await post(local, "sync/trigger")
    for time in (None, "12T01:00"):
        await local.go(time)
        await local.end("sync", ok=False)
    await mark(local, "jobs/sync", "done", 12)
    await local.go("13T01:00")
    assert since(local) == instant("12T01:00")


@pytest.mark.slow(except_for=["skip"])
@pytest.mark.parametrize("action", ["skip", "pause"])
async def test_a_repaired_window_releases_the_child_of_a_period_that_never_ran(local, action):
    await local.job("sync", NIGHTLY, **WINDOWED)
    await local.job("report", NIGHTLY, after=["sync"], wait="1h")
    await post(local, f"sync/{action}")
    await local.go("12T01:00")
    await local.go("12T03:00")
    await post(local, "sync/resume")
    await run_night(local, 13, failing="sync")
    assert (await post(local, "report/repairs"))["remaining"] == []
    assert await finish_runs(local) == on_day(13, "sync") + on_day(12, "report") + on_day(
        13, "report"
    )


async def test_a_late_window_leaves_out_what_a_trigger_has_done(local):
    await local.job("load", NIGHTLY, **ONCE)
    await local.job("sync", after=["load"], wait="1h", **WINDOWED)
    for time, inputs in (("11T14:00", {}), ("11T15:00", {"body": {"only": "eu"}})):
        await local.go(time)
        await post(local, "sync/trigger", **inputs)
        await local.go()
        await local.end("sync")
    await run_night(local, 12, failing="load")
    await run_night(local, 13)
    await post(local, "sync/trigger", fire_time="2027-01-12")
    await local.go()
    assert since(local) == instant("11T14:00")


@pytest.mark.parametrize(("marked", "start"), [((), "11T01:00"), ((12, 13), "13T01:00")])
async def test_the_repair_of_an_uncertain_window_begins_after_its_marked_periods(
    local, marked, start
):
    await local.job("sync", NIGHTLY, delivery="at_most_once", **WINDOWED)
    await local.go("14T01:30")
    await local.api.record(
        build.fail(local.running["sync"].pop(), local.api.clock.now, http_status=504)
    )
    await local.go("14T02:00")
    for day in marked:
        await mark(local, "jobs/sync", "done", day)
    await post(local, "sync/repairs", periods=[{"period": "2027-01-14"}])
    await advance(local)
    assert since(local) == instant(start)


async def test_a_backfill_repeats_a_period_of_the_present_schedule(local):
    await local.job("sync", NIGHTLY, **WINDOWED)
    await run_night(local, 12)
    await local.patch("sync", schedule={"cron": "0 1 5,12 * *"})
    await local.go("12T04:00")
    await backfill(local, "sync", 12, all=True)
    await advance(local)
    assert since(local) == instant("05T01:00")


@pytest.mark.slow
@pytest.mark.parametrize(("skipped", "left"), [(13, []), (14, ["sync", "report"])])
async def test_a_repair_covers_only_skips_before_its_last_window(local, skipped, left):
    await local.job("sync", NIGHTLY, **WINDOWED)
    await local.job("report", NIGHTLY, after=["sync"], wait="1h")
    for day in (12, 13, 14):
        if day == skipped:
            await post(local, "sync/skip")
        if await local.go(f"{day}T01:00"):
            await local.end("sync", ok=False)
    plan = await post(local, "report/repairs:preview")
    assert [entry["job_name"] for entry in plan["remaining"]] == left
