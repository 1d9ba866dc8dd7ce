"""A run that a calendar moves keeps its nominal date."""

import pytest

from tests.simulation.periods.site import story


def _monthly(cron, when_closed="next"):
    return {"cron": cron, "calendar": "office", "when_closed": when_closed}


@pytest.mark.slow
@story
async def test_period_date_names_the_month_of_a_run_that_moved_into_the_next(site):
    await site.add_calendar("office")
    dates = "?period={{ period_date }}&fire={{ fire_date }}"
    await site.add_job("close", schedule=_monthly("0 7 L * *"), query=dates)
    await site.visit("02-01T07:00", "03-01T07:00", "03-31T07:00")
    assert [(call.query["period"], call.query["fire"]) for call in site.received] == [
        ("2027-01-31", "2027-02-01"),
        ("2027-02-28", "2027-03-01"),
        ("2027-03-31", "2027-03-31"),
    ]


@pytest.mark.slow
@pytest.mark.parametrize("date", ["2027-01-25", "2027-01-22"])
@story
async def test_either_date_names_a_moved_period_and_releases_its_child(site, date):
    await site.add_calendar("office", "2027-01-25")
    await site.add_job("payroll", schedule=_monthly("0 7 25 * *", "previous"))
    await site.add_job("payslips", after=["payroll"])
    site.failures["payroll"] = 1
    await site.visit("01-22T07:00", "01-25T12:00")
    await site.trigger("payroll", date)
    assert [site.successes(job) for job in ("payroll", "payslips")] == [["01-22T07:00"]] * 2


@pytest.mark.slow
@story
async def test_a_child_waits_for_the_parent_that_moved_to_a_later_day(site):
    await site.add_calendar("office", "2027-02-25")
    await site.add_job("payroll", schedule=_monthly("0 7 25 * *"))
    await site.add_job("ledger", "0 9 25 * *", after=["payroll"])
    await site.visit("01-25T07:00", "01-25T09:00", "02-25T09:00", "02-25T09:05")
    assert site.called() == ["payroll", "ledger"]
    assert await site.down() == {}
    await site.visit("02-26T07:00")
    assert site.called() == ["payroll", "ledger"] * 2


@pytest.mark.slow
@story
async def test_a_child_of_another_day_waits_for_the_postponed_run(site):
    await site.add_calendar("office", "2027-02-25", "2027-02-26")
    await site.add_job("close", schedule=_monthly("0 7 25 * *"))
    await site.add_job("invoices", "0 9 26 * *", after=["close"])
    await site.visit("01-25T07:00", "01-26T09:00", "02-26T09:00", "02-26T09:05")
    assert (site.called(), await site.down()) == (["close", "invoices"], {})
    site.failures["close"] = 1
    await site.visit("03-01T07:00")
    assert site.called() == ["close", "invoices", "close"]
    await site.repair("close")
    assert site.called()[3:] == ["close", "invoices"]


@story
async def test_rehearse_warns_when_a_move_pairs_a_child_with_the_previous_month(site):
    await site.add_calendar("office", "2027-02-25", "2027-02-26")
    jobs = [
        site.definition("payroll", schedule=_monthly("0 7 25 * *")),
        site.definition("ledger", "0 9 26,27 * *", after=["payroll"]),
    ]
    months = {"since": "2027-01-12T00:00:00Z", "until": "2027-03-12T00:00:00Z"}
    findings = map(str, (await site.post("/jobs:rehearse", {"jobs": jobs, **months}))["findings"])
    assert [text for text in findings if "ledger" in text and "payroll" in text]


@story
async def test_a_child_waits_for_a_run_that_an_edit_has_moved_into_the_past(site):
    await site.add_calendar("office")
    await site.add_job("payroll", schedule=_monthly("0 7 25 * *", "previous"))
    await site.add_job("payslips", after=["payroll"])
    await site.visit("01-25T07:00", "02-24T08:00")
    site.failures["payroll"] = 1
    await site.add_calendar("office", "2027-02-25")
    await site.visit("02-24T08:01")
    assert site.called() == ["payroll", "payslips", "payroll"]


@pytest.mark.slow(except_for=["retry"])
@pytest.mark.parametrize("remedy", ["repair", "retry"])
@story
async def test_each_period_of_a_skipped_range_keeps_its_own_period_date(site, remedy):
    await site.add_calendar("office")
    schedule = {"cron": "0 7 L * *", "calendar": "office", "when_closed": "next"}
    query = "?period={{ period_date }}"
    await site.add_job("close", schedule=schedule, query=query, misfire={"policy": "skip"})
    await site.add_job("report", after=["close"], misfire={"policy": "all"})
    await site.world.kill()
    await site.go("03-02T12:00")
    await site.world.restart()
    if remedy == "repair":
        await site.select("close", "02-01T07:00", "03-01T07:00")
    else:
        (skipped,) = await site.executions("close")
        await site.act(f"/executions/{skipped['id']}/retry")
    dates = [call.query["period"] for call in site.received if call.job == "close"]
    assert dates == ["2027-01-31", "2027-02-28"]


@story
async def test_a_child_waits_for_a_moved_run_that_its_paused_parent_has_dropped(site):
    await site.add_calendar("office")
    await site.add_calendar("bank", "2027-02-25")
    monthly = _monthly("0 7 25 * *", "previous")
    await site.add_job("payroll", schedule=monthly)
    await site.add_job("payslips", after=["payroll"])
    await site.visit("01-25T07:00", "02-24T08:00")
    await site.act("/jobs/payroll/pause")
    await site.edit("payroll", schedule=monthly | {"calendar": "bank"})
    await site.visit("02-24T08:02")
    assert site.called() == ["payroll", "payslips"]
    assert await site.down() == {"payslips": "late"}
