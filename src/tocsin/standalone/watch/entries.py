"""What the watcher sends: entries and reports."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

MIN_RUN_LIMIT = "1h"
"""Neither cron nor a timer needs a run to end before the next one is due."""


class Entry(NamedTuple):
    """A crontab line, a directory such as ``cron.daily``, or a timer."""

    key: str
    place: str
    """Its crontab or unit."""
    fields: Mapping[str, Any] = {}
    """Those of its monitor. Without a schedule, only failures alert."""
    excluded: str = ""
    """Why it has no monitor."""
    user: str = ""
    command: str = ""
    """What the journal calls it: a line's command, anacron's job or a timer's service."""
    shell: str = ""
    """A line's ``SHELL``."""
    is_stopped: bool = False
    """Whether it is a timer that is enabled, but not active."""


class Report(NamedTuple):
    """An event in a run of an entry."""

    key: str
    status: str
    run: str
    at: float
    error: str | None = None
    exit_status: int | None = None
    message: str | None = None
    skip_reason: str | None = None
    guarded: bool = False
    """Whether an ``ended`` run had the status 1, from its line's guard or from its work."""
    hint: str | None = None
    """The cure for a run without a result."""
