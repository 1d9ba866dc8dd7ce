"""A run for a period that a later window has passed gets exactly that period's time."""

import asyncio
from itertools import pairwise

import pytest

from tests.simulation.periods.site import story
from tests.simulation.periods.world import STEP, at, short
from tests.support.stories.clock import EPOCH, from_rfc3339

NIGHTLY, HOURLY, MONTHLY = "0 1 * * *", "0 * * * *", "0 1 13 * *"
NIGHTS = ["01-12T01:00", "01-13T01:00", "01-14T01:00", "01-15T01:00"]
WINDOW = "?since={{ since }}"


def _windows(site, job):
    calls = (call for call in site.received if call.job == job and call.succeeded)
    return [(short(from_rfc3339(call.query["since"])), short(call.fire_time)) for call in calls]


def _last_window(site, job):
    return _windows(site, job)[-1]


async def _add_chain(site, schedule=NIGHTLY, wait="10s", **fields):
    await site.add_job("load", schedule)
    await site.add_job("sync", after=["load"], query=WINDOW, wait=wait, **fields)


async def _pass_a_period(site, failed, following):
    """``load`` fails once, and the next window of ``sync`` passes that period."""
    site.failures["load"] = 1
    await site.visit(failed, following)


async def _repair(site, since=None):
    assert not (await site.repair("load", since))["remaining"]
    await asyncio.sleep(3 * STEP)


@pytest.mark.slow
@pytest.mark.parametrize("crons", [[MONTHLY], [HOURLY, MONTHLY, HOURLY]], ids=str)
@pytest.mark.parametrize("remedy", ["repair", "--for", "retry", "incident", "backfill", "release"])
@story
async def test_a_period_keeps_its_start_after_a_new_schedule(site, crons, remedy):
    await _add_chain(site, wait="5d" if remedy == "release" else "10s")
    await site.visit(NIGHTS[0])
    await _pass_a_period(site, NIGHTS[1], NIGHTS[2])
    (incident, *_) = await site.incidents()
    for cron in crons:
        await site.edit("load", schedule={"cron": cron})
    gave_up = (await site.executions("sync"))[1]["id"]
    await {
        "repair": lambda: _repair(site),
        "--for": lambda: site.trigger("sync", "2027-01-13T01:00:00Z"),
        "retry": lambda: site.act(f"/executions/{gave_up}/retry"),
        "incident": lambda: site.act(f"/incidents/{incident['id']}/retry", {}),
        "backfill": lambda: site.backfill("load", NIGHTS[1], NIGHTS[1], downstream=True),
        "release": lambda: site.trigger("load", "2027-01-13T01:00:00Z"),
    }[remedy]()
    await asyncio.sleep(3 * STEP)
    assert _last_window(site, "sync") == (NIGHTS[0], NIGHTS[1])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "times"),
    [
        (NIGHTLY, HOURLY, ["01-12T01:00", "01-12T12:30", "01-12T13:00", "01-12T14:00"]),
        (HOURLY, NIGHTLY, ["01-12T01:00", "01-12T01:30", "01-13T01:00", "01-14T01:00"]),
        ("0 1 12 * *", "0 1 * * *", ["01-12T01:00", "01-14T12:00", "01-15T01:00", "01-16T01:00"]),
    ],
)
@story
async def test_the_first_period_of_a_new_schedule_begins_at_the_last_of_the_old(
    site, old, new, times
):
    last, edit, failed, following = times
    await _add_chain(site, old)
    await site.visit(last, edit)
    await site.edit("load", schedule={"cron": new})
    await _pass_a_period(site, failed, following)
    await _repair(site)
    assert _last_window(site, "sync") == (last, failed)


@pytest.mark.slow
@story
async def test_a_period_keeps_its_start_after_a_calendar_edit(site):
    await site.add_calendar("bank", "2027-01-13")
    await site.add_job("load", schedule={"cron": NIGHTLY, "calendar": "bank"})
    await site.add_job("sync", after=["load"], query=WINDOW, wait="10s")
    await site.visit(NIGHTS[0])
    await _pass_a_period(site, NIGHTS[2], NIGHTS[3])
    await site.add_calendar("bank")
    await asyncio.sleep(STEP)
    await _repair(site)
    assert _last_window(site, "sync") == (NIGHTS[0], NIGHTS[2])


@pytest.mark.slow
@story
async def test_a_repeat_of_a_done_period_has_its_window_after_a_new_schedule(site):
    await site.add_job("sync", NIGHTLY, query=WINDOW)
    await site.visit(*NIGHTS[:3])
    await site.edit("sync", schedule={"cron": HOURLY})
    await site.trigger("sync", "2027-01-13T01:00:00Z")
    assert _last_window(site, "sync") == (NIGHTS[0], NIGHTS[1])


