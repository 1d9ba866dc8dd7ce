"""Fast counting of how many calls a set of jobs makes in each minute.

The 1,440 counts of a day are packed into one large integer, so that one addition sums two days.
Cron expressions that match the same dates are counted together. Individual fire times are listed
only around clock changes and on a schedule's first and last day.
"""

from array import array
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import cycle, islice
from math import gcd

from tocsin.domain.instant import DAY, MINUTE, SECOND, Millis
from tocsin.domain.rehearsal.schedule_findings import list_clock_changes
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.cron_next_fire_and_dst import matching_days
from tocsin.domain.schedule.cron_syntax_and_day_rule import DayRule
from tocsin.domain.schedule.zones import zone_offsets

CALL = 1 << 20
"""One call as a fixed-point number, so that jitter can spread a call over several minutes."""

_MINUTES = DAY // MINUTE
_DIGIT = 64
_DAY_BITS = _MINUTES * _DIGIT
_WHOLE_DAY = (1 << _DAY_BITS) - 1
_DAY_SECONDS = DAY // SECOND

_MAX_LISTED_PER_DAY = 4
"""Up to this many fires a day, enumerating is faster than a pattern."""

_MAX_PERIOD = 7 * _MINUTES
"""Intervals whose pattern repeats after more minutes are enumerated."""


def calls_by_day(schedules: Mapping[Schedule, int], since: Millis, days: int) -> Sequence[int]:
    """Count calls per minute from ``since``; return one integer per day for ``unpack_minutes``.

    ``since`` is a whole minute. ``schedules`` maps each schedule to its number of jobs. Fires
    before ``since`` are ignored, even if jitter delays them into the range.
    """
    found = _MinuteCounts(since, days)
    groups: dict[tuple[range, int], dict[Schedule, int]] = defaultdict(dict)
    for schedule, times in schedules.items():
        minutes = jitter_minutes(schedule)
        groups[_fully_active_days(schedule, since, days), minutes][schedule] = (
            CALL * times // minutes
        )
    for (regular, minutes), alike in groups.items():
        if regular and len(regular) == days:
            _add_repeating_schedules(found, alike, minutes)
            continue
        part = _MinuteCounts(since + regular.start * DAY, len(regular))
        if regular:
            _add_repeating_schedules(part, alike, 1)
            for number, day in zip(regular, part.daily_totals(), strict=True):
                found.add_packed_counts(_spread_over_minutes(day, minutes), since + number * DAY)
        found.add_each_fire(alike, minutes, since, part.since)
        found.add_each_fire(alike, minutes, part.until, found.until)
    return found.daily_totals()


