"""Schema creation, migration and checks for SQLite."""

import atexit
import contextlib
import os
import time
from functools import cache

from sqlalchemy import Connection, insert
from sqlalchemy.dialects import sqlite as dialect
from sqlalchemy.schema import CreateIndex, CreateTable, DDLElement

from tocsin.domain.doctor_findings import FindingReporter
from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.formats import FORMAT
from tocsin.store import migrations
from tocsin.store.sql.all_tables import metadata
from tocsin.store.sql.common.errors import translated_errors
from tocsin.store.sql.nodes.formats import version
from tocsin.store.sqlite.checks import run_checks
from tocsin.store.sqlite.engine import BUSY_TIMEOUT, MEMORY, connect, transaction
from tocsin.store.sqlite.errors import translate_error
from tocsin.store.sqlite.statements import raw_connection

RETRY_DELAY = 0.05
"""Seconds between two tries to open a file that another process is creating."""

_VERSION_TABLE = """CREATE TABLE IF NOT EXISTS tocsin_version (
    version_num VARCHAR(32) NOT NULL, format INTEGER, hidden_revision TEXT,
    CONSTRAINT tocsin_version_pkc PRIMARY KEY (version_num) )"""
_FORMAT_TRIGGER = """CREATE TRIGGER nodes_format BEFORE INSERT ON nodes
    WHEN json_extract(NEW.load, '$.format') < (SELECT format FROM tocsin_version)
    BEGIN SELECT RAISE(ABORT, 'a newer Tocsin has upgraded it; update this program'); END"""


def migrate(path: str, report: FindingReporter = lambda _: None) -> bool:
    """Create the database file if needed and migrate it; return whether anything changed.

    Runs in one transaction, for which other processes wait. ``report`` receives what is unsuitable
    about an existing installation. Raises ``SchemaMismatch`` if a new database is unsuitable or the
    schema is newer than this program, and ``StoreCorrupt``, ``StoreFull`` or ``StoreUnavailable``
    if the file is damaged, out of space or inaccessible.
    """
    with translated_errors(translate_error, path):
        create_private_file(path)
        with _connect_with_retries(path) as conn, transaction(conn, "BEGIN IMMEDIATE"):
            findings = run_checks(conn, path)
            migrations.refuse_if_new(conn, findings)
            for finding in findings:
                report(finding)
            # A file used outside its cluster diverges, so it is no longer a replica.
            raw_connection(conn).execute("DROP TABLE IF EXISTS replica")
            if migrations.current_revision(conn) is None:
                create_tables(conn)
                return True
            return migrations.upgrade(conn, path)


def create_private_file(path: str) -> bool:
    """Create an empty database file with mode 0600; return whether it was created.

    Jobs hold sensitive data, and SQLite would use the umask. The WAL and journal inherit this mode.
    """
    if path == MEMORY:
        return False
    # SQLite reports any problem with the path later.
    with contextlib.suppress(OSError):
        os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600))
        return True
    return False


def check_schema(path: str) -> None:
    """Raise ``SchemaMismatch`` unless the file has the current schema."""
    with translated_errors(translate_error, path), connect(path, "rw") as conn:
        migrations.require_current_schema(conn, path)


def has_tables(path: str) -> bool:
    """Whether a file holds a database of Tocsin, of any version; raises ``StoreError``."""
    if not (os.path.isfile(path) and os.path.getsize(path)):  # noqa: PTH113, PTH202  # `Path` may raise
        return False
    with translated_errors(translate_error, path), _connect_with_retries(path) as conn:
        return migrations.current_revision(conn) is not None


def create_tables(conn: Connection) -> None:
    """Create all tables without Alembic, which would stay in memory."""
    for statement in (*_schema_ddl_statements(), _VERSION_TABLE, _FORMAT_TRIGGER):
        raw_connection(conn).execute(statement)
    conn.execute(insert(version).values(version_num=migrations.HEAD, format=FORMAT))


def copy_empty_database(conn: Connection) -> None:
    """Replace a database by one with empty tables, which is faster than ``create_tables``.

    SQLite copies only between transactions, so this commits the caller's and begins another.
    """
    driver = raw_connection(conn)
    driver.execute("COMMIT")
    raw_connection(_empty_database()).backup(driver)
    driver.execute("BEGIN")


@cache
def _empty_database() -> Connection:
    conn = connect(MEMORY, "rw")
    atexit.register(conn.close)
    create_tables(conn)
    return conn


@cache
def _schema_ddl_statements() -> tuple[str, ...]:
    statements: list[DDLElement] = []
    for table in metadata.sorted_tables:
        statements.append(CreateTable(table))
        # The order decides between equally good indexes, so it must not be that of a set.
        statements += map(CreateIndex, sorted(table.indexes, key=lambda index: str(index.name)))
    return tuple(str(statement.compile(dialect=dialect.dialect())) for statement in statements)


def _connect_with_retries(path: str) -> Connection:
    """Connect with retries, because changing the journal mode ignores the busy timeout."""
    give_up = time.monotonic() + BUSY_TIMEOUT / 1_000
    while True:
        try:
            return connect(path, "rwc")
        except Exception as error:
            locked = isinstance(translate_error(error, path), StoreUnavailable)
            if not (locked and "lock" in str(error)) or time.monotonic() >= give_up:
                raise
        time.sleep(RETRY_DELAY)
