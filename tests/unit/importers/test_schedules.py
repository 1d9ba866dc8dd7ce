"""Schedules of other schedulers fire here when they fired there."""

from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from tocsin.domain.schedule import parse_schedule
from tocsin.importers.errors import Untranslatable
from tocsin.importers.formats.groc import convert_groc_schedule
from tocsin.importers.formats.schedules import convert_aws_schedule, convert_go_cron

BEGIN = datetime(2026, 1, 1, tzinfo=UTC)  # a Thursday
NOW = int(BEGIN.timestamp() * 1_000)


def fires(*schedules: dict[str, str], count: int, zone: str = "UTC") -> list[str]:
    """The next fire times of all of them together, in local time."""
    found: list[int] = []
    for given in schedules:
        schedule, at = parse_schedule(given, now=NOW), NOW - 1
        for _ in range(count):
            after = schedule.next_after(at)
            if after is None:
                break
            found.append(at := after)
    times = (datetime.fromtimestamp(at / 1_000, ZoneInfo(zone)) for at in sorted(found)[:count])
    return [f"{time:%a %d %b %H:%M}" for time in times]


@pytest.mark.parametrize(
    ("expression", "times"),
    [
        # Sunday is 1, so that 2 is Monday.
        ("cron(0 8 ? * 2 *)", ["Mon 05 Jan 08:00", "Mon 12 Jan 08:00"]),
        ("cron(0 8 ? * 1 *)", ["Sun 04 Jan 08:00", "Sun 11 Jan 08:00"]),
        ("cron(0 18 ? * MON-FRI *)", ["Thu 01 Jan 18:00", "Fri 02 Jan 18:00", "Mon 05 Jan 18:00"]),
        ("cron(0 8 ? * 2#1 *)", ["Mon 05 Jan 08:00", "Mon 02 Feb 08:00"]),
        ("cron(0/20 9-10 ? * 7 *)", ["Sat 03 Jan 09:00", "Sat 03 Jan 09:20", "Sat 03 Jan 09:40"]),
        ("cron(15 10 L * ? *)", ["Sat 31 Jan 10:15", "Sat 28 Feb 10:15"]),
        ("cron(0 0 1 3 ? 2027-2028)", ["Mon 01 Mar 00:00", "Wed 01 Mar 00:00"]),
        ("cron(0 8 15W * ? *)", ["Thu 15 Jan 08:00", "Mon 16 Feb 08:00"]),
        ("rate(12 hours)", ["Thu 01 Jan 00:00", "Thu 01 Jan 12:00", "Fri 02 Jan 00:00"]),
        ("at(2026-03-01T09:30:00)", ["Sun 01 Mar 09:30"]),
    ],
)
def test_aws_expressions_keep_their_fire_times(expression: str, times: list[str]) -> None:
    assert fires(convert_aws_schedule(expression, "UTC"), count=len(times)) == times


@pytest.mark.parametrize(
    ("expression", "reason"),
    [
        ("cron(0 8 31W * ? *)", "is ambiguous in a shorter month"),
        ("cron(0 8 * *)", "must be cron"),
        ("every day", "must be cron"),
    ],
)
def test_an_expression_without_an_exact_equivalent_is_rejected(
    expression: str, reason: str
) -> None:
    with pytest.raises(Untranslatable, match=reason):
        convert_aws_schedule(expression, "UTC")


