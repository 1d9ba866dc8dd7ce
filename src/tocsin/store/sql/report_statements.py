"""The statements that run for each report, which each database has for its own driver."""

from collections.abc import Sequence
from typing import Any, Protocol

from msgspec import Struct
from sqlalchemy import Connection


class WatchedRow(Struct, frozen=True, gc=False):
    """A row of ``monitors`` with its state from ``watches``."""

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


class ReportStatements(Protocol):
    """One statement for all reports of a transaction."""

    def lock_watched(self, conn: Connection, ids: Sequence[str]) -> Sequence[WatchedRow]:
        """Monitors by id, whose states nobody else changes until the commit."""

    def insert_reports(self, conn: Connection, rows: Sequence[Sequence[Any]]) -> None:
        """Add whole rows of ``reports``, one at least."""

    def update_watches(self, conn: Connection, rows: Sequence[Sequence[Any]]) -> None:
        """Replace whole rows of ``watches``, one at least."""
