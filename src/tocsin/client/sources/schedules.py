"""Tocsin's schedules, built from a scheduler's parsed fields.

Their text would be misread as cron: both libraries require the day and the weekday to match, and
APScheduler's weekday 0 is Monday.
"""

import math
from collections.abc import Callable, Collection
from datetime import timedelta, timezone, tzinfo
from typing import Any

from .inventory import Entry

Schedule = dict[str, Any]

WEEKDAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")


def build_entry(key: str, translate: Callable[[], Schedule | None], *, enabled: bool) -> Entry:
    """Return an entry with its schedule, or with the reason why it has none."""
    try:
        return {"key": key, "enabled": enabled, "schedule": translate()}
    except Exception as error:  # noqa: BLE001  # one entry must not hide the others
        return {"key": key, "enabled": enabled, "problem": str(error)[:200] or repr(error)}


def every(interval: timedelta) -> Schedule:
    """Return an interval. It has no anchor, so that a restart cannot postpone a deadline."""
    return {"every": f"{max(1, math.ceil(interval.total_seconds()))}s"}


def listed(values: Collection[int], size: int) -> str:
    """Return a field of a calendar expression that has ``size`` possible values."""
    return "*" if len(values) == size else ",".join(f"{value:02}" for value in sorted(values))


def oncalendar(weekdays: Collection[int], date: str, time: str, zone: tzinfo | None) -> Schedule:
    """Return a calendar expression. Weekday 0 is Monday."""
    if not weekdays:
        raise ValueError("the schedule matches no weekday")
    names = "" if len(weekdays) == 7 else ",".join(WEEKDAYS[day] for day in sorted(weekdays))
    return {"oncalendar": f"{names} {date} {time}".lstrip(), "timezone": _zone_name(zone)}


def _zone_name(zone: tzinfo | None) -> str:
    if name := getattr(zone, "key", None) or getattr(zone, "zone", None):  # zoneinfo or pytz
        return str(name)
    if isinstance(zone, timezone):
        hours, rest = divmod(zone.utcoffset(None), timedelta(hours=1))
        if not rest:
            return f"Etc/GMT{-hours:+}" if hours else "UTC"
    raise ValueError("the time zone has no name; configure one such as Europe/Berlin")