def _fully_active_days(schedule: Schedule, since: Millis, days: int) -> range:
    """Return the days on which a schedule is active all day, which can be counted in bulk.

    The range is empty if listing the individual fire times is faster.
    """
    interval, first = schedule.interval, max(since, schedule.starts_at or since)
    if interval is not None and _repeat_period_minutes(interval) <= _MAX_PERIOD:
        first = max(first, schedule.anchor)
    elif len(schedule.cron_fields()) != 1:
        return range(0)
    last = days if schedule.ends_at is None else min(days, (schedule.ends_at - since) // DAY)
    regular = range(-((since - first) // DAY), last)
    if len(regular) < days and schedule.count(
        since, since + days * DAY
    ) <= _MAX_LISTED_PER_DAY * len(regular):
        return range(0)
    return regular or range(0)


def _add_repeating_schedules(
    found: _MinuteCounts, schedules: Mapping[Schedule, int], minutes: int
) -> None:
    """Add the per-minute calls of schedules that are active throughout the counted days."""
    crons: dict[tuple[str, DayRule], dict[Schedule, int]] = defaultdict(dict)
    intervals: dict[Millis, Counter[Millis]] = defaultdict(Counter)
    for schedule, calls in schedules.items():
        if schedule.interval is None:
            crons[schedule.timezone, schedule.cron_fields()[0].day_rule][schedule] = calls
        else:
            intervals[schedule.interval][schedule.anchor] += calls
    for (timezone, rule), alike in crons.items():
        _add_crons(found, timezone, rule, minutes, alike)
    for interval, anchors in intervals.items():
        _add_intervals(found, interval, minutes, anchors)


def unpack_minutes(day: int) -> Sequence[int]:
    """Split the integer that encodes a day into its calls per minute, each scaled by ``CALL``."""
    return array("Q", day.to_bytes(_DAY_BITS // 8, "little"))


def jitter_minutes(schedule: Schedule) -> int:
    """Return the number of minutes over which a schedule's jitter spreads calls."""
    if schedule.jitter < 2 * MINUTE:
        return 1
    gap = schedule.shortest_gap()
    return max(1, (schedule.jitter if gap is None else min(schedule.jitter, gap)) // MINUTE)


class _MinuteCounts:
    """Counts of calls per minute. Each day's counts are stored as bit fields of one integer."""

    def __init__(self, since: Millis, days: int) -> None:
        self.since = since
        self.until = since + days * DAY
        self._days = [0] * days

    def add_packed_counts(self, minutes: int, *starts: Millis) -> None:
        """Add a series of per-minute counts, encoded as one integer, once at each start time."""
        shifted: dict[int, int] = {}
        for at in starts:
            day, first = divmod((at - self.since) // MINUTE, _MINUTES)
            if first not in shifted:
                shifted[first] = minutes << first * _DIGIT
            if 0 <= day < len(self._days):
                self._days[day] += shifted[first]
            elif day < 0:
                self._days[0] += shifted[first] >> -day * _DAY_BITS

    def add_each_fire(
        self, schedules: Mapping[Schedule, int], minutes: int, since: Millis, until: Millis
    ) -> None:
        """Add the calls of schedules in a time range by enumerating their fire times."""
        since, until = max(since, self.since), min(until, self.until)
        days: dict[int, array[int]] = defaultdict(_empty_day)
        for schedule, calls in schedules.items():
            for fire_time in schedule.between(since, until):
                day, minute = divmod((fire_time - self.since) // MINUTE, _MINUTES)
                days[day][minute] += calls
        for day, found in days.items():
            self.add_packed_counts(
                _spread_over_minutes(_pack_minutes(found), minutes), self.since + day * DAY
            )

    def daily_totals(self) -> Sequence[int]:
        """Return each day's per-minute counts as one integer, carrying overflow to the next day."""
        found, over = [], 0
        for day in self._days:
            calls = day + over
            over = calls >> _DAY_BITS
            found.append(calls & _WHOLE_DAY)
        return found


def _add_crons(
    found: _MinuteCounts, timezone: str, rule: DayRule, minutes: int, alike: Mapping[Schedule, int]
) -> None:
    """Add the per-minute calls of cron schedules that share a time zone and matching dates."""
    of_day = _empty_day()
    for schedule, calls in alike.items():
        (fields,) = schedule.cron_fields()
        calls_a_minute = calls * len(fields.second.values)
        for hour in fields.hour.values:
            for minute in fields.minute.values:
                of_day[60 * hour + minute] += calls_a_minute
    day_minutes = _spread_over_minutes(_pack_minutes(of_day), minutes)

    first, last = (instant // SECOND for instant in (found.since - 2 * DAY, found.until + DAY))
    changes = list_clock_changes(timezone, first * SECOND, last * SECOND)
    offset = changes[0].before if changes else _utc_offset_seconds(timezone, found.since)
    day = (first + offset) // _DAY_SECONDS
    for change_at in changes:
        low, high = sorted(
            (change_at.second + change_at.before, change_at.second + change_at.after)
        )
        odd = range((low - 1) // _DAY_SECONDS, high // _DAY_SECONDS + 1)
        found.add_packed_counts(
            day_minutes, *_day_start_times(matching_days(rule, day, odd.start), change_at.before)
        )
        since, until = (
            odd.start * _DAY_SECONDS - change_at.before,
            odd.stop * _DAY_SECONDS - change_at.after,
        )
        found.add_each_fire(alike, minutes, since * SECOND, until * SECOND)
        day, offset = odd.stop, change_at.after
    found.add_packed_counts(
        day_minutes,
        *_day_start_times(matching_days(rule, day, (last + offset) // _DAY_SECONDS), offset),
    )


def _day_start_times(days: Sequence[int], offset: int) -> Iterator[Millis]:
    """Yield the start of each local day, given a UTC offset in seconds."""
    return ((day * _DAY_SECONDS - offset) * SECOND for day in days)


def _add_intervals(
    found: _MinuteCounts, interval: Millis, minutes: int, anchors: Mapping[Millis, int]
) -> None:
    """Add the per-minute calls of schedules with the same interval but different start times."""
    period = _repeat_period_minutes(interval)
    calls = [0] * period
    for anchor, times in anchors.items():
        for fire_time in range(anchor % interval, period * MINUTE, interval):
            calls[fire_time // MINUTE] += times
    days: dict[int, int] = {}
    for at in range(found.since, found.until, DAY):
        start = at // MINUTE % period
        if start not in days:
            of_day = array("Q", islice(cycle(calls), start, start + _MINUTES))
            days[start] = _spread_over_minutes(_pack_minutes(of_day), minutes)
        found.add_packed_counts(days[start], at)


def _repeat_period_minutes(interval: Millis) -> int:
    """Return the number of minutes after which an interval's pattern of fire times repeats."""
    return interval // gcd(interval, MINUTE)


def _empty_day() -> array[int]:
    return array("Q", bytes(_DAY_BITS // 8))


def _pack_minutes(minutes: array[int]) -> int:
    return int.from_bytes(minutes.tobytes(), "little")


def _spread_over_minutes(calls: int, minutes: int) -> int:
    """Copy each minute's call count to ``minutes`` consecutive minutes, to model jitter."""
    found, done, width = 0, 0, 1
    while minutes:
        if minutes & 1:
            found += calls << done * _DIGIT
            done += width
        calls += calls << width * _DIGIT
        width, minutes = 2 * width, minutes >> 1
    return found


def _utc_offset_seconds(timezone: str, at: Millis) -> int:
    return zone_offsets(timezone).offset_at(at) // SECOND
