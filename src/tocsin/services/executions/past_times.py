"""The time that a trigger runs a job for (``--for``)."""

import re
from datetime import datetime, timedelta

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import SECOND, Millis, parse_instant
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.zones import format_local_time, zone_offsets

_FIELD = "fire_time"
_FORMS = "a date (2026-12-01), a local time (2026-12-01T08:30) or an RFC 3339 instant"
_LOCAL = re.compile(r"\d{4}-\d\d-\d\d(?P<time>[Tt ]\d\d:\d\d(:\d\d(\.\d+)?)?)?", re.ASCII)


def read_past_time(text: str, schedule: Schedule, now: Millis) -> Millis:
    """Return the instant that a text names; raises ``InvalidInput`` unless it has passed.

    A date stands for the job's scheduled time on that day, or for the day's start if it has none.
    """
    text = text.strip()
    try:
        if (match := _LOCAL.fullmatch(text)) is None:
            instant = parse_instant(text)
        else:
            zone = zone_offsets(schedule.timezone).zone
            local = datetime.fromisoformat(text).replace(tzinfo=zone)
            instant = _to_instant(local)
            if not match["time"]:
                instant = _only_time(schedule, instant, _to_instant(local + timedelta(days=1)))
    except (ValueError, OverflowError):
        raise InvalidInput.of(_FIELD, f"{text!r} is invalid: expected {_FORMS}") from None
    if instant > now:
        when = format_local_time(instant, schedule.timezone)
        raise InvalidInput.of(_FIELD, f"{when} is in the future; give a time that has passed")
    return instant


def _only_time(schedule: Schedule, start: Millis, end: Millis) -> Millis:
    times = [one for one in schedule.preview(start - 1, 2) if one < end]
    if len(times) > 1:
        raise InvalidInput.of(
            _FIELD,
            "names a day with several scheduled times; give one, such as "
            f"{format_local_time(times[0], schedule.timezone)}, or backfill the day",
        )
    return times[0] if times else start


def _to_instant(moment: datetime) -> Millis:
    if (instant := round(moment.timestamp() * SECOND)) <= 0:
        raise OverflowError
    return instant
