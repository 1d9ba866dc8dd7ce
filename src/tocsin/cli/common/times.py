"""Parsing and formatting of times and durations."""

import re
import time
from datetime import UTC, datetime, timedelta, tzinfo

from tocsin.domain.duration import parse_duration
from tocsin.domain.instant import DAY, Millis, format_instant, parse_instant

_RELATIVE = re.compile(r"(?:in\s|\+)\s*(\S.*)", re.IGNORECASE)
_CLOCK = re.compile(r"(\d{1,2}):(\d\d)(?::(\d\d))?")
_DATE = re.compile(r"(\d{4}-\d\d-\d\d)(?:[T ](\d{1,2}):(\d\d)(?::(\d\d))?)?")
_STEPS = (("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000))


def now_ms() -> Millis:
    """Return the current Unix time in milliseconds."""
    return time.time_ns() // 1_000_000


def is_time_of_day(text: str) -> bool:
    """Whether a text that a user has entered is a time without a date, such as ``18:00``."""
    return _CLOCK.fullmatch(text.strip()) is not None


def parse_user_time(text: str, *, now: Millis, zone: tzinfo | None = None) -> Millis:
    """Parse a user-entered time into Unix milliseconds; raise ``ValueError`` if it is invalid.

    Accepts RFC 3339, a local date and time (``2026-12-24 18:00``), a time of day (``18:00``, its
    next occurrence) or a relative time (``in 15m``, ``+1h30m``, ``now``). Local times use ``zone``,
    by default this machine's time zone.
    """
    text = text.strip()
    if text.lower() == "now":
        return now
    if relative := _RELATIVE.fullmatch(text):
        return now + parse_duration(relative[1])
    if clock := _CLOCK.fullmatch(text):
        hour, minute, second = (int(part or 0) for part in clock.groups())
        today = datetime.fromtimestamp(now / 1_000, zone).replace(tzinfo=None)
        day = _make_datetime(today.year, today.month, today.day, hour, minute, second)
        instant = _local_time_to_millis(day, zone)
        return instant if instant > now else _local_time_to_millis(day + timedelta(days=1), zone)
    if date := _DATE.fullmatch(text):
        year, month, day_of_month = (int(part) for part in date[1].split("-"))
        hour, minute, second = (int(part or 0) for part in date.groups()[1:])
        return _local_time_to_millis(
            _make_datetime(year, month, day_of_month, hour, minute, second), zone
        )
    try:
        return parse_instant(text)
    except ValueError:
        raise ValueError(
            f"{text!r} is not an instant such as 2026-12-24T18:00:00Z, '2026-12-24 18:00', "
            "18:00 or 'in 15m'"
        ) from None


def load_zone(name: str | None) -> tzinfo | None:
    """Load a time zone by name (``None``: local time); raise ``ValueError`` if it is unknown."""
    if name is None:
        return None
    from tocsin.domain.schedule.zone_rules import local_rules  # Loads all of `schedule`.

    try:
        return local_rules().load_zone(name)
    except (KeyError, ValueError) as error:
        from tocsin.domain.schedule.zone_hints import check_zone

        check_zone(name)  # raises with a suggestion
        raise ValueError(str(error)) from None


def format_time_span(ms: float) -> str:
    """Format a duration with at most two units, such as ``3m``, ``2h 5m`` or ``12d``."""
    whole = int(abs(ms))
    for index, (unit, size) in enumerate(_STEPS):
        count, rest = divmod(whole, size)
        if count == 0:
            continue
        if count < 10 and unit in "dh":
            small_unit, small = _STEPS[index + 1]
            if rest >= small:
                return f"{count}{unit} {rest // small}{small_unit}"
        return f"{count}{unit}"
    return "0s"


def format_relative_time(instant: str | None, now: Millis) -> str:
    """Format a timestamp relative to now: ``in 3m``, ``2h 5m ago``, ``now``."""
    if instant is None:
        return ""
    distance = parse_instant(instant) - now
    if abs(distance) < 1_000:
        return "now"
    span = format_time_span(distance)
    return f"in {span}" if distance > 0 else f"{span} ago"


def to_datetime(instant: str, zone: tzinfo | None) -> datetime:
    """Convert a timestamp to the time in a zone; ``None`` stands for the user's own."""
    return datetime.fromtimestamp(parse_instant(instant) / 1_000, UTC).astimezone(zone)


def format_short_time(instant: str, now: Millis, zone: tzinfo | None = None) -> str:
    """Format a timestamp as ``21 Dec 03:00``, with the year and zone if they are not the user's."""
    at, moment = parse_instant(instant), to_datetime(instant, zone)
    text = f"{moment:%d %b %H:%M}" if abs(at - now) < 180 * DAY else f"{moment:%Y-%m-%d %H:%M}"
    return text if moment.utcoffset() == moment.astimezone().utcoffset() else f"{text} {moment:%Z}"


def format_in_zone(instant: str, zone: tzinfo | None) -> str:
    """Format a timestamp as local time, with weekday and zone abbreviation."""
    return f"{to_datetime(instant, zone):%a %Y-%m-%d %H:%M:%S %Z}"


def format_elapsed(ms: float | None) -> str:
    """Format a measured duration, such as ``0.8 ms``, ``1.25 s`` or ``3m 20s``."""
    if ms is None:
        return ""
    if ms < 10:
        return f"{ms:.1f} ms"
    if ms < 1_000:
        return f"{ms:.0f} ms"
    if ms < 60_000:
        return f"{ms / 1_000:.2f} s"
    minutes, rest = divmod(int(ms), 60_000)
    return f"{minutes}m {rest // 1_000}s"


def _make_datetime(*parts: int) -> datetime:
    try:
        return datetime(*parts)  # type: ignore[arg-type]  # noqa: DTZ001  # the zone is given later
    except ValueError as error:
        raise ValueError(f"no such date or time: {error}") from None


def _local_time_to_millis(moment: datetime, zone: tzinfo | None) -> Millis:
    """Convert a local time to Unix milliseconds.

    Raises ``ValueError`` if a daylight saving change skips or repeats that time.
    """
    first, second = (moment.replace(fold=fold, tzinfo=zone).timestamp() for fold in (0, 1))
    if first != second:
        back = datetime.fromtimestamp(first, zone).replace(tzinfo=None)
        where = f"in {zone}" if zone is not None else "here"
        if back != moment:
            raise ValueError(f"{moment} does not exist {where}: the clocks go forward then")
        raise ValueError(f"{moment} happens twice {where}: add an offset, such as +02:00")
    instant = int(first * 1_000)
    format_instant(instant)  # raises if it is out of range
    return instant
