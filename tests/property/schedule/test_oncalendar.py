"""OnCalendar schedules fire when `systemd-analyze calendar` says that a timer elapses."""

import os
import random
import re
import subprocess
from itertools import pairwise

import pytest

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import DAY, HOUR, MINUTE, SECOND, parse_instant
from tocsin.domain.schedule import parse_schedule, schedule_from_json

NOW = parse_instant("2026-03-01T00:00:00Z")
WEEKDAYS = ["", "", "", "Mon..Fri", "Sat,Sun", "sunday", "Tue,Thu..Sun"]
# No `~` date meets a repeated hour: there systemd takes the second occurrence, elsewhere the first.
DATES = [
    *[
        "",
        "",
        "",
        "*-*-*",
        "*-*-1/3",
        "*-*~1",
        "*-01..09~07/1",
        "*-03,10-25..31",
        "2027..2040-*-08",
    ],
    *["*-1/2-01..07", "02-29", "2090-*-*"],
]
TIMES = ["02:30", "*:0/20", "1..3:00,45", "0/6:15:10,50", "03:00", "01:59:59", "00:00", "*:*:0/20"]
NAMES = ["hourly", "daily", "weekly", "monthly", "quarterly", "semiannually", "yearly"]


def schedule(expression, zone="UTC"):
    return parse_schedule({"oncalendar": expression, "timezone": zone}, now=NOW)


def expressions(seed, count):
    pick = random.Random(seed).choice
    return [f"{pick(WEEKDAYS)} {pick(DATES)} {pick(TIMES)}".strip() for _ in range(count)]


def systemd(expression, zone, start, count):
    options = [f"--iterations={count}", f"--base-time=@{start // SECOND}"]
    output = subprocess.check_output(
        ["systemd-analyze", "calendar", *options, expression],
        env=os.environ | {"TZ": zone, "LC_ALL": "C"},
        text=True,
    )
    times = re.findall(r"(\d{4}-\d\d-\d\d) ([\d:]{8}) UTC", output)
    return [parse_instant(f"{day}T{time}Z") for day, time in times]


@pytest.mark.needs("linux", "systemd-analyze")
@pytest.mark.parametrize(
    ("zone", "start"),
    [
        ("UTC", "2026-12-30T12:00:00Z"),
        ("Europe/Berlin", "2026-03-28T23:10:00Z"),
        ("Europe/Berlin", "2026-10-24T22:50:00Z"),
        ("America/New_York", "2026-11-01T03:50:00Z"),
        ("Asia/Kolkata", "2028-02-27T00:00:00Z"),
    ],
)
def test_fire_times_agree_with_systemd(zone, start):
    since = parse_instant(start)
    for expression in [*NAMES, *TIMES, *expressions(start, 40)]:
        expected = systemd(expression, zone, since, 12)
        assert expected
        assert schedule(expression, zone).preview(since, 12) == expected, expression


@pytest.mark.needs("linux", "systemd-analyze")
@pytest.mark.parametrize(
    "expression",
    [
        *["5..5/2:00", "*:10..10/5", "*-1..1/3-1", "2027..2027/2-1-1", "27..2040/3-1-1"],
        *["*-*~1..6/2,9", "*-*~2..10/3", "*-*~3..3/2", "*-1/5~3/2 1/22:0/59", "8..18/3:00"],
        *["daily utc", "12:00 Utc", "semi-annually", "Biannually", "bi-annually", "anually"],
    ],
)
def test_unusual_syntax_agrees_with_systemd(expression):
    expected = systemd(expression, "UTC", NOW, 12)
    assert schedule(expression).preview(NOW, 12) == expected


@pytest.mark.slow(except_for=["0-2026-03-27T11:11:11.5Z", "2-2026-10-23T00:30:00Z"])
@pytest.mark.parametrize("start", ["2026-03-27T11:11:11.5Z", "2026-10-23T00:30:00Z"])
@pytest.mark.parametrize("seed", range(10))
def test_several_lines_fire_once_for_each_time_that_any_matches(seed, start):
    lines, since = expressions(seed, 3), parse_instant(start)
    until = since + 3 * DAY
    expected = set()
    for line in lines:
        alone, at = schedule(line, "Europe/Berlin"), since - 1
        while (at := alone.next_after(at)) < until:
            expected.add(at)
    combined = schedule("\r\n".join(lines), "Europe/Berlin")
    assert combined.between(since, until) == sorted(expected)
    assert combined.preview(since - 1, len(expected)) == sorted(expected)
    assert combined.count(since, until) == len(expected)
    assert schedule_from_json(combined.to_json()) == combined
    in_utc = schedule("\n".join(lines))
    assert all(in_utc.shortest_gap() <= b - a for a, b in pairwise(in_utc.preview(since, 50)))


@pytest.mark.parametrize(
    ("expression", "gap", "description"),
    [
        ("*:0/15", 15 * MINUTE, "Every 15 minutes"),
        ("Mon..Fri 09:00", DAY, "At 09:00 on Monday through Friday"),
        ("Mon 23:00\nTue 01:00", 2 * HOUR, "At 23:00 on Monday; at 01:00 on Tuesday"),
        ("Fri *-*-13", 28 * DAY, "At 00:00 on the 13th of the month when that is Friday"),
        ("2030-01-01", None, "On 2030-01-01"),
    ],
)
def test_shortest_gap_and_description(expression, gap, description):
    assert schedule(expression).shortest_gap() == gap
    assert schedule(expression).describe() == f"{description}, UTC"


def test_zone_in_the_expression_becomes_the_timezone():
    assert schedule(" 02:30  Europe/Berlin\n") == schedule("02:30", "Europe/Berlin")


@pytest.mark.parametrize(
    ("expression", "message"),
    [
        ("25:00", "bad hour"),
        *[(one, "too large") for one in ("*:0/90", "*:50/10", "0/24:00", "*-*~2/2")],
        ("0 2 * * *", "such as 'Mon..Fri"),
        ("", "1 to 50"),
        ("daily\n" * 51, "1 to 50"),
        ("daily UTC\ndaily Asia/Tokyo", "mixes time zones"),
        ("02-30", "never run"),
        ("2020-01-01", "never run"),
        (5, "must be a string"),
    ],
)
def test_invalid_expression_is_rejected_with_the_reason(expression, message):
    with pytest.raises(InvalidInput, match=message) as error:
        schedule(expression)
    assert [problem.field for problem in error.value.problems] == ["oncalendar"]
