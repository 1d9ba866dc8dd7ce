"""A node's SQLite replica file, which also records its position in the replication log."""

import json
import os
import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import assert_never

from sqlalchemy import Connection
from sqlalchemy.exc import DBAPIError

from tocsin.domain.errors import StoreCorrupt
from tocsin.store import migrations
from tocsin.store.replicated import session
from tocsin.store.replicated.checksum import table_names
from tocsin.store.replicated.log import EntryKind, LogEntry, LogRecord
from tocsin.store.replicated.session import ReplicaUnusable, Session, UniqueConflict
from tocsin.store.sqlite.checkpoints import CHECKPOINT_PAGES
from tocsin.store.sqlite.engine import LOCK_POLL_INTERVAL, connect, transaction
from tocsin.store.sqlite.errors import translate_error
from tocsin.store.sqlite.schema import migrate
from tocsin.store.sqlite.statements import raw_connection

_CREATE_REPLICA_TABLE = (
    "CREATE TABLE replica (cluster TEXT NOT NULL PRIMARY KEY, position BIGINT NOT NULL)"
)
_USER_TABLES = ("jobs", "monitors", "documents", "api_keys")
_WRITE_KEYWORDS = ("CREATE", "ALTER", "DROP", "INSERT", "UPDATE", "DELETE", "REPLACE", "WITH")


class ReplicaFile:
    """The write connection to a replica's file, for one thread at a time.

    On failure, each method rolls back and raises ``StoreError``.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.cluster = ""
        """The cluster id; empty if the file is not a replica."""
        self.position = 0
        self.schema = ""
        self.rejected = False
        """Whether ``mark_unusable`` has marked the file as unusable."""
        self._tables: Sequence[str] = ()
        self._open: tuple[Connection, Session] | None = None

    def load(self) -> bool:
        """Load the file's replication metadata; return whether it holds user data."""
        self.close()
        if not self.path.exists():
            self.cluster, self.position, self.schema, self.rejected = "", 0, "", False
            return False
        with self._connection() as conn:
            return any(
                raw_connection(conn).execute(f"SELECT 1 FROM {table} LIMIT 1").fetchall()  # noqa: S608
                for table in _USER_TABLES
                if table in self._tables
            )

    def close(self) -> None:
        """Close the file, discarding uncommitted changes; the next use reopens it."""
        if self._open is not None:
            (conn, idle), self._open = self._open, None
            idle.close()
            with suppress(sqlite3.Error, DBAPIError):
                conn.close()

    def bootstrap(self, cluster: str) -> None:
        """Initialize a new or existing file as the first replica of a cluster."""
        self.close()
        migrate(str(self.path))
        with self._connection() as conn, transaction(conn, "BEGIN IMMEDIATE"):
            raw_connection(conn).execute("PRAGMA user_version = 0")
            raw_connection(conn).execute(_CREATE_REPLICA_TABLE)
            raw_connection(conn).execute("INSERT INTO replica VALUES (?, 0)", (cluster,))
            _backfill_column_defaults(raw_connection(conn))
        self.load()

    def mark_unusable(self) -> None:
        """Persistently mark the file as unusable, until it is restored from a snapshot."""
        self.close()
        with self._connection() as conn:
            raw_connection(conn).execute("PRAGMA user_version = 1")
        self.rejected = True

    def replace(self, snapshot: Path) -> None:
        """Replace the file with a snapshot. There must be no readers."""
        self.close()
        # Delete the database first, so a crash never pairs it with the wrong WAL.
        for end in ("", "-wal", "-shm"):
            Path(f"{self.path}{end}").unlink(missing_ok=True)
        snapshot.rename(self.path)
        folder = os.open(self.path.parent, os.O_RDONLY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)
        self.load()

    # --- as the leader: begin, append the entry to the log, then commit

    def begin(self, work: Callable[[Connection], None]) -> bytes:
        """Run ``work`` without committing, and return its row changes as a log entry.

        If nothing changed, roll back and return empty bytes.
        """
        with self._connection() as conn:
            raw_connection(conn).execute("BEGIN IMMEDIATE")
            with closing(Session(raw_connection(conn))) as recording:
                work(conn)
                changes = recording.changes()
            if not changes:
                raw_connection(conn).execute("ROLLBACK")
                return b""
        return LogEntry(kind=EntryKind.ROWS, schema=self.schema, body=changes).pack()

    def begin_migration(self) -> bytes:
        """Run migrations without committing, and return a log entry with their SQL.

        Replicating the SQL lets older nodes apply migrations that they do not include.
        """
        ran: list[str] = []
        with self._connection() as conn:
            raw_connection(conn).execute("BEGIN IMMEDIATE")
            raw_connection(conn).set_trace_callback(ran.append)
            migrations.upgrade(conn, str(self.path))
            _backfill_column_defaults(raw_connection(conn))
            raw_connection(conn).set_trace_callback(None)
        changing = [
            statement for statement in ran if statement.lstrip().upper().startswith(_WRITE_KEYWORDS)
        ]
        return LogEntry(
            kind=EntryKind.SCHEMA, schema=self.schema, body=json.dumps(changing).encode()
        ).pack()

    def begin_checksum_request(self) -> bytes:
        """Open an empty transaction; return a log entry that asks replicas for their checksums."""
        with self._connection() as conn:
            raw_connection(conn).execute("BEGIN IMMEDIATE")
        return LogEntry(kind=EntryKind.CHECK, schema=self.schema).pack()

    def commit(self, position: int) -> None:
        """Commit the open transaction together with its log position."""
        with self._connection() as conn:
            raw_connection(conn).execute("UPDATE replica SET position = ?", (position,))
            raw_connection(conn).execute("COMMIT")
        self.position = position

    # --- as a follower

    def apply(self, records: Sequence[LogRecord]) -> bool:
        """Apply new log entries in one transaction, up to the first checksum request.

        Returns whether such a request was reached.
        """
        new = [record for record in records if record.data and record.revision > self.position]
        if not new:
            return False
        try:
            return self._apply_log_records(new, self._apply_rows)
        except UniqueConflict:
            return self._apply_log_records(new, self._apply_rows_deferring_uniqueness)

    def _apply_log_records(
        self, records: Sequence[LogRecord], apply_rows: Callable[[sqlite3.Connection, bytes], None]
    ) -> bool:
        with self._connection() as conn:
            driver = raw_connection(conn)
            driver.execute("BEGIN IMMEDIATE")
            for record in records:
                entry = LogEntry.unpack(record.data)
                if entry.schema != self.schema:
                    raise ReplicaUnusable(
                        f"it has schema {self.schema}, and the log {entry.schema}"
                    )
                match entry.kind:
                    case EntryKind.ROWS:
                        apply_rows(driver, entry.body)
                    case EntryKind.SCHEMA:
                        for statement in json.loads(entry.body):
                            driver.execute(statement)
                        self._read_metadata(conn)
                    case EntryKind.CHECK:
                        self.commit(record.revision)
                        return True
                    case _:
                        assert_never(entry.kind)
        self.commit(records[-1].revision)
        return False

    def _apply_rows(self, driver: sqlite3.Connection, changes: bytes) -> None:
        session.apply_changeset(driver, changes, self._tables)

    def _apply_rows_deferring_uniqueness(self, driver: sqlite3.Connection, changes: bytes) -> None:
        """Apply changes, temporarily dropping unique indexes if rows swap a unique value."""
        driver.execute("SAVEPOINT entry")
        try:
            self._apply_rows(driver, changes)
        except UniqueConflict:
            driver.execute("ROLLBACK TO entry")
            unique = driver.execute(
                "SELECT name, sql FROM sqlite_master WHERE sql LIKE 'CREATE UNIQUE INDEX%'"
            ).fetchall()
            for name, _ in unique:
                driver.execute(f'DROP INDEX "{name}"')
            self._apply_rows(driver, changes)
            try:
                for _, statement in unique:
                    driver.execute(statement)
            except sqlite3.IntegrityError as error:
                raise ReplicaUnusable(f"it has a row too many ({error})") from error
        driver.execute("RELEASE entry")

    @contextmanager
    def _connection(self) -> Iterator[Connection]:
        try:
            with translate_replica_errors(self.path):
                if self._open is None:
                    conn = connect(str(self.path), "rw", timeout=LOCK_POLL_INTERVAL)
                    # A DELETE without WHERE that is prepared while no session exists empties its
                    # table in a way that later sessions do not record.
                    self._open = conn, Session(raw_connection(conn), idle=True)
                    # This is the only writer, so checkpoints need no lock.
                    raw_connection(conn).execute(f"PRAGMA wal_autocheckpoint = {CHECKPOINT_PAGES}")
                    self._read_metadata(conn)
                yield self._open[0]
        except BaseException:
            self.close()
            raise

    def _read_metadata(self, conn: Connection) -> None:
        self._tables = table_names(raw_connection(conn))
        self.schema = migrations.current_revision(conn) or ""
        self.rejected = bool(raw_connection(conn).execute("PRAGMA user_version").fetchall()[0][0])
        is_copy = "replica" in self._tables
        rows = raw_connection(conn).execute("SELECT * FROM replica").fetchall() if is_copy else []
        self.cluster, self.position = rows[0] if rows else ("", 0)


