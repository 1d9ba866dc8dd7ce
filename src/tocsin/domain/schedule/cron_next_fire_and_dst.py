"""Computation of a cron expression's fire times in a time zone.

Clock changes follow Debian cron. An expression with fixed times (see ``CronFields``) fires once per
time of day: a skipped time fires at the change, and a repeated time at its first occurrence. Other
expressions follow the local clock: skipped times do not fire, and repeated times fire twice.

cronsim matches dates, but its iterator is not used: near clock changes its results depend on the
starting point, so a restart could lose fires. For example, in Australia/Lord_Howe it starts ``* 8 *
* *`` at 08:30 on the day of a change. The search here is also ten times as fast. A property test
checks that both agree away from clock changes.
"""

from bisect import bisect_left, bisect_right
from calendar import monthrange
from collections.abc import Iterator, Sequence
from datetime import date
from functools import lru_cache

from tocsin.domain.instant import EPOCH_ORDINAL, MAX_INSTANT, Millis
from tocsin.domain.schedule.cron_syntax_and_day_rule import CronFields, DayRule, parse_cron
from tocsin.domain.schedule.zones import ZoneOffsets, zone_offsets

_DAY = 86_400
_TWO_DAYS = 2 * _DAY
_LAST_DAY = date.max.toordinal() - EPOCH_ORDINAL
_LAST_SECOND = MAX_INSTANT // 1_000
# The rarest dates, such as a Monday that is the 29th of February, are at most 40 years apart.
# cronsim gives up after 50 years, too.
_HORIZON_DAYS = 50 * 366
_WINDOW = 4  # fire times
_AHEAD = 3_600  # seconds
_CHUNK_DAYS = 32  # days


