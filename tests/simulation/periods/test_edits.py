"""A new time of day neither doubles a day's work nor hides it."""

from tests.simulation.periods.site import story

NIGHT = "01-12T01:00"


async def _fail_and_reschedule(site):
    await site.add_job("load", "0 1 * * *")
    await site.add_job("payroll", after=["load"])
    site.failures["load"] = 1
    await site.visit(NIGHT)
    await site.edit("load", schedule={"cron": "30 0 * * *"})


@story
async def test_a_date_names_the_run_that_the_job_had_on_that_day(site):
    await _fail_and_reschedule(site)
    await site.trigger("load", "2027-01-12")
    await site.repair("load")
    assert [site.successes(job) for job in ("load", "payroll")] == [[NIGHT]] * 2


@story
async def test_a_backfill_does_not_run_a_failed_day_at_its_new_time(site):
    await _fail_and_reschedule(site)
    status, problem = await site.send("POST", "/jobs/load/backfills", {"from": "2027-01-12"})
    assert (status, problem["errors"][0]["code"]) == (422, "schedule_changed")
    assert "repair" in problem["detail"]
    await site.repair("load")
    assert site.successes("load") == [NIGHT]


@story
async def test_a_repair_lists_a_time_of_an_earlier_schedule_that_has_no_record(site):
    await site.add_job("load", "0 1 * * *")
    await site.add_job("payroll", after=["load"], wait="10s")
    await site.act("/jobs/load/pause")
    await site.visit(NIGHT)
    await site.edit("load", schedule={"cron": "30 0 * * *"})
    await site.act("/jobs/load/resume")
    await site.trigger("load", "2027-01-12")
    remaining = (await site.repair("load"))["remaining"]
    assert [entry["period"]["state"] for entry in remaining] == ["unknown", "open"]
    assert len(site.successes("load")) == 1
