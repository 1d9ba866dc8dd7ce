"""What a user owns: a monitor, an expectation about something that runs elsewhere."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum

from tocsin.domain.alerts.incident import Link
from tocsin.domain.instant import HOUR, MINUTE, SECOND, Millis
from tocsin.domain.job import Json
from tocsin.domain.schedule import Schedule
from tocsin.domain.value import Value

MIN_GRACE: Millis = MINUTE
MAX_GRACE: Millis = HOUR
"""Bounds of the grace that a monitor has where it names none."""

LONGEST_RUN: Millis = 24 * HOUR
"""How long a run may take at most, where the monitor does not say."""

STALE_AFTER: Millis = 10 * MINUTE
"""How long a run that sends heartbeats may be silent."""

OUTAGE: Millis = 30 * SECOND
"""So long without a node that could hear reports is an outage; so is a clock that jumps by it."""

SHORTEST_OUTAGE: Millis = 10 * SECOND
"""The least that a monitor may ask for instead: shorter gaps are not stored."""

REPORTS_KEPT = 1_000
"""Reports, and changes of health, that are kept of a monitor."""


class Health(StrEnum):
    """The health of a monitor."""

    NEW = "new"
    """Nothing was ever heard of it."""
    UP = "up"
    LATE = "late"
    """Due, and within its grace."""
    DOWN = "down"
    UNKNOWN = "unknown"
    """Tocsin could not hear it, or does not know yet what to make of the silence."""
    PAUSED = "paused"


class Origin(StrEnum):
    """Who made a monitor."""

    PERSON = "person"
    REPORT = "report"
    """A program that reported: its later reports may change the definition."""


@dataclass(frozen=True, kw_only=True, slots=True)
class MonitorSpec:
    """The definition as its owner wrote it; ``None`` stands for a default that depends."""

    schedule: Schedule | None = None
    """``None``: nothing is expected at any time; only failures and overruns count."""
    grace: Millis | None = None
    """How long after it was due the first sign may come."""
    longest_run: Millis | None = None
    stale_after: Millis | None = None
    """After how long without a heartbeat a run counts as stale, also where it never sent one;
    ``None``: 10 minutes, only for runs that sent one."""
    early: Millis | None = None
    """How long before a fire time a success counts for it."""
    clock_change_grace: Millis | None = None
    """More grace where the clocks skip or repeat an hour."""
    outage_after: Millis | None = None
    """How long Tocsin must have been unable to hear it for its silence to be excused."""
    outage_wait: Millis | None = None
    """How long it is waited for at least after an outage of Tocsin."""
    reopen_within: Millis | None = None
    """Down again within this after a recovery reopens the incident."""
    reopen_quiet: Millis | None = None
    """Least time between two messages that it is down again."""
    max_reports: int | None = None
    """How many of its reports are kept."""
    retention: Millis | None = None
    """How long its history is kept; ``None``: as the server says."""
    failures: int = 1
    """How many in a row bring it down."""
    misses: int = 1
    resume_on_report: bool = False
    """Whether a report ends a pause."""
    post_only: bool = False
    """Whether a ping counts only where it is sent by POST: chats and mail programs look at
    addresses that they come across."""
    title: str = ""
    description: str = ""
    owner: str | None = None
    mention: str | None = None
    links: tuple[Link, ...] = ()
    channels: tuple[str, ...] | None = None
    """Who is told; ``None``: what rules and defaults say."""
    parent: str | None = None
    """The name of the monitor without which this one cannot work."""
    tags: tuple[str, ...] = ()
    metadata: Mapping[str, Json] = field(default_factory=dict)


class Monitor(Value, frozen=True, kw_only=True):
    """A monitor as it is stored."""

    id: str
    namespace: str = "default"
    name: str
    spec: MonitorSpec
    ping_id: str
    """The secret part of its address for pings: a UUID."""
    slug: str
    """Finds it beside a ping key; others may have the same."""
    scheduler_id: str | None = None
    """What the program that registered it calls it."""
    origin: Origin = Origin.PERSON
    version: int = 1
    created_at: Millis
    updated_at: Millis
