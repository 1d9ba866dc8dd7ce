"""An edit neither doubles a period's work nor hides it."""

import pytest

from tests.simulation.periods.site import story

NIGHTLY = "0 1 * * *"
NIGHTS = ["01-12T01:00", "01-13T01:00"]
NIGHT = NIGHTS[0]
CUSTOMER = {"customer": {"default": "all"}}


async def _fail_and_reschedule(site):
    await site.add_job("load", "0 1 * * *")
    await site.add_job("payroll", after=["load"])
    site.failures["load"] = 1
    await site.visit(NIGHT)
    await site.edit("load", schedule={"cron": "30 0 * * *"})


@pytest.mark.slow
@story
async def test_a_date_names_the_run_that_the_job_had_on_that_day(site):
    await _fail_and_reschedule(site)
    await site.trigger("load", "2027-01-12")
    await site.repair("load")
    assert [site.successes(job) for job in ("load", "payroll")] == [[NIGHT]] * 2


@pytest.mark.slow
@story
async def test_a_backfill_does_not_run_a_failed_day_at_its_new_time(site):
    await _fail_and_reschedule(site)
    status, problem = await site.send("POST", "/jobs/load/backfills", {"from": "2027-01-12"})
    assert (status, problem["errors"][0]["code"]) == (422, "schedule_changed")
    assert "repair" in problem["detail"]
    await site.repair("load")
    assert site.successes("load") == [NIGHT]


@pytest.mark.slow
@story
async def test_a_repair_lists_a_time_of_an_earlier_schedule_that_has_no_record(site):
    await site.add_job("load", "0 1 * * *")
    await site.add_job("payroll", after=["load"], wait="10s")
    await site.act("/jobs/load/pause")
    await site.visit(NIGHT)
    await site.edit("load", schedule={"cron": "30 0 * * *"})
    await site.act("/jobs/load/resume")
    await site.trigger("load", "2027-01-12T00:30")
    remaining = (await site.repair("load"))["remaining"]
    assert [entry["period"]["status"] for entry in remaining] == ["check", "not_done"]
    assert len(site.successes("load")) == 1


@pytest.mark.slow
@pytest.mark.parametrize("params", [None, {"customer": {"default": "42"}}], ids=["removed", "same"])
@story
async def test_a_custom_success_does_not_do_the_period_after_an_edit_of_parameters(site, params):
    await site.add_job("export", NIGHTLY, params=CUSTOMER)
    site.failures["export"] = 1
    await site.visit(NIGHT)
    await site.trigger("export", "2027-01-12", params={"customer": "42"})
    await site.edit("export", params=params)
    assert (await site.repair("export"))["total"] == 1


@story
async def test_a_moved_one_off_chain_runs_once(site):
    await site.add_job("migrate", schedule={"at": "2027-01-12T01:00:00Z"})
    await site.add_job("announce", after=["migrate"])
    site.failures["migrate"] = 1
    await site.visit(NIGHT)
    await site.edit("migrate", schedule={"at": "2027-01-12T03:00:00Z"})
    await site.visit("01-12T03:00", "01-12T03:05")
    down = await site.down()
    await site.repair("migrate")
    assert (down, [len(site.successes(job)) for job in ("migrate", "announce")]) == ({}, [1, 1])


@story
async def test_a_child_does_not_start_on_a_later_success_of_its_parent_after_a_reschedule(site):
    await site.add_job("dump", NIGHTLY)
    await site.add_job("purge", "0 2 * * *", after=["dump"])
    site.failures["dump"] = 1
    await site.visit(NIGHT)
    await site.edit("dump", schedule={"cron": "30 0 * * *"})
    await site.visit("01-12T02:00", "01-13T00:30")
    assert site.successes("purge") == []


@pytest.mark.slow
@story
async def test_a_child_alerts_when_its_rescheduled_parent_dropped_the_period(site):
    await site.add_job("sync", NIGHTLY)
    await site.add_job("payroll", "0 6 13 * *", after=["sync"])
    await site.visit(NIGHT)
    await site.act("/jobs/sync/pause")
    await site.visit(NIGHTS[1])
    await site.edit("sync", schedule={"cron": "30 0 * * *"})
    await site.visit("01-13T06:00", "01-13T06:05")
    assert await site.down() == {"payroll": "late"}


@pytest.mark.slow
@story
async def test_a_child_that_is_added_after_a_reschedule_alerts_and_can_be_released(site):
    await site.add_job("dump", NIGHTLY)
    await site.visit(NIGHT)
    await site.edit("dump", schedule={"cron": "30 0 * * *"})
    await site.add_job("purge", "0 2 * * *", after=["dump"])
    await site.visit("01-12T02:00", "01-12T02:05")
    assert await site.down() == {"purge": "late"}
    await site.trigger("purge", "2027-01-12")
    assert (site.called(), await site.down()) == (["dump", "purge"], {})


@pytest.mark.slow
@story
async def test_a_blocked_child_recovers_when_its_parent_is_removed(site):
    await site.add_job("a", NIGHTLY)
    await site.add_job("x", NIGHTLY)
    await site.add_job("b", after=["x", "a"])
    site.broken.add("a")
    await site.visit(*NIGHTS[:2])
    await site.repair("a")
    await site.edit("b", after=["x"])
    await site.repair("b")
    assert sorted(site.successes("b")) == NIGHTS[:2]
    assert "b" not in await site.down()


@pytest.mark.slow
@story
async def test_a_time_that_an_edit_moved_into_the_past_is_among_the_periods(site):
    await site.add_job("bill", "0 23 * * *", track="every")
    await site.visit("01-12T23:00", "01-13T12:00")
    await site.edit("bill", schedule={"cron": "0 9 * * *"})
    assert await site.undone() == [("bill", "01-13", "check")]
    assert (await site.statuses("bill"))[-2:] == ["done", "check"]
