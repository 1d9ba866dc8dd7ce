"""A time limit for a monitor's runs that follows from how long its successes have taken."""

from tocsin.domain.instant import DAY, HOUR, Millis
from tocsin.domain.monitors.state import Durations

MIN_SUCCESSES = 5
"""The number of measured successes from which on a monitor's runs get the limit."""

_FACTOR, _MARGIN = 3, HOUR

_MONTH: Millis = 31 * DAY
"""Months are spans of this length, so that the last one always includes a month's end."""


def add_duration(known: Durations | None, duration: Millis, at: Millis) -> Durations:
    """Record the duration of a run that has succeeded."""
    current, previous = _find_longest(known, at)
    return Durations(
        successes=min(MIN_SUCCESSES, 1 + (known.successes if known else 0)),
        month=at // _MONTH,
        longest=max(current or 0, duration),
        longest_before=previous,
    )


def find_usual_limit(known: Durations | None, at: Millis) -> Millis | None:
    """Return how long a run that starts now may take; ``None`` if too little is known."""
    longest = [duration for duration in _find_longest(known, at) if duration is not None]
    if known is None or known.successes < MIN_SUCCESSES or not longest:
        return None
    return _FACTOR * max(longest) + _MARGIN


def usual_duration_of(limit: Millis) -> Millis:
    """Return the duration of the longest success, from which a limit was derived."""
    return (limit - _MARGIN) // _FACTOR


def _find_longest(known: Durations | None, at: Millis) -> tuple[Millis | None, Millis | None]:
    """Return the longest successes of the month of ``at``, and of the month before."""
    if known is None or at // _MONTH > known.month + 1:
        return None, None
    if at // _MONTH > known.month:
        return None, known.longest
    return known.longest, known.longest_before
