"""Measures how long a database's transactions take."""

from collections.abc import Callable
from time import perf_counter

from sqlalchemy import Connection

from tocsin.store.sql.common.base import Database, WriteKind


class TimedDatabase:
    """A ``Database`` that reports the seconds that callers wait for another, also if it fails."""

    def __init__(
        self,
        database: Database,
        *,
        on_read: Callable[[float], None],
        on_write: Callable[[float], None],
    ) -> None:
        self._database = database
        self._on_read = on_read
        self._on_write = on_write

    async def open(self) -> None:
        """Open the database."""
        await self._database.open()

    async def close(self) -> None:
        """Close the database."""
        await self._database.close()

    def ensure_schema(self, conn: Connection) -> None:
        """Check the database's schema."""
        self._database.ensure_schema(conn)

    async def write[T](self, work: Callable[[Connection], T], kind: WriteKind = "user") -> T:
        """Run and time a write transaction."""
        began = perf_counter()
        try:
            return await self._database.write(work, kind)
        finally:
            self._on_write(perf_counter() - began)

    async def read[T](self, work: Callable[[Connection], T]) -> T:
        """Run and time a read-only transaction."""
        began = perf_counter()
        try:
            return await self._database.read(work)
        finally:
            self._on_read(perf_counter() - began)
