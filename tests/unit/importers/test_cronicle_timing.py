"""A converted Cronicle timing fires at the minutes at which Cronicle would start the event."""

from datetime import UTC, datetime
from functools import cache
from random import Random
from zoneinfo import ZoneInfo

import pytest

from tocsin.domain.schedule import parse_schedule
from tocsin.importers.errors import Untranslatable
from tocsin.importers.formats.cronicle.timing import convert_timing

BEGIN, END = (int(datetime(year, 7, 1, tzinfo=UTC).timestamp()) for year in (2027, 2028))
"""A year with a change of the year and a 29 February."""

VALUES = {
    "years": range(2027, 2030),
    "months": range(1, 13),
    "days": range(1, 32),
    "weekdays": range(7),
    "hours": range(24),
    "minutes": range(60),
}
ZONES = ("Europe/Berlin", "America/New_York", "Asia/Kolkata")


@cache
def local_hours(zone):
    """Return the start and the local fields of each hour, except around a change of the clocks."""
    rules = ZoneInfo(zone)
    first = BEGIN + -datetime.fromtimestamp(BEGIN, rules).minute % 60 * 60
    times = {start: datetime.fromtimestamp(start, rules) for start in range(first, END, 3_600)}
    return {
        start: (time.year, time.month, time.day, time.isoweekday() % 7, time.hour)
        for start, time in times.items()
        if times.get(start - 3_600, time).utcoffset() == times.get(start + 3_600, time).utcoffset()
    }


def cronicle_minutes(timing, zone):
    """Apply Cronicle's rule: a minute matches if each list is empty or has its value."""
    *lists, minutes = (timing.get(name) for name in VALUES)
    return [
        start + minute * 60
        for start, fields in local_hours(zone).items()
        if all(not listed or value in listed for listed, value in zip(lists, fields, strict=True))
        for minute in range(60)
        if not minutes or minute in minutes
    ]


def tocsin_minutes(timing, zone):
    schedule = parse_schedule(convert_timing(timing, zone)[0], now=BEGIN * 1_000)
    hours = local_hours(zone)
    first, found, at = min(hours), [], BEGIN * 1_000 - 1
    while (at := schedule.next_after(at)) is not None and at < (END + 3_600) * 1_000:
        if at // 1_000 - (at // 1_000 - first) % 3_600 in hours:
            found.append(at / 1_000)
    return found


@pytest.mark.parametrize(
    "timing",
    [
        pytest.param({}, marks=pytest.mark.slow),
        {"hours": [3], "minutes": []},
        {"hours": [2], "minutes": [30]},
        {"minutes": [45, 0, 30, 15, 15], "weekdays": [0]},
        {"minutes": [0, 25, 50], "hours": [0, 7, 14, 21]},
        {"minutes": [0], "hours": [6], "days": [1, 2, 3, 4, 5, 6, 7], "weekdays": [1]},
        {"minutes": [0], "days": [13], "weekdays": [5, 6, 0]},
        {"minutes": [0], "days": list(range(1, 32)), "weekdays": [2]},
        {"minutes": [0], "days": list(range(1, 32, 2)), "weekdays": list(range(7))},
        {"minutes": [0], "hours": [0], "days": [29], "months": [2]},
        {"minutes": [0], "hours": [0], "days": [20], "months": [3], "years": [2028]},
        {"minutes": [0, 60, "5"], "hours": [9], "weekdays": [7, 1]},
    ],
    ids=str,
)
def test_a_timing_fires_as_in_cronicle_for_a_year(timing):
    expected = cronicle_minutes(timing, ZONES[0])
    assert expected
    assert tocsin_minutes(timing, ZONES[0]) == expected


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(40))
def test_a_random_timing_fires_as_in_cronicle_for_a_year(seed):
    random = Random(seed)
    timing = {
        name: random.sample(values, random.randint(2, min(len(values), 12)))
        for name, values in VALUES.items()
        if name == "minutes" or random.random() < 0.6
    }
    zone = random.choice(ZONES)
    assert tocsin_minutes(timing, zone) == cronicle_minutes(timing, zone), timing


@pytest.mark.parametrize(
    ("timing", "expected"),
    [
        ({"minutes": [0, 15, 30, 45]}, {"cron": "*/15 * * * *"}),
        ({"minutes": [0], "hours": [7], "weekdays": [1, 2, 3, 4, 5]}, {"cron": "0 7 * * 1-5"}),
        # With a step, these hours would not be caught up when the clocks skip one of them.
        ({"minutes": [30], "hours": list(range(0, 24, 2))}, {"cron": "30 0-22/2 * * *"}),
        (
            {"minutes": [0], "hours": [6], "days": [1, 2, 3], "weekdays": [1]},
            {"oncalendar": "Mon *-*-01..03 06:00"},
        ),
    ],
)
def test_a_schedule_is_written_as_a_person_would(timing, expected):
    assert convert_timing(timing, "UTC") == (expected | {"timezone": "UTC"}, [])


def test_values_that_never_match_are_named():
    assert "7" in convert_timing({"weekdays": [7, 1]}, "UTC")[1][0]
    with pytest.raises(Untranslatable, match=r"timing\.hours .* never"):
        convert_timing({"hours": ["3"]}, "UTC")
