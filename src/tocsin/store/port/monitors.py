"""The store contract for monitor definitions, reports and state."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Protocol, TypeAlias

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.errors import CapacityExceeded, InvalidInput, StoreCorrupt
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate, Outage, Report, Transition
from tocsin.domain.value import Value
from tocsin.store.port.access import WrongNamespace
from tocsin.store.port.page import Cursor, Page

ReportHandler: TypeAlias = Callable[[Monitor, MonitorState, Report], MonitorUpdate]
DeadlineChecker: TypeAlias = Callable[
    [Monitor, MonitorState, Millis, Sequence[Outage]], MonitorUpdate
]


LAST_AVAILABLE_AT = "heard_at"
"""The metadata key for when a node could last receive reports."""


class MonitorWithState(Value, frozen=True, kw_only=True):
    """A monitor with its current state."""

    monitor: Monitor
    state: MonitorState
    reports: int = 0
    """Total reports received; only the newest are kept."""


@dataclass(frozen=True, kw_only=True, slots=True)
class MonitorEdit:
    """The result of a manual change to a monitor, with its audit entries."""

    monitor: Monitor
    step: MonitorUpdate
    audit: Sequence[AuditEntry] = ()


MonitorEditor: TypeAlias = Callable[[MonitorWithState], MonitorEdit | None]


class MonitorSort(StrEnum):
    """The sort key of a monitor list; ties are ordered by id."""

    NAME = "name"
    HEALTH = "health"
    """Order by health: down, unknown, late, new, paused, up."""


@dataclass(frozen=True, kw_only=True, slots=True)
class MonitorQuery:
    """Filters and sort order for monitors."""

    namespace: str = "default"
    healths: tuple[Health, ...] = ()
    """The displayed health at ``now``; empty matches all."""
    tags: tuple[str, ...] = ()
    """A monitor must have all of these tags."""
    any_tags: tuple[str, ...] | None = None
    """A monitor must have any of these tags; ``None`` disables the filter."""
    text: str | None = None
    """Case-insensitive search in name, title, description and owner."""
    registered: bool | None = None
    """Filter by whether the monitor was registered with a scheduler id."""
    has_source: bool | None = None
    """Filter by whether the monitor has the tag of a source."""
    parent: str | None = None
    """Only the monitors whose ``parent`` is this name."""
    in_doubt: bool = False
    """Only the unknown monitors, and the new or paused ones that have an alert or a problem."""
    sort: MonitorSort = MonitorSort.NAME
    limit: int = 100
    cursor: Cursor | None = None
    now: Millis = 0


@dataclass(frozen=True, kw_only=True, slots=True)
class HealthCount:
    """The number of monitors in each health status, as shown to users."""

    healths: dict[Health, int]

    @property
    def total(self) -> int:
        """The total number of monitors."""
        return sum(self.healths.values())


def require_monitor_capacity(count: int, limit: int) -> None:
    """Raise ``CapacityExceeded`` unless another monitor fits."""
    if count >= limit:
        raise CapacityExceeded(
            f"there are {count:,} monitors, and no more are allowed; delete some, or raise "
            "TOCSIN_MAX_MONITORS",
            limit="monitors",
        )


def monitor_taken_error(monitor: Monitor, field: str) -> InvalidInput:
    """Build the error for a name, ping id or scheduler id that another monitor has."""
    messages = {
        "name": f"{monitor.name!r} is already used by another monitor",
        "ping_id": "belongs to another monitor",
        "scheduler_id": f"{monitor.scheduler_id!r} belongs to another monitor",
    }
    return InvalidInput.of(field, messages[field], "name_taken")


class MonitorDefinitionStore(Protocol):
    """Store methods that save and find monitors, and read their history."""

    async def add_monitor(
        self,
        current: MonitorWithState,
        *,
        limit: int,
        transitions: Sequence[Transition] = (),
        audit: Sequence[AuditEntry] = (),
    ) -> None:
        """Store a new monitor, with the transition to a pause that it starts in.

        Raises ``InvalidInput`` (code ``name_taken``) if its name, ping id or scheduler id is taken,
        and ``CapacityExceeded`` if ``limit`` monitors exist.
        """

    async def find_monitor(self, namespace: str, ref: str) -> MonitorWithState | None:
        """Find a monitor by id or name."""

    async def find_by_scheduler_id(
        self, namespace: str, scheduler_id: str
    ) -> MonitorWithState | None:
        """Find the monitor that a program registered under its own ``scheduler_id``."""

    async def find_by_ping_ids(
        self, ping_ids: Sequence[str]
    ) -> Sequence[MonitorWithState | StoreCorrupt | None]:
        """Return the monitor for each ping id, across all namespaces."""

    async def find_by_slug(self, namespace: str, slug: str) -> Sequence[MonitorWithState]:
        """Return the monitors with this slug: at most two, enough to detect ambiguity."""

    async def list_monitors(self, query: MonitorQuery) -> Page[MonitorWithState]:
        """Return a page of monitors."""

    async def count_monitors(
        self, namespace: str | None, now: Millis, tag: str | None = None
    ) -> HealthCount:
        """Count monitors by health."""

    async def change_monitor(
        self, monitor_id: str, change: MonitorEditor
    ) -> MonitorWithState | None:
        """Apply a manual change to a monitor while its row is locked.

        If ``change`` returns ``None``, nothing is written. Returns the resulting monitor, or
        ``None`` if it does not exist. Raises the same errors as ``add_monitor``.
        """

    async def change_monitors(
        self, monitor_ids: Sequence[str], change: MonitorEditor
    ) -> Sequence[MonitorWithState]:
        """Do what ``change_monitor`` does to several monitors, and return those that exist.

        They are changed in the given order, so a change may depend on an earlier one.
        """

    async def delete_monitor(
        self, monitor_id: str, *, now: Millis, audit: Sequence[AuditEntry] = ()
    ) -> bool:
        """Delete a monitor and its history; return whether it existed."""

    async def list_reports(
        self,
        monitor_id: str,
        *,
        limit: int = 100,
        before: str | None = None,
        only_ends: bool = False,
    ) -> Sequence[Report]:
        """List a monitor's reports without bodies, newest first; ``before`` is an id cursor.

        ``only_ends`` leaves out starts, heartbeats and log entries.
        """

    async def load_report_body(self, monitor_id: str, report_id: str) -> bytes | None:
        """Return a report's body, or ``None`` if it has none."""

    async def list_transitions(
        self, monitor_id: str, *, limit: int = 100, before: str | None = None
    ) -> Sequence[tuple[str, Transition]]:
        """List a monitor's health changes with ids, newest first; ``before`` is an id cursor."""


