"""The open days of a calendar, as schedules use them. Days are counted from 1970-01-01."""

from calendar import monthrange
from collections.abc import Iterable
from datetime import date
from functools import lru_cache
from itertools import accumulate, pairwise

from tocsin.domain.instant import EPOCH_ORDINAL, day_to_date
from tocsin.domain.value import Value

MAX_CLOSED_RUN = 366
"""The most consecutive days that a calendar can close, which bounds the search for an open one."""

_THURSDAY = 3


def date_to_day(value: date) -> int:
    """Return the number of days from 1970-01-01 to a date."""
    return value.toordinal() - EPOCH_ORDINAL


def weekday_of(day: int) -> int:
    """Return a day's weekday, from 0 for Monday."""
    return (day + _THURSDAY) % 7


class OpenDays(Value, frozen=True, kw_only=True, cache_hash=True):
    """A weekly pattern and its exceptions. Beyond the last exception, the pattern still applies."""

    weekend: frozenset[int] = frozenset()
    """The closed weekdays, from 0 for Monday. At least one weekday is open."""
    exceptions: frozenset[int] = frozenset()
    """The open days on a weekend, and the closed days outside one."""

    def is_open(self, day: int) -> bool:
        """Whether a day is a business day."""
        return (weekday_of(day) in self.weekend) == (day in self.exceptions)

    def closed_run(self, day: int, step: int) -> range:
        """Return the consecutive closed days from ``day`` on, in the direction of ``step``."""
        end = day
        while not self.is_open(end):
            end += step
        return range(day, end, step)

    def encode(self) -> str:
        """Encode the days compactly: the weekend, then the distances between the exceptions."""
        gaps = (later - earlier for earlier, later in pairwise([0, *sorted(self.exceptions)]))
        return f"{''.join(map(str, sorted(self.weekend)))}:{','.join(map(str, gaps))}"


ALWAYS_OPEN = OpenDays()


def open_days_from_states(weekend: frozenset[int], states: Iterable[tuple[int, bool]]) -> OpenDays:
    """Combine a weekend with days that are known to be open (true) or closed."""
    exceptions = (day for day, is_open in states if is_open == (weekday_of(day) in weekend))
    return OpenDays(weekend=weekend, exceptions=frozenset(exceptions))


@lru_cache(maxsize=1_024)  # The schedules of one calendar share the result.
def decode_open_days(text: str) -> OpenDays:
    """Decode the output of ``OpenDays.encode``."""
    weekend, _, gaps = text.partition(":")
    return OpenDays(
        weekend=frozenset(map(int, weekend)),
        exceptions=frozenset(accumulate(map(int, gaps.split(",") if gaps else ()))),
    )


@lru_cache(maxsize=4_096)
def open_days_of_month(days: OpenDays, first: int) -> tuple[int, ...]:
    """List the open days of the month that begins on the day ``first``."""
    month = day_to_date(first)
    return tuple(filter(days.is_open, range(first, first + monthrange(month.year, month.month)[1])))