def open_reader(path: Path) -> sqlite3.Connection:
    """Open a dedicated connection for long reads."""
    uri = f"{path.absolute().as_uri()}?mode=ro"
    return sqlite3.connect(uri, uri=True, isolation_level=None, check_same_thread=False)


@contextmanager
def translate_replica_errors(path: Path) -> Iterator[None]:
    """Translate SQLite errors, raising ``ReplicaUnusable`` for a damaged file."""
    try:
        yield
    except StoreCorrupt as error:
        # Any other cause is one unreadable row, which all replicas share.
        if isinstance(error.__cause__, sqlite3.Error | DBAPIError):
            raise ReplicaUnusable("its file is damaged") from error
        raise
    except (sqlite3.Error, DBAPIError) as error:
        translated = translate_error(error, str(path))
        if isinstance(translated, StoreCorrupt):
            raise ReplicaUnusable("its file is damaged") from error
        raise translated or error from error


def _backfill_column_defaults(driver: sqlite3.Connection) -> None:
    """Write the defaults of added columns into existing rows.

    Otherwise, older versions of SQLite's session extension record NULL as such a column's old
    value, and the change then fails to apply on the other replicas.
    """
    for table in table_names(driver):
        added = driver.execute(
            "SELECT name FROM pragma_table_info(?) WHERE dflt_value IS NOT NULL", (table,)
        ).fetchall()
        for (name,) in added[:1]:
            driver.execute(f'UPDATE "{table}" SET "{name}" = "{name}"')  # noqa: S608
