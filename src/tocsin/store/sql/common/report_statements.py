"""The interface for dialect-specific report ingestion statements."""

from collections.abc import Sequence
from typing import Any, Protocol

from msgspec import Struct
from sqlalchemy import Connection


class MonitorStateRow(Struct, frozen=True, gc=False):
    """A row of ``monitors``, joined with the monitor's state from the ``watches`` table."""

    id: str
    namespace: str
    name: str
    ping_id: str
    slug: str
    scheduler_id: str | None
    origin: str
    version: int
    created_at: int
    updated_at: int
    spec: str
    reports: int
    data: str
    has_children: bool


class ReportStatements(Protocol):
    """Bulk statements for report ingestion."""

    def lock_monitors(self, conn: Connection, ids: Sequence[str]) -> Sequence[MonitorStateRow]:
        """Load monitors by id and lock their states until commit."""

    def insert_reports(self, conn: Connection, rows: Sequence[Sequence[Any]]) -> None:
        """Insert one or more complete ``reports`` rows."""

    def update_monitor_states(self, conn: Connection, rows: Sequence[Sequence[Any]]) -> None:
        """Replace one or more complete rows of ``watches``, the table of monitor states."""
