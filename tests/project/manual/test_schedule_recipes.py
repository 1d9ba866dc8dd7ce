"""The recipes of docs/guides/schedule-recipes.md, against their headings in calendar arithmetic."""

import calendar
import json
import re
from datetime import date, datetime, time, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from tocsin.domain.errors import InvalidInput
from tocsin.domain.schedule import parse_schedule
from tocsin.domain.schedule.cron_field import SEE_RECIPES

ROOT = Path(__file__).parents[3]
PAGE = "docs/guides/schedule-recipes.md"
RECIPES = dict(re.findall(r"## (.*)\n[^#]*?```json\n(.*)", (ROOT / PAGE).read_text()))
ZONE = "Europe/Berlin"


def days_of(year, month, weekdays=range(7)):
    days = (date(year, month, day + 1) for day in range(calendar.monthrange(year, month)[1]))
    return [day for day in days if day.weekday() in weekdays]


def workdays(year, month):
    return days_of(year, month, range(5))


def monthly(hour, choose):
    """Twelve years have each month begin on each day of the week, and three leap days."""
    return [
        datetime.combine(choose(year, month), time(hour))
        for year in range(2027, 2039)
        for month in range(1, 13)
    ]


def daily(days, first, last, step):
    minutes = range(int(first * 60), int(last * 60) + 1, step)
    return [datetime.combine(day, time(*divmod(one, 60))) for day in days for one in minutes]


EXPECTED = {
    "The first weekday of the month": monthly(8, lambda *month: workdays(*month)[0]),
    "The weekday nearest the 15th": monthly(
        9, lambda *month: min(workdays(*month), key=lambda day: abs(day.day - 15))
    ),
    "The 25th, or the Friday before it if it is on a weekend": monthly(
        7, lambda *month: max(day for day in workdays(*month) if day.day <= 25)
    ),
    "The 30th, or the last day of February": monthly(3, lambda *month: days_of(*month)[:30][-1]),
    "The Friday after the second Tuesday": monthly(
        22, lambda *month: days_of(*month, [calendar.TUESDAY])[1] + timedelta(days=3)
    ),
    "Every other Friday": [
        datetime.combine(date(2027, 1, 1) + timedelta(weeks=2 * number), time(9))
        for number in range(60)
    ],
    # The clocks change in March.
    "Every 90 minutes from 08:00 to 18:00": daily(days_of(2027, 3), 8, 18, 90),
    "Every 2 minutes from 07:30 to 17:30 on weekdays": daily(workdays(2027, 3), 7.5, 17.5, 2),
}


@pytest.mark.parametrize("heading", sorted(RECIPES.keys() | EXPECTED.keys()))
def test_a_recipe_runs_when_its_heading_says(heading):
    schedule = parse_schedule(json.loads(RECIPES[heading]) | {"timezone": ZONE}, now=0)
    times = [one.replace(tzinfo=ZoneInfo(ZONE)) for one in EXPECTED[heading]]
    instant = int(times[0].replace(day=1, hour=0).timestamp()) * 1_000
    for expected in times:
        instant = schedule.next_after(instant)
        assert instant == expected.timestamp() * 1_000, expected


@pytest.mark.parametrize("day", [29, 31])
def test_a_renewal_late_in_the_month_runs_once_in_every_month(day):
    recipe = json.loads(RECIPES["The 30th, or the last day of February"])["oncalendar"]
    (last,) = re.findall(r"For the 31st, use only `(.*?)`", (ROOT / PAGE).read_text())
    text = last if day == 31 else recipe.replace("30", "29")
    schedule = parse_schedule({"oncalendar": text, "timezone": ZONE}, now=0)
    instant = int(datetime(2027, 1, 1, tzinfo=ZoneInfo(ZONE)).timestamp()) * 1_000
    for expected in monthly(3, lambda *month: days_of(*month)[:day][-1]):
        instant = schedule.next_after(instant)
        assert instant == expected.replace(tzinfo=ZoneInfo(ZONE)).timestamp() * 1_000, expected


@pytest.mark.parametrize(
    "schedule",
    [
        {"cron": "*/90 8-18 * * *"},
        {"cron": "0 9 15W * *"},
        {"cron": "0 0 9 1W * ?"},
        {"oncalendar": "*:0/90"},
        {"oncalendar": "first weekday 08:00"},
    ],
)
def test_an_error_about_such_a_schedule_points_to_the_recipes(schedule):
    with pytest.raises(InvalidInput) as raised:
        parse_schedule(schedule, now=0)
    assert SEE_RECIPES in str(raised.value)
    assert PAGE in SEE_RECIPES