class MonitorStore(MonitorDefinitionStore, Protocol):
    """Storage for monitors and their reports."""

    async def ingest_reports(
        self, reports: Sequence[tuple[str, Report]], ingest: ReportHandler
    ) -> Sequence[MonitorWithState | StoreCorrupt | WrongNamespace | None]:
        """Store (monitor id, report) pairs and their state changes, in order and atomically.

        Returns each monitor's state after its report, or ``None`` if it does not exist. Unreadable
        monitors keep their state. The newest ``max_reports`` are retained, plus up to 10%.
        A ``queued`` report whose id is already in the monitor's history is skipped. One that names
        another namespace than its monitor's is refused with ``WrongNamespace``.
        """

    async def check_monitors(
        self, check: DeadlineChecker, *, now: Millis, limit: int = 500
    ) -> tuple[int, Millis | None]:
        """Check the monitors whose deadline has passed, earliest first.

        Returns the number processed and when the next check is due (``now`` if ``limit`` was
        reached). Monitors locked by another node are skipped. The monitor of a source is checked
        only as far as ``domain.sources.deadlines`` allows.
        """

    async def next_monitor_check(self) -> Millis | None:
        """Return when the next monitor check is due."""

    async def rewind_monitors(
        self,
        change: Callable[[Monitor, MonitorState, Millis], MonitorUpdate | None],
        *,
        after: str | None,
        now: Millis,
    ) -> str | None:
        """Apply ``change`` to the next batch of monitors, by id, after the clock was set back.

        Returns the next cursor, or ``None`` at the end. Deletes outages that end after ``now``.
        """

    async def record_availability(self, now: Millis, *, gap: Millis) -> Outage | None:
        """Record that Tocsin is up and can receive monitor reports at ``now``.

        If the previous record is older than ``gap``, store and return the interval as an outage.
        """

    async def outages(self, since: Millis, until: Millis | None = None) -> Sequence[Outage]:
        """List Tocsin's outages that ended since ``since`` and began by ``until``, oldest first."""

    async def purge_reports(
        self, *, after: str | None, now: Millis, keep: Millis, limit: int = 1_000
    ) -> str | None:
        """Delete expired history for the next batch of monitors, by id.

        ``keep`` is the default retention. Returns the next cursor, or ``None`` at the end.
        """
