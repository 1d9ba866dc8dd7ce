"""A tracked job's period is done, skipped by a person, or on the list, whatever kept it back."""

import asyncio

import pytest

from tests.simulation.periods.nights import DATED, NIGHTLY, SINCE, fail, nights
from tests.simulation.periods.site import story
from tests.simulation.periods.world import at, rfc3339
from tests.support.stories.clock import EPOCH
from tocsin.store.sql.periods import reader


async def pass_nights(site, *days):
    for day in days:
        await site.go(f"01-{day}T04:00")
        await site.world.review_pauses()
        await asyncio.sleep(90)


async def warnings(site):
    subjects = (subject for found in await site.incidents() for subject in found["subjects"])
    return [subject["error"] for subject in subjects if subject["kind"] == "component"]


@pytest.mark.slow
@story
async def test_a_day_in_a_short_pause_is_owed_and_billed_once(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.add_job("backup", NIGHTLY, track="latest")
    for time, action in (("01:55", "pause"), ("02:10", "resume")):
        await site.go(f"01-12T{time}")
        for job in ("bill", "backup"):
            await site.post(f"/jobs/{job}/{action}")
    await asyncio.sleep(90)
    assert await site.undone() == [("bill", "01-12", "check")]
    assert (await site.states("bill"), await site.statuses("backup")) == (
        {"01-12T02:00": "dropped"},
        ["skipped"],
    )
    assert len(await warnings(site)) == 1
    await site.repair("bill")
    await site.press_repair("bill")
    assert site.days("bill") == []
    await site.select("bill", *nights(12))
    assert (site.days("bill"), await site.undone()) == ([12], [])


@pytest.mark.slow
@story
async def test_a_pause_in_which_no_time_passes_is_quiet(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.visit(*nights(12))
    await site.act("/jobs/bill/pause")
    await pass_nights(site, 12)
    await site.act("/jobs/bill/resume")
    await site.visit(*nights(13))
    assert (site.days("bill"), await site.undone(), await site.incidents()) == ([12, 13], [], [])


@story
async def test_a_long_pause_shows_one_range_and_warns_once(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.act("/jobs/bill/pause")
    await pass_nights(site, 12, 13, 15)
    (item,) = await site.items("/undone?ranges=true")
    assert (item["range"]["first"][5:10], item["range"]["count"]) == ("01-12", 4)
    (shown,) = [one for one in await site.items("/attention") if one["kind"] == "undone"]
    assert shown["error"] == item["range"]["description"]
    assert (len(await site.undone()), len(await warnings(site))) == (4, 1)

    await site.act("/jobs/bill/resume")
    site.failures["bill"] = 1
    await site.select("bill", *nights(15))
    failed, owed = await site.items("/undone?ranges=true")
    assert (failed["period"]["status"], owed["range"]["count"]) == ("not_done", 3)
    await site.mark("bill", "skipped", "2027-01-01..2027-01-12")
    await site.act("/jobs/bill/repairs", {"periods": [{"period": "2027-01-12..2027-01-15"}]})
    assert (site.days("bill"), await site.undone()) == ([13, 14, 15], [])


@story
async def test_a_choice_lasts_until_the_next_and_changes_no_past_time(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    for day, body in enumerate(({"times": "skipped"}, {"note": "Audit"}, {"times": "owed"}), 12):
        await site.act("/jobs/bill/pause", body)
        await site.go(f"01-{day}T04:00")
    await site.edit("bill", track="latest")
    await site.go("01-15T04:00")
    await site.act("/jobs/bill/resume")
    assert await site.statuses("bill") == ["skipped", "skipped", "check", "skipped"]
    assert await site.undone() == [("bill", "01-14", "check")]


@story
async def test_a_timed_pause_owes_its_times_but_not_a_skipped_one(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.act("/jobs/bill/skip")
    await site.act("/jobs/bill/pause", {"until": rfc3339(at("01-14T02:00"))})
    await site.visit(*nights(14))
    assert await site.statuses("bill") == ["skipped", "check", "done"]
    assert await site.undone() == [("bill", "01-13", "check")]


@story
async def test_a_run_that_a_pause_cancels_ahead_of_its_time_is_owed(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.world.go(at("01-12T02:00") - 0.3)
    await site.post("/jobs/bill/pause")
    await site.act("/jobs/bill/resume")
    assert len(site.days("bill")) + len(await site.undone()) == 1


@pytest.mark.slow
@pytest.mark.parametrize("is_edited", [False, True])
@story
async def test_a_job_owes_nothing_before_it_has_first_been_active(site, is_edited):
    job = site.definition("bill", NIGHTLY, **DATED, status="paused")
    await site.post("/apply", {"resources": {"jobs": [job]}})
    if is_edited:
        await site.edit("bill", description="Imported")
    await pass_nights(site, 12)
    await site.act("/jobs/bill/resume")
    await site.visit(*nights(13))
    assert (await site.undone(), await site.incidents()) == ([], [])
    await site.act("/jobs/bill/pause")
    await pass_nights(site, 14)
    assert await site.statuses("bill") == ["skipped", "done", "check"]


@pytest.mark.slow
@story
async def test_a_person_can_choose_that_a_job_which_was_created_paused_owes_its_times(site):
    job = site.definition("bill", NIGHTLY, **DATED, status="paused")
    await site.post("/apply", {"resources": {"jobs": [job]}})
    await pass_nights(site, 12)
    await site.act("/jobs/bill/pause", {"times": "owed"})
    await pass_nights(site, 13, 14)
    assert await site.undone() == [("bill", "01-13", "check"), ("bill", "01-14", "check")]


@pytest.mark.slow
@story
async def test_the_next_window_settles_the_times_of_a_pause(site):
    await site.add_job("sync", NIGHTLY, **SINCE)
    await site.visit(*nights(12))
    await site.act("/jobs/sync/pause")
    await pass_nights(site, 13)
    assert await site.undone() == [("sync", "01-13", "check")]
    await site.act("/jobs/sync/resume")
    await site.visit(*nights(14))
    assert (await site.statuses("sync"), await site.undone()) == (["done"] * 3, [])


@pytest.mark.slow
@story
async def test_a_range_repairs_the_chain_of_a_paused_parent(site):
    await site.add_job("load", NIGHTLY)
    await site.add_job("bill", after=["load"], **DATED)
    await site.act("/jobs/load/pause")
    await site.visit(*nights(12, 13), "01-13T09:00")
    await site.act("/jobs/load/resume")
    await site.repair("load")
    assert site.called() == []
    await site.act("/jobs/load/repairs", {"periods": [{"period": "2027-01-12..2027-01-13"}]})
    assert (site.days("load"), site.days("bill"), await site.undone()) == ([12, 13], [12, 13], [])


@pytest.mark.slow
@story
async def test_a_range_does_not_repeat_a_call_that_may_have_worked(site):
    await site.add_job("bill", NIGHTLY, delivery="at_most_once")
    await fail(site, "bill", 12)
    site.error_status = 504
    await fail(site, "bill", 13)
    await site.act("/jobs/bill/repairs", {"periods": [{"period": "2027-01-12..2027-01-13"}]})
    assert (site.days("bill"), await site.undone()) == ([12], [("bill", "01-13", "check")])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "expected"), [(DATED, [("bill", "01-13", "not_done")]), (SINCE, [])]
)
@story
async def test_a_day_that_the_overlap_policy_drops_is_not_done(site, fields, expected):
    await site.add_job("bill", NIGHTLY, overlap="skip", **fields)
    await site.visit(*nights(12))
    await site.world.go(at("01-13T02:00") - 35)  # Before the scheduled run is claimed.
    site.slow.add("bill")
    await site.post("/jobs/bill/trigger", {"fire_time": "2027-01-12"})
    await site.visit("01-13T02:00")
    await asyncio.sleep(30)
    assert await site.undone() == expected
    await site.edit("bill", schedule={"cron": "*/30 1 * * *"})
    assert await site.undone() == expected


@story
async def test_a_trigger_url_tracks_deliveries_but_not_polls(site):
    await site.add_job("poll", "*/20 2 * * *", overlap="skip")
    hook = await site.add_hook("poll")
    await fail(site, "poll", 12)
    assert await site.undone() == []
    site.slow.add("poll")
    for number in range(3):
        await site.deliver(hook, number)
    assert await site.undone() == [("poll", "01-12", "not_done")] * 2


@pytest.mark.slow
@story
async def test_the_incident_of_a_cancelled_child_no_longer_says_that_it_waits(site):
    await site.add_job("hours", "0 2 12 * *")
    await site.add_job("pay", after=["hours"])
    await fail(site, "hours", 12)
    await site.visit("01-12T09:00")
    (waiting,) = await site.executions("pay")
    await site.act(f"/executions/{waiting['id']}/cancel")
    await site.repair("hours")
    await asyncio.sleep(120)
    subjects = (subject for found in await site.incidents() for subject in found["subjects"])
    (pay,) = [subject for subject in subjects if not subject["recovered_at"]]
    assert (pay["name"], pay["error"]) == ("pay", "the run was cancelled")


@pytest.mark.slow
@story
async def test_only_the_times_after_the_upgrade_are_owed(site, monkeypatch):
    upgraded_at = EPOCH * 1_000 + round(at("01-12T12:00") * 1_000)
    monkeypatch.setattr(reader, "load_upgrade_time", lambda *_: upgraded_at)
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.act("/jobs/bill/pause")
    await pass_nights(site, 13)
    assert await site.statuses("bill") == ["skipped", "check"]
    assert await site.undone() == [("bill", "01-13", "check")]


@story
async def test_an_extra_run_that_the_overlap_policy_drops_is_skipped(site):
    await site.add_job("bill", NIGHTLY, overlap="skip", **DATED)
    site.slow.add("bill")
    for _ in range(2):
        await site.trigger("bill")
    assert (await site.statuses("bill"), await site.undone()) == (["done", "skipped"], [])


@pytest.mark.slow
@story
async def test_a_range_leaves_out_an_owed_time_that_a_trigger_may_have_done(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.act("/jobs/bill/pause")
    await pass_nights(site, 12)
    await site.trigger("bill")
    await pass_nights(site, 13)
    await site.act("/jobs/bill/resume")
    offered = [item["period"] for item in await site.items("/undone") if "owed" in item["period"]]
    await site.act("/jobs/bill/repairs", {"periods": [{"period": "2027-01-12..2027-01-13"}]})
    assert (site.days("bill"), await site.undone()) == ([12, 13], [("bill", "01-12", "check")])
    assert [period["fire_time"][5:10] for period in offered] == ["01-13"]
