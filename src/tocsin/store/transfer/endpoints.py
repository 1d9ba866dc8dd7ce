"""Adapters that read or write a whole SQLite or PostgreSQL database in one transaction."""

import os
import time
from collections.abc import Generator, Iterator, Sequence
from contextlib import AbstractContextManager, closing, contextmanager
from pathlib import Path
from typing import Any, TypeAlias

from sqlalchemy import Connection, NullPool, Table, create_engine

from tocsin.domain.doctor_findings import Finding
from tocsin.domain.errors import NotFound
from tocsin.domain.instant import Millis
from tocsin.store.postgres import checks as postgres_checks
from tocsin.store.postgres import connector, database
from tocsin.store.postgres import errors as postgres_errors
from tocsin.store.postgres import statements as postgres
from tocsin.store.postgres.queries import ADVISORY_LOCK
from tocsin.store.postgres.schema import MIGRATION_LOCK
from tocsin.store.replicated.replica_file import open_reader
from tocsin.store.sql.common.errors import translated_errors
from tocsin.store.sqlite import checks as sqlite_checks
from tocsin.store.sqlite import engine
from tocsin.store.sqlite import errors as sqlite_errors
from tocsin.store.sqlite import statements as sqlite
from tocsin.store.sqlite.idle_file import attach_idle_file
from tocsin.store.sqlite.schema import create_private_file

Batch: TypeAlias = Sequence[tuple[Any, ...]]

BATCH = 500
"""The number of rows that are kept in memory at a time."""

_NO_TIMEOUTS = """SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = 0;
    SET LOCAL idle_in_transaction_session_timeout = 0"""


class SqliteEndpoint:
    """A SQLite file as the source or target of a database copy."""

    def __init__(self, path: str) -> None:
        self.name = path

    @contextmanager
    def read_transaction(self) -> Iterator[Connection]:
        """Open a read-only snapshot, which also works on a write-protected backup."""
        if not os.path.isfile(self.name):  # noqa: PTH113  # False on a permission error
            raise NotFound(f"there is no file {Path(self.name).absolute()} that this user may read")
        reader = create_engine(
            "sqlite://", creator=lambda: open_reader(Path(self.name)), poolclass=NullPool
        )
        with _translate_errors(self), reader.connect() as conn, engine.transaction(conn, "BEGIN"):
            attach_idle_file(conn, self.name)
            yield conn

    @contextmanager
    def write_transaction(self) -> Iterator[Connection]:
        """Open a write transaction; on failure, also delete a newly created file."""
        is_new = create_private_file(self.name)
        try:
            with _translate_errors(self), engine.connect(self.name, "rw") as conn:
                if is_new:  # A write-ahead log would hold everything a second time.
                    sqlite.raw_connection(conn).execute("PRAGMA journal_mode = DELETE")
                with engine.transaction(conn, "BEGIN IMMEDIATE"):
                    yield conn
        except BaseException:
            for end in ("", "-journal") if is_new else ():
                Path(self.name + end).unlink(missing_ok=True)
            raise

    def run_checks(self, conn: Connection) -> list[Finding]:
        """Return what makes the file unsuitable."""
        return sqlite_checks.run_checks(conn, self.name)

    def now(self, _: Connection) -> Millis:
        """Return the current time on the clock used for leases."""
        return time.time_ns() // 1_000_000

    def read_batches(self, conn: Connection, query: str) -> Generator[Batch]:
        """Stream a query's rows in batches."""
        with _translate_errors(self):
            cursor = sqlite.raw_connection(conn).execute(query)
            while batch := cursor.fetchmany(BATCH):
                yield batch

    def insert_rows(self, conn: Connection, table: Table, batch: Batch) -> None:
        """Insert a batch of rows into a table."""
        marks = ", ".join("?" * len(table.columns))
        with _translate_errors(self):
            sqlite.raw_connection(conn).executemany(
                f"INSERT INTO {_table_and_columns_sql(table)} VALUES ({marks})",  # noqa: S608  # our own table
                batch,
            )


class PostgresEndpoint:
    """A PostgreSQL database as the source or target of a database copy."""

    def __init__(self, url: str) -> None:
        self.name = connector.redact_dsn(url)
        self._engine = database.make_engine(url, prepare=False)

    @contextmanager
    def read_transaction(self) -> Iterator[Connection]:
        """Open a read-only snapshot."""
        with self._transaction("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY") as conn:
            yield conn

    @contextmanager
    def write_transaction(self) -> Iterator[Connection]:
        """Open a write transaction under the migration lock, so that starting nodes wait."""
        with self._transaction("BEGIN; SET LOCAL synchronous_commit = on") as conn:
            postgres.raw_connection(conn).execute(ADVISORY_LOCK, (MIGRATION_LOCK,))
            yield conn

    @contextmanager
    def _transaction(self, begin: str) -> Iterator[Connection]:
        with (
            _translate_errors(self),
            self._engine.connect() as conn,
            database.transaction(conn, f"{begin}; {_NO_TIMEOUTS}"),
        ):
            yield conn

    def run_checks(self, conn: Connection) -> list[Finding]:
        """Return what makes the database unsuitable."""
        return postgres_checks.run_checks(conn, self.name)

    def now(self, conn: Connection) -> Millis:
        """Return the current time on the clock used for leases."""
        return postgres.database_time(conn)

    def read_batches(self, conn: Connection, query: str) -> Generator[Batch]:
        """Stream a query's rows in batches."""
        with (
            _translate_errors(self),
            closing(postgres.raw_connection(conn).cursor("copied")) as cursor,
        ):
            cursor.execute(query)
            while batch := cursor.fetchmany(BATCH):
                yield batch

    def insert_rows(self, conn: Connection, table: Table, batch: Batch) -> None:
        """Insert a batch of rows into a table."""
        driver = postgres.raw_connection(conn)
        with (
            _translate_errors(self),
            driver.cursor() as cursor,
            cursor.copy(f"COPY {_table_and_columns_sql(table)} FROM STDIN") as copy,
        ):
            for row in batch:
                copy.write_row(row)


TransferEndpoint: TypeAlias = SqliteEndpoint | PostgresEndpoint


def _table_and_columns_sql(table: Table) -> str:
    names = ", ".join(f'"{column.name}"' for column in table.columns)
    return f"{table.name} ({names})"


def _translate_errors(endpoint: TransferEndpoint) -> AbstractContextManager[None]:
    errors = sqlite_errors if isinstance(endpoint, SqliteEndpoint) else postgres_errors
    return translated_errors(errors.translate_error, endpoint.name)
