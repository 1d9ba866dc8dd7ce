"""Conversion of instants to local days and times."""

from calendar import isleap
from collections.abc import Iterable, Iterator
from datetime import MAXYEAR
from typing import NamedTuple

from tocsin.domain.instant import DAY, EPOCH_ORDINAL, HOUR, MINUTE, SECOND, Millis, day_to_date
from tocsin.domain.schedule.zones import zone_offsets


class TimeOfDay(NamedTuple):
    """A local time of day; ``again`` is set for its second occurrence when clocks go back."""

    time: Millis
    again: bool = False

    def __str__(self) -> str:
        hours, rest = divmod(self.time, HOUR)
        text = f"{hours:02}:{rest // MINUTE:02}"
        if rest := rest % MINUTE:
            text += f":{rest // SECOND:02}"
        if rest := rest % SECOND:
            text += f".{rest:03}"
        return f"the second {text}" if self.again else text


def to_local_times(instants: Iterable[Millis], timezone: str) -> Iterator[tuple[int, TimeOfDay]]:
    """Convert ascending instants to local days (counted from 1970-01-01) and times of day."""
    offsets = zone_offsets(timezone)
    end = offset = again_until = 0
    for instant in instants:
        second = instant // SECOND
        if second >= end:
            start, end, offset, before = offsets.period_at(second)
            again_until = start + before - offset
        day, time = divmod(instant + offset * SECOND, DAY)
        yield day, TimeOfDay(time, second < again_until)


def local_day(instant: Millis, timezone: str) -> int:
    """Return an instant's local date as days since 1970-01-01."""
    return (instant + zone_offsets(timezone).offset_at(instant)) // DAY


def years_after(instant: Millis, years: int) -> Millis:
    """Add calendar years to an instant in UTC, up to the year 9999.

    29 February becomes 28 February if the resulting year is not a leap year.
    """
    day, time = divmod(instant, DAY)
    date = day_to_date(day)
    year = min(date.year + years, MAXYEAR)
    no_such_day = (date.month, date.day) == (2, 29) and not isleap(year)
    later = date.replace(year=year, day=28 if no_such_day else date.day)
    return (later.toordinal() - EPOCH_ORDINAL) * DAY + time
