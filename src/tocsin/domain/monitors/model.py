"""The definition of a monitor."""

from collections.abc import Mapping
from enum import StrEnum
from typing import Any

from msgspec import field
from msgspec.structs import replace

from tocsin.domain.alerts.incident import Link
from tocsin.domain.duration import Duration
from tocsin.domain.instant import HOUR, MINUTE, SECOND, Millis
from tocsin.domain.jobs.model import Json
from tocsin.domain.numbers.rules import NumberRules, find_rules
from tocsin.domain.schedule import Schedule
from tocsin.domain.sources.names import source_of, source_tag
from tocsin.domain.value import Value

MIN_GRACE: Millis = MINUTE
MAX_GRACE: Millis = HOUR
"""The lower and upper bounds of the default grace period."""

LONGEST_RUN: Millis = 24 * HOUR
"""Upper bound of the default ``longest_run``."""

STALE_AFTER: Millis = 10 * MINUTE
"""How long a run that sends heartbeats may be silent."""

OUTAGE_AFTER: Millis = 30 * SECOND
"""The default minimum length of an outage of Tocsin that excuses a missing report."""

SHORTEST_OUTAGE: Millis = 10 * SECOND
"""The lowest allowed ``outage_after``. Shorter outages of Tocsin are not recorded."""

REPORTS_KEPT = 1_000
"""How many reports and health changes are kept for each monitor by default."""


SCHEDULER_LIMITS = ("max_wait", "max_duration")
"""The fields of ``MonitorSpec`` that only a source's inventory sets. Users cannot define them."""

WAIVERS = ("accept_unproven", "accept_status_1", "any_host")
"""The fields of ``MonitorSpec`` with which a user declines a warning.

Setting one does not take the definition over from the program that sends it, and that program's
later definitions keep it.
"""


class Health(StrEnum):
    """The health of a monitor."""

    NEW = "new"
    """The monitor has not reported a run yet."""
    UP = "up"
    LATE = "late"
    """A run is due, and the grace period has not ended."""
    DOWN = "down"
    UNKNOWN = "unknown"
    """Tocsin cannot tell whether the program works.

    The monitor was resumed, a report may have been lost in an outage of Tocsin, or the monitor's
    source is silent. Or a run ended without a result, or a skipped run ended an alert. Or an alert
    was dismissed because the schedule or calendar was edited, or the clock was set back.
    """
    PAUSED = "paused"


class MonitorOrigin(StrEnum):
    """Whether a monitor was defined by a user or by a program's report."""

    PERSON = "person"
    REPORT = "report"
    """The monitored program created the monitor, and its later reports may redefine it."""


class UnmatchedPolicy(StrEnum):
    """How to treat a success report whose body contains none of the configured keywords."""

    SUCCEED = "succeed"
    FAIL = "fail"
    IGNORE = "ignore"


