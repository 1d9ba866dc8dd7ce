"""The times that runs were moved from, and the periods that they pair with."""

from dataclasses import replace

import pytest

from tocsin.domain.calendars.edits import edit_schedule
from tocsin.domain.instant import format_instant, parse_instant
from tocsin.domain.schedule import parse_schedule
from tocsin.domain.schedule.nominal_times import moved_time, nominal_time, paired_time
from tocsin.domain.schedule.open_days import ALWAYS_OPEN, OpenDays


def at(text):
    return parse_instant(f"2026-{text}:00Z")


def schedule(expression, when_closed=None, weekend=(5, 6), **fields):
    fields["oncalendar" if ":" in expression else "cron"] = expression
    if when_closed is None:
        return parse_schedule(fields, now=at("01-01T00:00"))
    fields |= {"calendar": "office", "when_closed": when_closed}
    parsed = parse_schedule(fields, now=at("01-01T00:00"))
    return replace(
        parsed, days=replace(parsed.days, open_days=OpenDays(weekend=frozenset(weekend)))
    )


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


@pytest.mark.parametrize(
    ("child", "parent", "fire", "period"),
    [
        (("0 8 25 * *",), ("0 7 25 * *", "next"), "04-25T08:00", "04-27T07:00"),
        (("*-*-25 08:00", "previous"), ("0 7 25 * *",), "04-24T08:00", "04-25T07:00"),
        (("0 8 25 * *", "next"), ("0 7 25 * *", "previous"), "04-27T08:00", "04-24T07:00"),
        (("0 6 25 * *",), ("0 7 25 * *", "previous"), "04-25T06:00", "03-25T07:00"),
        (("0 8 25,26 * *", "previous"), ("0 7 25,26 * *", "next"), "04-24T08:00", "04-27T07:00"),
        # A weekend's runs merge into Monday's own.
        (("0 8 * * *",), ("0 7 * * *", "next"), "04-25T08:00", "04-24T07:00"),
        (("0 6 * * *", "next"), ("0 7 * * *", "next"), "04-27T06:00", "04-24T07:00"),
        # The parent has no run for that day, or has other days.
        (("0 8 25 * *", "next"), ("0 7 25 * *", "skip"), "04-27T08:00", "03-25T07:00"),
        (("0 8 26 * *",), ("0 7 25 * *", "next"), "04-26T08:00", "03-25T07:00"),
        (("0 8 25 * *", "previous"), ("0 * * * *",), "04-24T08:00", "04-24T08:00"),
    ],
)
def test_schedules_with_the_same_nominal_days_pair_by_nominal_time(child, parent, fire, period):
    assert paired_time(schedule(*child), schedule(*parent), at(fire)) == at(period)
