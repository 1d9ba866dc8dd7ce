"""A schedule's ``calendar``, ``business_day`` and ``repeat``."""

import pytest

from tests.support.build import NOW
from tests.unit.schedule.office import at, schedule
from tocsin.domain.errors import InvalidInput
from tocsin.domain.schedule import parse_schedule

FROM = {"from": "2026-04-25"}


@pytest.mark.parametrize(
    ("fields", "error"),
    [
        ({"calendar": "Head Office"}, "name of a calendar"),
        ({"calendar": 1}, "name of a calendar"),
        ({"calendar": "office", "business_day": True}, "whole number"),
        ({"calendar": "office", "business_day": 1, "repeat": {"days": 2, **FROM}}, "excludes"),
        ({"when_closed": "next", "repeat": {"days": 2, **FROM}}, "when_closed.*needs a calendar"),
        ({"repeat": "2w"}, "one of `days` and `weeks`"),
        ({"repeat": {"days": 2, "weeks": 2, **FROM}}, "one of `days` and `weeks`"),
        ({"repeat": {"weeks": 0, **FROM}}, "from 1 to 52"),
        ({"repeat": {"weeks": 53, **FROM}}, "from 1 to 52"),
        ({"repeat": {"days": 1.5, **FROM}}, "from 1 to 366"),
        ({"repeat": {"days": 2, "from": "2200-01-01"}}, "not a date"),
        ({"repeat": {"days": 2, "from": 20260425}}, "not a date"),
    ],
)
def test_an_invalid_choice_of_days_is_explained(fields, error):
    with pytest.raises(InvalidInput, match=error):
        parse_schedule({"cron": "0 7 * * *", **fields}, now=NOW)


@pytest.mark.parametrize("weeks", [1, 52])
def test_a_null_unit_of_repeat_is_ignored(weeks):
    assert (
        schedule("0 7 * * *", repeat={"days": None, "weeks": weeks, **FROM}).days.repeat.count
        == weeks
    )


def test_no_expression_may_choose_days_besides_business_day():
    with pytest.raises(InvalidInput, match="chooses the day"):
        schedule("07:00\nMon 09:00", "skip", business_day=1)


@pytest.mark.parametrize(("number", "day"), [(22, "04-30"), (-22, "04-01"), (23, "07-31")])
def test_a_month_runs_if_it_has_just_enough_business_days(number, day):
    assert schedule("0 7 * * *", "skip", business_day=number).next_after(at("04-01T00:00")) == at(
        f"{day}T07:00"
    )
