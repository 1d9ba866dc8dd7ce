"""The time zone of a schedule that a host states without one."""

from __future__ import annotations

import os


def lacks_timezone(oncalendar: str) -> bool:
    """Return whether an OnCalendar expression is non-empty and names no time zone."""
    words = oncalendar.split()
    return len(words) == 1 or (len(words) > 1 and not words[-1][0].isalpha())


def system_timezone() -> str | None:
    """Return the system time zone that cron uses, ignoring ``TZ``; ``None`` if unknown."""
    _, found, name = os.path.realpath("/etc/localtime").partition("/zoneinfo/")
    if found:
        return name
    try:
        with open("/etc/timezone", encoding="utf-8") as file:  # noqa: PTH123  # pathlib is slow
            return file.read().strip() or None
    except (OSError, ValueError):
        return None