class MonitorSpec(Value, frozen=True, kw_only=True):
    """A monitor's definition. Fields that are ``None`` use a computed default.

    The codec derives the stored JSON from these fields, in this order.
    """

    title: str = ""
    description: str = ""
    schedule: Schedule | None = None
    """When runs are expected. If ``None``, only failed and overlong runs raise alerts."""
    grace: Duration | None = None
    """How long after a run's due time its first report may arrive."""
    longest_run: Duration | None = None
    stale_after: Duration | None = None
    """Time without a heartbeat after which any run is stale.

    ``None`` means 10 minutes, and applies only to runs that have sent a heartbeat.
    """
    early: Duration | None = None
    """How long before a due time a successful run counts for that due time."""
    clock_change_grace: Duration | None = None
    """The extra grace period around a daylight saving time change."""
    outage_after: Duration | None = None
    """Minimum length of an outage of Tocsin that excuses a missing report."""
    outage_wait: Duration | None = None
    """Minimum wait for a report after an outage of Tocsin."""
    reopen_within: Duration | None = None
    """A failure this soon after a recovery reopens the incident."""
    reopen_quiet: Duration | None = None
    """Minimum time between "down again" messages."""
    max_reports: int | None = None
    """How many of the monitor's reports are kept."""
    retention: Duration | None = None
    """How long history is kept; ``None`` uses the server's setting."""
    failures: int = 1
    """The number of consecutive failures after which the monitor is down."""
    misses: int = 1
    resume_on_report: bool = False
    """Whether a report ends a pause."""
    post_only: bool = False
    """Whether only POST pings count, so that link scanners cannot report."""
    accept_unproven: bool = False
    """Whether unknown results, and skips for any reason, count as proof that the work is done."""
    accept_status_1: bool = False
    """Whether a guarded line's exit status 1 counts as a run that had nothing to do."""
    any_host: bool = False
    """Whether several hosts may report each run, without a warning that one hides another."""
    shortest_run: Duration | None = None
    """A successful run that is shorter than this counts as a failure."""
    success_codes: tuple[int, ...] = ()
    """Exit codes that count as success in addition to 0."""
    start_keywords: tuple[str, ...] = ()
    success_keywords: tuple[str, ...] = ()
    failure_keywords: tuple[str, ...] = ()
    unmatched: UnmatchedPolicy | None = None
    ignore_keywords: bool = False
    """Whether the keywords and ``unmatched`` are stored but not applied."""
    expect: tuple[str, ...] = ()
    """Bounds such as ``bytes>=1000000``. A success that breaks one is a failure."""
    usual: tuple[str, ...] = ()
    """The names of the numbers that warn if they leave their normal range."""
    owner: str | None = None
    mention: str | None = None
    links: tuple[Link, ...] = ()
    channels: tuple[str, ...] | None = None
    """Channels to notify; ``None``: chosen by rules and defaults."""
    parent: str | None = None
    """The name of the monitor that this one depends on."""
    tags: tuple[str, ...] = ()
    metadata: Mapping[str, Json] = field(default_factory=dict)
    max_wait: Duration = 0
    """How long the source's scheduler may delay a run's start. It is added to the default grace."""
    max_duration: Duration = 0
    """How long the source's scheduler lets a run last. A run's default time limit exceeds it."""

    @property
    def scheduler_limits(self) -> dict[str, Millis]:
        """The values of ``max_wait`` and ``max_duration``, by field name."""
        return {name: getattr(self, name) for name in SCHEDULER_LIMITS}

    @property
    def waivers(self) -> dict[str, Any]:
        """The values of the ``WAIVERS``, by field name."""
        return {name: getattr(self, name) for name in WAIVERS}

    def with_limits_of(self, other: MonitorSpec) -> MonitorSpec:
        """Return this definition with the ``max_wait`` and ``max_duration`` of ``other``."""
        return replace(self, **other.scheduler_limits)

    @property
    def number_rules(self) -> NumberRules | None:
        """The numbers that are checked in each success, if there are any."""
        return find_rules(self.expect, self.usual)

    @property
    def has_keyword_filters(self) -> bool:
        """Whether the body of a report can change its status."""
        keywords = self.start_keywords or self.success_keywords or self.failure_keywords
        return bool(keywords or self.unmatched) and not self.ignore_keywords

    @property
    def unmatched_policy(self) -> UnmatchedPolicy:
        """How to treat a report with no keyword; by default it fails if success keywords exist."""
        return self.unmatched or (
            UnmatchedPolicy.FAIL if self.success_keywords else UnmatchedPolicy.SUCCEED
        )


class SourceEntry(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The entry of a source that a monitor follows."""

    source: str
    key: str
    fields: tuple[str, ...]
    """The fields of the definition that the source sets, and users cannot."""
    tags: tuple[str, ...]
    """The tags that the source sets. Users can add others."""
    enabled: bool = True
    removed_at: Millis | None = None
    user_pause: Millis | None = None
    """When a user's pause ends, kept while the entry is inactive so that the pause can continue."""
    digest: str = ""
    """A hash of the entry as the source sent it; empty if some of the entry was not applied."""

    @property
    def is_active(self) -> bool:
        """Whether the entry is enabled and in the inventory. If not, its monitor is paused."""
        return self.enabled and self.removed_at is None


class Monitor(Value, frozen=True, kw_only=True):
    """A stored monitor: its definition, name and ping identifiers."""

    id: str
    namespace: str = "default"
    name: str
    spec: MonitorSpec
    ping_id: str
    """The secret UUID in the ping URL."""
    slug: str
    """The monitor's name in ping URLs that use a ping key; not unique."""
    scheduler_id: str | None = None
    """The id under which an external scheduler registered the monitor."""
    origin: MonitorOrigin = MonitorOrigin.PERSON
    entry: SourceEntry | None = None
    version: int = 1
    created_at: Millis
    updated_at: Millis

    @property
    def source(self) -> str | None:
        """The name of the source that maintains the monitor, if any."""
        return None if self.entry is None else self.entry.source

    @property
    def line(self) -> str:
        """Its name without its source, which the same job has on every host."""
        return self.name.removeprefix(source_of(self.name)) if self.has_adapter else self.name

    @property
    def has_adapter(self) -> bool:
        """Whether a source reports its runs, even if the first inventory is still to come."""
        return self.entry is not None or (
            self.origin is MonitorOrigin.REPORT
            and source_tag(source_of(self.name)) in self.spec.tags
        )
