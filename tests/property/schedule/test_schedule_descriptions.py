"""What a description says in plain English is what happens, also when the clocks change.

The sentence is read here, by a reader of its own, into the times of the day that it names, and
these are held against the fires of the days around a change.
"""

import re
from calendar import day_name, month_name, monthrange
from datetime import UTC, date, datetime, timedelta
from functools import cache
from itertools import pairwise
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.property.schedule.cron_strategies import (
    ODD_ZONES,
    days,
    hours,
    minutes,
    months,
    readable,
    weekdays,
)
from tests.support.scale import examples
from tocsin.domain.schedule import Cron, Schedule
from tocsin.domain.schedule.zones import zone_offsets

MINUTE, DAY = 60, 86_400
AROUND = 14 * 3_600
SIZES = {"minute": 60, "hour": 24}


def describe(expression: str, zone: str) -> str:
    return Schedule(kind=Cron(expression=expression), timezone=zone).describe()


# --- the reader


def clock(text: str) -> int:
    """The minute of the day."""
    hour, minute = text.split(":")
    return 60 * int(hour) + int(minute)


def numbers(text: str, unit: str) -> set[int]:
    """The values of ``every 7th minute from 0 to 56``, ``minutes 1 to 5, 10 and 12``."""
    found: set[int] = set()
    for item in re.split(r", | and ", text.removeprefix(f"{unit}s ").removeprefix(f"{unit} ")):
        pattern = rf"(?:(every)(?: (\d+)\w\w)?(?: {unit})?)?(?: ?(?:from )?(\d+)(?: to (\d+))?)?"
        match = re.fullmatch(pattern, item)
        assert match, item
        every, step, low, high = match.groups()
        start = int(low or 0)
        stop = int(high) if high else SIZES[unit] - 1 if every else start
        found.update(range(start, stop + 1, int(step or 1)))
    return found


def steady_step(text: str) -> int:
    """The minutes of ``Every 15 minutes``, ``Every hour``; 0 where it is not of that form."""
    match = re.match(r"Every (?:(\d+) )?(minute|hour)s?(?= from \d\d:| of |$)", text)
    return int(match[1] or 1) * (60 if match[2] == "hour" else 1) if match else 0


def named_times(text: str) -> set[int]:
    """The minutes of the day that a sentence names."""
    if re.match(r"(At|Whenever the clock shows) \d\d:", text):
        return {clock(at) for at in re.findall(r"\d\d:\d\d", text)}
    plain = re.sub(r"^(Once a day at|At) ", "", text).replace("each", "every")
    step = steady_step(text) or 1
    if window := re.search(r" from (\d\d:\d\d) to (\d\d:\d\d)$", text):
        return set(range(clock(window[1]), clock(window[2]) + 1, step))
    if steady_step(text) and " of " not in text:
        return set(range(0, 1_440, step))
    of_minute, _, of_hour = plain.partition(" of ")
    chosen = set(range(0, 60, step)) if steady_step(text) else numbers(of_minute.lower(), "minute")
    return {60 * hour + minute for hour in numbers(of_hour, "hour") for minute in chosen}


# --- what it claims


@cache
def changes(zone: str) -> list[int]:
    """The changes of the next years, in seconds since the epoch, to the minute."""
    info = zone_offsets(zone).zone
    found = []
    start = int(datetime(2026, 1, 1, tzinfo=info).timestamp())
    for day in range(start, start + 3 * 366 * DAY, DAY):
        if offset(info, day) != offset(info, day + DAY):
            found.append(
                next(
                    at
                    for at in range(day, day + DAY + 1, MINUTE)
                    if offset(info, at) != offset(info, day)
                )
            )
    return found


def offset(info: ZoneInfo, second: int) -> timedelta | None:
    return datetime.fromtimestamp(second, info).utcoffset()


def claimed(text: str, zone: str, start: int, end: int) -> list[int]:
    """The fires that a reader of the sentence expects, the rule for skipped times included."""
    info, times = zone_offsets(zone).zone, named_times(text)
    once = re.match(r"Once a day|At \d\d:", text) is not None
    found = []
    before = datetime.fromtimestamp(start - MINUTE, info).replace(tzinfo=None)
    for second in range(start, end, MINUTE):
        local = datetime.fromtimestamp(second, info)
        wall = local.replace(tzinfo=None, fold=0)
        skipped = range(1, int((wall - before) / timedelta(minutes=1)))
        missed = any(
            60 * at.hour + at.minute in times
            for at in (before + timedelta(minutes=ahead) for ahead in skipped)
        )
        is_named = 60 * wall.hour + wall.minute in times
        if (once and missed) or (is_named and not (once and local.fold)):
            found.append(second)
        before = wall
    return found


