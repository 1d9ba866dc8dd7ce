"""The schedule of a systemd timer, for the host watcher, ``discover`` and ``import``.

A timer is given as in its unit file, with the list of values of each setting. The functions raise
``ValueError`` for a malformed time span.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from tocsin.standalone.timespans import parse_timespan
from tocsin.standalone.timezone import lacks_timezone

TimerSettings = Mapping[str, Sequence[str]]

_DEFAULT_ACCURACY = "1min"
_ASSUMED_RUN_LENGTH = 3_600_000


class Delays(NamedTuple):
    """Milliseconds by which a run may start after the time in the timer's schedule."""

    jitter: int
    """By systemd's own choice."""
    restart: int
    """After a reboot, which begins the count of an interval anew."""
    previous_run: int
    """Because the interval counts from the end of a run, whose length is unknown."""


def convert_schedule(
    timer: TimerSettings, zone: str | None, format_interval: Callable[[int], str]
) -> dict[str, str] | None:
    """Return a timer's schedule without its delays, or ``None`` if it does not repeat.

    ``zone`` is the host's time zone, and ``format_interval`` takes milliseconds.
    """
    if calendar := timer.get("OnCalendar"):
        schedule = {"oncalendar": "\n".join(calendar)}
        if zone and any(map(lacks_timezone, calendar)):
            schedule["timezone"] = zone
        return schedule
    interval = _read_shortest(timer, "OnUnitActiveSec") or _read_shortest(
        timer, "OnUnitInactiveSec"
    )
    return {"every": format_interval(interval)} if interval else None


def find_delays(timer: TimerSettings) -> Delays:
    """Return how late the runs of a repeating timer may be."""
    accuracy = parse_timespan(timer.get("AccuracySec", [_DEFAULT_ACCURACY])[-1])
    jitter = accuracy + read_random_delay(timer)
    if timer.get("OnCalendar"):
        return Delays(jitter, restart=0, previous_run=0)
    first_runs = ("OnBootSec", "OnStartupSec", "OnActiveSec")
    return Delays(
        jitter,
        restart=max(_read_shortest(timer, name) for name in first_runs),
        previous_run=0 if _read_shortest(timer, "OnUnitActiveSec") else _ASSUMED_RUN_LENGTH,
    )


def read_random_delay(timer: TimerSettings) -> int:
    """Return a timer's ``RandomizedDelaySec`` in milliseconds."""
    return parse_timespan(timer.get("RandomizedDelaySec", ["0"])[-1])


def _read_shortest(timer: TimerSettings, name: str) -> int:
    """A repeated setting adds a trigger, and the earliest one starts the service. 0 means none."""
    spans = (parse_timespan(text) for text in timer.get(name, ()) if text != "infinity")
    return min(spans, default=0)