@pytest.mark.slow
@story
async def test_a_backfill_repeats_the_periods_of_the_present_schedule(site):
    await site.add_job("sync", NIGHTLY, query=WINDOW)
    await site.visit(*NIGHTS[:3])
    await site.edit("sync", schedule={"cron": MONTHLY})
    await site.backfill("sync", NIGHTS[1], NIGHTS[1], all=True)
    assert _last_window(site, "sync") == ("12-13T01:00", NIGHTS[1])


@pytest.mark.slow
@story
async def test_a_repair_leaves_out_what_a_trigger_has_done(site):
    await _add_chain(site)
    await site.visit(NIGHTS[0], "01-12T12:00")
    await site.trigger("sync")
    _, triggered_at = _last_window(site, "sync")
    await _pass_a_period(site, NIGHTS[1], NIGHTS[2])
    await _repair(site)
    assert _last_window(site, "sync") == (triggered_at, NIGHTS[1])


@pytest.mark.slow
@story
async def test_the_first_period_of_a_schedule_that_starts_later_begins_at_the_creation(site):
    await site.go("01-12T00:30")
    schedule = {"cron": NIGHTLY, "starts_at": "2027-01-14T00:00:00Z"}
    await site.add_job("load", schedule=schedule)
    await site.add_job("sync", after=["load"], query=WINDOW, wait="10s")
    await _pass_a_period(site, NIGHTS[2], NIGHTS[3])
    start, _ = _last_window(site, "sync")
    await _repair(site)
    assert _last_window(site, "sync") == (start, NIGHTS[2])


@pytest.mark.slow
@pytest.mark.parametrize("failed", ["01-12T02:00", "01-16T02:00"])
@story
async def test_an_inherited_period_begins_at_the_one_before(site, failed):
    await site.add_job("import")
    await site.add_job("check", after=["import"])
    await site.add_job("index", after=["import", "check"], query=WINDOW, wait="10s")
    await site.trigger("import")
    _, previous = _last_window(site, "index")
    await site.visit(failed)
    site.failures["check"] = 1
    left = short(from_rfc3339((await site.trigger("import"))["fire_time"]))
    await site.visit("01-17T00:00")
    await site.trigger("import")
    await site.repair("import")
    await asyncio.sleep(3 * STEP)
    assert _last_window(site, "index") == (previous, left)


@pytest.mark.slow
@pytest.mark.parametrize("job", ["sync", "load"])
@story
async def test_a_backfill_after_a_finer_schedule_repeats_no_window(site, job):
    await _add_chain(site)
    await site.visit(*NIGHTS[:3])
    await site.edit("load", schedule={"cron": "0 1,13 * * *"})
    site.received.clear()
    body = {"from": "2027-01-12T01:00:00Z", "to": "2027-01-14T01:00:00Z", "downstream": True}
    status, _ = await site.send("POST", f"/jobs/{job}/backfills", body)
    await asyncio.sleep(STEP)
    assert (status, site.successes("sync")) == (422, [])


@pytest.mark.slow
@story
async def test_a_done_hour_inside_an_open_night_does_not_hide_the_hours_before(site):
    await _add_chain(site)
    await site.visit(NIGHTS[0])
    await _pass_a_period(site, NIGHTS[1], NIGHTS[2])
    await site.edit("load", schedule={"cron": HOURLY})
    await site.trigger("sync", "2027-01-13T00:00:00Z")
    await _repair(site)
    assert _last_window(site, "sync") == (NIGHTS[0], NIGHTS[1])


@pytest.mark.slow
@story
async def test_a_repair_leaves_out_what_many_triggers_have_done(site):
    await _add_chain(site)
    await site.visit(NIGHTS[0], "01-12T12:00")
    for _ in range(120):
        await site.post("/jobs/sync/trigger")
        await asyncio.sleep(1)
    _, triggered_at = _last_window(site, "sync")
    await _pass_a_period(site, NIGHTS[1], NIGHTS[2])
    await _repair(site)
    assert _last_window(site, "sync") == (triggered_at, NIGHTS[1])


@pytest.mark.slow
@story
async def test_a_period_keeps_its_start_if_windows_are_added_after_the_new_schedule(site):
    await site.add_job("load", NIGHTLY)
    await site.visit(NIGHTS[0])
    await _pass_a_period(site, NIGHTS[1], NIGHTS[2])
    await site.edit("load", schedule={"cron": HOURLY})
    await site.edit("load", target=site.definition("load", query=WINDOW)["target"])
    site.received.clear()
    await _repair(site, since="2027-01-01")  # The job was not tracked when it failed.
    assert _last_window(site, "load") == (NIGHTS[0], NIGHTS[1])


@pytest.mark.slow
@story
async def test_the_first_scheduled_period_begins_at_the_last_trigger(site):
    await _add_chain(site, None)
    await site.visit("01-20T12:00")
    await site.trigger("load")
    _, triggered_at = _last_window(site, "sync")
    await site.edit("load", schedule={"cron": "0 1 1,2 * *"})
    await _pass_a_period(site, "02-01T01:00", "02-02T01:00")
    await _repair(site)
    assert _last_window(site, "sync") == (triggered_at, "02-01T01:00")


