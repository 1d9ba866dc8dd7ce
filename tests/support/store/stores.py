"""Every store there is, by name, empty and open."""

import asyncio
import atexit
import shutil
import tempfile
import threading
from collections.abc import Awaitable, Callable
from functools import cache, wraps
from inspect import getmembers, iscoroutinefunction
from operator import attrgetter
from pathlib import Path
from typing import Any, TypeAlias

from sqlalchemy import Connection, Row, insert, select

from tests.support.postgres.postgres import new_database
from tests.support.store.lock_order import LockCheckedDatabase
from tests.support.store.one_connection import at_once
from tests.support.store.replicated_store import ComparedStore
from tocsin.domain.executions.model import Execution
from tocsin.store.port import Store
from tocsin.store.postgres import PostgresStore
from tocsin.store.postgres.database import PostgresDatabase
from tocsin.store.postgres.statements import PostgresStatements
from tocsin.store.sql.all_tables import metadata
from tocsin.store.sql.common.rows import execution_from_row
from tocsin.store.sqlite import InlineRunner, SqliteStore, migrate
from tocsin.store.sqlite.statements import raw_connection
from tocsin.store.sqlite.threads import ThreadRunner

STORES = ("sqlite", "postgres", "replicated")


TABLES = tuple(metadata.tables.items())

Hook: TypeAlias = Callable[[str], Awaitable[None]]


class InMemory(SqliteStore):
    """A store that is open and forgets everything, without files and threads.

    The hooks are awaited before and after each method, with its name.
    """

    def __init__(self, *, before: Hook | None = None, after: Hook | None = None) -> None:
        super().__init__(":memory:", runner=InlineRunner())
        pool = self._db._connections
        if _spare_connections:
            pool.open()
            pool._writer = _spare_connections.pop()
        else:
            at_once(self.open())
        self._schema = _schema_versions(pool._writer)
        if before or after:
            for name, _ in getmembers(type(self), iscoroutinefunction):
                if name[0] != "_":
                    setattr(self, name, _with_hooks(name, getattr(self, name), before, after))

    async def close(self) -> None:
        """Empty the tables, and leave the connection with its prepared statements to the next."""
        pool = self._db._connections
        if (conn := pool._writer) and _schema_versions(conn) == self._schema:
            raw_connection(conn).set_trace_callback(None)
            for name, _ in TABLES:
                raw_connection(conn).execute(f"DELETE FROM {name}")
            pool._writer = None
            _spare_connections.append(conn)
        await super().close()

    @property
    def rows(self) -> dict[str, int]:
        """How many rows each table has."""

        def count(conn: Connection) -> dict[str, int]:
            counts = ", ".join(f'(SELECT count(*) FROM {name}) "{name}"' for name, _ in TABLES)
            return dict(conn.exec_driver_sql(f"SELECT {counts}").mappings().one())

        return at_once(self._db.read(count))

    @property
    def executions(self) -> dict[str, Execution]:
        """All executions by id."""
        return {name: execution_from_row(row) for name, row in self.table("executions").items()}

    def table(self, name: str) -> dict[Any, Row[Any]]:
        """The rows of a table by their primary key."""
        table = metadata.tables[name]
        key = attrgetter(*table.primary_key.columns.keys())
        rows = at_once(self._db.read(lambda conn: conn.execute(select(table)).all()))
        return {key(row): row for row in rows}

    def put(self, table: str, /, **row: Any) -> None:
        """Write a row behind the store's back."""
        statement = insert(metadata.tables[table]).prefix_with("OR REPLACE").values(row)
        at_once(self._db.write(lambda conn: conn.execute(statement)))


_spare_connections: list[Connection] = []
atexit.register(lambda: [conn.close() for conn in _spare_connections])


def _schema_versions(conn: Connection) -> list[Any]:
    """What emptying the tables would not restore."""
    queries = "PRAGMA schema_version", "PRAGMA temp.schema_version", "SELECT * FROM tocsin_version"
    return [raw_connection(conn).execute(query).fetchall() for query in queries]


def _with_hooks(name, method, before: Hook | None, after: Hook | None):
    @wraps(method)
    async def hooked(*args: Any, **options: Any) -> Any:
        if before is not None:
            await before(name)
        result = await method(*args, **options)
        if after is not None:
            await after(name)
        return result

    return hooked


def make_store(kind: str, directory: Path, *, inline: bool = False) -> Store:
    """A new store, not open yet, whose files (if any) are in a directory of its own.

    ``inline`` runs everything in the calling thread, where the store has a choice.
    """
    if kind == "sqlite":
        if inline:
            return SqliteStore(":memory:", runner=InlineRunner())
        path = directory / "tocsin.db"
        shutil.copyfile(_migrated(), path)
        return SqliteStore(str(path), runner=_ThreadsIfConcurrent())
    if kind == "postgres":
        return _OnSharedConnections()
    if kind == "replicated":
        return ComparedStore()
    raise AssertionError(f"no such store: {kind}")


def _is_only_task() -> bool:
    """Then nothing could overlap with a transaction, and a thread would only double its cost."""
    return len(asyncio.all_tasks()) == 1


class _ThreadsIfConcurrent(ThreadRunner):
    def __init__(self) -> None:
        super().__init__()
        self._turn = threading.Lock()  # The write of a cancelled task may still run.

    async def write(self, work, *, first=False):
        if not _is_only_task():
            return await super().write(work, first=first)
        with self._turn:
            return work()

    def _run_next_write(self) -> None:
        with self._turn:
            super()._run_next_write()

    async def read(self, work):
        return work() if _is_only_task() else await super().read(work)


class _SharedDatabase(LockCheckedDatabase):
    def __init__(self) -> None:
        # On a busy machine, a test can pause within a transaction for longer than a node may.
        super().__init__(new_database(), stall=600_000)

    async def _run(self, name, work):
        return work() if _is_only_task() else await super()._run(name, work)

    def _acquire_connection(self, urgent):
        conn = super()._acquire_connection(urgent)
        conn.connection.driver_connection.prepared_max = 1_000  # It serves many tests.
        return conn


class _ByCallersClock(PostgresStatements):
    """Leases by the clock of the caller, as on the other stores: that the database's own counts
    is shown in tests/store/postgres/test_leases.py."""

    def time(self, conn: Connection) -> None:
        """Nothing."""


class _OnSharedConnections(PostgresStore):
    """A store on a database that is emptied, not closed, because that takes longer than a test."""

    def __init__(self) -> None:
        database = _databases.pop() if _databases else _SharedDatabase()
        super().__init__("postgresql:///unused", statements=_ByCallersClock())
        self._db = self._database = self._shared = database

    async def time(self) -> None:
        """Nothing, likewise."""

    async def close(self) -> None:
        """Empty the tables; safe to call twice."""
        if self._shared not in _databases:
            await PostgresDatabase.write(self._shared, _empty)  # In any order of locks.
            _databases.append(self._shared)


_databases: list[PostgresDatabase] = []


def _empty(conn: Connection) -> None:
    # One statement, so that the server plans it only once.
    deletes = ", ".join(f"no_{name} AS (DELETE FROM {name})" for name, _ in TABLES)
    conn.exec_driver_sql(f"WITH {deletes} SELECT")


@cache
def _migrated() -> Path:
    """An empty database, migrated once: to migrate each anew takes longer than most tests."""
    path = Path(tempfile.mkdtemp(prefix="tocsin-test-")) / "empty.db"
    migrate(str(path))
    return path
