"""The hours of the day in which a status board is kept up to date."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from tocsin.domain.instant import DAY, MINUTE, Millis
from tocsin.domain.schedule.cron_next_fire_and_dst import CronTimes, cron_times
from tocsin.domain.schedule.zone_hints import check_zone

DAYS: Final = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")

_WINDOW = re.compile(r"([01]?\d|2[0-3]):([0-5]\d)\s*-\s*([01]?\d|2[0-4]):([0-5]\d)")


@dataclass(frozen=True, kw_only=True, slots=True)
class DailyWindow:
    """A daily time range in a time zone, on selected weekdays.

    If a clock change skips the start or end time, the moment of the change is used instead. If the
    time occurs twice, the first occurrence is used.
    """

    opens: int
    """The opening time, in minutes since midnight."""
    closes: int
    """The closing time, in minutes since midnight; on the next day if not after ``opens``."""
    timezone: str = "UTC"
    days: tuple[str, ...] = DAYS
    """The weekdays on which the window opens."""

    @classmethod
    def parse(cls, text: str, *, timezone: str = "UTC", days: Iterable[str] = DAYS) -> DailyWindow:
        """Parse a window such as ``00:00-06:00``, with weekdays ``mon`` to ``sun``.

        Raises ``ValueError`` if the range, the time zone or a weekday is invalid.
        """
        match = _WINDOW.fullmatch(text.strip())
        hours = [int(number) for number in match.groups()] if match else [0, 0, 25, 0]
        if hours[2] * 60 + hours[3] > DAY // MINUTE:
            raise ValueError(f"{text[:40]!r} is invalid; use a window such as 00:00-06:00")
        check_zone(timezone)
        weekdays = tuple(dict.fromkeys(day.strip().lower()[:3] for day in days))
        if not weekdays or not set(weekdays) <= set(DAYS):
            raise ValueError(f"days must be some of {', '.join(DAYS)}")
        opens, closes = hours[0] * 60 + hours[1], (hours[2] * 60 + hours[3]) % (DAY // MINUTE)
        return cls(opens=opens, closes=closes, timezone=timezone, days=weekdays)

    def current_range(self, now: Millis) -> tuple[Millis, Millis] | None:
        """Return the start and end of the current window, or ``None`` outside a window."""
        opened = None
        # Search two days back for the latest opening, because a day can have 25 hours, and more
        # where a zone has changed its date.
        opening = self._opening_times.next_after(now - 2 * DAY)
        while opening is not None and opening <= now:
            opened, opening = opening, self._opening_times.next_after(opening)
        if opened is None:
            return None
        whole_day = self.opens == self.closes
        closes = _cron_at_time_of_day(self.closes, self.timezone).next_after(
            opened if whole_day else opened - 1
        )
        return (opened, closes) if closes is not None and now < closes else None

    def next_opening(self, now: Millis) -> Millis | None:
        """Return the start of the next window."""
        return self._opening_times.next_after(now)

    @property
    def _opening_times(self) -> CronTimes:
        return _cron_at_time_of_day(self.opens, self.timezone, self.days)


def _cron_at_time_of_day(minute: int, timezone: str, days: Sequence[str] = DAYS) -> CronTimes:
    on = "*" if len(days) == len(DAYS) else ",".join(days)
    return cron_times(f"{minute % 60} {minute // 60} * * {on}", timezone)
