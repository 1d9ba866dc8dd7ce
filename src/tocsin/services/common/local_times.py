"""Dates and times that a request gives in a job's time zone."""

import re
from datetime import datetime, timedelta
from typing import NamedTuple

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import MAX_INSTANT, SECOND, Millis, parse_instant
from tocsin.domain.schedule.zones import zone_offsets

FORMS = "a date (2026-12-01), a local time (2026-12-01T08:30) or an RFC 3339 instant"

_LOCAL = re.compile(r"\d{4}-\d\d-\d\d(?P<time>[Tt ]\d\d:\d\d(:\d\d(\.\d+)?)?)?", re.ASCII)


class LocalTime(NamedTuple):
    """The first and last instant that a text can mean. They differ for a day or a clock change."""

    first: Millis
    last: Millis
    is_day: bool = False


def read_local_time(text: str, field: str, timezone: str) -> LocalTime:
    """Parse one of the ``FORMS``; raises ``InvalidInput`` if the text is invalid."""
    text = text.strip()
    try:
        if (match := _LOCAL.fullmatch(text)) is None:
            return LocalTime(instant := parse_instant(text), instant)
        local = datetime.fromisoformat(text).replace(tzinfo=zone_offsets(timezone).zone)
        if not match["time"]:
            end = _to_instant(local + timedelta(days=1))
            return LocalTime(_to_instant(local), end - 1, is_day=True)
        instants = [_to_instant(local.replace(fold=fold)) for fold in (0, 1)]
        return LocalTime(min(instants), max(instants))
    except ValueError, OverflowError:
        raise InvalidInput.of(field, f"{text!r} is invalid: expected {FORMS}") from None


def read_local_range(start: str | None, end: str | None, timezone: str) -> tuple[Millis, Millis]:
    """Return the instants of ``from`` and ``to``; raises ``InvalidInput`` if invalid."""
    first = 0 if start is None else read_local_time(start, "from", timezone).first
    last = MAX_INSTANT if end is None else read_local_time(end, "to", timezone).last
    if last < first:
        raise InvalidInput.of("to", f"{end!r} is before the start of the range, {start!r}")
    return first, last


def _to_instant(moment: datetime) -> Millis:
    if (instant := round(moment.timestamp() * SECOND)) <= 0:
        raise OverflowError
    return instant
