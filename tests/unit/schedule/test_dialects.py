"""Expressions of other schedulers, in our own syntax."""

import calendar
import itertools

import pytest

from tests.support.tables import table
from tocsin.domain.instant import parse_instant
from tocsin.domain.schedule import parse_schedule
from tocsin.domain.schedule.dialects import translate_dialects

NOW = parse_instant("2026-06-01T12:00:00Z")  # a Monday


def fires(schedule: object, count: int = 2) -> list[str]:
    """The next fires in Berlin, as local times."""
    assert isinstance(schedule, dict)
    parsed = parse_schedule(schedule | {"timezone": "Europe/Berlin"}, now=NOW)
    return [fire.local[:-6] for fire in parsed.preview_local(NOW, count)]


@table(
    ("expression", "dialect", "schedule", "next_fires"),
    {
        # From the manual of Quartz, with the dates that its comments promise.
        "zero seconds are dropped": (
            "0 0 12 * * ?",
            "Quartz or Spring",
            "0 12 * * *",
            ["2026-06-02T12:00", "2026-06-03T12:00"],
        ),
        "named weekdays are kept": (
            "0 15 10 ? * MON-FRI",
            "Quartz or Spring",
            "15 10 * * MON-FRI",
            ["2026-06-02T10:15"],
        ),
        "a star for minutes is kept": (
            "0 * 14 * * ?",
            "Quartz or Spring",
            "* 14 * * *",
            ["2026-06-01T14:01", "2026-06-01T14:02"],
        ),
        "a step from zero becomes a star": (
            "0 0/5 14,18 * * ?",
            "Quartz or Spring",
            "*/5 14,18 * * *",
            ["2026-06-01T14:05", "2026-06-01T14:10"],
        ),
        "lists and months are kept": (
            "0 10,44 14 ? 3 WED",
            "Quartz or Spring",
            "10,44 14 * 3 WED",
            ["2027-03-03T14:10", "2027-03-03T14:44"],
        ),
        "the month's last day is kept": (
            "0 15 10 L * ?",
            "Quartz or Spring",
            "15 10 L * *",
            ["2026-06-30T10:15"],
        ),
        "the month's last weekday is kept": (
            "0 15 10 LW * ?",
            "Quartz or Spring",
            "15 10 LW * *",
            ["2026-06-30T10:15"],
        ),
        "a step of days keeps its start": (
            "0 0 12 1/5 * ?",
            "Quartz or Spring",
            "0 12 1/5 * *",
            ["2026-06-06T12:00"],
        ),
        "steps of one become stars": (
            "0 0 0/1 1/1 * ? *",
            "Quartz",
            "0 * * * *",
            ["2026-06-01T15:00", "2026-06-01T16:00"],
        ),
        "a lone L is Saturday": (
            "0 0 9 ? * L",
            "Quartz",
            "0 9 * * SAT",
            ["2026-06-06T09:00", "2026-06-13T09:00"],
        ),
        "a range across midnight is split": (
            "0 0 22-2 * * ?",
            "Quartz or Spring",
            "0 22-23,0-2 * * *",
            ["2026-06-01T22:00"],
        ),
        "a range across New Year is split": (
            "0 0 9 ? NOV-FEB MON",
            "Quartz or Spring",
            "0 9 * NOV-12,1-FEB MON",
            ["2026-11-02T09:00"],
        ),
        "other seconds are kept": (
            "15/20 0 9 * * ?",
            "Quartz or Spring",
            "15/20 0 9 * * *",
            ["2026-06-02T09:00:15"],
        ),
        "Quartz counts weekdays from Sunday": (
            "0 0 9 ? * 2-6 *",
            "Quartz",
            "0 9 * * MON-FRI",
            ["2026-06-02T09:00"],
        ),
        "names mean the same in both dialects": (
            "0 0 9 * * MON-FRI *",
            "Quartz or Go's cronexpr",
            "0 9 * * MON-FRI",
            ["2026-06-02T09:00"],
        ),
        # From the manual of EventBridge.
        "the wrapper and the year are dropped": (
            "cron(15 12 * * ? *)",
            "AWS",
            "15 12 * * *",
            ["2026-06-02T12:15"],
        ),
        "AWS's named weekdays are kept": (
            "cron(0 18 ? * MON-FRI *)",
            "AWS",
            "0 18 * * MON-FRI",
            ["2026-06-01T18:00"],
        ),
        "a month's day is kept": ("cron(0 8 1 * ? *)", "AWS", "0 8 1 * *", ["2026-07-01T08:00"]),
        "AWS's step from zero becomes a star": (
            "cron(0/15 * * * ? *)",
            "AWS",
            "*/15 * * * *",
            ["2026-06-01T14:15"],
        ),
        "a month's first weekday gets its name": (
            "cron(0 9 ? * 2#1 *)",
            "AWS",
            "0 9 * * MON#1",
            ["2026-07-06T09:00"],
        ),
        "a month's last weekday gets its name": (
            "cron(0 9 ? * 6L *)",
            "AWS",
            "0 9 * * FRIL",
            ["2026-06-26T09:00"],
        ),
        "a range across the weekend is listed": (
            "cron(0 9 ? * 7-1 *)",
            "AWS",
            "0 9 * * SAT,SUN",
            ["2026-06-06T09:00", "2026-06-07T09:00"],
        ),
        "the question mark shows AWS without a wrapper": (
            "0 10 * * ? *",
            "AWS",
            "0 10 * * *",
            ["2026-06-02T10:00", "2026-06-03T10:00"],
        ),
        "AWS counts weekdays from Sunday": (
            "0 10 ? * 2-6 *",
            "AWS",
            "0 10 * * MON-FRI",
            ["2026-06-02T10:00"],
        ),
        "weekdays in the fifth field show AWS": (
            "0 10 * * MON-FRI *",
            "AWS",
            "0 10 * * MON-FRI",
            ["2026-06-02T10:00"],
        ),
        "a question mark means any day": (
            "* * ? * *",
            "Kubernetes or AWS",
            "* * * * *",
            ["2026-06-01T14:01"],
        ),
        "Dkron's macro is spelled out": ("@minutely", "Dkron", "* * * * *", ["2026-06-01T14:01"]),
        "a quarter begins every third month": (
            "@quarterly",
            "systemd",
            "0 0 1 */3 *",
            ["2026-07-01T00:00", "2026-10-01T00:00"],
        ),
    },
)
def test_an_exact_translation_fires_when_the_other_scheduler_does(
    expression: str, dialect: str, schedule: str, next_fires: list[str]
) -> None:
    (reading,) = translate_dialects(expression, timezone="Europe/Berlin")
    assert (reading.dialect, reading.schedule, reading.reason) == (
        dialect,
        {"cron": schedule},
        None,
    )
    found = fires(reading.schedule, len(next_fires))
    assert found == [at if at.count(":") == 2 else f"{at}:00" for at in next_fires]


