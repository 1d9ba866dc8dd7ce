"""Parse the time spans of systemd (``systemd.time(7)``)."""

from __future__ import annotations

import re

_SPAN = re.compile(r"(\d{1,15}(?!\d)(?:\.\d+)?)\s*([a-zA-Z]*)\s*")

_UNITS = (
    (re.compile(r"us|usec"), 1e-3),
    (re.compile(r"ms|msec"), 1),
    (re.compile(r"|s|secs?|seconds?"), 1_000),
    (re.compile(r"m|mins?|minutes?"), 60_000),
    (re.compile(r"h|hr|hours?"), 3_600_000),
    (re.compile(r"d|days?"), 86_400_000),
    (re.compile(r"w|weeks?"), 604_800_000),
    (re.compile(r"M|months?"), 2_630_016_000),
    (re.compile(r"y|years?"), 31_557_600_000),
)


def parse_timespan(text: str) -> int:
    """Convert a systemd time span to milliseconds; raise ``ValueError`` if it is malformed."""
    total, at = 0.0, 0
    text = text.strip()
    while at < len(text) or not text:
        part = _SPAN.match(text, at)
        size = next((size for unit, size in _UNITS if part and unit.fullmatch(part[2])), None)
        if part is None or size is None:
            raise ValueError(f"{text!r} is not a time span")
        total += float(part[1]) * size
        at = part.end()
    return round(total)
