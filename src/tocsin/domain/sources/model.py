"""A source, and its timers, which are multiples of the interval at which it sends."""

from enum import StrEnum

from msgspec import field

from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.value import Value

DEFAULT_INTERVAL: Millis = 15 * SECOND

SILENT_AFTER = 3
OFFLINE_AFTER = 12
"""Intervals without contact."""

RELEASE_AFTER = 4
"""Intervals in which a scheduler that has returned can start its overdue runs."""

MAX_WARNINGS = 20


class SourceStatus(StrEnum):
    """Whether a source is in contact."""

    NEW = "new"
    """No inventory is stored yet."""
    ONLINE = "online"
    SILENT = "silent"
    OFFLINE = "offline"
    RETIRED = "retired"
    """It has said that it is stopping for good."""


class Instance(Value, frozen=True, kw_only=True, omit_defaults=True):
    """A process that sends a source's inventory."""

    id: str
    seen_at: Millis
    is_presumed: bool = False
    """Whether ``seen_at`` is only when another instance ended a silence of all of them."""


class Environment(Value, frozen=True, kw_only=True, omit_defaults=True):
    """A deployment that uses a source's name, such as production or staging."""

    id: str
    """Empty if its adapter names none."""
    key: str
    """The name of its scheduler's key."""
    since: Millis
    seen_at: Millis
    is_refused: bool = False


class AdapterError(Value, frozen=True, kw_only=True):
    """What an adapter last reported about its own trouble."""

    message: str
    at: Millis


class EntryWarning(Value, frozen=True, kw_only=True):
    """Why a part of an entry has no effect."""

    key: str
    message: str


class Removal(Value, frozen=True, kw_only=True):
    """The entries that one inventory no longer had."""

    at: Millis
    count: int
    keys: tuple[str, ...]
    """The first few."""


class Inventory(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The outcome of the last complete list of entries. The entries are stored as monitors."""

    size: int
    digest: str | None = None
    warnings: tuple[EntryWarning, ...] = ()
    removals: tuple[Removal, ...] = ()
    review_at: Millis | None = None
    """When the entries are needed even if unchanged: to retry a warning, or for retention."""
    is_emptied: bool = False
    """Whether the scheduler had entries, and certainly has none now."""
    aliases: dict[str, str] = field(default_factory=dict)
    """The names of the monitors that an earlier key created, by the name for the present key."""


class Source(Value, frozen=True, kw_only=True, omit_defaults=True):
    """Another scheduler, which sends the list of its entries."""

    namespace: str
    name: str
    kind: str
    owner: str
    """The name of the key that created it."""
    created_at: Millis
    interval: Millis = DEFAULT_INTERVAL
    instances: tuple[Instance, ...] = ()
    """In the order of their first contact."""
    restarted_at: Millis | None = None
    """The first contact of the newest instance, unless that is the first instance of all."""
    inventory: Inventory | None = None
    revision: int = 0
    """Counts the inventories that were begun, so that a newer one stops the previous one."""
    cursor: str | None = None
    confirmed_at: Millis | None = None
    """When the leading instance last confirmed that the monitors match its entries."""
    confirmed_by: str | None = None
    """The id of that instance."""
    returned_at: Millis | None = None
    """The end of a silence or a restart whose deadlines are still postponed."""
    deadlines_until: Millis = 0
    """The deadlines of its monitors apply up to here. Later ones are postponed."""
    shows_unknown: bool = False
    """Whether its monitors were marked unknown, and have to be restored when it returns."""
    environments: tuple[Environment, ...] = ()
    error: AdapterError | None = None
    retired_at: Millis | None = None

    @property
    def is_host(self) -> bool:
        """Whether ``tocsin watch host`` is its adapter."""
        return self.kind == "host"

    @property
    def seen_at(self) -> Millis:
        """The last contact of any instance."""
        return max((instance.seen_at for instance in self.instances), default=self.created_at)

    def live_instances(self, now: Millis) -> list[Instance]:
        """Return the instances that are in contact; the last one leads."""
        since = now - SILENT_AFTER * self.interval
        return [instance for instance in self.instances if instance.seen_at >= since]

    def status(self, now: Millis) -> SourceStatus:
        """Return the status. A source that never completes its inventory also goes offline."""
        if self.retired_at is not None:
            return SourceStatus.RETIRED
        if not self.is_recent(self.confirmed_at or self.created_at, now):
            return SourceStatus.OFFLINE
        if self.confirmed_at is None:
            return SourceStatus.NEW
        return SourceStatus.ONLINE if self.live_instances(now) else SourceStatus.SILENT

    def is_recent(self, at: Millis, now: Millis) -> bool:
        """Whether an adapter that sent something at this time does not count as offline yet."""
        return now - at <= OFFLINE_AFTER * self.interval

    def current_error(self, now: Millis) -> str | None:
        """Return the trouble that an adapter still reports, if any."""
        return self.error.message if self.error and self.is_recent(self.error.at, now) else None

    def is_silent(self, now: Millis) -> bool:
        """Whether it is silent or offline."""
        return self.status(now) in {SourceStatus.SILENT, SourceStatus.OFFLINE}
