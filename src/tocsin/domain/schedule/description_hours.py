"""The hours of the day that a time zone's clock changes affect, for schedule descriptions."""

from bisect import bisect_left
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import lru_cache
from math import gcd

from tocsin.domain.schedule.zones import zone_offsets

# Earlier rules are irrelevant. Twelve years cover every recurring rule, including Ramadan's.
_FIRST = int(datetime(2026, 1, 1, tzinfo=UTC).timestamp())
_LAST = int(datetime(2038, 1, 1, tzinfo=UTC).timestamp())
_HOUR, _FOUR_WEEKS = 3_600, 28 * 86_400


@dataclass(frozen=True, kw_only=True, slots=True)
class ClockChanges:
    """A summary of how a time zone's clock changes affect local times.

    `hours` are the hours of the day (0-23) that are ever partly skipped or repeated. Each change is
    a multiple of `unit` minutes; `unit` is 0 if the clocks never change.
    """

    hours: frozenset[int]
    unit: int

    def preserves_interval(self, minutes: int) -> bool:
        """Whether firing every ``minutes`` minutes stays evenly spaced across clock changes."""
        return self.unit % minutes == 0


@lru_cache(maxsize=1024)
def clock_changes(timezone: str) -> ClockChanges:
    """Summarize a time zone's clock changes. An unknown zone is treated as having none."""
    try:
        zone = zone_offsets(timezone)
    except ValueError:
        return ClockChanges(hours=frozenset(), unit=0)

    def offset(second: int) -> int:
        return zone.offset_at(second * 1_000) // 1_000

    hours: set[int] = set()
    unit = 0
    for start in range(_FIRST, _LAST, _FOUR_WEEKS):
        before, after = offset(start), offset(start + _FOUR_WEEKS)
        if before == after:
            continue
        seconds = range(start, start + _FOUR_WEEKS)
        change = seconds[bisect_left(seconds, True, key=lambda at: offset(at) != before)]
        low, high = change + min(before, after), change + max(before, after)
        hours.update(hour % 24 for hour in range(low // _HOUR, -(-high // _HOUR)))
        unit = gcd(unit, (high - low) // 60)
    return ClockChanges(hours=frozenset(hours), unit=unit)
