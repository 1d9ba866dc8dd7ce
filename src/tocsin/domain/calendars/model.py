"""A calendar: what a user defined, and the holidays that were stored for it."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import date
from functools import cached_property
from typing import Any

from tocsin.domain.calendars.dates import DateRange, parse_date_range
from tocsin.domain.instant import day_to_date
from tocsin.domain.schedule.day_parsing import parse_date
from tocsin.domain.schedule.open_days import OpenDays, date_to_day, open_days_from_states

WEEKDAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
DEFAULT_WEEKEND = frozenset({5, 6})

YEARS_BACK = 2
YEARS_AHEAD = 5
"""How many years before and after the present one are stored."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Holidays:
    """The days of a country or market, as a library knew them when they were stored."""

    weekend: frozenset[int]
    closed: Mapping[int, str]
    """The name of each holiday."""
    workdays: frozenset[int]
    """The weekend days on which people work."""
    until: int
    library: str
    regions: tuple[str, ...] = ()
    """If no region was chosen, those that have further holidays."""


@dataclass(frozen=True, kw_only=True)
class Calendar:
    """A named set of business days. ``open`` overrides ``closed``, which overrides the rest."""

    description: str = ""
    country: str | None = None
    region: str | None = None
    market: str | None = None
    weekend: frozenset[int] | None = None
    closed: tuple[DateRange, ...] = ()
    open: tuple[DateRange, ...] = ()
    until: int | None = None
    """The last day that the user vouches for."""
    holidays: Holidays | None = None

    @property
    def source(self) -> tuple[str | None, ...]:
        """What selects the holidays."""
        return self.country, self.region, self.market

    @property
    def last_known_day(self) -> int | None:
        """The day after which holidays may be missing; ``None`` if there are no dates at all."""
        if self.holidays is not None:
            return min(self.holidays.until, self.until or self.holidays.until)
        if self.until is not None or not (listed := self.closed + self.open):
            return self.until
        first, last = (day_to_date(pick(dates.first for dates in listed)) for pick in (min, max))
        # A year's list often ends with the winter break, which says nothing about the next year.
        is_winter_break = first.year < last.year and last <= date(last.year, 1, 7)
        year = last.year - 1 if is_winter_break else last.year
        year_end = date_to_day(date(year, 12, 31))
        return max(year_end, *(dates.last for dates in listed))

    @cached_property
    def open_days(self) -> OpenDays:
        """The days as schedules use them."""
        weekend = self.weekend
        if weekend is None:
            weekend = DEFAULT_WEEKEND if self.holidays is None else self.holidays.weekend
        states = ((day, is_open) for day, (is_open, _) in self.listed_days().items())
        return open_days_from_states(weekend, states)

    def listed_days(self) -> dict[int, tuple[bool, str]]:
        """Return, for each day that is named anywhere, whether it is open, and its name."""
        return dict(self._list_days())

    def _list_days(self) -> Iterator[tuple[int, tuple[bool, str]]]:
        if self.holidays is not None:
            yield from ((day, (False, name)) for day, name in self.holidays.closed.items())
            yield from ((day, (True, "")) for day in self.holidays.workdays)
        for is_open, ranges in ((False, self.closed), (True, self.open)):
            yield from (
                (day, (is_open, date_range.name))
                for date_range in ranges
                for day in date_range.days
            )


def format_day(day: int) -> str:
    """Format a day as ``2027-01-04``."""
    return day_to_date(day).isoformat()


def format_weekend(weekend: frozenset[int]) -> list[str]:
    """Return the names of weekdays, in order."""
    return [WEEKDAYS[number] for number in sorted(weekend)]


def calendar_definition(calendar: Calendar) -> dict[str, Any]:
    """Encode the fields of a calendar that a request can set."""
    return {
        "description": calendar.description,
        "country": calendar.country,
        "region": calendar.region,
        "market": calendar.market,
        "weekend": None if calendar.weekend is None else format_weekend(calendar.weekend),
        "closed": list(map(str, calendar.closed)),
        "open": list(map(str, calendar.open)),
        "until": None if calendar.until is None else format_day(calendar.until),
    }


def calendar_to_json(calendar: Calendar) -> dict[str, Any]:
    """Encode a calendar for storage. ``open_days`` is what its schedules hold a copy of."""
    holidays = calendar.holidays
    return calendar_definition(calendar) | {
        "open_days": calendar.open_days.encode(),
        "holidays": holidays
        and {
            "weekend": format_weekend(holidays.weekend),
            "closed": {format_day(day): name for day, name in sorted(holidays.closed.items())},
            "workdays": list(map(format_day, sorted(holidays.workdays))),
            "until": format_day(holidays.until),
            "library": holidays.library,
            **({"regions": list(holidays.regions)} if holidays.regions else {}),
        },
    }


def calendar_from_json(data: Mapping[str, Any]) -> Calendar:
    """Decode the output of ``calendar_to_json``."""
    weekend, holidays = data["weekend"], data["holidays"]
    return Calendar(
        description=data["description"],
        country=data["country"],
        region=data["region"],
        market=data["market"],
        weekend=None if weekend is None else frozenset(map(WEEKDAYS.index, weekend)),
        closed=tuple(map(parse_date_range, data["closed"])),
        open=tuple(map(parse_date_range, data["open"])),
        until=None if data["until"] is None else parse_date(data["until"]),
        holidays=holidays
        and Holidays(
            weekend=frozenset(map(WEEKDAYS.index, holidays["weekend"])),
            closed={parse_date(day): name for day, name in holidays["closed"].items()},
            workdays=frozenset(map(parse_date, holidays["workdays"])),
            until=parse_date(holidays["until"]),
            library=holidays["library"],
            regions=tuple(holidays.get("regions", ())),
        ),
    )
