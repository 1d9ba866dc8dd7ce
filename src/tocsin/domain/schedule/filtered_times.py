"""The fire times of an expression whose dates pass through a ``DayFilter``.

The filter only replaces the expression's rule for dates. ``CronTimes`` finds the instants as for
any expression, so clock changes and the bound of its search are the same.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import date, datetime, timedelta
from functools import lru_cache
from itertools import pairwise

from tocsin.domain.instant import DAY, SECOND, Millis, day_to_date
from tocsin.domain.schedule.cron_next_fire_and_dst import CronTimes
from tocsin.domain.schedule.cron_syntax_and_day_rule import CronFields, DayRule
from tocsin.domain.schedule.kinds import FireTimes, OnCalendar, ScheduleKind
from tocsin.domain.schedule.oncalendar import CalendarTimes, LineTimes, parse_calendar_line
from tocsin.domain.schedule.open_days import MAX_CLOSED_RUN, date_to_day
from tocsin.domain.schedule.when_closed_and_repeat import NO_DAY, WHOLE_DAY, DayFilter
from tocsin.domain.schedule.zones import zone_offsets

_ALL_MONTHS = frozenset(range(1, 13))
_FIRST_DAY, _LAST_DAY = date_to_day(date(1970, 1, 1)), date_to_day(date.max)
_MAX_MOVE: Millis = MAX_CLOSED_RUN * DAY
_SAMPLE_START = date_to_day(date(2026, 1, 1))


def is_nominal_day(rule: DayRule, days: DayFilter, day: int) -> bool:
    """Whether an expression's rule and the schedule's ``repeat`` call for runs on a day."""
    if not _FIRST_DAY <= day <= _LAST_DAY or (days.repeat and not days.repeat.includes(day)):
        return False
    as_date = day_to_date(day)
    return as_date.month in rule.months and (rule.every_day or rule.matches(as_date))


def _active_seconds(rule: DayRule, days: DayFilter, day: int) -> list[range]:
    """Return the parts of a day in which the expression's times apply. Only pins split a day."""
    parts = [
        range(days.pinned_until(nominal), WHOLE_DAY)
        for nominal in days.nominal_days(day)
        if is_nominal_day(rule, days, nominal)
    ]
    reached: dict[int, int] = {}
    for nominal, pinned_day, until in days.pins:
        if pinned_day == day and is_nominal_day(rule, days, nominal):
            parts.append(range(reached.get(nominal, 0), until))
        reached[nominal] = until
    return parts


@lru_cache(maxsize=4_096)
def _filtered_rule(rule: DayRule, days: DayFilter) -> DayRule:
    return DayRule(
        months=_ALL_MONTHS,
        matches=lambda as_date: any(_active_seconds(rule, days, date_to_day(as_date))),
        every_day=False,
        both=True,
    )


def filtered_fields(fields: CronFields, days: DayFilter) -> CronFields:
    """Return an expression's fields with the dates on which its runs take place."""
    return replace(fields, day_rule=_filtered_rule(fields.day_rule, days))


def local_to_instant(day: int, second: int, timezone: str) -> Millis:
    """Return the first instant at which the local clock has reached a second of a day."""
    offsets = zone_offsets(timezone)
    local = datetime(1970, 1, 1, tzinfo=offsets.zone) + timedelta(days=day, seconds=second)
    at = max(0, int(local.timestamp()))
    start, _, offset, _ = offsets.period_at(at)
    is_skipped = at + offset != day * WHOLE_DAY + second
    return (start if is_skipped else at) * SECOND


def _find_gaps(rule: DayRule, days: DayFilter, timezone: str) -> Iterator[range]:
    """Yield, in order, the instants without runs on the days that pins have split."""
    split = {day for pin in days.pins for day in (pin.day, days.day_of(pin.nominal))}
    for day in sorted(day for day in split if day is not None and day != NO_DAY):
        parts = sorted((part.start, part.stop) for part in _active_seconds(rule, days, day) if part)
        reached = 0
        for start, stop in [*parts, (WHOLE_DAY, WHOLE_DAY)] if parts else ():
            if reached < start:
                yield range(*(local_to_instant(day, at, timezone) for at in (reached, start)))
            reached = max(reached, stop)


class _TimesWithGaps:
    """The fire times of an expression, except those in some ordered ranges of instants."""

    def __init__(self, times: CronTimes, gaps: Sequence[range]) -> None:
        self._times = times
        self._gaps = gaps

    def next_after(self, instant: Millis) -> Millis | None:
        start = next((gap.stop - 1 for gap in self._gaps if instant + 1 in gap), instant)
        found = self._times.next_after(start)
        for gap in self._gaps:
            if found is not None and found in gap:
                found = self._times.next_after(gap.stop - 1)
        return found

    def count(self, since: Millis, until: Millis) -> int:
        return sum(self._times.count(*part) for part in self._outside_gaps(since, until))

    def between(self, since: Millis, until: Millis) -> list[Millis]:
        parts = self._outside_gaps(since, until)
        return [instant for part in parts for instant in self._times.between(*part)]

    def bitmap(self, since: Millis, until: Millis) -> int:
        return sum(
            self._times.bitmap(start, end) << start // SECOND - since // SECOND
            for start, end in self._outside_gaps(since, until)
        )

    def _outside_gaps(self, since: Millis, until: Millis) -> Iterator[tuple[Millis, Millis]]:
        for gap in self._gaps:
            if since < gap.start < until:
                yield since, gap.start
            if gap.start < until:
                since = max(since, gap.stop)
        if since < until:
            yield since, until


def _line_times(fields: CronFields, days: DayFilter, timezone: str) -> LineTimes:
    times = CronTimes(filtered_fields(fields, days), zone_offsets(timezone))
    gaps = list(_find_gaps(fields.day_rule, days, timezone))
    if days.repeat is not None:  # Its start may lie beyond the bound of a search.
        gaps.insert(0, range(-DAY, (days.repeat.start - 1) * DAY - _MAX_MOVE))
    return _TimesWithGaps(times, gaps) if gaps else times


@lru_cache(maxsize=4_096)
def filtered_times(kind: ScheduleKind, days: DayFilter, timezone: str) -> FireTimes:
    """Return the cached fire times of a ``cron`` or ``oncalendar`` schedule with a filter."""
    if not isinstance(kind, OnCalendar):
        return _line_times(kind.cron_fields()[0], days, timezone)
    return CalendarTimes(
        (
            range(line.span.start - _MAX_MOVE, line.span.stop + _MAX_MOVE),
            _line_times(line.fields, days, timezone),
        )
        for line in map(parse_calendar_line, kind.expression.splitlines())
    )


@lru_cache(maxsize=1_024)
def shortest_filtered_gap(kind: ScheduleKind, days: DayFilter) -> Millis | None:
    """Return the shortest time between fires in a sample of four years, ignoring clock changes."""
    gap = kind.shortest_gap()
    if gap is None or gap < DAY:
        return gap
    first = max(_SAMPLE_START, min(days.open_days.exceptions, default=0))
    since = max(first, days.repeat.start if days.repeat else 0) * DAY
    fires = filtered_times(kind, days, "UTC").between(since, since + 4 * 366 * DAY)
    return min((later - earlier for earlier, later in pairwise(fires)), default=gap)
