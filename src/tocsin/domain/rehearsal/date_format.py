"""Compact descriptions of sets of days and times."""

from bisect import bisect_left
from calendar import monthrange
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import groupby
from typing import TypeAlias

from tocsin.domain.instant import DAY, SECOND, Millis, day_to_date
from tocsin.domain.rehearsal.local_time import TimeOfDay, local_day, to_local_times
from tocsin.domain.schedule.cron_description import DAY_NAMES, MONTH_NAMES, join_with_and, ordinal

MAX_LISTED_DAYS = 3
"""Maximum days listed individually."""

MAX_LISTED_TIMES = 6
"""Maximum times listed individually."""

MAX_EXCEPTIONS = 2
"""The most exceptions named for a pattern such as ``every Monday``; at most one per ten days."""


@dataclass(frozen=True, kw_only=True, slots=True)
class LocalDays:
    """The range of local days that a simulation covers in one time zone."""

    timezone: str
    first: int
    last: int
    since: Millis
    """The beginning of the first day."""
    until: Millis
    """The end of the last day."""

    @staticmethod
    @lru_cache(maxsize=1_024)
    def covering(since: Millis, until: Millis, timezone: str) -> LocalDays:
        """Return the local days that a time range touches in a time zone."""
        first, last = (local_day(instant, timezone) for instant in (since, until - 1))
        start, end = _start_of_day(first, timezone), _start_of_day(last + 1, timezone)
        return LocalDays(timezone=timezone, first=first, last=last, since=start, until=end)

    def format_date(self, day: int) -> str:
        """Format a day as ``28 March``, with the year if ambiguous."""
        return f"{day_to_date(day).day} {self._format_month(day)}"

    def format_dates(self, days: Sequence[int]) -> str:
        """Format days as ``24, 25 and 31 December``."""
        parts = []
        for month, of_month in groupby(days, key=self._format_month):
            parts.append(
                f"{join_with_and([str(day_to_date(day).day) for day in of_month])} {month}"
            )
        return join_with_and(parts)

    def format_moment(self, instant: Millis) -> str:
        """Format an instant as ``00:00 on 1 January``."""
        ((day, clock),) = to_local_times([instant], self.timezone)
        return f"{clock} on {self.format_date(day)}"

    def describe_days(self, days: Sequence[int]) -> tuple[str, str]:
        """Describe days as a pattern and a range: ``every Monday``, ``from 4 January on``."""
        return _describe_day_pattern(self, tuple(days))

    def _format_month(self, day: int) -> str:
        date = day_to_date(day)
        name = MONTH_NAMES[date.month - 1]
        return name if self.last - self.first <= 366 else f"{name} {date.year}"


@lru_cache(maxsize=1_024)
def day_boundaries(calendar: LocalDays) -> Sequence[Millis]:
    """Return the start time of each day in the range, followed by the end of the last day."""
    return [
        _start_of_day(day, calendar.timezone) for day in range(calendar.first, calendar.last + 2)
    ]


def _start_of_day(day: int, timezone: str) -> Millis:
    around = range(max(0, (day - 2) * DAY), (day + 2) * DAY, SECOND)
    return around[bisect_left(around, day, key=lambda at: local_day(at, timezone))]


# Thousands of jobs differ on the same days.
@lru_cache(maxsize=1_024)
def _describe_day_pattern(calendar: LocalDays, days: tuple[int, ...]) -> tuple[str, str]:
    if len(days) <= MAX_LISTED_DAYS:
        return f"on {calendar.format_dates(days)}", ""
    for phrase, holds in (_weekday_pattern(days), _day_of_month_pattern(days), _LAST_OF_MONTH):
        if not all(map(holds, days)):
            continue
        fitting = [day for day in range(calendar.first, calendar.last + 1) if holds(day)]
        missing = sorted({day for day in fitting if days[0] < day < days[-1]}.difference(days))
        if len(missing) <= min(MAX_EXCEPTIONS, len(days) // 10):
            text = f"{phrase} except {calendar.format_dates(missing)}" if missing else phrase
            return text, _describe_bounds(calendar, days[0], days[-1], fitting)
        breaks = [number for number, day in enumerate(days) if day - 1 in missing or not number]
        if len(breaks) == 2 and phrase == _EVERY_DAY:
            first, second = days[: breaks[1]], days[breaks[1] :]
            return phrase, join_with_and(
                [_describe_bounds(calendar, part[0], part[-1], fitting) for part in (first, second)]
            )
    return (
        f"on {len(days):,} days",
        f"from {calendar.format_date(days[0])} to {calendar.format_date(days[-1])}",
    )


def _describe_bounds(calendar: LocalDays, first: int, last: int, fitting: Sequence[int]) -> str:
    """Return ``from X to Y``, ``from X on`` or ``until Y``; empty if all simulated days match."""
    # The first and last day are only partly in the window, so they may be missing.
    whole = [day for day in fitting if calendar.first < day < calendar.last]
    begins, ends = first <= whole[0], last >= whole[-1]
    if begins:
        return "" if ends else f"until {calendar.format_date(last)}"
    return (
        f"from {calendar.format_date(first)} {'on' if ends else f'to {calendar.format_date(last)}'}"
    )


_Rule: TypeAlias = tuple[str, Callable[[int], bool]]
_EVERY_DAY = "every day"


def _weekday_pattern(days: Sequence[int]) -> _Rule:
    weekdays = sorted({day_to_date(day).weekday() for day in days})
    if len(weekdays) == 7:
        return _EVERY_DAY, lambda _: True
    names = [weekday_name(weekday) for weekday in weekdays]
    if len(names) > 2 and weekdays[-1] - weekdays[0] == len(names) - 1:
        names = [f"{names[0]} through {names[-1]}"]
    return f"every {join_with_and(names)}", lambda day: day_to_date(day).weekday() in weekdays


def _day_of_month_pattern(days: Sequence[int]) -> _Rule:
    numbers = sorted({day_to_date(day).day for day in days})
    phrase = join_with_and([ordinal(number) for number in numbers])
    return f"on the {phrase} of every month", lambda day: day_to_date(day).day in numbers


def _is_last_day_of_month(day: int) -> bool:
    date = day_to_date(day)
    return date.day == monthrange(date.year, date.month)[1]


_LAST_OF_MONTH: _Rule = "on the last day of every month", _is_last_day_of_month


def weekday_name(weekday: int) -> str:
    """The name of a weekday, counted from Monday as 0."""
    return DAY_NAMES[(weekday + 1) % 7]


def format_times(times: Sequence[TimeOfDay]) -> str:
    """Format times as ``09:00 and 12:00``, or if many, as ``9 times between 09:00 and 17:00``."""
    if len(times) <= MAX_LISTED_TIMES:
        return join_with_and([str(time) for time in times])
    return f"{len(times)} times between {times[0]} and {times[-1]}"