@pytest.mark.parametrize(
    ("expression", "schedule", "next_fires"),
    [
        ("rate(5 minutes)", {"every": "5m"}, ["2026-06-01T14:05:00", "2026-06-01T14:10:00"]),
        ("rate(1 hour)", {"every": "1h"}, ["2026-06-01T15:00:00", "2026-06-01T16:00:00"]),
        ("Rate( 7 days )", {"every": "7d"}, ["2026-06-08T14:00:00", "2026-06-15T14:00:00"]),
        ("@every 1h30m", {"every": "1h30m"}, ["2026-06-01T15:30:00", "2026-06-01T17:00:00"]),
        (
            "at(2026-12-24T18:00:00)",
            {"at": "2026-12-24T18:00:00+01:00"},
            ["2026-12-24T18:00:00"],
        ),
        (
            "0 0 9 L 6 ? 2026-2027",
            {
                "cron": "0 9 L 6 *",
                "starts_at": "2026-01-01T00:00:00+01:00",
                "ends_at": "2027-12-31T23:59:59+01:00",
            },
            ["2026-06-30T09:00:00", "2027-06-30T09:00:00"],
        ),
    ],
)
def test_some_expressions_translate_to_other_schedule_kinds(
    expression: str, schedule: dict[str, str], next_fires: list[str]
) -> None:
    (reading,) = translate_dialects(expression, timezone="Europe/Berlin")
    assert (reading.schedule, reading.reason) == (schedule, None)
    assert fires(schedule, 3)[: len(next_fires)] == next_fires


@pytest.mark.parametrize(
    ("expression", "first", "second"),
    [
        (
            "0 0 9 ? * 2-6",
            ("Quartz", "0 9 * * MON-FRI", "2026-06-02T09:00:00"),
            ("Spring", "0 9 * * TUE-SAT", "2026-06-02T09:00:00"),
        ),
        (
            "0 15 10 ? * 6#3",
            ("Quartz", "15 10 * * FRI#3", "2026-06-19T10:15:00"),
            ("Spring", "15 10 * * SAT#3", "2026-06-20T10:15:00"),
        ),
        (
            "0 0 9 * * 1 *",
            ("Quartz", "0 9 * * SUN", "2026-06-07T09:00:00"),
            ("Go's cronexpr", "0 9 * * MON", "2026-06-08T09:00:00"),
        ),
        (
            "cron(0 9 * * 1)",
            ("AWS", "0 9 * * SUN", "2026-06-07T09:00:00"),
            ("crontab", "0 9 * * MON", "2026-06-08T09:00:00"),
        ),
    ],
)
def test_days_that_are_counted_in_two_ways_have_two_readings(
    expression: str, first: tuple[str, str, str], second: tuple[str, str, str]
) -> None:
    found = translate_dialects(expression, timezone="Europe/Berlin")
    assert [
        (reading.dialect, (reading.schedule or {})["cron"], fires(reading.schedule, 1)[0])
        for reading in found
    ] == [first, second]


