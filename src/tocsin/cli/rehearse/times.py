"""Parsing of the time ranges of ``tocsin rehearse``."""

import re
from datetime import datetime, timedelta

from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.times import now_ms, parse_user_time
from tocsin.domain.duration import parse_duration
from tocsin.domain.instant import DAY, MAX_INSTANT, Millis
from tocsin.domain.rehearsal.local_time import years_after

MAX_YEARS = 10

_YEARS = re.compile(r"(\d{1,4})\s*y(?:ears?)?", re.IGNORECASE | re.ASCII)
_CLOCK = re.compile(r"\d{1,2}:\d\d(?::\d\d)?")


def parse_period(start: str | None, length: str) -> tuple[Millis, Millis]:
    """Parse ``--from`` and ``--for`` into start and end times; raise a usage error if invalid."""
    since = now = now_ms()
    if start is not None:
        try:
            since = parse_user_time(start, now=now)
        except ValueError as error:
            raise usage_error(f"--from: {error}") from None
    try:
        years = _YEARS.fullmatch(length.strip())
        until = years_after(since, int(years[1])) if years else since + parse_duration(length)
    except ValueError as error:
        raise usage_error(f"--for: {error}; or years, as 1y") from None
    if not since < until <= min(years_after(since, MAX_YEARS), MAX_INSTANT - 366 * DAY):
        raise usage_error(
            f"--for {length}: up to {MAX_YEARS}y can be rehearsed, until the year 9998"
        )
    return since, until


def parse_outage(text: str) -> tuple[Millis, Millis]:
    """Parse ``--outage START/END`` as local times; raise a usage error if invalid.

    The end may also be a time of day, meaning its next occurrence, or a duration such as ``3h30m``.
    """
    first, has_end, last = (part.strip() for part in text.partition("/"))
    if not has_end:
        raise usage_error("--outage: write when it began and ended, as 2026-12-01T02:00/05:30")
    now = now_ms()
    try:
        since = parse_user_time(first, now=now)
        if _CLOCK.fullmatch(last):
            day = datetime.fromtimestamp(since / 1_000).astimezone().date()
            until = parse_user_time(f"{day} {last}", now=now)
            if until <= since:
                until = parse_user_time(f"{day + timedelta(days=1)} {last}", now=now)
        else:
            until = _parse_outage_end(last, since, now)
    except ValueError as error:
        raise usage_error(f"--outage: {error}") from None
    if not since < until <= since + 366 * DAY:
        raise usage_error("--outage: it has to end after it began, within a year")
    return since, until


def _parse_outage_end(text: str, since: Millis, now: Millis) -> Millis:
    try:
        return since + parse_duration(text)
    except ValueError:
        return parse_user_time(text, now=now)
