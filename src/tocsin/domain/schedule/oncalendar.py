"""systemd ``OnCalendar`` expressions.

The ``oncalendar`` library parses them and matches dates. `CronTimes` finds the fire times, because
they must not depend on where a search starts. As with a running systemd timer, a local time that a
clock change skips does not fire, and one that it repeats fires the first time only.
"""

import re
from calendar import timegm
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import lru_cache
from itertools import islice, pairwise
from typing import Protocol

from oncalendar import MAX_YEAR, BaseIterator, OnCalendarError

from tocsin.domain.instant import DAY, MAX_INSTANT, SECOND, Millis
from tocsin.domain.schedule.cron_description import describe_cron
from tocsin.domain.schedule.cron_field import SEE_RECIPES, CronField, parse_field, quote_for_error
from tocsin.domain.schedule.cron_next_fire_and_dst import CronTimes
from tocsin.domain.schedule.cron_syntax_and_day_rule import MAX_EXPRESSION, CronFields, DayRule
from tocsin.domain.schedule.description_hours import clock_changes
from tocsin.domain.schedule.zones import zone_names, zone_offsets

MAX_LINES = 50

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_ALIASES = {"anually": "yearly"} | dict.fromkeys(
    ("semi-annually", "biannually", "bi-annually"), "semiannually"
)
_STEPPED = re.compile(r"(?<![0-9])([0-9]+)(?:\.\.([0-9]+))?/([0-9]+)")
_CRON_RANGES = (range(60), range(60), range(24), range(1, 32), range(1, 13), range(7))


@dataclass(frozen=True, kw_only=True, slots=True)
class CalendarLine:
    """One parsed ``OnCalendar`` expression. `span` bounds its fire times in any time zone."""

    fields: CronFields
    span: range
    description: str


def normalize_calendar(text: str) -> tuple[str, str | None]:
    """Normalize ``OnCalendar`` expressions, one per line; return them and their trailing zone.

    Raises ``ValueError`` if an expression is invalid or the zones differ.
    """
    lines = [line.split() for line in text.splitlines() if line.strip()]
    if not 1 <= len(lines) <= MAX_LINES:
        raise ValueError(
            f"needs 1 to {MAX_LINES} expressions such as 'Mon..Fri 09:00', one per line"
        )
    for words in lines:
        if words[-1].upper() == "UTC":  # The only zone that systemd accepts in any case.
            words[-1] = "UTC"
    zones = {
        words.pop() if len(words) > 1 and words[-1] in zone_names() else None for words in lines
    }
    if len(zones) > 1:
        raise ValueError("mixes time zones: end all lines with the same zone, or set `timezone`")
    expressions = [" ".join(words) for words in lines]
    for expression in expressions:
        parse_calendar_line(expression)
    return "\n".join(expressions), zones.pop()


@lru_cache(maxsize=1_024)
def parse_calendar_line(expression: str) -> CalendarLine:
    """Parse one ``OnCalendar`` expression without a zone; raises ``ValueError`` if invalid."""
    if len(expression) > MAX_EXPRESSION:
        raise ValueError(f"has a line of more than {MAX_EXPRESSION} characters")
    try:
        parsed = _parse_expression(_ALIASES.get(expression.lower(), expression))
    except OnCalendarError as error:
        raise ValueError(
            f"{quote_for_error(expression)}: {str(error).lower()}; "
            f"expected [WEEKDAYS] [YEAR-MONTH-DAY] "
            "[HOUR:MINUTE[:SECOND]] [ZONE], such as 'Mon..Fri *-*-* 09:00', or a word such as daily"
            f"; {SEE_RECIPES}"
        ) from None
    years = parsed.years
    is_like_cron = len(years) == MAX_YEAR - _EPOCH.year and not parsed.any_reverse_day
    fields = CronFields(
        second=_build_cron_field(0, parsed.seconds),
        minute=_build_cron_field(1, parsed.minutes),
        hour=_build_cron_field(2, parsed.hours),
        # Only for the description: `day_rule` decides which dates match.
        day=_build_cron_field(3, parsed.days if is_like_cron else _CRON_RANGES[3]),
        month=_build_cron_field(4, parsed.months),
        weekday=_build_cron_field(5, {(day + 1) % 7 for day in parsed.weekdays}),
        day_rule=DayRule(
            months=frozenset(parsed.months),
            matches=lambda day: (
                day.year in years and parsed.match_dow(day) and parsed.match_dom(day)
            ),
            every_day=is_like_cron and len(parsed.days) == 31 and len(parsed.weekdays) == 7,
            both=True,
        ),
        fixed=True,
        fires_skipped=False,
    )
    return CalendarLine(
        fields=fields,
        span=range(_start_of_year(min(years)) - DAY, _end_of_last_day(parsed) + DAY),
        description=describe_cron(fields, clock_changes("UTC"))
        if is_like_cron
        else f"on {expression}",
    )


