"""A repair without a selection runs what is not done, and names what needs a check."""

import asyncio

import pytest

from tests.simulation.periods.default_jobs import FIVE_MINUTES, NIGHTLY, SINCE, TIME, story
from tests.simulation.periods.nights import nights
from tests.simulation.restores.stories import ON_STORES
from tests.support.tables import table

ONE_ATTEMPT = {"retry": {"max_attempts": 1}}


@story
async def test_it_repeats_no_failure_that_a_later_run_has_made_up_for(site):
    await site.put("digest", NIGHTLY, **ONE_ATTEMPT)
    await site.fail("digest", *nights(12, 13))
    await site.visit(*nights(14))
    await site.fail("digest", *nights(15))
    await site.repair("digest")
    assert site.days("digest") == [14, 15]
    await site.act("/jobs/digest/repairs", {"from": "2027-01-13"})
    assert site.days("digest") == [14, 15, 13]


@pytest.mark.parametrize("remedy", ["repair", "press_repair", "in_bulk"])
@pytest.mark.parametrize("was_triggered", [False, True])
@story
async def test_it_runs_an_unlisted_latest_time_unless_a_trigger_has_succeeded(
    site, was_triggered, remedy
):
    await site.put("sync", "0,30 2 * * *", **ONE_ATTEMPT)
    await site.fail("sync", "01-12T02:00")
    if was_triggered:
        await site.trigger("sync")
    if remedy == "in_bulk":
        found = await site.act("/undone/repairs", {"jobs": ["sync"]})
        assert found["left_out"] == []
    else:
        assert (await getattr(site, remedy)("sync"))["remaining"] == []
    assert len(site.successes("sync")) == 1


@story
async def test_it_names_a_missed_night_and_runs_it_only_if_asked(site):
    await site.put("backup", NIGHTLY, misfire={"policy": "skip"})
    await site.outage(until="01-12T03:00")
    found = await site.repair("backup")
    (left,) = found["remaining"]
    assert left["command"] == "run `tocsin jobs trigger backup --for 2027-01-12T02:00:00+00:00`"
    assert left["period"]["description"].endswith("No call was made.")
    assert (found["other_entries"], site.received) == ([], [])
    for _ in range(2):
        await site.act("/jobs/backup/repairs", {"repeat_uncertain": True})
    assert (site.days("backup"), await site.entries()) == ([12], [])


@story
async def test_repeat_uncertain_does_not_repeat_a_repair_that_may_have_worked(site):
    site.error_status = 504
    await site.put("bill", NIGHTLY, TIME)
    await site.fail("bill", *nights(12))
    site.broken.add("bill")
    for _ in range(2):
        found = await site.act("/jobs/bill/repairs", {"repeat_uncertain": True})
    assert (len(site.received), found["total"], found["remaining_total"]) == (2, 0, 1)


@pytest.mark.parametrize("store", ON_STORES)
@table(
    ("query", "fields", "status"),
    {
        "no other run sends that time": (TIME, {}, "not_done"),
        "a stated track decides": ("", {"track": "every"}, "not_done"),
        "the next window includes it": (SINCE, {}, "done"),
        "the next run of a poll makes up for it": ("", {}, "skipped"),
        "as it does if the time is only for a log": (TIME, {"track": "latest"}, "skipped"),
    },
)
@story
async def test_it_runs_a_time_that_the_overlap_policy_has_dropped(
    site, store, query, fields, status
):
    await site.put("export", "*/20 0 2 * * *", query, overlap="skip", **fields)
    await site.edit("export", target={"timeout": "1m"})
    site.slow.add("export")
    await site.visit("01-12T02:00")
    await asyncio.sleep(40)
    assert await site.statuses("export") == ["done", status, "done"]
    is_lost = status == "not_done"
    await site.settle()
    assert await site.warned() == ["export"] * is_lost
    await site.edit("export", track="latest")  # An entry stays what it is.
    assert await site.count_entries() == ({("export", "not_done"): 1} if is_lost else {})
    await site.repair("export")
    assert (len(site.successes("export")), await site.entries()) == (2 + is_lost, [])


@story
async def test_a_job_that_sends_its_time_loses_none_to_a_deploy_or_a_trigger(site):
    await site.put("export", FIVE_MINUTES, TIME)
    site.failures["export"] = 3
    await site.live_until("01-12T00:08")
    site.slow.add("export")
    await site.live_until("01-12T00:14:50")
    site.slow.add("export")
    await site.trigger("export")
    await site.live_until("01-12T00:21")
    assert await site.statuses("export") == ["done"] * 5
