"""Reporting periods, which consist of whole UTC days."""

import re
from dataclasses import dataclass
from datetime import date
from typing import TypeAlias

from tocsin.domain.instant import DAY, EPOCH_ORDINAL, Millis, day_to_date

Day: TypeAlias = int
"""Days since 1970-01-01."""

MONTHS_KEPT = 13
"""The number of complete calendar months for which counts are kept."""

MAX_DAYS = 430
"""The maximum length of a reporting period, which covers all retained counts."""

_DATE = re.compile(r"2\d{3}-\d\d-\d\d", re.ASCII)


@dataclass(frozen=True, slots=True)
class Period:
    """The days from ``start`` up to, but not including, ``end``."""

    start: Day
    end: Day

    @classmethod
    def month_of(cls, day: Day) -> Period:
        """Return the calendar month that contains a day."""
        start = day - day_to_date(day).day + 1
        return cls(start, start + 32 - day_to_date(start + 31).day)

    @classmethod
    def week_of(cls, day: Day) -> Period:
        """Return the week, Monday to Sunday, that contains a day."""
        start = day - day_to_date(day).weekday()
        return cls(start, start + 7)

    @property
    def days(self) -> range:
        """Each day of the period."""
        return range(self.start, self.end)

    @property
    def is_month(self) -> bool:
        """Whether the period is exactly one calendar month."""
        return self == Period.month_of(self.start)

    @property
    def previous(self) -> Period:
        """The previous month if this is a month; otherwise the preceding period of equal length."""
        if self.is_month:
            return Period.month_of(self.start - 1)
        return Period(2 * self.start - self.end, self.start)

    def __str__(self) -> str:
        """Return ``2026-11`` for a month, or else ``2026-11-02 to 2026-11-08``."""
        first = format_day(self.start)
        return first[:7] if self.is_month else f"{first} to {format_day(self.end - 1)}"


def format_day(day: Day) -> str:
    """Format a day as ``2026-11-30``."""
    return day_to_date(day).isoformat()


def parse_day(text: str) -> Day:
    """Parse ``2026-11-30``; raises ``ValueError`` unless it is a date of this millennium."""
    if _DATE.fullmatch(text) is None:
        raise ValueError(text)
    return date.fromisoformat(text).toordinal() - EPOCH_ORDINAL


def oldest_day_kept(now: Millis) -> Day:
    """Return the first day whose counts have not expired."""
    month = Period.month_of(now // DAY)
    for _ in range(MONTHS_KEPT):
        month = month.previous
    return month.start