@pytest.mark.slow
@story
async def test_a_window_does_not_expire_before_a_newer_failure_that_it_made_up_for(site):
    await _add_chain(site, wait="5h")
    await site.visit(NIGHTS[0])
    site.failures["sync"] = 1
    await site.visit(NIGHTS[1])
    await _pass_a_period(site, NIGHTS[2], "01-14T01:55")
    site.failures["sync"] = 1
    await site.trigger("sync", "2027-01-13")
    await site.trigger("load", "2027-01-14")
    site.received.clear()
    store = await site.world.deployment._open_store()
    await store.delete_history(before=int((EPOCH + at("01-14T01:30")) * 1000), limit=500)
    await site.repair("sync")
    assert site.called() == []


@pytest.mark.slow
@story
async def test_a_repair_of_paused_nights_does_all_their_time_after_a_finer_schedule(site):
    await _add_chain(site)
    await site.visit(NIGHTS[0])
    for job in ("sync", "load"):
        await site.act(f"/jobs/{job}/pause")
    await site.visit("01-14T12:00")
    for job in ("load", "sync"):
        await site.act(f"/jobs/{job}/resume")
    await site.visit(NIGHTS[3])
    await site.edit("load", schedule={"cron": HOURLY})
    site.received.clear()
    for job in ("load", "sync"):
        await site.select(job, *NIGHTS[1:3])
    await asyncio.sleep(10 * STEP)
    assert _windows(site, "sync") == list(pairwise(NIGHTS[:3]))


@story
async def test_a_backfill_is_refused_if_the_first_window_has_only_a_part_of_a_period(site):
    await site.add_job("sync", NIGHTLY, query=WINDOW)
    await site.visit(NIGHTS[0])
    await site.edit("sync", schedule={"cron": "0 13 * * *"})
    body = {"from": "2027-01-10T00:00:00Z", "to": "2027-01-12T00:00:00Z"}
    status, problem = await site.send("POST", "/jobs/sync/backfills", body)
    assert (status, "another schedule" in problem["detail"]) == (422, True)


@pytest.mark.slow(except_for=["repair"])
@pytest.mark.parametrize("remedy", ["repair", "--for", "backfill", "bulk"])
@story
async def test_a_failed_night_before_the_creation_keeps_its_start(site, remedy):
    await site.add_job("sync", NIGHTLY, query=WINDOW)
    await site.visit(NIGHTS[0])
    site.failures["sync"] = 1
    await site.backfill("sync", "01-09T01:00", "01-11T01:00")
    await site.edit("sync", schedule={"cron": HOURLY})
    await {
        "repair": lambda: site.repair("sync"),
        "--for": lambda: site.trigger("sync", "2027-01-09T01:00:00Z"),
        "backfill": lambda: site.backfill("sync", "01-09T01:00", "01-09T01:00"),
        "bulk": site.retry_all,
    }[remedy]()
    assert _last_window(site, "sync") == ("01-08T01:00", "01-09T01:00")


@story
async def test_a_custom_run_has_the_window_of_its_time_after_a_new_schedule(site):
    query, params = WINDOW + "&region={{ param.region }}", {"region": {"default": "all"}}
    await site.add_job("sync", NIGHTLY, query=query, params=params)
    await site.visit(*NIGHTS[:3])
    await site.edit("sync", schedule={"cron": HOURLY})
    await site.trigger("sync", "2027-01-13T01:00:00Z", params={"region": "north"})
    assert _last_window(site, "sync") == (NIGHTS[0], NIGHTS[1])


@pytest.mark.slow
@pytest.mark.parametrize("remedy", ["release", "repair", "bulk"])
@story
async def test_runs_that_wait_in_a_pool_process_each_time_once(site, remedy):
    await site.require("PUT", "/pools/db", {"concurrency": 1})
    await _add_chain(site, wait="5d", pool="db")
    await site.add_job("report", after=["sync"], wait="5d")
    await site.visit(NIGHTS[0])
    await _pass_a_period(site, NIGHTS[1], "01-14T00:59")
    await site.post("/pools/db/pause")
    await site.visit(NIGHTS[2])
    await {
        "release": lambda: site.trigger("load", "2027-01-13"),
        "repair": lambda: site.repair("load"),
        "bulk": site.retry_all,
    }[remedy]()
    await site.act("/pools/db/resume")
    await asyncio.sleep(4 * STEP)
    await site.visit(NIGHTS[3])
    windows = sorted(_windows(site, "sync"))
    assert [start for start, _ in windows] == ["01-11T01:00", *(end for _, end in windows[:-1])]
    assert (sorted(site.successes("report")), await site.down()) == (NIGHTS, {})
