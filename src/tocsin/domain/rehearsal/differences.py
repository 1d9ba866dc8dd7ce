"""Comparison of two schedules, to find the fire times that were added, removed or moved.

A removed and an added fire on the same day count as one moved fire. If a day loses all its fires
and an empty day within six days or in the same month gains as many, they count as moved too. Days
are split at noon instead of midnight if that gives much closer pairs (23:30 and 00:30).
"""

from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import TypeAlias

from tocsin.domain.instant import DAY, HOUR, Millis, day_to_date
from tocsin.domain.rehearsal.date_format import LocalDays, day_boundaries
from tocsin.domain.rehearsal.finding import Kind
from tocsin.domain.rehearsal.local_time import TimeOfDay, to_local_times
from tocsin.domain.schedule import Schedule

MAX_DAILY_FIRES = 6
"""Above this many fires a day, only counts are compared."""

MAX_DIFFERENCES = 6
"""Above this many differences, only counts are compared."""

NEAR_DAYS = 6
"""The maximum number of days by which a fire counts as moved into another month."""

_MAX_PAIRED_BY_DISTANCE = 24
"""Above this many fires a day, old and new ones are paired in order instead of by distance."""

_MARGIN = 31 * DAY
"""How far outside the window to search for moved fires."""

TimesOfDay: TypeAlias = tuple[TimeOfDay, ...]
Fire: TypeAlias = tuple[int, TimeOfDay]
"""A fire's local day number and time of day."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Difference:
    """A group of fire times that were removed, moved or added in the same way.

    If ``days`` is empty, only the count is known.
    """

    kind: Kind
    """``REMOVED``, ``MOVED`` or ``ADDED``."""
    fires: int
    days: Sequence[int] = ()
    """The local days of the old fires, or of the added ones."""
    before: TimesOfDay = ()
    """The old times of day; empty if a day loses all of many fires."""
    after: TimesOfDay = ()
    """The new times of day."""
    later: int = 0
    """The number of days by which the fires moved; negative if they moved earlier."""


def compare_schedules(
    before: Schedule, after: Schedule, since: Millis, until: Millis
) -> Sequence[Difference]:
    """Return the differences between two schedules' fire times in ``[since, until)``.

    A moved fire is included if its old or its new time is in that range.
    """
    calendar = LocalDays.covering(since, until, after.timezone)
    start, end = calendar.since, calendar.until
    peak = max(schedule.count(start, end) for schedule in (before, after))
    if peak * DAY > MAX_DAILY_FIRES * (end - start + DAY) or _intervals_differ(before, after):
        return _compare_counts(before, after, since, until)
    old, new = (
        set(schedule.between(start - _MARGIN, end + _MARGIN)) for schedule in (before, after)
    )
    if old == new:
        return ()
    removed, added = (
        list(to_local_times(sorted(times), calendar.timezone)) for times in (old - new, new - old)
    )
    match = _FirePairing(removed, added, _calendar_day)
    if match.cost > 12 * HOUR * len(removed):
        from_noon = _FirePairing(removed, added, _day_starting_at_noon)
        match = from_noon if 2 * from_noon.cost < match.cost else match
    if match.removed and match.added:
        old_days, new_days = (
            {day for day, _ in to_local_times(sorted(times), calendar.timezone)}
            for times in (old, new)
        )
        match.pair_whole_days(old_days, new_days)
    in_window = sorted(fire for fire in old ^ new if since <= fire < until)
    groups = match.group_differences(
        range(calendar.first, calendar.last + 1), set(to_local_times(in_window, calendar.timezone))
    )
    if len(groups) <= MAX_DIFFERENCES:
        return groups
    if all(group.kind is Kind.MOVED for group in groups):
        return (Difference(kind=Kind.MOVED, fires=sum(group.fires for group in groups)),)
    return _compare_counts(before, after, since, until)


def _intervals_differ(before: Schedule, after: Schedule) -> bool:
    """Whether both schedules are fixed intervals, and their lengths differ."""
    old, new = before.interval, after.interval
    return old is not None and new is not None and old != new


def _compare_counts(
    before: Schedule, after: Schedule, since: Millis, until: Millis
) -> Sequence[Difference]:
    """Compare how often two schedules fire, and list the days on which only the old one does."""
    calendar = LocalDays.covering(since, until, after.timezone)
    total = after.count(since, until)
    gain = total - before.count(since, until)
    lost_by_day = {
        day: count
        for day, start, end in _days_without_fires(after, calendar)
        if (count := before.count(max(start, since), min(end, until)))
    }
    lost = sum(lost_by_day.values())
    if lost > max(0, -gain):
        return (
            Difference(kind=Kind.REMOVED, fires=lost, days=list(lost_by_day)),
            Difference(kind=Kind.ADDED, fires=lost + gain),
        )
    if lost and lost == -gain and after.calendar is not None:
        return (Difference(kind=Kind.REMOVED, fires=lost, days=list(lost_by_day)),)
    # Fires that move across an edge of the window, within their day, are not lost or gained.
    whole_days = calendar.since, calendar.until
    only_moved = (
        not lost
        and all(_start_time(schedule) <= calendar.since for schedule in (before, after))
        and before.count(*whole_days) == after.count(*whole_days)
    )
    if gain and not only_moved:
        return (Difference(kind=Kind.REMOVED if gain < 0 else Kind.ADDED, fires=abs(gain)),)
    if _have_same_fires(before, after, since, until):
        return ()
    return (Difference(kind=Kind.MOVED, fires=total),)


def _days_without_fires(
    schedule: Schedule, calendar: LocalDays
) -> Iterator[tuple[int, Millis, Millis]]:
    """Yield the day number, start and end of each day on which a schedule does not fire."""
    fire = schedule.next_after(calendar.since - 1)
    for day, (start, end) in enumerate(pairwise(day_boundaries(calendar)), calendar.first):
        if fire is None or fire >= end:
            yield day, start, end
        else:
            fire = schedule.next_after(end - 1)


def _start_time(schedule: Schedule) -> Millis:
    return max(schedule.starts_at or 0, schedule.anchor)


def _have_same_fires(before: Schedule, after: Schedule, since: Millis, until: Millis) -> bool:
    """Whether two frequently firing schedules have the same fire times.

    For speed, compares each day's count, and the exact times only on every 28th day.
    """
    days = [(start, min(start + DAY, until)) for start in range(since, until, DAY)]
    return all(
        list(before.between(*day)) == list(after.between(*day)) for day in days[::28]
    ) and all(before.count(*day) == after.count(*day) for day in days)


def _calendar_day(fire: Fire) -> int:
    return fire[0]


def _day_starting_at_noon(fire: Fire) -> int:
    day, clock = fire
    return day if clock.time >= 12 * HOUR else day - 1


def _time_between(old: Fire, new: Fire) -> Millis:
    return abs((new[0] - old[0]) * DAY + new[1].time - old[1].time)


class _FirePairing:
    """A matching of removed fire times to added ones, used to detect moved fires."""

    def __init__(
        self, removed: Iterable[Fire], added: Iterable[Fire], day_of: Callable[[Fire], int]
    ) -> None:
        old, new = _group_by_day(day_of, removed), _group_by_day(day_of, added)
        self.moved: list[tuple[Fire, Fire]] = []
        for day in old.keys() & new.keys():
            pairs = _pair_fires(old[day], new[day])
            self.moved += pairs
            if len(old[day]) == len(new[day]):
                del old[day], new[day]
                continue
            taken = {fire for pair in pairs for fire in pair}
            for left in (old, new):
                left[day] = [fire for fire in left[day] if fire not in taken]
        self.removed = [fire for fires in old.values() for fire in fires]
        self.added = [fire for fires in new.values() for fire in fires]

    @property
    def cost(self) -> Millis:
        """A score for comparing matchings: the total time moved, plus a day per unmatched fire."""
        left = len(self.removed) + len(self.added)
        return left * DAY + sum(_time_between(old, new) for old, new in self.moved)

    def pair_whole_days(self, old_days: set[int], new_days: set[int]) -> None:
        """Treat a day's fires as moved if they all vanish and a nearby empty day gains as many.

        ``old_days`` and ``new_days`` are the days on which the old and the new schedule fire.
        """
        removed = _group_by_day(_calendar_day, self.removed)
        added = _group_by_day(_calendar_day, self.added)
        for is_near in (_are_days_close, _in_same_month):
            free: dict[int, deque[int]] = defaultdict(deque)
            for day in sorted(added.keys() - old_days):
                free[len(added[day])].append(day)
            for day in sorted(removed.keys() - new_days):
                fitting = free[len(removed[day])]
                while fitting and fitting[0] < day and not is_near(day, fitting[0]):
                    fitting.popleft()
                if fitting and is_near(day, fitting[0]):
                    self.moved += zip(removed.pop(day), added.pop(fitting.popleft()), strict=True)
        self.removed = [fire for fires in removed.values() for fire in fires]
        self.added = [fire for fires in added.values() for fire in fires]

    def group_differences(self, days: range, in_window: set[Fire]) -> Sequence[Difference]:
        """Group the days on which the same times of day were added, removed or moved."""
        moved: dict[tuple[int, int], list[tuple[Fire, Fire]]] = defaultdict(list)
        for old, new in sorted(self.moved):
            moved[old[0], new[0] - old[0]].append((old, new))
        counts: dict[tuple[Kind, TimesOfDay, TimesOfDay, int], dict[int, int]] = defaultdict(dict)
        for (day, later), pairs in moved.items():
            before, after = zip(*((old[1], new[1]) for old, new in pairs), strict=True)
            if day in days and (count := sum(not in_window.isdisjoint(pair) for pair in pairs)):
                counts[Kind.MOVED, before, after, later][day] = count
        for kind, unmatched in ((Kind.REMOVED, self.removed), (Kind.ADDED, self.added)):
            for day, fires in _group_by_day(_calendar_day, sorted(unmatched)).items():
                times = tuple(clock for _, clock in fires)
                before, after = (times, ()) if kind is Kind.REMOVED else ((), times)
                if count := len(in_window.intersection(fires)):
                    counts[kind, before, after, 0][day] = count
        found = [
            Difference(
                kind=kind,
                fires=sum(by_day.values()),
                days=sorted(by_day),
                before=before,
                after=after,
                later=later,
            )
            for (kind, before, after, later), by_day in counts.items()
        ]
        return sorted(
            found, key=lambda difference: (list(Kind).index(difference.kind), difference.days[0])
        )


def _group_by_day(day_of: Callable[[Fire], int], fires: Iterable[Fire]) -> dict[int, list[Fire]]:
    found: dict[int, list[Fire]] = defaultdict(list)
    for fire in fires:
        found[day_of(fire)].append(fire)
    return dict(found)


def _pair_fires(removed: Sequence[Fire], added: Sequence[Fire]) -> Sequence[tuple[Fire, Fire]]:
    """Match each fire time that a day lost with the nearest one that it gained."""
    if len(removed) == len(added) or max(len(removed), len(added)) > _MAX_PAIRED_BY_DISTANCE:
        return list(zip(removed, added, strict=False))
    found: dict[Fire, Fire] = {}
    for _, old, new in sorted(
        (_time_between(old, new), old, new) for old in removed for new in added
    ):
        if old not in found and new not in found.values():
            found[old] = new
    return list(found.items())


def _are_days_close(day: int, other: int) -> bool:
    return abs(day - other) <= NEAR_DAYS


def _in_same_month(day: int, other: int) -> bool:
    return day_to_date(day).replace(day=1) == day_to_date(other).replace(day=1)