class CronTimes:
    """The fire times of one expression in one zone, on whole seconds.

    Caches a few consecutive fire times, which jobs that fire together share.
    """

    __slots__ = (
        "_all_days",
        "_day_bitmap",
        "_days",
        "_fires_skipped",
        "_fixed",
        "_hours",
        "_minutes",
        "_offsets",
        "_seconds",
        "_start",
        "_times",
        "_window",
    )

    def __init__(self, fields: CronFields, offsets: ZoneOffsets) -> None:
        self._offsets = offsets
        self._fixed = fields.fixed
        self._fires_skipped = fields.fires_skipped
        self._day_bitmap = 0
        self._days = fields.day_rule
        self._all_days = fields.day_rule.every_day and len(fields.day_rule.months) == 12
        self._hours = _next_value_table(fields.hour.values, 24)
        self._minutes = _next_value_table(fields.minute.values, 60)
        self._seconds = _next_value_table(fields.second.values, 60)
        self._start = self._minutes[0] * 60 + self._seconds[0]
        self._times = fields.hour.values, fields.minute.values, fields.second.values
        self._window: list[int] = []

    def next_after(self, instant: Millis) -> Millis | None:
        """Return the first fire time after an instant, or ``None`` if none is within 50 years.

        There are no fire times before 1970 or after 9999.
        """
        second = instant // 1_000
        window = self._window  # Read once: another thread may replace it.
        index = bisect_right(window, second)
        if 0 < index < len(window):
            return window[index] * 1_000
        found = self._next_fire_second(second)
        if found is None:
            return None
        # Prefetch the near future on sequential access only; other jobs may share it.
        cached = [second, found]
        if window and second == window[-1]:
            while len(cached) <= _WINDOW and cached[-1] < second + _AHEAD:
                following = self._next_fire_second(cached[-1])
                if following is None:
                    break
                cached.append(following)
            cached.insert(0, window[-2])  # Monitors alternate queries for now and the due time.
        self._window = cached
        return found * 1_000

    def count(self, since: Millis, until: Millis) -> int:
        """Count the fire times in ``[since, until)``; the cost is linear in the number of days."""
        return sum(
            self._count_local_matches(first, end) + (0 if catch_up is None else 1)
            for first, end, _, catch_up in self._local_ranges(since, until)
        )

    def between(self, since: Millis, until: Millis) -> list[Millis]:
        """List the fire times in ``[since, until)``, in order."""
        found: list[Millis] = []
        of_day = self._seconds_of_day()
        for first, end, offset, catch_up in self._local_ranges(since, until):
            if catch_up is not None:
                found.append(catch_up * 1_000)
            for day in self._days_between(first // _DAY, -(-end // _DAY)):
                midnight = day * _DAY
                times = of_day
                if midnight < first or midnight + _DAY > end:
                    times = [second for second in of_day if first <= midnight + second < end]
                start = midnight - offset
                found += [(start + second) * 1_000 for second in times]
        return found

    def bitmap(self, since: Millis, until: Millis) -> int:
        """Return the fire times in ``[since, until)`` as bits; bit 0 is the second of `since`."""
        if not self._day_bitmap:
            hours, minutes, seconds = self._times
            minute = sum(1 << s for s in seconds)
            hour = sum(minute << 60 * m for m in minutes)
            self._day_bitmap = sum(hour << 3_600 * h for h in hours)
        bitmap, origin = 0, since // 1_000
        for first, end, offset, catch_up in self._local_ranges(since, until):
            if catch_up is not None:
                bitmap |= 1 << catch_up - origin
            for day in self._days_between(first // _DAY, -(-end // _DAY)):
                low = max(first, day * _DAY)
                part = (self._day_bitmap >> low % _DAY) & ((1 << end - low) - 1)
                bitmap |= part << low - offset - origin
        return bitmap

    def _local_ranges(
        self, since: Millis, until: Millis
    ) -> Iterator[tuple[int, int, int, int | None]]:
        """Split ``[since, until)`` into ranges of local time with a constant UTC offset.

        Yields start, end, offset, and the second at which times skipped by a clock change fire.
        """
        at, last = max(0, -(-since // 1_000)), min(-(-until // 1_000), _LAST_SECOND + 1)
        while at < last:
            start, end, offset, before = self._offsets.period_at(at)
            wall, catch_up = at + offset, None
            if self._fixed:
                unseen = start + before
                if at == start and unseen < wall and self._fires_skipped:
                    # Whatever the change skips fires once, at the change.
                    if self._count_local_matches(unseen, wall + 1):
                        catch_up = at
                    wall += 1
                else:
                    wall = max(wall, unseen)
            at = min(end, last)
            if catch_up is not None or wall < at + offset:
                yield wall, at + offset, offset, catch_up

    def _days_between(self, first: int, end: int) -> Sequence[int]:
        return range(first, end) if self._all_days else matching_days(self._days, first, end)

    def _seconds_of_day(self) -> Sequence[int]:
        hours, minutes, seconds = self._times
        return [h * 3_600 + m * 60 + s for h in hours for m in minutes for s in seconds]

    def _count_local_matches(self, first: int, end: int) -> int:
        """Count the matching local times in ``[first, end)``."""
        if first >= end:
            return 0
        day, second = divmod(first, _DAY)
        last_day, last_second = divmod(end, _DAY)
        hours, minutes, seconds = self._times
        whole = len(hours) * len(minutes) * len(seconds)
        found = -self._count_times_before(second) if self._matches_day(day) else 0
        found += whole * len(self._days_between(day, last_day))
        if last_second and self._matches_day(last_day):
            found += self._count_times_before(last_second)
        return found

    def _count_times_before(self, second: int) -> int:
        hours, minutes, seconds = self._times
        minute, s = divmod(second, 60)
        h, m = divmod(minute, 60)
        found = bisect_left(hours, h) * len(minutes)
        if self._hours[h] == h:
            found += bisect_left(minutes, m)
        found *= len(seconds)
        if self._hours[h] == h and self._minutes[m] == m:
            found += bisect_left(seconds, s)
        return found

    def _next_fire_second(self, second: int) -> int | None:
        """Return the first fire time after `second`, both in seconds since the epoch."""
        at = max(second + 1, 0)
        horizon = at + _HORIZON_DAYS * _DAY
        while at <= min(horizon, _LAST_SECOND):
            start, end, offset, before = self._offsets.period_at(at)
            # Walls are local times, as seconds since 1970-01-01 on the local clock.
            wall = at + offset
            if self._fixed:
                # Local times before `start + before` have occurred. Skipped ones fire at the
                # change.
                unseen = start + before
                wall = unseen if at == start and self._fires_skipped else max(wall, unseen)
            match = self._next_local_match(wall)
            if match is None:
                return None
            found = max(match - offset, at)
            if found < end:
                return found if found <= _LAST_SECOND else None
            # Offsets are shorter than a day, so they differ by less than two. From two days after
            # `at`, until two days before `found`, no local time lies outside of the run
            # that was just seen to be empty.
            at = end if end <= at + _TWO_DAYS else max(end, found - _TWO_DAYS)
        return None

    def _next_local_match(self, wall: int) -> int | None:
        """Return the first local time from `wall` on that matches; both are seconds since 1970."""
        day, second = divmod(wall, _DAY)
        if self._matches_day(day):
            time = self._next_time_of_day(second)
            if time is not None:
                return day * _DAY + time
        next_day = self._next_matching_day(day)
        if next_day is None:
            return None
        return next_day * _DAY + self._hours[0] * 3_600 + self._start

    def _next_time_of_day(self, second: int) -> int | None:
        """Return the first matching second of the day at or after `second`, if any."""
        minute, s = divmod(second, 60)
        h, m = divmod(minute, 60)
        hour = self._hours[h]
        if hour == h:
            minute = self._minutes[m]
            if minute == m:
                found = self._seconds[s]
                if found >= 0:
                    return h * 3_600 + m * 60 + found
                minute = self._minutes[m + 1]
            if minute >= 0:
                return h * 3_600 + minute * 60 + self._seconds[0]
            hour = self._hours[h + 1]
        return None if hour < 0 else hour * 3_600 + self._start

    def _matches_day(self, day: int) -> bool:
        return self._all_days or _rule_matches_day(self._days, day)

    def _next_matching_day(self, day: int) -> int | None:
        """The first matching day after `day`, both in days since 1970-01-01."""
        if self._all_days:
            return day + 1
        rule = self._days
        last = min(day + _HORIZON_DAYS, _LAST_DAY)
        day += 1
        while day <= last:
            as_date = date.fromordinal(day + EPOCH_ORDINAL)
            if as_date.month not in rule.months:
                # To the first of the next month.
                day += monthrange(as_date.year, as_date.month)[1] - as_date.day + 1
            elif rule.every_day or rule.matches(as_date):
                return day
            else:
                day += 1
        return None


def _rule_matches_day(rule: DayRule, day: int) -> bool:
    if day > _LAST_DAY:
        return False
    as_date = date.fromordinal(day + EPOCH_ORDINAL)
    return as_date.month in rule.months and (rule.every_day or rule.matches(as_date))


def matching_days(rule: DayRule, first: int, end: int) -> Sequence[int]:
    """List the matching days in ``[first, end)``, as days since 1970-01-01."""
    parts = range(first // _CHUNK_DAYS, -(-end // _CHUNK_DAYS))
    days = [day for part in parts for day in _matching_days_in_chunk(rule, part)]
    return days[bisect_left(days, first) : bisect_left(days, end)]


# Thousands of expressions that are counted together share a few rules.
@lru_cache(maxsize=4_096)
def _matching_days_in_chunk(rule: DayRule, part: int) -> tuple[int, ...]:
    return tuple(
        day
        for day in range(part * _CHUNK_DAYS, (part + 1) * _CHUNK_DAYS)
        if _rule_matches_day(rule, day)
    )


@lru_cache(maxsize=1024)
def _next_value_table(values: tuple[int, ...], size: int) -> tuple[int, ...]:
    """Build a table of the smallest value >= i for each i up to `size`; -1 if there is none."""
    found: list[int] = []
    for i in range(size, -1, -1):
        found.append(i if i in values else found[-1] if found else -1)
    return tuple(reversed(found))


@lru_cache(maxsize=8192)
def cron_times(expression: str, timezone: str) -> CronTimes:
    """Return the cached fire times; raises ``ValueError`` for a bad expression or zone."""
    return CronTimes(parse_cron(expression), zone_offsets(timezone))
