"""Parse systemd's calendar events and time spans (``systemd.time(7)``)."""

import re
from collections.abc import Sequence

from tocsin.importers.errors import Untranslatable
from tocsin.standalone.timespans import read_timespan

_TRAILING_ZONE = re.compile(r"\s[A-Za-z][\w/+-]*$")


def calendar_schedule(expressions: Sequence[str], zone: str | None) -> dict[str, str]:
    """Build a schedule from ``OnCalendar`` expressions, with ``zone`` as the default time zone."""
    schedule = {"oncalendar": "\n".join(expressions)}
    if zone and not all(map(_TRAILING_ZONE.search, expressions)):
        schedule["timezone"] = zone
    return schedule


def parse_timespan(text: str) -> int:
    """Convert a systemd time span to milliseconds; raise ``Untranslatable`` if it is malformed."""
    if (span := read_timespan(text)) is None:
        raise Untranslatable(f"{text.strip()!r} is not a time span")
    return span
