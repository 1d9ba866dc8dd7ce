"""An edit of the schedule can give a day a second period, and only one of the two may bill it."""

import pytest

from tests.simulation.periods.nights import DATED, NIGHTLY, fail
from tests.simulation.periods.site import story

TODAY = "2027-01-12"


async def move(site, cron="0 14 * * *"):
    await site.go("01-12T10:00")
    await site.edit("bill", schedule={"cron": cron})


async def pause_and_move(site, resume_at="01-12T10:05"):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.act("/jobs/bill/pause")
    await move(site)
    await site.go(resume_at)
    await site.act("/jobs/bill/resume")


async def repair(site, period):
    await site.act("/jobs/bill/repairs", {"periods": [{"period": period}]})


@pytest.mark.parametrize("cron", ["0 14 * * *", "0 14,20 * * *"])
@story
async def test_a_failed_day_that_the_new_time_has_billed_needs_a_check(site, cron):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.add_job("mail", after=["bill"], **DATED)
    await fail(site, "bill", 12)
    await move(site, cron)
    await site.visit("01-12T14:00")
    assert ("bill", "01-12", "check") in await site.undone()
    await site.press_repair("bill")
    await repair(site, f"{TODAY}..{TODAY}")
    left = (await site.repair("bill"))["remaining"][0]
    assert "2027-01-12 14:00" in left["period"]["description"]
    assert "skipped" in left["advice"], "a mark as done would start the child again"
    assert (site.days("bill"), site.days("mail")) == ([12], [12])


@story
async def test_a_failed_month_needs_a_check_until_its_new_run_is_skipped(site):
    await site.add_job("bill", "0 2 12 * *", **DATED)
    await fail(site, "bill", 12)
    await move(site, "0 2 25 * *")
    assert await site.undone() == [("bill", "01-12", "check")]
    await site.mark("bill", "skipped", "next")
    assert await site.undone() == [("bill", "01-12", "not_done")]


@story
async def test_another_day_or_another_run_of_the_day_is_no_counterpart(site):
    await site.add_job("bill", "0 2,14 * * *", **DATED)
    await fail(site, "bill", 12)
    await move(site, "0 3,15 * * *")
    await site.visit("01-12T15:00", "01-13T03:00")
    assert await site.undone() == [("bill", "01-12", "not_done")]


@story
async def test_an_owed_time_is_not_offered_if_the_new_time_bills_its_day(site):
    await pause_and_move(site)
    for time in ("01-12T11:00", "01-12T14:00"):
        await site.visit(time)
        (entry,) = await site.items("/undone")
        assert not entry["period"].get("owed")
        await repair(site, f"{TODAY}..{TODAY}")
    assert site.successes("bill") == ["01-12T14:00"]


@story
async def test_a_repair_of_two_owed_times_of_one_day_runs_only_the_first(site):
    await pause_and_move(site, resume_at="01-12T15:00")
    await repair(site, f"{TODAY}..{TODAY}")
    assert (site.days("bill"), await site.undone()) == ([12], [("bill", "01-12", "check")])


@pytest.mark.parametrize("time", ["01-12T11:00", "01-12T15:00"])
@pytest.mark.parametrize("remedy", ["repair", "mark"])
@story
async def test_a_date_names_its_only_undone_period(site, time, remedy):
    await pause_and_move(site)
    await site.mark("bill", "skipped", "2027-01-12T14:00")
    await site.visit(time)
    await (repair(site, TODAY) if remedy == "repair" else site.mark("bill", "done", TODAY))
    assert await site.undone() == []
    assert site.successes("bill") == (["01-12T02:00"] if remedy == "repair" else [])


@story
async def test_a_repeated_mark_of_a_date_leaves_its_other_period_alone(site):
    await pause_and_move(site)
    for _ in range(2):
        await site.mark("bill", "skipped", TODAY)
    await site.visit("01-12T14:00")
    assert (site.days("bill"), await site.undone()) == ([12], [])
