"""How moved runs follow an edit of their schedule or its calendar.

An edit moves only runs that are not yet due. The others are pinned to the day that they had, so
none is repeated on its new day. A run that moves into the past is overdue, so none is lost.
"""

from collections.abc import Collection, Iterable
from dataclasses import replace
from functools import lru_cache
from typing import NamedTuple

from tocsin.domain.instant import DAY, SECOND, Millis, day_to_date
from tocsin.domain.schedule.filtered_times import is_nominal_day, local_to_instant
from tocsin.domain.schedule.jitter_and_bounds import Schedule
from tocsin.domain.schedule.open_days import MAX_CLOSED_RUN
from tocsin.domain.schedule.when_closed_and_repeat import NO_DAY, WHOLE_DAY, DayFilter, PinnedRuns
from tocsin.domain.schedule.zones import zone_offsets

PINNED_DAYS = 62
"""For how long the past is kept as it was. Earlier days follow the present calendar."""

_NO_FILTER = DayFilter()


class EditedSchedule(NamedTuple):
    """A new schedule, with the runs of the old one that stay where they were."""

    schedule: Schedule
    overdue: Millis | None
    """The first fire time that the edit moved from the future into the past."""


def keep_pins(old: Schedule, new: Schedule) -> Schedule:
    """Return ``old`` if only its pins differ from ``new``, since no definition states them."""
    if old.days is None and new.days is None:
        return new
    return old if _with_pins(old, ()) == _with_pins(new, ()) else new


def pin_due_runs(
    old: Schedule,
    new: Schedule,
    cutoff: Millis,
    *,
    created_at: Millis = 0,
    last_planned: Millis | None = None,
) -> EditedSchedule:
    """Replace a schedule whose fire times from ``created_at`` to before ``cutoff`` count as due.

    The pins of ``new`` are ignored. Raises ``ValueError`` if a time zone is unknown.
    """
    before, after = old.days or _NO_FILTER, new.days or _NO_FILTER
    comparable = old.uses_timezone and new.uses_timezone
    if not comparable or before.business_day != after.business_day:
        return EditedSchedule(_with_pins(new, ()), None)
    if not (before.moves_runs or after.moves_runs or before.pins):
        return EditedSchedule(_with_pins(new, ()), None)
    return _Edit(old, new, cutoff, created_at, last_planned).apply()


