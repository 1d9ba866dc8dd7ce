"""The guard against paying twice protects a day, week or month, whichever request touches it."""

import pytest

from tests.simulation.periods.nights import ONCE
from tests.simulation.periods.payments import TRIGGER, ask, move, once_at
from tests.simulation.periods.site import story
from tests.support.tables import table

MONTHLY = "0 6 13 * *"


# The story begins on Tuesday, 12 January.
@table(
    ("cron", "runs", "time", "repeated"),
    {
        "the month's run is still to come": (
            MONTHLY,
            [],
            "01-12T10:00",
            "01-13 06:00 UTC, which is still to run",
        ),
        "the month's run is done": (
            MONTHLY,
            ["01-13T06:00"],
            "01-14T10:00",
            "01-13 06:00 UTC, which is done",
        ),
        "a new month has its own run": (
            MONTHLY,
            ["01-13T06:00"],
            "02-01T10:00",
            "02-13 06:00 UTC, which is still to run",
        ),
        "a weekly run stands for its week": (
            "0 6 * * WED",
            ["01-13T06:00"],
            "01-17T10:00",
            "01-13 06:00 UTC, which is done",
        ),
        "a time before the job's creation has done no work": ("0 6 5 * *", [], "01-12T10:00", None),
        "a month without a run has nothing to repeat": ("0 6 13 7 *", [], "01-12T10:00", None),
        "with two runs a month, a trigger on another day is other work": (
            "0 6 13,28 * *",
            ["01-13T06:00"],
            "01-14T10:00",
            None,
        ),
        "one of two runs is repeated on its own day": (
            "0 6 13,28 * *",
            ["01-13T06:00"],
            "01-13T10:00",
            "01-13 06:00 UTC, which is done",
        ),
        "with two runs a week, a trigger on another day is other work": (
            "0 6 * * WED,FRI",
            ["01-13T06:00"],
            "01-14T10:00",
            None,
        ),
    },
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


@pytest.mark.parametrize("is_marked", [False, True])
@story
async def test_a_trigger_for_last_weeks_failure_is_not_this_weeks_work(site, is_marked):
    await site.add_job("pay", "0 6 * * FRI", **ONCE)
    site.failures["pay"] = 1
    await site.visit("01-15T06:00", "01-18T09:00")
    assert await ask(site, *TRIGGER) is None
    assert "does not count for the period 2027-01-15" in site.warning
    await site.go("01-19T09:00")
    assert await ask(site, *TRIGGER), "a second trigger repeats the first"
    if is_marked:
        await site.mark("pay", "done", "2027-01-15")
    await site.edit("pay", schedule={"cron": "0 8 * * FRI"})
    assert site.warning == ""
    site.failures["pay"] = 1
    await site.visit("01-22T08:00")
    await site.repair("pay")
    assert site.days("pay") == [18, 22]


@story
async def test_a_trigger_asks_if_last_weeks_call_may_have_worked(site):
    await site.add_job("pay", "0 6 * * FRI", **ONCE)
    site.failures["pay"], site.error_status = 1, 504
    await site.visit("01-15T06:00", "01-18T09:00")
    assert "2027-01-15 06:00 UTC, which may be done" in await ask(site, *TRIGGER)


@pytest.mark.parametrize(("triggered", "paid"), [("02-03T10:00", [3]), ("01-20T10:00", [20, 13])])
@story
async def test_a_repair_leaves_out_a_month_that_an_earlier_trigger_has_paid(site, triggered, paid):
    await site.add_job("pay", MONTHLY, **ONCE)
    await site.visit("01-13T06:00", triggered)
    await site.trigger("pay")
    await site.go("02-12T10:00")
    site.failures["pay"] = 1
    await site.visit("02-13T06:00", "02-14T10:00")
    await site.repair("pay")
    assert site.days("pay") == [13, *paid]


@story
async def test_an_edit_after_a_test_run_does_not_advise_to_skip_the_month(site):
    await site.add_job("pay", "0 6 25 * *", **ONCE)
    await site.trigger("pay")
    assert await ask(site, *move({"cron": "0 7 26 * *"})) is None
    assert site.warning == ""
    assert (await site.require("GET", "/jobs/pay/periods:summary"))["repeated_time"] is None
    await site.visit("01-26T07:00")
    assert site.days("pay") == [12, 26]


@table(
    ("cron", "when_closed", "runs", "time", "repeated"),
    {
        "a run postponed into February is January's": (
            "0 6 30 * *",
            "next",
            [],
            "01-29T10:00",
            "02-02 06:00 UTC, which is still to run",
        ),
        "a run brought forward into January is February's": (
            "0 6 1 * *",
            "previous",
            ["01-29T06:00"],
            "02-02T10:00",
            "01-29 06:00 UTC, which is",
        ),
    },
)
@story
async def test_a_run_that_a_calendar_moves_belongs_to_its_month(
    site, cron, when_closed, runs, time, repeated
):
    await site.add_calendar("bank", "2027-02-01")
    schedule = {"cron": cron, "calendar": "bank", "when_closed": when_closed}
    await site.add_job("pay", schedule=schedule, **ONCE)
    await site.visit(*runs, time)
    assert repeated in await ask(site, *TRIGGER)


@story
async def test_moving_failed_work_says_not_to_repair_it_too(site):
    await site.add_job("pay", MONTHLY, **ONCE)
    site.failures["pay"] = 1
    await site.visit("01-13T06:00")
    assert await ask(site, *move({"cron": "0 6 15 * *"})) is None
    assert "skip it if you repair or mark the earlier run" in site.warning


@story
async def test_a_hold_can_be_released_although_a_later_run_was_skipped(site):
    await site.add_job("pay", MONTHLY, **ONCE)
    await site.visit("01-13T06:00")
    await site.act("/jobs/pay/skip")
    await site.edit("pay", schedule={"cron": "0 22 13 * *"})
    assert "forgets the skip of 2027-02-13" in site.warning
    await site.act("/jobs/pay/unskip")
    await site.visit("01-13T22:00")
    assert site.days("pay") == [13, 13]


@pytest.mark.parametrize(("cancels", "time"), [(False, "01-13T16:00"), (True, "01-20T16:00")])
@story
async def test_a_paid_call_still_counts_after_a_mistaken_move(site, cancels, time):
    await site.add_job("pay", schedule=once_at("01-13T06:00"), **ONCE)
    await site.visit("01-13T06:00")
    await site.edit("pay", schedule=once_at("01-13T15:00"))
    if cancels:
        await site.act("/jobs/pay/cancel")
    assert await ask(site, *move(once_at(time)))


@story
async def test_a_repair_leaves_out_a_month_that_was_paid_early(site):
    await site.add_job("pay", MONTHLY, **ONCE)
    await site.trigger("pay")
    site.failures["pay"] = 1
    await site.visit("01-13T06:00")
    await site.repair("pay")
    assert (site.days("pay"), await site.undone()) == ([12], [("pay", "01-13", "check")])


@pytest.mark.parametrize("skip", ["skip", "mark"])
@table(
    ("before", "after", "times", "days"),
    {
        "it follows to another hour": (
            MONTHLY,
            {"cron": "0 7 13 * *"},
            ["01-13T07:00", "02-13T07:00"],
            ["02-13T07:00"],
        ),
        "it follows to another time zone": (
            MONTHLY,
            {"timezone": "Asia/Tokyo"},
            ["01-12T21:00", "02-12T21:00"],
            ["02-12T21:00"],
        ),
        "it is forgotten on another date": (
            MONTHLY,
            {"cron": "0 6 14 * *"},
            ["01-14T06:00"],
            ["01-14T06:00"],
        ),
        "a daily job skips only that day": (
            "0 6 * * *",
            {"cron": "0 7 * * *"},
            ["01-12T07:00", "01-13T07:00"],
            ["01-13T07:00"],
        ),
        "the month's other run is not skipped": (
            "0 6 13,28 * *",
            {"cron": "0 7 13,28 * *"},
            ["01-13T07:00", "01-28T07:00"],
            ["01-28T07:00"],
        ),
        "a new run on another day is not skipped": (
            MONTHLY,
            {"cron": "0 7 * * *"},
            ["01-12T07:00"],
            ["01-12T07:00"],
        ),
    },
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
    assert ("forgets the skip" in site.warning) == (after == {"cron": "0 6 14 * *"})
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