def check(expression: str, zone: str, change: int) -> None:
    text = describe(expression, zone).removesuffix(f", {zone}").removesuffix(" every day")
    start, end = change - AROUND, change + AROUND
    schedule = Schedule(kind=Cron(expression=expression), timezone=zone)
    fires, instant = [], schedule.next_after(start * 1_000 - 1)
    while instant is not None and instant < end * 1_000:
        fires.append(instant // 1_000)
        instant = schedule.next_after(instant)
    assert fires == claimed(text, zone, start, end), text
    if (step := steady_step(text)) and not re.search(" from | of ", text):
        assert {later - earlier for earlier, later in pairwise(fires)} == {step * MINUTE}, text


@pytest.mark.slow
@given(minutes, hours, st.booleans(), st.sampled_from(ODD_ZONES), st.data())
@examples(200)
def test_the_words_name_the_fires_around_a_change_of_the_clocks(
    minute: str, hour: str, with_seconds: bool, zone: str, data: st.DataObject
) -> None:
    middle = int(datetime(2026, 6, 1, tzinfo=zone_offsets(zone).zone).timestamp())
    change = data.draw(st.sampled_from(changes(zone) or [middle]))
    check(f"{'0 ' if with_seconds else ''}{minute} {hour} * * *", zone, change)


@pytest.mark.slow(except_for=["30 2 * * *-Europe/Berlin", "*/45 * * * *-UTC"])
@pytest.mark.parametrize("zone", ["UTC", "Europe/Berlin", "Australia/Lord_Howe", "Africa/Cairo"])
@pytest.mark.parametrize(
    "expression",
    [
        "* * * * *",
        "0-59 0-23 * * *",
        "*/45 * * * *",
        "*/7 * * * *",
        "*/20 * * * *",
        "1-59/2 * * * *",
        "0 */2 * * *",
        "0 0-23 * * *",
        "0 0-6 * * *",
        "0 0 0-6 * * *",
        "30 2 * * *",
        "0 30 2 * * *",
        "*/15 2 * * *",
        "10-20 2 * * *",
        "0 0 * * *",
    ],
)
def test_the_words_of_common_expressions(expression: str, zone: str) -> None:
    for change in changes(zone)[:2] or [1_780_000_020]:
        check(expression, zone, change)


# --- dates

MONTHS = list(month_name)[1:]
DAYS = list(day_name)
NTH = {"first": 1, "second": 2, "third": 3, "fourth": 4, "fifth": 5, "last": -1}


def items(text: str) -> list[str]:
    return re.split(r", | and | or ", text)


def span(text: str, names: list[str]) -> range:
    """``March``, ``Monday through Friday`` as indexes."""
    first, _, last = text.partition(" through ")
    return range(names.index(first), names.index(last or first) + 1)


def is_month(text: str, day: date) -> bool:
    return text == "the month" or any(day.month - 1 in span(item, MONTHS) for item in items(text))


def is_day(text: str, day: date) -> bool:
    """``the 1st``, ``the last weekday``, ``every 2nd day from the 1st to the 31st``."""
    last = monthrange(day.year, day.month)[1]
    for item in items(text):
        known = [int(number) for number in re.findall(r"\d+", item)]
        if item == "the last day":
            found = day.day == last
        elif item == "the last weekday":
            rest = range(day.day + 1, last + 1)
            found = day.weekday() < 5 and all(day.replace(day=d).weekday() > 4 for d in rest)
        elif item.startswith("every "):
            found = day.day in range(known[1], known[2] + 1, known[0])
        else:
            found = day.day in range(known[0], known[-1] + 1)
        if found:
            return True
    return False


def is_weekday(text: str, day: date) -> bool:
    """``Monday through Friday``, ``the first Monday of the month``."""
    last = monthrange(day.year, day.month)[1]
    for item in items(text):
        if nth := re.fullmatch(r"the (\w+) (\w+) of the month", item):
            number = NTH[nth[1]]
            week = (day.day - 1) // 7 + 1
            if day.weekday() == DAYS.index(nth[2]) and (
                day.day > last - 7 if number < 0 else week == number
            ):
                return True
        elif day.weekday() in span(item, DAYS):
            return True
    return False


def is_named(text: str, day: date) -> bool:
    """Whether a date is among those of ``every day in May``, ``on the 1st of the month``."""
    text = text.replace(" (if any)", "")
    if text.startswith("every day"):
        return text == "every day" or is_month(text.removeprefix("every day in "), day)
    text = text.removeprefix("on ")
    if both := re.fullmatch(r"(.+) of ([\w ,]+) when that is (.+)", text):
        return is_day(both[1], day) and is_month(both[2], day) and is_weekday(both[3], day)
    if either := re.fullmatch(r"(.+) of the month or on (.+?)(?:, in (.+))?", text):
        is_either = is_day(either[1], day) or is_weekday(either[2], day)
        return is_either and is_month(either[3] or "the month", day)
    if re.search("|".join(DAYS), text):
        weekdays, _, months = text.partition(" in ")
        return is_weekday(weekdays, day) and is_month(months or "the month", day)
    days, _, months = text.partition(" of ")
    return is_day(days, day) and is_month(months, day)


special_days = st.sampled_from(["LW", "L,15", "LW,1-3", "*/31", "13", "31", "29,30", "1-31", "*/2"])
special_weekdays = st.sampled_from(["5L", "1#2,3L", "0L,4", "7#5", "1/2", "*/7", "0-6", "1-5,0"])


@pytest.mark.slow
@given(days | special_days, months, weekdays | special_weekdays)
@examples(150)
def test_the_words_name_the_dates(day: str, month: str, weekday: str) -> None:
    expression = f"0 0 {day} {month} {weekday}"
    readable(expression)
    schedule = Schedule(kind=Cron(expression=expression))
    text = schedule.describe().removeprefix("At 00:00 ").removesuffix(", UTC")
    first, count = date(2027, 1, 1), 730  # with a leap year
    all_days = (first + timedelta(days=i) for i in range(count))
    start = int(datetime(2027, 1, 1, tzinfo=UTC).timestamp() * 1_000)
    fires = []
    instant = schedule.next_after(start - 1)
    while instant is not None and instant < start + count * DAY * 1_000:
        fires.append(datetime.fromtimestamp(instant / 1_000, UTC).date())
        instant = schedule.next_after(instant)
    assert fires == [one for one in all_days if is_named(text, one)], text