class _Edit:
    """Decides, for each nominal day that is or was moved, which of its runs are still to come."""

    def __init__(
        self,
        old: Schedule,
        new: Schedule,
        cutoff: Millis,
        created_at: Millis,
        last_planned: Millis | None,
    ) -> None:
        self._old, self._new, self._cutoff = old, new, cutoff
        self._before, self._after = old.days or _NO_FILTER, new.days or _NO_FILTER
        self._old_now = _local_time_reached(cutoff, old.timezone)
        self._new_now = _local_time_reached(cutoff, new.timezone)
        self._begin = _local_time_reached(max(created_at, old.starts_at or 0), old.timezone)
        self._last_day = last_planned and _local_time_reached(last_planned, old.timezone)[0]
        old_times = old.kind, old.timezone, self._before.repeat
        self._retimed = old_times != (new.kind, new.timezone, self._after.repeat)
        self._pins: dict[int, list[PinnedRuns]] = {}
        for pin in self._before.pins:
            self._pins.setdefault(pin.nominal, []).append(pin)

    def apply(self) -> EditedSchedule:
        before, after, today = self._before, self._after, self._old_now[0]
        changed = _changed_days(replace(before, pins=()), replace(after, pins=()), today)
        days = {*changed.moved, *self._pins, *changed.staying} if self._retimed else changed.moved
        outstanding = [day for day in _select_nominal(self._old, days) if self._follow(day)]
        overdue = self._find_overdue(outstanding)
        if overdue is not None and self._retimed:
            self._drop_past_runs(overdue, besides=outstanding)
        return EditedSchedule(_with_pins(self._new, self._recent_pins()), overdue)

    def _follow(self, nominal: int) -> bool:
        """Pin a nominal day's due runs, and return whether others have yet to take place."""
        was, becomes = self._day_before_edit(nominal), self._after.day_of(nominal)
        (today, second), pinned = self._old_now, self._before.pinned_until(nominal)
        due = 0 if was is None or was > today else second if was == today else WHOLE_DAY
        if was is not None and due > pinned and was != becomes:
            self._pins.setdefault(nominal, []).append(PinnedRuns(nominal, was, due))
        reached = max(due, pinned)
        if self._retimed:  # The new times of the day stand for the old ones.
            if not self._count_old_runs(nominal, reached, WHOLE_DAY):
                self._pin_whole_day(nominal, was)
                return False
            if self._count_old_runs(nominal, 0, reached):
                return False  # Which new time stands for which is unknown.
            self._pins.pop(nominal, None)
        if was is None:  # It gains a run only if its day, or its month, has not ended.
            month = today - day_to_date(today).day + 1
            return nominal >= (today if self._after.business_day is None else month)
        return reached < WHOLE_DAY

    def _day_before_edit(self, nominal: int) -> int | None:
        """Return the day of a nominal day's runs; ``None`` if the old schedule had none for it."""
        day = self._before.day_of(nominal)
        if day is None:  # With `skip`, a day that is closed after its run gets no pin.
            return nominal if nominal == self._last_day and not self._before.moves_runs else None
        first_day, second = self._begin
        if day == first_day and not self._count_old_runs(nominal, second, WHOLE_DAY):
            return None
        return day if day >= first_day else None

    def _count_old_runs(self, nominal: int, start: int, stop: int) -> int:
        since, until = (nominal * DAY + second * SECOND for second in (start, stop))
        return self._old.kind.fire_times("UTC").count(since, until)

    def _pin_whole_day(self, nominal: int, was: int | None) -> None:
        """Leave a nominal day whose runs were all due no time in the future."""
        pins, (today, second) = self._pins.get(nominal, []), self._new_now
        day = pins[0].day if pins else was
        if day is not None and day < today:
            self._pins[nominal] = [PinnedRuns(nominal, day, WHOLE_DAY)] if pins else []
        else:
            passed = [PinnedRuns(nominal, today, second)] if day == today else []
            self._pins[nominal] = [*passed, PinnedRuns(nominal, NO_DAY, WHOLE_DAY)]

    def _find_overdue(self, outstanding: Iterable[int]) -> Millis | None:
        """Return the first past fire time that only these nominal days call for."""
        passed = {
            nominal: day
            for nominal in outstanding
            if (day := self._after.day_of(nominal)) is not None and day <= self._new_now[0]
        }
        if not passed:
            return None
        pins = self._recent_pins()
        dropped = (PinnedRuns(nominal, NO_DAY, WHOLE_DAY) for nominal in passed)
        edited, others = _with_pins(self._new, pins), _with_pins(self._new, [*pins, *dropped])
        for day in sorted(set(passed.values())):
            since, end = (local_to_instant(at, 0, edited.timezone) for at in (day, day + 1))
            until = min(end, self._cutoff)
            if added := {*edited.between(since, until)} - {*others.between(since, until)}:
                return min(added)
        return None

    def _drop_past_runs(self, overdue: Millis, besides: Collection[int]) -> None:
        """Keep a timer that returns to ``overdue`` from running other days at their new times."""
        first, (today, second) = _local_time_reached(overdue, self._new.timezone)[0], self._new_now
        pinned = [(pin.nominal, pin.day) for pin in self._recent_pins()]
        own = [(at, day) for day in range(first, today + 1) for at in self._after.nominal_days(day)]
        scheduled = _select_nominal(self._new, {nominal for nominal, _ in (*pinned, *own)})
        for nominal, day in (*pinned, *own):
            if first <= day <= today and nominal not in besides and nominal in scheduled:
                reached = max((pin.until for pin in self._pins.get(nominal, ())), default=0)
                until = max(reached, second if day == today else WHOLE_DAY)
                self._pins[nominal] = [PinnedRuns(nominal, NO_DAY, until)]

    def _recent_pins(self) -> list[PinnedRuns]:
        oldest = self._old_now[0] - PINNED_DAYS
        return [
            pin
            for nominal, pins in self._pins.items()
            if max(nominal, self._after.day_of(nominal) or 0, *(pin.day for pin in pins)) >= oldest
            for pin in pins
        ]


class _ChangedDays(NamedTuple):
    moved: Collection[int]
    """The nominal days to which the edit gives another day."""
    staying: Collection[int]
    """The moved days around today that keep their day, whose times an edit can still change."""


@lru_cache(maxsize=64)
def _changed_days(before: DayFilter, after: DayFilter, today: int) -> _ChangedDays:
    moved, staying = [], []
    if before.moves_runs or after.moves_runs:
        for nominal in range(today - MAX_CLOSED_RUN, today + MAX_CLOSED_RUN + 1):
            if before.business_day is not None and day_to_date(nominal).day != 1:
                continue
            if (day := before.day_of(nominal)) != after.day_of(nominal):
                moved.append(nominal)
            elif before.has_moves and day is not None and day != nominal and abs(day - today) <= 2:
                staying.append(nominal)
    return _ChangedDays(moved, staying)


def _select_nominal(schedule: Schedule, days: Collection[int]) -> list[int]:
    if not days:
        return []
    rules = [fields.day_rule for fields in schedule.kind.cron_fields()]
    day_filter = schedule.days or _NO_FILTER
    return [day for day in days if any(is_nominal_day(rule, day_filter, day) for rule in rules)]


def _with_pins(schedule: Schedule, pins: Iterable[PinnedRuns]) -> Schedule:
    days = replace(schedule.days or _NO_FILTER, pins=tuple(pins))
    return replace(schedule, days=None if days == _NO_FILTER else days)


def _local_time_reached(cutoff: Millis, timezone: str) -> tuple[int, int]:
    """Return the first local day and second that the clock has not shown before an instant."""
    last = max(0, (cutoff - 1) // SECOND)
    start, _, offset, before = zone_offsets(timezone).period_at(last)
    return divmod(max(last + offset + 1, start + before), WHOLE_DAY)
