"""The SQLite implementation of ``Store``."""

import asyncio
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from sqlalchemy import Connection

from tocsin.domain.instant import Millis
from tocsin.store import migrations
from tocsin.store.sql.common.base import OVERTAKING, WriteKind
from tocsin.store.sql.store import SqlStore
from tocsin.store.sqlite.engine import MEMORY, ConnectionPool
from tocsin.store.sqlite.schema import copy_empty_database
from tocsin.store.sqlite.statements import SqliteStatements
from tocsin.store.sqlite.threads import BlockingRunner, ThreadRunner


class SqliteStore(SqlStore):
    """A ``Store`` on a SQLite file, or in memory (``:memory:``) for tests and simulations.

    Call ``migrate(path)`` first for a file. An in-memory database lasts from ``open`` to ``close``.
    """

    def __init__(
        self,
        path: str | Path,
        *,
        runner: BlockingRunner | None = None,
    ) -> None:
        super().__init__(
            _SqliteDatabase(str(path), ThreadRunner() if runner is None else runner),
            SqliteStatements(),
        )

    async def time(self) -> Millis | None:
        """Return ``None``: all nodes share one machine's clock."""
        return None


class _SqliteDatabase:
    """The ``Database`` implementation for SQLite: one writer and several readers."""

    def __init__(self, path: str, runner: BlockingRunner) -> None:
        self._connections = ConnectionPool(path, guards_files=True)
        self._runner = runner
        self._bulk_turn = asyncio.Lock()

    async def open(self) -> None:
        """Prepare to open connections."""
        self._connections.open()
        self._runner.open()

    async def close(self) -> None:
        """Close the runner and all connections."""
        await self._runner.close(self._connections.close)

    def ensure_schema(self, conn: Connection) -> None:
        """Check the schema, or create the tables of an in-memory database."""
        if self._connections.path == MEMORY:
            copy_empty_database(conn)
        else:
            migrations.require_current_schema(conn, self._connections.path)

    async def write[T](self, work: Callable[[Connection], T], kind: WriteKind = "user") -> T:
        """Run a write transaction."""
        write = partial(self._connections.write, work, requested_at=time.monotonic())
        if kind == "bulk":
            # The queue stays first in, first out, so neither small nor bulk writes can starve.
            async with self._bulk_turn:
                return await self._runner.write(write)
        return await self._runner.write(write, first=kind in OVERTAKING)

    async def read[T](self, work: Callable[[Connection], T]) -> T:
        """Run a read-only transaction."""
        return await self._runner.read(lambda: self._connections.read(work))
