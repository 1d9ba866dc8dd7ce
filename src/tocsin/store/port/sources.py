"""The store contract for sources and bulk changes of their monitors."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate
from tocsin.domain.sources.model import Source
from tocsin.store.port.monitors import MonitorEditor, MonitorWithState


@dataclass(frozen=True, kw_only=True, slots=True)
class MonitorBatch:
    """Changes to a source's monitors. Each new or deleted one comes with its audit entry."""

    new: Sequence[tuple[MonitorWithState, AuditEntry]] = ()
    edited: Sequence[tuple[str, MonitorEditor]] = ()
    """Each id with the function that ``change_monitor`` would take."""
    deleted: Sequence[tuple[str, AuditEntry]] = ()


class SourceStore(Protocol):
    """Storage for sources."""

    async def list_sources(self, namespace: str | None) -> Sequence[Source]:
        """List the readable sources, ordered by namespace and name."""

    async def find_source(self, namespace: str, name: str) -> Source | None:
        """Find a source by name."""

    async def add_source(self, source: Source, *, audit: Sequence[AuditEntry] = ()) -> None:
        """Store a new source, unless its name is taken."""

    async def change_source(
        self, namespace: str, name: str, change: Callable[[Source], Source]
    ) -> Source | None:
        """Change a source while its row is locked, and return it; ``None`` if it does not exist."""

    async def delete_source(self, source: Source, *, audit: Sequence[AuditEntry] = ()) -> None:
        """Delete a source; raises ``Conflict`` if the stored one has another ``revision``."""

    async def save_source_monitors(
        self, source: Source, batch: MonitorBatch, *, now: Millis, limit: int
    ) -> Sequence[str]:
        """Store changes to a source's monitors, and return the names of the new ones.

        A new monitor is left out if its name is taken, or if ``limit`` monitors exist. Raises
        ``Conflict`` if the stored source is missing or has another ``revision``.
        """

    async def update_source_states(
        self,
        source: Source,
        change: Callable[[Monitor, MonitorState, Millis], MonitorUpdate | None],
        *,
        after: str | None,
        now: Millis,
    ) -> str | None:
        """Apply ``change`` to the next batch of a source's monitors, by id.

        Returns the next cursor, or ``None`` at the end.
        """
