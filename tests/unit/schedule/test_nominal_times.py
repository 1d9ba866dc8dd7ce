"""The times that runs were moved from, and the periods that they pair with."""

import pytest

from tests.support.tables import table
from tests.unit.schedule.office import at, schedule
from tocsin.domain.calendars.edits import edit_schedule
from tocsin.domain.instant import format_instant
from tocsin.domain.periods.chains import list_spans
from tocsin.domain.schedule.nominal_times import (
    moved_time,
    nominal_schedule,
    nominal_time,
    paired_time,
    pairs_by_nominal_time,
)
from tocsin.domain.schedule.open_days import ALWAYS_OPEN


# 25 April 2026 is a Saturday.
@pytest.mark.parametrize(
    ("moving", "fire", "nominal"),
    [
        (schedule("0 7 25 * *", "previous"), "04-24T07:00", "04-25T07:00"),
        (schedule("0 7 25 * *", "next"), "04-27T07:00", "04-25T07:00"),
        (schedule("0 7 25,26 * *", "next"), "04-27T07:00", "04-26T07:00"),
        (schedule("0 7 * * *", "next"), "04-27T07:00", "04-27T07:00"),
        (schedule("Sat 09:00\nMon 07:00", "next"), "04-27T09:00", "04-25T09:00"),
        (schedule("0 7 25 * *"), "04-25T07:00", "04-25T07:00"),
        (schedule("0 7 * * *", "skip", business_day=2), "04-02T07:00", "04-02T07:00"),
        # The clocks skip 02:30 on 29 March: first on the nominal day, then on the day of the run.
        (schedule("30 2 29 * *", "next", timezone="Europe/Berlin"), "03-30T00:30", "03-29T01:00"),
        (
            schedule("30 2 28 * *", "next", (4, 5), timezone="Europe/Berlin"),
            "03-29T01:00",
            "03-28T01:30",
        ),
    ],
)
def test_a_fire_time_and_its_nominal_time_give_each_other(moving, fire, nominal):
    assert nominal_time(moving, at(fire)) == at(nominal)
    assert moved_time(moving, at(nominal)) == at(fire)


def test_a_time_that_is_not_scheduled_was_not_moved():
    payroll = schedule("0 7 25 * *", "previous")
    assert nominal_time(payroll, at("04-24T08:00")) == at("04-24T08:00")
    assert moved_time(payroll, at("04-25T08:00")) is None
    assert moved_time(schedule("0 7 25 * *", "skip"), at("04-25T07:00")) is None


def test_each_month_end_keeps_its_month():
    closing = schedule("0 7 L * *", "next")
    fires = closing.preview(at("01-01T00:00"), 12)
    months = [int(format_instant(nominal_time(closing, fire))[5:7]) for fire in fires]
    assert months == list(range(1, 13))


def test_a_pinned_run_keeps_its_nominal_time():
    twice = schedule("0 7,19 25 * *", "previous")
    reopened = edit_schedule(twice, ALWAYS_OPEN, at("04-24T12:00")).schedule
    assert nominal_time(reopened, at("04-24T07:00")) == at("04-25T07:00")
    assert moved_time(reopened, at("04-25T07:00")) == at("04-24T07:00")
    assert moved_time(reopened, at("04-25T19:00")) == at("04-25T19:00")


@table(
    ("child", "parent", "fire", "period"),
    {
        "a child waits for its postponed parent": (
            ("0 8 25 * *",),
            ("0 7 25 * *", "next"),
            "04-25T08:00",
            "04-27T07:00",
        ),
        "a child moved forward waits for its parent": (
            ("*-*-25 08:00", "previous"),
            ("0 7 25 * *",),
            "04-24T08:00",
            "04-25T07:00",
        ),
        "runs moved apart still pair": (
            ("0 8 25 * *", "next"),
            ("0 7 25 * *", "previous"),
            "04-27T08:00",
            "04-24T07:00",
        ),
        "a child before its parent needs the previous run": (
            ("0 6 25 * *",),
            ("0 7 25 * *", "previous"),
            "04-25T06:00",
            "03-25T07:00",
        ),
        "merged runs pair by their last day": (
            ("0 8 25,26 * *", "previous"),
            ("0 7 25,26 * *", "next"),
            "04-24T08:00",
            "04-27T07:00",
        ),
        "a run merged into Monday's is not awaited": (
            ("0 8 * * *",),
            ("0 7 * * *", "next"),
            "04-25T08:00",
            "04-24T07:00",
        ),
        "Monday's earlier child needs Friday's run": (
            ("0 6 * * *", "next"),
            ("0 7 * * *", "next"),
            "04-27T06:00",
            "04-24T07:00",
        ),
        "a skipped day leaves the previous run": (
            ("0 8 25 * *", "next"),
            ("0 7 25 * *", "skip"),
            "04-27T08:00",
            "03-25T07:00",
        ),
        "the next day's child waits for the postponed run": (
            ("0 8 26 * *",),
            ("0 7 25 * *", "next"),
            "04-26T08:00",
            "04-27T07:00",
        ),
        "a month without a postponement is not delayed": (
            ("0 8 26 * *",),
            ("0 7 25 * *", "next"),
            "03-26T08:00",
            "03-25T07:00",
        ),
        "a child that was due before the parent does not wait": (
            ("0 8 24 * *",),
            ("0 7 25 * *", "next"),
            "04-24T08:00",
            "03-25T07:00",
        ),
        "nor does one that runs again before the postponed run": (
            ("0 8 * * *",),
            ("0 7 25 * *", "next"),
            "04-25T08:00",
            "03-25T07:00",
        ),
        "a weekend that has merged into Monday holds up no weekly child": (
            ("0 8 * * 0",),
            ("0 7 * * *", "next"),
            "04-26T08:00",
            "04-24T07:00",
        ),
        "a frequent parent pairs by real time": (
            ("0 8 25 * *", "previous"),
            ("0 * * * *",),
            "04-24T08:00",
            "04-24T08:00",
        ),
    },
)
def test_a_child_pairs_with_the_run_that_was_nominally_due_before_it(child, parent, fire, period):
    assert paired_time(schedule(*child), schedule(*parent), at(fire)) == at(period)


FORTNIGHTLY = {"weeks": 2, "from": "2026-04-25"}


def test_a_day_that_repeat_leaves_out_is_no_nominal_day():
    alternate = schedule("0 7 * * *", "next", repeat={"days": 3, "from": "2026-04-25"})
    assert nominal_time(alternate, at("04-27T07:00")) == at("04-25T07:00")
    assert nominal_schedule(alternate).next_after(at("04-25T07:00")) == at("04-28T07:00")


@pytest.mark.parametrize(
    ("child", "parent", "pairs"),
    [
        (schedule("Sat 09:00\nSun 08:00"), schedule("0 7 * * 6,0", "next"), True),
        (schedule("0 8 * * 6", repeat=FORTNIGHTLY), schedule("0 7 * * 6", "next"), False),
        (schedule("0 8 * * *", "skip", business_day=1), schedule("0 7 * * *", "next"), False),
    ],
)
def test_nominal_days_are_compared_by_their_dates(child, parent, pairs):
    assert pairs_by_nominal_time(child, parent, at("04-25T00:00")) is pairs


def test_the_span_of_a_moved_period_has_the_childs_times_of_its_nominal_day():
    child, parent = schedule("0 6,8 25 * *"), schedule("0 7 25 * *", "next")
    ((start, end),) = list_spans(child, parent, [at("04-27T07:00")])
    assert list(child.between(start, end)) == [at("04-25T08:00"), at("05-25T06:00")]