@pytest.mark.parametrize(
    ("expression", "closest", "reason"),
    [
        ("0 15 10 30W * ?", "15 10 30 * *", "the weekday nearest to day 30"),
        ("0 15 10 L-29 * ?", "15 10 2 * *", "29 days before the last day of the month"),
        ("0 0 9 ? * MON 2027,2029", "0 9 * * MON", "range of years"),
    ],
)
def test_an_inexact_translation_gives_the_reason_and_the_closest_schedule(
    expression: str, closest: str, reason: str
) -> None:
    (reading,) = translate_dialects(expression, timezone="UTC")
    assert reading.schedule is not None
    assert reading.schedule["cron"] == closest
    assert reading.reason is not None
    assert reason in reading.reason


@pytest.mark.parametrize("days", ["1W", "2W", "15W", "28W", "L-1", "L-3", "L-27", "L-1W", "L-26W"])
def test_nearest_weekdays_and_days_before_the_last_become_calendar_events(days: str) -> None:
    (reading,) = translate_dialects(f"cron(30 9 {days} * ? *)", timezone="UTC")
    assert (reading.reason, reading.schedule is None) == (None, False)
    schedule, fire = parse_schedule(reading.schedule, now=0), 1_767_225_600_000
    for year, month in itertools.product(range(2026, 2054), range(1, 13)):
        length = calendar.monthrange(year, month)[1]
        number = int(days.strip("LW"))
        wanted = length + number if number < 0 else number
        allowed = [
            day
            for day in range(1, length + 1)
            if "W" not in days or calendar.weekday(year, month, day) < 5
        ]
        day = min(allowed, key=lambda day: abs(day - wanted))
        fire = schedule.next_after(fire)
        assert fire == calendar.timegm((year, month, day, 9, 30, 0)) * 1_000


@table(
    ("expression", "field", "low", "high", "count"),
    {
        "a hash is one minute of the hour": ("H * * * *", 0, 0, 59, 1),
        "a step keeps its frequency": ("H/15 * * * *", 0, 0, 59, 4),
        "a step stays within its range": ("H(0-29)/10 * * * *", 0, 0, 29, 3),
        "a range limits the hour": ("0 H(0-7) * * *", 1, 0, 7, 1),
        "the day exists in every month": ("0 0 H * *", 2, 1, 28, 1),
        "a hash is one day of the week": ("0 0 * * H", 4, 0, 6, 1),
    },
)
def test_the_hash_of_jenkins_becomes_numbers_within_its_range(
    expression: str, field: int, low: int, high: int, count: int
) -> None:
    (reading,) = translate_dialects(expression, timezone="UTC")
    assert reading.dialect == "Jenkins"
    assert reading.schedule is not None
    start, _, step = reading.schedule["cron"].split()[field].partition("/")
    first, _, last = start.partition("-")
    values = range(int(first), int(last or first) + 1, int(step or 1))
    assert len(values) == count
    assert low <= values[0] <= values[-1] <= high
    assert reading.reason == "H is a number that Jenkins derives from the name of the job"


def test_a_date_that_never_comes_has_no_translation() -> None:
    (reading,) = translate_dialects("0 0 9 30 2 ?", timezone="UTC")
    assert reading.schedule is None
    assert reading.reason is not None
    assert "never run" in reading.reason


@pytest.mark.parametrize(
    "expression",
    [
        "",
        "70 * * * *",
        "0 0 25 * * *",  # a mistake in our own order, not day 25 of AWS
        "0 0 9 13 * 6 *",
        "0 0 9 ? * 8",
        "0 0 9 ? ? ?",
        "cron()",
        "cron(0 9 * *)",
        "rate(0 minutes)",
        "rate(5 weeks)",
        "at(2026-13-01T00:00:00)",
        "H(7-3) * * * *",
        "H/0 * * * *",
        "@every soon",
        "@reboot",
        "0 0 9 ? * MON 1066",
        "0 0 9 ? * MON 2028-2027",
        "hello",
    ],
)
def test_an_unknown_dialect_has_no_translation(expression: str) -> None:
    assert translate_dialects(expression, timezone="UTC") == ()


@pytest.mark.parametrize(
    ("expression", "field", "value"),
    [
        ("30 0 9 L-2 * ?", "oncalendar", "*-*~3 09:00:30"),
        (
            "0 0 9 28W 3 ?",
            "oncalendar",
            "Mon..Fri *-03-28 09:00\nFri *-03-27 09:00\nMon *-03-29 09:00",
        ),
        ("0 0 9 * * ? 2028/2", "ends_at", "2028-12-31T23:59:59+00:00"),
        ("H(5-5) 9 * * *", "cron", "5 9 * * *"),
    ],
)
def test_a_translation_keeps_the_restrictions_of_each_field(expression, field, value):
    assert translate_dialects(expression, timezone="UTC")[0].schedule[field] == value


def test_weekday_zero_rules_out_quartz():
    (translation,) = translate_dialects("0 0 9 ? * 0", timezone="UTC")
    assert (translation.dialect, translation.schedule) == ("Spring", {"cron": "0 9 * * SUN"})