@pytest.mark.parametrize(
    ("expression", "times"),
    [
        ("0 9 * * *", ["Thu 01 Jan 09:00", "Fri 02 Jan 09:00"]),
        ("0 30 2 * * *", ["Thu 01 Jan 02:30", "Fri 02 Jan 02:30"]),
        ("CRON_TZ=Asia/Tokyo 0 9 * * *", ["Thu 01 Jan 00:00", "Fri 02 Jan 00:00"]),
        ("@every 90m", ["Thu 01 Jan 00:00", "Thu 01 Jan 01:30"]),
        ("@minutely", ["Thu 01 Jan 00:00", "Thu 01 Jan 00:01"]),
        ("@weekly", ["Sun 04 Jan 00:00", "Sun 11 Jan 00:00"]),
        ("0 0 ? * 1", ["Mon 05 Jan 00:00", "Mon 12 Jan 00:00"]),
        # Either day is enough, also beside a step.
        ("0 0 */10 * 1", ["Thu 01 Jan 00:00", "Mon 05 Jan 00:00", "Sun 11 Jan 00:00"]),
        # A step of 1 is a plain asterisk, and the week ends on Saturday.
        ("0 0 */1 * 1", ["Mon 05 Jan 00:00", "Mon 12 Jan 00:00"]),
        ("0 0 0 2 * */1", ["Fri 02 Jan 00:00", "Mon 02 Feb 00:00"]),
        ("0 0 * * 1/2", ["Fri 02 Jan 00:00", "Mon 05 Jan 00:00"]),
        ("0 0 * * MON/3", ["Thu 01 Jan 00:00", "Mon 05 Jan 00:00"]),
        ("0 0 * * 6/2", ["Sat 03 Jan 00:00", "Sat 10 Jan 00:00"]),
    ],
)
def test_kubernetes_and_dkron_expressions_keep_their_fire_times(
    expression: str, times: list[str]
) -> None:
    assert fires(convert_go_cron(expression, "UTC"), count=len(times)) == times


@pytest.mark.parametrize(
    ("text", "times"),
    [
        ("every 12 hours", ["Thu 01 Jan 00:00", "Thu 01 Jan 12:00"]),
        ("every 2 hours synchronized", ["Thu 01 Jan 00:00", "Thu 01 Jan 02:00"]),
        (
            "every 90 mins synchronized",
            ["Thu 01 Jan 00:00", "Thu 01 Jan 01:30", "Thu 01 Jan 03:00"],
        ),
        (
            "every 90 minutes from 10:15 to 14:00",
            ["Thu 01 Jan 10:15", "Thu 01 Jan 11:45", "Thu 01 Jan 13:15", "Fri 02 Jan 10:15"],
        ),
        (
            "every 1 hours from 22:30 to 00:30",
            ["Thu 01 Jan 00:30", "Thu 01 Jan 22:30", "Thu 01 Jan 23:30", "Fri 02 Jan 00:30"],
        ),
        ("every day 00:00", ["Thu 01 Jan 00:00", "Fri 02 Jan 00:00"]),
        ("every monday 09:00", ["Mon 05 Jan 09:00", "Mon 12 Jan 09:00"]),
        ("every mon, wed of february 9:05", ["Mon 02 Feb 09:05", "Wed 04 Feb 09:05"]),
        ("2nd,third mon,wed,thu of march 17:00", ["Mon 09 Mar 17:00", "Wed 11 Mar 17:00"]),
        ("1st monday of sep,oct,nov 17:00", ["Mon 07 Sep 17:00", "Mon 05 Oct 17:00"]),
        ("1 of month 04:30", ["Thu 01 Jan 04:30", "Sun 01 Feb 04:30"]),
        ("1,15 of jan,july 7:00", ["Thu 01 Jan 07:00", "Thu 15 Jan 07:00", "Wed 01 Jul 07:00"]),
        ("2nd day of month 01:00", ["Fri 02 Jan 01:00", "Mon 02 Feb 01:00"]),
        ("first sunday of quarter 00:00", ["Sun 04 Jan 00:00", "Sun 05 Apr 00:00"]),
        ("1 of third month of quarter 00:00", ["Sun 01 Mar 00:00", "Mon 01 Jun 00:00"]),
        ("1st wed 12:00", ["Wed 07 Jan 12:00", "Wed 04 Feb 12:00"]),
    ],
)
def test_app_engine_schedules_keep_their_fire_times(text: str, times: list[str]) -> None:
    schedules, _ = convert_groc_schedule(text)
    assert fires(*schedules, count=len(times)) == times


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("every 7 hours synchronized", "periods that divide 24 hours"),
        ("every funday 09:00", "'funday' is not a day of the week"),
        ("every monday of smarch 09:00", "'smarch' is not a month"),
        ("*/5 * * * *", "neither 'every N hours"),
        ("every monday", "neither 'every N hours"),
        ("1 09:00", "has no recognized days"),
        ("every 0 mins", "an interval of 0"),
        ("", "neither 'every N hours"),
    ],
)
def test_an_invalid_app_engine_schedule_is_rejected(text: str, reason: str) -> None:
    with pytest.raises(Untranslatable, match=reason):
        convert_groc_schedule(text)
