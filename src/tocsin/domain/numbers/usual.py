"""The rule of ``usual``, which compares a number with its own history.

A number is out of range if it is below half of its lowest value on the same weekday in the last
four weeks; a duration also if it is above twice its highest. One such run warns if it is as far
outside everything that the past year has seen, and otherwise it takes two in a row.

Weekdays keep quiet weekends and weekly full backups apart from other days. The past year lets a
holiday pass once the first one has been seen. ``tests/property/numbers/test_usual_numbers.py``
tries the rule on generated years.

An empty run must not become the standard while there is no range yet. A fall of over 99 % therefore
warns in the learning week too. A zero may be the first weekend, so it passes, but an empty day
counts only for its own weekday, and only if that weekday is empty again.

The rule misses a slow decline, and can learn runs that are broken from the start as normal. It
warns falsely when a counter starts again, and often for very small numbers. Use ``expect`` there.
"""

from enum import StrEnum
from statistics import median_high
from typing import NamedTuple

from msgspec import field
from msgspec.structs import replace

from tocsin.domain.value import Value

LEARNING_DAYS = 7
"""Values are compared once the oldest learned day is this old, and ``_MIN_DAYS`` have a value."""

_MIN_DAYS = 3
_TWO_WEEKS = 14
_FACTOR = 2
_MIN_SECONDS = 60
"""Durations that differ by less are alike, whatever their ratio."""

_DAYS_KEPT, _FEWEST_KEPT = 28, 4
"""Days are kept for four weeks before the newest. A rare job keeps its last four, however old."""

_MONTH, _MONTHS_KEPT = 31, 13

_COLLAPSE = 0.01
"""A value below this share of the range is never remembered, so it warns at once every time."""


class Range(NamedTuple):
    """The lowest and the highest of some values."""

    low: float
    high: float


class Verdict(StrEnum):
    """How a value compares with the learned ones."""

    NORMAL = "normal"
    DOUBTFUL = "doubtful"
    """It is out of range, as has happened before. The next run decides."""
    UNUSUAL = "unusual"
    UNKNOWN = "unknown"
    """There is nothing to compare it with: too little is learned, or zero is normal on this day."""


class Baseline(Value, frozen=True, kw_only=True, omit_defaults=True):
    """What has been learned about one number. Days count from 1970, in the schedule's time zone."""

    days: dict[int, Range] = field(default_factory=dict)
    """The normal values, by day."""
    months: dict[int, Range] = field(default_factory=dict)
    """All values, including those out of range, by spans of 31 days."""
    last: Verdict = Verdict.NORMAL
    """The verdict on the last value that could be compared."""
    accepted: float = 0
    """The lowest level known to be healthy when a person closed a warning; 0 if there is none."""

    def find_range(self, day: int) -> Range | None:
        """Return the normal range on a day; ``None`` while too little is learned."""
        if self._is_learning(day):
            return None
        days, working = self.days, self._find_working_days()
        alike = {other for other in days if other != day and (day - other) % 7 == 0}
        if len(empty := alike - working.keys()) == 1:
            if alike == empty:  # This run shows whether the weekday is always empty.
                return None
            alike -= empty
        if len(alike) > 1:
            return _merge(*(days[other] for other in alike))
        # If the other days have gone on being normal, this weekday has a new level of its own.
        is_new_level = len(days) > _TWO_WEEKS and day - 7 not in alike
        return None if is_new_level else _merge(*working.values())

    def find_early_range(self, day: int) -> Range | None:
        """Return what is known in the learning week, which is enough to notice an empty run."""
        if not self._is_learning(day):
            return None
        known = [own for other, own in self.days.items() if other < day and own.high > 0]
        if self.accepted > 0:
            return _merge(Range(self.accepted, self.accepted), *known)
        # A single day may have had the weekly full backup, or only the busy hours.
        return _merge(*known) if len(known) > 1 else None

    def start_anew(self, value: float) -> Baseline:
        """Return the baseline with which learning begins after a person has accepted a value."""
        return Baseline(accepted=min([value, *(own.low for own in self.days.values())]))

    def compare(self, value: float, day: int, *, is_duration: bool) -> Verdict:
        """Compare a value with the normal range."""
        normal = self.find_range(day)
        if normal is None:
            return Verdict.UNKNOWN if is_duration else self._compare_early(value, day)
        if normal.low <= 0 and not is_duration:
            return Verdict.UNKNOWN
        if not _is_outside(value, normal, is_duration):
            return Verdict.NORMAL
        is_new = _is_outside(value, _merge(normal, *self.months.values()), is_duration)
        if value < _COLLAPSE * normal.low:  # One empty run in the past does not excuse another.
            is_new |= sum(own.low <= max(0, value) * _FACTOR for own in self.days.values()) <= 1
        return Verdict.UNUSUAL if is_new or self.last is not Verdict.NORMAL else Verdict.DOUBTFUL

    def learn(self, value: float, day: int, verdict: Verdict) -> Baseline:
        """Add a value. The normal range stands still for as long as a warning lasts."""
        last = self.last if verdict is Verdict.UNKNOWN else verdict
        days, months, normal = self.days, self.months, self.find_range(day)
        if verdict is Verdict.UNUSUAL:
            normal = normal or self.find_early_range(day)
        if verdict is not Verdict.DOUBTFUL and last is not Verdict.UNUSUAL:
            days = _add(days, day, value, span=_DAYS_KEPT, fewest=_FEWEST_KEPT)
        if normal is None or normal.low <= 0 or value >= _COLLAPSE * normal.low:
            months = _add(months, day // _MONTH, value, span=_MONTHS_KEPT)
        return replace(self, days=days, months=months, last=last)

    def _is_learning(self, day: int) -> bool:
        return len(self.days) < _MIN_DAYS or day - min(self.days) < LEARNING_DAYS

    def _find_working_days(self) -> dict[int, Range]:
        """Return the learned days, except those that are empty compared with a typical one."""
        lows = [own.low for own in self.days.values() if own.low > 0]
        if not lows:
            return self.days
        least = _COLLAPSE * median_high(lows)
        return {day: own for day, own in self.days.items() if not 0 <= own.high < least}

    def _compare_early(self, value: float, day: int) -> Verdict:
        known = self.find_early_range(day)
        if known is None or (value <= 0 and self.accepted <= 0):
            return Verdict.UNKNOWN
        if value < _COLLAPSE * known.low:
            return Verdict.UNUSUAL
        return Verdict.NORMAL if self.last is Verdict.UNUSUAL else Verdict.UNKNOWN


def _is_outside(value: float, known: Range, is_duration: bool) -> bool:
    if not is_duration:
        return value < known.low / _FACTOR
    shortest = min(known.low / _FACTOR, known.low - _MIN_SECONDS)
    return not shortest <= value <= max(known.high * _FACTOR, known.high + _MIN_SECONDS)


def _merge(*ranges: Range) -> Range:
    return Range(min(low for low, _ in ranges), max(high for _, high in ranges))


def _add(
    ranges: dict[int, Range], key: int, value: float, *, span: int, fewest: int = 0
) -> dict[int, Range]:
    """Add a value, and drop the ranges that are ``span`` older, except the newest ``fewest``."""
    point = Range(value, value)
    ranges = ranges | {key: _merge(point, ranges.get(key, point))}
    # Later keys come from a clock that was ahead, and would never expire.
    keys = sorted((other for other in ranges if other <= key + 1), reverse=True)
    return {
        other: ranges[other]
        for index, other in enumerate(keys)
        if key - other < span or index < fewest
    }
