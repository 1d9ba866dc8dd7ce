"""The part of a schedule that selects and moves the dates of its expression.

A *nominal day* is a date on which the expression calls for runs. The filter says on which day they
take place, if any. With ``business_day``, the first of a month stands for the month.
"""

from collections.abc import Mapping, Sequence
from datetime import date
from enum import StrEnum
from typing import Any, NamedTuple

from tocsin.domain.instant import day_to_date
from tocsin.domain.schedule.open_days import (
    ALWAYS_OPEN,
    OpenDays,
    date_to_day,
    decode_open_days,
    open_days_of_month,
)
from tocsin.domain.value import Value

DAY_FIELDS = ("calendar", "when_closed", "business_day", "repeat")
"""The fields of a schedule's JSON that make up its filter."""

WHOLE_DAY = 86_400
"""Seconds on the local clock."""

NO_DAY = -1
"""The day of pinned runs that do not take place, because they did at other times of the day."""


class WhenClosed(StrEnum):
    """What happens to the runs of a closed day."""

    SKIP = "skip"
    NEXT = "next"
    PREVIOUS = "previous"


class Repeat(Value, frozen=True, kw_only=True):
    """Selects every ``count``-th day or week. Weeks begin on the weekday of ``start``."""

    unit: str
    """``days`` or ``weeks``."""
    count: int
    start: int

    def includes(self, day: int) -> bool:
        """Whether a day is selected."""
        length = 7 if self.unit == "weeks" else 1
        return day >= self.start and (day - self.start) // length % self.count == 0


class PinnedRuns(NamedTuple):
    """Runs that were due before an edit, and so stay where they were."""

    nominal: int
    day: int
    until: int
    """The second of the day at which they end. They begin where the nominal day's last pin ends."""


class DayFilter(Value, frozen=True, kw_only=True, cache_hash=True):
    """A schedule's ``calendar``, ``when_closed``, ``business_day`` and ``repeat``."""

    calendar: str | None = None
    when_closed: WhenClosed = WhenClosed.SKIP
    states_skip: bool = False
    """Whether ``when_closed`` was given as ``skip``, instead of left out."""
    business_day: int | None = None
    """The open day of each month, from 1; negative counts from the end."""
    repeat: Repeat | None = None
    open_days: OpenDays = ALWAYS_OPEN
    """A copy of the calendar's days, which the store keeps equal to the original."""
    pins: tuple[PinnedRuns, ...] = ()

    @property
    def moves_runs(self) -> bool:
        """Whether closing a day gives its runs another one."""
        return self.when_closed is not WhenClosed.SKIP or self.business_day is not None

    @property
    def states_when_closed(self) -> bool:
        """Whether its author has said what happens to the runs of a closed day."""
        return self.states_skip or self.when_closed is not WhenClosed.SKIP

    @property
    def has_moves(self) -> bool:
        """Whether a run can have a nominal time other than its fire time."""
        moves = self.when_closed is not WhenClosed.SKIP or bool(self.pins)
        return moves and self.business_day is None

    def day_of_run(self, nominal: int, second: int) -> int | None:
        """Return the day on which the run for a second of a nominal day takes place."""
        for pin in self.pins:
            if pin.nominal == nominal and second < pin.until:
                return None if pin.day == NO_DAY else pin.day
        return self.day_of(nominal)

    def day_of(self, nominal: int) -> int | None:
        """Return the day on which a nominal day's runs take place, ignoring pins."""
        if (nth := self.business_day) is not None:
            days = open_days_of_month(self.open_days, nominal)
            index = nth - 1 if nth > 0 else nth
            return days[index] if abs(nth) <= len(days) else None
        if self.when_closed is WhenClosed.SKIP:
            return nominal if self.open_days.is_open(nominal) else None
        step = 1 if self.when_closed is WhenClosed.NEXT else -1
        return self.open_days.closed_run(nominal, step).stop

    def nominal_days(self, day: int) -> Sequence[int]:
        """Return the nominal days whose runs take place on a day; the inverse of ``day_of``."""
        if not self.open_days.is_open(day):
            return ()
        if self.business_day is not None:
            first = day - day_to_date(day).day + 1
            return (first,) if self.day_of(first) == day else ()
        if self.when_closed is WhenClosed.SKIP:
            return (day,)
        step = -1 if self.when_closed is WhenClosed.NEXT else 1
        return (day, *self.open_days.closed_run(day + step, step))

    def pinned_until(self, nominal: int) -> int:
        """Return the second of the day up to which a nominal day's runs are pinned."""
        return max((pin.until for pin in self.pins if pin.nominal == nominal), default=0)

    def to_json(self) -> dict[str, Any]:
        """Encode the fields that are in use."""
        repeat = self.repeat
        fields = {
            "calendar": self.calendar,
            "when_closed": self.when_closed.value if self.states_when_closed else None,
            "business_day": self.business_day,
            "repeat": repeat
            and {repeat.unit: repeat.count, "from": day_to_date(repeat.start).isoformat()},
        }
        return {name: value for name, value in fields.items() if value is not None}

    def state_to_json(self) -> dict[str, Any]:
        """Encode what is stored with the fields, and never shown."""
        return {"open_days": self.open_days.encode(), "pins": [list(pin) for pin in self.pins]}


def day_filter_from_json(data: Mapping[str, Any]) -> DayFilter:
    """Decode a schedule's filter, with its stored state if that is present."""
    repeat = None
    if given := data.get("repeat"):
        unit = "weeks" if "weeks" in given else "days"
        start = date_to_day(date.fromisoformat(given["from"]))
        repeat = Repeat(unit=unit, count=given[unit], start=start)
    return DayFilter(
        calendar=data.get("calendar"),
        when_closed=WhenClosed(data.get("when_closed", WhenClosed.SKIP)),
        states_skip=data.get("when_closed") == WhenClosed.SKIP,
        business_day=data.get("business_day"),
        repeat=repeat,
        open_days=decode_open_days(data["open_days"]) if "open_days" in data else ALWAYS_OPEN,
        pins=tuple(PinnedRuns(*pin) for pin in data.get("pins", ())),
    )
