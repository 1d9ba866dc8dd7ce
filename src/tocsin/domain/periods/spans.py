"""The day, week or month that a run stands for, by which two schedules of a job are compared."""

from calendar import monthrange
from collections.abc import Iterator, Sequence
from datetime import UTC, date, datetime, timedelta
from functools import lru_cache
from typing import NamedTuple

from tocsin.domain.calls.placeholders import DATE_NAMES
from tocsin.domain.instant import DAY, HOUR, SECOND, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.starts import PastSchedule, find_schedule_of
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.zones import local_day, to_local_datetime

MAX_RUNS = 3
"""The most runs in a day, week or month for which two schedules are compared.

They are compared only if both have the same number of runs in it.
"""

LONGEST_SPAN: Millis = 33 * DAY
"""A month, and the difference between any two time zones."""


class Span(NamedTuple):
    """A day, week or month. Both dates are included."""

    name: str
    first: date
    last: date

    def includes(self, time: Millis, timezone: str) -> bool:
        """Whether a time has one of its dates in a time zone."""
        return self.first <= find_date(time, timezone) <= self.last

    @lru_cache(maxsize=256)  # noqa: B019  # a span is a value, and all jobs share the present ones
    def find_start(self, timezone: str) -> Millis:
        """Return the instant at which it begins in a time zone."""
        noon = datetime(*self.first.timetuple()[:3], 12, tzinfo=UTC)
        offset = to_local_datetime(int(noon.timestamp()) * SECOND, timezone).utcoffset()
        return local_day(int((noon - (offset or timedelta())).timestamp()) * SECOND, timezone)[0]

    def list_times(self, schedule: Schedule) -> list[Millis]:
        """List a schedule's times in it, up to one more than ``MAX_RUNS``."""
        return list(list_span_times(self, schedule))


@lru_cache(maxsize=256)  # Judging one edit asks for the same times seven times.
def list_span_times(span: Span, schedule: Schedule) -> tuple[Millis, ...]:
    """Implement ``Span.list_times``."""
    times = schedule.preview(span.find_start(schedule.timezone) - 1, MAX_RUNS + 1)
    return tuple(time for time in times if span.includes(time, schedule.timezone))


def find_span(day: date, gap: Millis) -> Span:
    """Return a date's day, week or month, whichever suits the shortest gap between runs."""
    if gap > 8 * DAY:
        last = monthrange(day.year, day.month)[1]
        return Span("this month", day.replace(day=1), day.replace(day=last))
    if gap > 36 * HOUR:
        monday = day - timedelta(days=day.weekday())
        return Span("this week", monday, monday + timedelta(days=6))
    return Span("today", day, day)


def find_own_span(schedule: Schedule, time: Millis) -> Span | None:
    """Return the span whose work a run at a time does, if a schedule runs daily or less often.

    That is its week or month, unless the schedule has several runs there. Those are different work.
    """
    if (gap := schedule.shortest_gap() or 0) < DAY:
        return None
    day = find_date(time, schedule.timezone)
    span = find_span(day, gap)
    return span if len(span.list_times(schedule)) <= 1 else find_span(day, 0)


def find_date(time: Millis, timezone: str) -> date:
    """Return the date that a time has in a time zone."""
    return to_local_datetime(time, timezone).date()


def list_counterparts(job: Job, past: Sequence[PastSchedule], time: Millis) -> Iterator[Millis]:
    """Yield the times at which a job's other schedules do the same work as its period at ``time``.

    Raises ``ValueError`` for an unknown time zone.
    """
    own, others, since = find_schedule_of(job, past, time), [job.spec.schedule], 0
    for until, schedule in past:
        if since - LONGEST_SPAN < time < until + LONGEST_SPAN and schedule not in others:
            others.append(schedule)
        since = until
    for other in others:
        for counterpart in _pair(job, time, own, other) if other != own else ():
            if counterpart != time and find_schedule_of(job, past, counterpart) == other:
                yield counterpart


def find_moved_run(time: Millis, own: Schedule, other: Schedule) -> Millis | None:
    """Return the time to which another schedule moves a run, by the order of a span's runs."""
    gap = min(own.shortest_gap() or 0, other.shortest_gap() or 0)
    span = find_span(find_date(time, own.timezone), gap)
    ours, theirs = span.list_times(own), span.list_times(other)
    is_paired = time in ours and len(ours) == len(theirs) <= MAX_RUNS
    return theirs[ours.index(time)] if is_paired else None


def _pair(job: Job, time: Millis, own: Schedule, other: Schedule) -> list[Millis]:
    """Pair the runs of a span in their order, or else a day's only run with all of its date."""
    if moved := find_moved_run(time, own, other):
        return [moved]
    span = find_span(find_date(time, own.timezone), 0)
    sends_date = any(name.startswith(DATE_NAMES) for _, name in job.spec.target.placeholders())
    return span.list_times(other) if sends_date and span.list_times(own) == [time] else []
