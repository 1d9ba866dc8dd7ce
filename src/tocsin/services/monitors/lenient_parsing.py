"""Lenient parsing of reported values; invalid ones are ignored."""

from datetime import UTC, datetime
from math import isfinite

import orjson

from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.services.monitors.json_reports import sanitize_text

QUARTER: Millis = 15 * MINUTE
"""All zones differ from UTC by a multiple of this."""

EARLIEST: Millis = 1_000_000_000 * SECOND
"""Timestamps before 2001 are treated as unset."""

_LATEST_SECONDS = 1e11
"""Numbers beyond it count milliseconds, microseconds or nanoseconds."""


def read_timestamp(value: object, now: Millis) -> Millis | None:
    """Parse ISO 8601 text or a Unix timestamp.

    If the text has no time zone, the UTC offset that puts it closest to now is assumed.
    """
    number = read_number(value)
    if number is not None:
        while number >= _LATEST_SECONDS:
            number /= 1_000
        moment = round(number * SECOND)
    else:
        try:
            parsed = datetime.fromisoformat(str(value).strip())
        except ValueError:
            return None
        moment = round(parsed.replace(tzinfo=parsed.tzinfo or UTC).timestamp() * SECOND)
        if parsed.tzinfo is None and moment >= EARLIEST:
            moment += round((now - moment) / QUARTER) * QUARTER
    return moment if moment >= EARLIEST else None


def read_number(value: object) -> float | None:
    """Parse a non-negative number or numeric string."""
    if isinstance(value, bool) or not isinstance(value, int | float | str):
        return None
    try:
        number = float(value)
    except ValueError, OverflowError:
        return None
    return number if isfinite(number) and number >= 0 else None


def coerce_text(value: object, max_length: int) -> str | None:
    """Convert any value to truncated text; ``None`` if empty."""
    if value is None:
        return None
    text = value if isinstance(value, str) else orjson.dumps(value).decode()
    return sanitize_text(text.strip())[:max_length].strip() or None
