"""The days of an iCalendar recurrence rule (RFC 5545, section 3.3.10), at a bounded cost.

dateutil goes through every period since a rule's start, and up to the year 9999 if no further day
matches. So it only lists the candidates in single years, and periods are counted here.
"""

from calendar import isleap
from collections.abc import Iterator, Mapping, Sequence
from datetime import date, datetime, time
from itertools import groupby, islice, takewhile
from typing import Any

_WEEKDAYS = ("MO", "TU", "WE", "TH", "FR", "SA", "SU")
_DAY_PARTS = frozenset({"BYDAY", "BYMONTHDAY", "BYYEARDAY", "BYWEEKNO"})
_FILTERS = _DAY_PARTS | {"BYMONTH", "WKST"}
_PARTS = _FILTERS | {"FREQ", "UNTIL", "COUNT", "INTERVAL", "BYSETPOS"}
_MAX_VALUES = 1_000
"""No part of a rule has as many valid values."""

_EVERY_KIND_OF_YEAR = range(2001, 2029)

Rule = Mapping[str, Sequence[Any]]


class DateBudget:
    """The number of dates that the rules of one file may still examine."""

    def __init__(self, rules: int) -> None:
        # A daily rule has about 4,000 candidates in and around the years that a calendar keeps.
        self._limit = self._left = 50_000 + 5_000 * rules

    def spend(self, dates: int) -> None:
        """Count examined dates; raises ``ValueError`` if they are too many."""
        self._left -= dates
        if self._left < 0:
            raise ValueError(
                f"the file's rules go through more than {self._limit:,} dates; "
                "give an old rule a later DTSTART, or UNTIL instead of COUNT"
            )


def expand_rule(rule: Rule, start: date, wanted: range, budget: DateBudget) -> list[date]:
    """Return a rule's days among some ordinals, which must end by its ``UNTIL``.

    Raises ``ValueError`` if the rule is invalid, or exceeds the budget.
    """
    if "FREQ" not in rule:
        raise ValueError("its RRULE needs a frequency, as in RRULE:FREQ=YEARLY")
    frequency = str(rule["FREQ"][0]).upper()
    if frequency not in {"YEARLY", "MONTHLY", "WEEKLY", "DAILY"} or rule.keys() - _PARTS:
        raise ValueError("its RRULE must repeat whole days of the Gregorian calendar")
    if (interval := int(rule.get("INTERVAL", [1])[0])) < 1:
        raise ValueError("its INTERVAL must be at least 1")
    first = start.toordinal()
    if max(first, wanted.start) >= wanted.stop:
        return []

    candidates = _Candidates(rule, frequency, start, budget)
    # Only a COUNT makes earlier days matter. A week can reach into the years before and after.
    since = first if "COUNT" in rule else max(first, wanted.start)
    years = range(max(1, date.fromordinal(since).year - 1), date.fromordinal(wanted[-1]).year + 2)
    week_start = _WEEKDAYS.index(str(rule.get("WKST", ["MO"])[0]).upper())

    def period(ordinal: int) -> int:
        if frequency == "DAILY":
            return ordinal
        if frequency == "WEEKLY":
            return (ordinal - 1 - week_start) // 7
        day = date.fromordinal(ordinal)
        return day.year if frequency == "YEARLY" else day.year * 12 + day.month

    origin, positions = period(first), set(map(int, rule.get("BYSETPOS", ())))
    days = (
        day
        for number, group in groupby(candidates.list_ordinals(years), period)
        if (number - origin) % interval == 0
        for day in _select_positions(list(group), positions)
        if day >= first
    )
    count = max(0, min(int(rule["COUNT"][0]), wanted.stop)) if "COUNT" in rule else None
    counted = takewhile(lambda day: day < wanted.stop, islice(days, count))
    found = [date.fromordinal(day) for day in counted if day in wanted]
    if not (found or any(candidates.list_ordinals(_EVERY_KIND_OF_YEAR))):
        raise ValueError("its RRULE matches no date")
    return found


def _select_positions(days: list[int], positions: set[int]) -> list[int]:
    if not positions:
        return days
    return [
        day
        for index, day in enumerate(days)
        if index + 1 in positions or index - len(days) in positions
    ]


class _Candidates:
    """The days that pass a rule's filters, whatever its interval and positions."""

    def __init__(self, rule: Rule, frequency: str, start: date, budget: DateBudget) -> None:
        parts = {name: set(map(str, rule[name])) for name in _FILTERS & rule.keys()}
        if any(len(values) > _MAX_VALUES for values in parts.values()):
            raise ValueError(f"a part of its RRULE has more than {_MAX_VALUES:,} values")
        if _DAY_PARTS.isdisjoint(parts):
            if frequency == "YEARLY":
                parts.setdefault("BYMONTH", {str(start.month)})
            if frequency in {"YEARLY", "MONTHLY"}:
                parts["BYMONTHDAY"] = {str(start.day)}
            else:
                parts["BYDAY"] = (
                    {*_WEEKDAYS} if frequency == "DAILY" else {_WEEKDAYS[start.weekday()]}
                )
        if frequency == "MONTHLY":  # In a yearly rule, this makes 1MO the first of each month.
            parts.setdefault("BYMONTH", set(map(str, range(1, 13))))
        elif frequency != "YEARLY" and "BYDAY" in parts:
            parts["BYDAY"] = {weekday[-2:] for weekday in parts["BYDAY"]}
        filters = "".join(f";{name}={','.join(values)}" for name, values in parts.items())
        self._single_year = f"FREQ=YEARLY;INTERVAL={date.max.year}{filters}"
        self._budget = budget
        self._offsets: dict[tuple[int, bool, bool], list[int]] = {}

    def list_ordinals(self, years: range) -> Iterator[int]:
        from dateutil.rrule import rrulestr  # type: ignore[import-untyped]

        for year in years:
            new_year = date(year, 1, 1)
            first = new_year.toordinal()
            kind = (new_year.weekday(), isleap(year), isleap(year - 1))
            if kind not in self._offsets:
                days = rrulestr(self._single_year, dtstart=datetime.combine(new_year, time()))
                self._offsets[kind] = [day.toordinal() - first for day in days]
                self._budget.spend(100)  # Listing a year takes as long as examining that many.
            self._budget.spend(1 + len(self._offsets[kind]))
            yield from (first + offset for offset in self._offsets[kind])