def _parse_expression(expression: str) -> BaseIterator:
    """Parse with the ``oncalendar`` library, correcting ``/step`` terms to match systemd."""
    BaseIterator(expression, _EPOCH)  # Rejects a step of 0 and a descending range.

    def correct_step(term: re.Match[str]) -> str:
        before, after = expression[: term.start()], expression[term.end() :]
        from_month_end = "~" in before.rpartition(" ")[2]
        first, step = int(term[1]), int(term[3])
        if term[2] is None:
            # `*:0/90` looks like every 90 minutes, and would fire hourly.
            second = max(0, first - step) if from_month_end else first + step
            try:
                BaseIterator(f"{before}{second}{after}", _EPOCH)
            except OnCalendarError:
                raise ValueError(
                    f"{quote_for_error(expression)}: the step in {term[0]} is too large "
                    f"for its field; for a fixed interval, use `every`; {SEE_RECIPES}"
                ) from None
        elif from_month_end or first == int(term[2]):
            # The library counts these from the other end, and reads `5..5/2` as `5/2`.
            return ",".join(map(str, range(first, int(term[2]) + 1, step)))
        return term[0]

    return BaseIterator(_STEPPED.sub(correct_step, expression), _EPOCH)


def _start_of_year(year: int) -> Millis:
    return timegm((year, 1, 1, 0, 0, 0)) * SECOND


def _end_of_last_day(parsed: BaseIterator) -> Millis:
    """Return a time in UTC after which no date matches, and a search for one would be in vain."""
    day = 31 if parsed.any_reverse_day else max(parsed.days)
    return timegm((max(parsed.years), max(parsed.months), 1, 0, 0, 0)) * SECOND + day * DAY


def _build_cron_field(position: int, values: Collection[int]) -> CronField:
    """Build a cron field that matches these values, using a range or step if possible."""
    ordered = sorted(values)
    steps = {later - earlier for earlier, later in pairwise(ordered)}
    text = ",".join(map(str, ordered))
    if len(steps) == 1:
        step = steps.pop()
        if ordered == list(_CRON_RANGES[position][::step]):
            text = f"*/{step}"
        elif len(ordered) > 2:
            text = f"{ordered[0]}-{ordered[-1]}/{step}"
    return parse_field(position, text.removesuffix("/1"))


class LineTimes(Protocol):
    """The fire times of one expression; see `CronTimes`."""

    def next_after(self, instant: Millis) -> Millis | None:
        """Return the first fire time after an instant."""

    def count(self, since: Millis, until: Millis) -> int:
        """Count the fire times in ``[since, until)``."""

    def between(self, since: Millis, until: Millis) -> list[Millis]:
        """List the fire times in ``[since, until)``."""

    def bitmap(self, since: Millis, until: Millis) -> int:
        """Return the fire times in ``[since, until)`` as bits."""


class CalendarTimes:
    """The combined, deduplicated fire times of several ``OnCalendar`` expressions in one zone."""

    def __init__(self, lines: Iterable[tuple[range, LineTimes]]) -> None:
        """Take each expression's fire times, with a range that contains them."""
        self._lines = list(lines)

    def next_after(self, instant: Millis) -> Millis | None:
        """Return the first fire time after an instant."""
        candidates = (
            times.next_after(max(instant, span.start))
            for span, times in self._lines
            if instant < span.stop
        )
        return min((candidate for candidate in candidates if candidate is not None), default=None)

    def count(self, since: Millis, until: Millis) -> int:
        """Count the fire times in ``[since, until)``; the cost is linear in the number of days."""
        if len(self._lines) == 1:
            return self._lines[0][1].count(since, until)
        return sum(bitmap.bit_count() for _, bitmap in self.bitmaps(since, until))

    def between(self, since: Millis, until: Millis) -> list[Millis]:
        """List the fire times in ``[since, until)``."""
        return sorted(
            {instant for _, times in self._lines for instant in times.between(since, until)}
        )

    def bitmaps(self, since: Millis, until: Millis) -> Iterator[tuple[Millis, int]]:
        """Yield the fire times in 24-hour chunks, as a start time and a bitmap of seconds."""
        start = self.next_after(since - 1)
        while start is not None and start < until:
            bitmap = 0
            for _, times in self._lines:
                bitmap |= times.bitmap(start, min(until, start + DAY))
            yield start, bitmap
            start = self.next_after(start + DAY - 1)


@lru_cache(maxsize=1_024)
def calendar_times(expressions: str, timezone: str) -> CalendarTimes:
    """Return the cached fire times of ``OnCalendar`` expressions, one per line."""
    return CalendarTimes(
        (line.span, CronTimes(line.fields, zone_offsets(timezone)))
        for line in map(parse_calendar_line, expressions.splitlines())
    )


@lru_cache(maxsize=1_024)
def shortest_calendar_gap(expressions: str) -> Millis | None:
    """Return the shortest time between two fires, ignoring clock changes.

    Examines only the first 366 days with fires, starting at each expression's first year.
    """
    times = calendar_times(expressions, "UTC")
    gaps = []
    for since in {parse_calendar_line(line).span.start for line in expressions.splitlines()}:
        days = list(islice(times.bitmaps(since, MAX_INSTANT), 366))
        for (start, bitmap), (following, _) in pairwise(days):
            gaps.append((following - start) // SECOND - bitmap.bit_length() + 1)
        for bitmap in {bitmap for _, bitmap in days}:
            gaps += [len(zeros) + 1 for zeros in set(f"{bitmap:b}".split("1")[1:-1])]
    return min(gaps) * SECOND if gaps else None
