"""The guard against paying twice protects a day, week or month, whichever request touches it."""

import pytest

from tests.simulation.periods.nights import ONCE
from tests.simulation.periods.payments import TRIGGER, ask, move, once_at
from tests.simulation.periods.site import story

MONTHLY = "0 6 13 * *"


# The story begins on Tuesday, 12 January.
@pytest.mark.parametrize(
    ("cron", "runs", "time", "repeated"),
    [
        (MONTHLY, [], "01-12T10:00", "01-13T06:00:00+00:00, which is still to run"),
        (MONTHLY, ["01-13T06:00"], "01-14T10:00", "01-13T06:00:00+00:00, which is done"),
        (MONTHLY, ["01-13T06:00"], "02-01T10:00", "02-13T06:00:00+00:00, which is still to run"),
        ("0 6 * * WED", ["01-13T06:00"], "01-17T10:00", "01-13T06:00:00+00:00, which is done"),
        ("0 6 5 * *", [], "01-12T10:00", None),  # The job is newer than this month's time.
        ("0 6 13 7 *", [], "01-12T10:00", None),
        ("0 6 13,28 * *", ["01-13T06:00"], "01-14T10:00", None),
        ("0 6 13,28 * *", ["01-13T06:00"], "01-13T10:00", "01-13T06:00:00+00:00, which is done"),
        ("0 6 * * WED,FRI", ["01-13T06:00"], "01-14T10:00", None),
    ],
)
@story
async def test_a_trigger_repeats_the_only_run_of_its_span(site, cron, runs, time, repeated):
    await site.add_job("pay", cron, **ONCE)
    await site.add_job("report", cron, track="every")
    await site.visit(*runs, time)
    refusal = await ask(site, *TRIGGER)
    assert refusal is None if repeated is None else repeated in refusal
    assert await ask(site, "POST", "/jobs/report/trigger", {}) is None


@pytest.mark.parametrize(("status", "is_repeat"), [(500, False), (504, True)])
@pytest.mark.parametrize("request_", [TRIGGER, move({"cron": "0 6 15 * *"})], ids=["run", "move"])
@story
async def test_work_that_is_known_to_have_failed_is_no_repeat(site, request_, status, is_repeat):
    await site.add_job("pay", MONTHLY, **ONCE)
    site.failures["pay"], site.error_status = 1, status
    await site.visit("01-13T06:00", "01-14T10:00")
    assert bool(await ask(site, *request_)) == is_repeat
    assert (await site.require("GET", "/jobs/pay/periods:summary"))["repeated_time"] is None
    await site.visit("01-15T06:00")
    await site.repair("pay")
    assert len(site.days("pay")) == (0 if is_repeat else 1)


@story
async def test_a_trigger_for_last_months_failure_is_not_advised_to_skip_this_month(site):
    await site.add_job("pay", "0 6 L * *", **ONCE)
    site.failures["pay"] = 1
    await site.visit("01-31T06:00", "02-01T09:00")
    await site.trigger("pay")
    assert "does not count for the period 2027-01-31" in site.warning
    assert "skipped next" not in site.warning
    await site.edit("pay", schedule={"cron": "0 7 L * *"})
    assert (await site.require("GET", "/jobs/pay/periods:summary"))["repeated_time"] is None
    await site.visit("02-28T07:00")
    assert site.days("pay") == [1, 28]


@story
async def test_a_repair_leaves_out_a_month_that_was_paid_early(site):
    await site.add_job("pay", MONTHLY, **ONCE)
    await site.trigger("pay")
    site.failures["pay"] = 1
    await site.visit("01-13T06:00")
    await site.repair("pay")
    assert (site.days("pay"), await site.undone()) == ([12], [("pay", "01-13", "check")])


@pytest.mark.parametrize("skip", ["skip", "mark"])
@pytest.mark.parametrize(
    ("before", "after", "times", "days"),
    [
        (MONTHLY, {"cron": "0 7 13 * *"}, ["01-13T07:00", "02-13T07:00"], ["02-13T07:00"]),
        (MONTHLY, {"timezone": "Asia/Tokyo"}, ["01-12T21:00", "02-12T21:00"], ["02-12T21:00"]),
        (MONTHLY, {"cron": "0 6 14 * *"}, ["01-14T06:00", "02-14T06:00"], ["02-14T06:00"]),
        ("0 6 * * *", {"cron": "0 7 * * *"}, ["01-12T07:00", "01-13T07:00"], ["01-13T07:00"]),
        (
            "0 6 13,28 * *",
            {"cron": "0 7 13,28 * *"},
            ["01-13T07:00", "01-28T07:00"],
            ["01-28T07:00"],
        ),
        (MONTHLY, {"cron": "0 7 * * *"}, ["01-12T07:00"], ["01-12T07:00"]),
    ],
)
@story
async def test_a_skip_follows_its_run(site, skip, before, after, times, days):
    await site.add_job("pay", before, **(ONCE if skip == "mark" else {"track": "every"}))
    await site.add_job("receipt", after=["pay"])
    if skip == "mark":
        await site.mark("pay", "skipped", "next", downstream=True)
    else:
        await site.act("/jobs/pay/skip")
    assert await ask(site, *move(after)) is None
    await site.visit(*times)
    assert site.successes("pay") == site.successes("receipt") == days
    assert [entry for entry in await site.undone() if entry[0] == "pay"] == []


@story
async def test_a_run_that_is_held_back_still_needs_a_decision_after_another_edit(site):
    await site.add_job("pay", MONTHLY, **ONCE)
    await site.visit("01-13T06:00")
    await site.edit("pay", schedule={"cron": "0 6 15 * *"})
    assert await ask(site, *move({"cron": "0 7 15 * *"}))
    await site.edit("pay", schedule={"cron": "0 7 15 * *"})
    await site.visit("01-15T07:00")
    assert (site.days("pay"), await site.undone()) == ([13], [("pay", "01-15", "check")])


@pytest.mark.parametrize(("cron", "is_repeat"), [("0 6 20 * *", True), ("0 6 20 2 *", False)])
@story
async def test_a_one_off_call_counts_for_the_month_of_a_new_schedule(site, cron, is_repeat):
    await site.add_job("pay", schedule=once_at("01-13T06:00"), **ONCE)
    await site.visit("01-13T06:00")
    assert bool(await ask(site, *move({"at": None, "cron": cron}))) == is_repeat


@story
async def test_a_monthly_run_does_not_repeat_the_weekly_runs_of_a_former_schedule(site):
    await site.add_job("pay", "0 6 * * WED", **ONCE)
    await site.visit("01-13T06:00")
    assert await ask(site, *move({"cron": "0 6 28 * *"})) is None
    await site.visit("01-28T06:00")
    assert site.days("pay") == [13, 28]


@pytest.mark.parametrize(("status", "is_repeat"), [(None, False), (402, False), (200, True)])
@story
async def test_moving_a_one_off_call_judges_only_that_call(site, status, is_repeat):
    await site.add_job("pay", schedule=once_at("01-13T06:00"), **ONCE)
    await site.visit("01-13T06:00")
    await site.edit("pay", schedule=once_at("02-13T06:00"))
    if status:
        site.failures["pay"], site.error_status = int(status != 200), status
        await site.visit("02-13T06:00")
    assert bool(await ask(site, *move(once_at("02-16T06:00")))) == is_repeat
