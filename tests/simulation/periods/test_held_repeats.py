"""Moving a job that must never repeat a call to a later time does not bill the day twice."""

import asyncio

import pytest

from tests.simulation.periods.nights import NIGHTLY, ONCE
from tests.simulation.periods.site import story

FIVE = {"cron": "0 5 * * *"}
HELD = [("bill", "01-12", "check")]


async def bill_and_move(site, **fields):
    await site.add_job("bill", NIGHTLY, **ONCE | fields)
    await site.visit("01-12T02:00", "01-12T03:00")
    return await site.edit("bill", schedule=FIVE)


async def list_alerted(site):
    await asyncio.sleep(120)
    return [subject["name"] for found in await site.incidents() for subject in found["subjects"]]


@pytest.mark.slow(except_for=["patch"])
@pytest.mark.parametrize("way", ["patch", "timezone", "put", "batch", "apply"])
@story
async def test_the_second_run_of_the_day_is_listed_and_warns_once(site, way):
    await site.add_job("bill", NIGHTLY, **ONCE)
    await site.visit("01-12T02:00", "01-12T03:00")
    moved = site.definition("bill", FIVE["cron"], **ONCE)
    if way in {"patch", "timezone"}:
        schedule = FIVE if way == "patch" else {"timezone": "America/Sao_Paulo"}
        saved = await site.edit("bill", schedule=schedule)
        assert "will not run at" in site.warning
        assert saved["skipped_fire_at"].startswith("2027-01-12T05:00")
    elif way == "put":
        await site.act("/jobs/bill", moved, "PUT")
    elif way == "batch":
        await site.act("/jobs:batch", {"jobs": [moved]}, "PUT")
    else:
        for route in ("/plan", "/apply"):
            (step,) = (await site.act(route, {"resources": {"jobs": [moved]}}))["steps"]
            assert "will not run at 2027-01-12 05:00" in step["warning"]
    await site.visit("01-12T05:00")
    assert await list_alerted(site) == ["undone/bill"]
    await site.visit("01-13T05:00", "01-14T05:00")
    assert (site.days("bill"), await site.undone()) == ([12, 13, 14], HELD)
    assert await list_alerted(site) == ["undone/bill"]


@story
async def test_only_a_person_who_names_the_held_run_starts_it(site):
    await bill_and_move(site, track="latest")
    await site.visit("01-12T05:00")
    assert await site.undone() == HELD
    await site.press_repair("bill")
    await site.retry_all()
    await site.send("POST", "/jobs/bill/backfills", {"from": "2027-01-12"})
    await site.repair("bill")
    (entry,) = await site.items("/undone?limit=3")
    assert "held back" in entry["period"]["description"]
    assert "2027-01-12 02:00" in entry["period"]["description"]
    assert site.days("bill") == [12]
    await site.select("bill", "01-12T05:00")
    assert (site.days("bill"), await site.undone()) == ([12, 12], [])


@pytest.mark.slow(except_for=["run-days0"])
@pytest.mark.parametrize(
    ("choice", "days"), [("run", [12, 12]), ("skip", [12]), ("run, then skip", [12])]
)
@story
async def test_a_choice_before_the_time_leaves_no_entry_and_no_warning(site, choice, days):
    await bill_and_move(site)
    if choice == "skip":
        await site.mark("bill", "skipped", "2027-01-12T05:00:00Z")
    else:
        await site.act("/jobs/bill/unskip")
    if choice == "run":
        await site.edit("bill", schedule={"ends_at": "2028-01-01T00:00:00Z"})
    elif choice == "run, then skip":
        await site.act("/jobs/bill/skip")
    await site.visit("01-12T05:00")
    assert (site.days("bill"), await site.undone(), await list_alerted(site)) == (days, [], [])


@pytest.mark.slow(except_for=["504-1"])
@pytest.mark.parametrize(("status", "calls"), [(500, 2), (504, 1)])
@story
async def test_the_second_run_starts_only_if_the_first_has_certainly_failed(site, status, calls):
    site.failures["bill"], site.error_status = 1, status
    await bill_and_move(site)
    await site.edit("bill", schedule={"cron": "0 6 * * *"})
    await site.visit("01-12T06:00")
    assert len(site.received) == calls


@story
async def test_a_call_in_progress_may_do_the_work(site):
    await site.add_job("bill", NIGHTLY, **ONCE)
    site.slow.add("bill")
    await site.visit("01-12T02:00")
    await site.edit("bill", schedule=FIVE)
    await site.visit("01-12T05:00")
    assert (site.days("bill"), await site.undone()) == ([12], HELD)


@pytest.mark.slow
@pytest.mark.parametrize(("edited_at", "entries"), [("04:00", 1), ("06:00", 2)])
@story
async def test_a_further_edit_is_held_too(site, edited_at, entries):
    await bill_and_move(site)
    await site.visit(
        *(f"01-12T{time}" for time in ("04:00", "05:00", "06:00") if time <= edited_at)
    )
    await site.edit("bill", schedule={"cron": "0 7 * * *"})
    await site.visit("01-12T07:00", "01-13T07:00")
    assert (site.days("bill"), await site.undone()) == ([12, 13], HELD * entries)


@pytest.mark.slow(except_for=["01-12T06:00"])
@pytest.mark.parametrize("resumed_at", ["01-12T04:00", "01-12T06:00"])
@story
async def test_a_pause_does_not_release_the_run(site, resumed_at):
    await bill_and_move(site)
    await site.act("/jobs/bill/pause")
    await site.go(resumed_at)
    await site.act("/jobs/bill/resume")
    await site.visit("01-12T06:30")
    assert (site.days("bill"), await site.undone()) == ([12], HELD)


@story
async def test_both_runs_of_a_day_are_held(site):
    await site.add_job("bill", "0 1,2 * * *", **ONCE)
    await site.visit("01-12T01:00", "01-12T02:00")
    await site.edit("bill", schedule={"cron": "0 5,6 * * *"})
    await site.visit("01-12T05:00", "01-12T06:00", "01-13T05:00", "01-13T06:00")
    assert (site.days("bill"), await site.undone()) == ([12, 12, 13, 13], HELD * 2)


@pytest.mark.slow
@pytest.mark.parametrize("skips", [False, True])
@story
async def test_a_child_that_follows_its_parents_time_is_held(site, skips):
    await site.add_job("load", NIGHTLY)
    await site.add_job("bill", after=["load"], **ONCE)
    await site.visit("01-12T02:00", "01-12T03:00")
    await site.edit("load", schedule=FIVE)
    if skips:
        await site.mark("load", "skipped", "next", downstream=True)
    await site.visit("01-12T05:00", "01-13T05:00")
    assert (site.days("bill"), await site.undone()) == ([12, 13], [] if skips else HELD)


@pytest.mark.slow
@pytest.mark.parametrize(
    "fields", [{"delivery": "at_least_once", "track": "every"}, {"query": "?from={{ since }}"}]
)
@story
async def test_a_job_that_may_repeat_or_has_windows_runs_again(site, fields):
    await bill_and_move(site, **fields)
    assert "runs again at 2027-01-12 05:00" in site.warning
    await site.visit("01-12T05:00")
    assert (site.days("bill"), await site.undone()) == ([12, 12], [])
