"""Connections to one SQLite file, and transactions on them."""

import sqlite3
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from contextvars import ContextVar
from functools import cache
from pathlib import Path
from threading import Lock
from typing import Literal, TypeAlias

from sqlalchemy import Connection, Engine, FromClause, create_engine
from sqlalchemy.dialects.sqlite.base import SQLiteCompiler
from sqlalchemy.pool import NullPool

from tocsin.domain.errors import StoreError, StoreLocked, StoreUnavailable
from tocsin.store.sql.common.errors import translated_errors
from tocsin.store.sql.common.idle_times import find_idle_times
from tocsin.store.sqlite.checkpoints import CheckpointLock, autocheckpoint_pages
from tocsin.store.sqlite.errors import translate_error
from tocsin.store.sqlite.idle_file import attach_idle_file
from tocsin.store.sqlite.open_files import OpenFiles
from tocsin.store.sqlite.statements import raw_connection

MEMORY = ":memory:"

BUSY_TIMEOUT = 5_000
"""Milliseconds that a statement waits for another program's lock."""

LOCK_POLL_INTERVAL = 700
"""Milliseconds between checks that the holder of the write lock is making progress."""

JOURNAL_BYTES = 64 * 1024 * 1024
"""The size to which the WAL is truncated after a peak."""

WRITER_CACHE_KIB = 16 * 1024
READER_CACHE_KIB = 8 * 1024

Mode: TypeAlias = Literal["rw", "rwc"]

_make: ContextVar[Callable[[], sqlite3.Connection]] = ContextVar("make")
"""The connection factory for the current thread's ``connect`` call."""


class _IndexHintCompiler(SQLiteCompiler):
    """A SQL compiler that emits ``INDEXED BY`` hints, which SQLAlchemy's SQLite dialect omits."""

    def get_from_hint_text(self, table: FromClause, text: str | None) -> str | None:  # noqa: ARG002
        """Return the hint to render after the table name."""
        return text


def connect(
    path: str, mode: Mode, *, reader: bool = False, timeout: int | None = None
) -> Connection:
    """Open a connection in autocommit mode; ``rw`` does not create the file.

    ``timeout`` is the lock timeout in milliseconds (default ``BUSY_TIMEOUT``). Callers begin
    transactions explicitly, because implicit ones start with a read lock, which cannot be upgraded
    while another program writes.
    """
    name = MEMORY if path == MEMORY else f"{Path(path).absolute().as_uri()}?mode={mode}"

    def make() -> sqlite3.Connection:
        driver = sqlite3.connect(
            name,
            uri=path != MEMORY,
            timeout=(BUSY_TIMEOUT if timeout is None else timeout) / 1_000,
            isolation_level=None,
            # A connection is used by one thread at a time, but closed by another.
            check_same_thread=False,
            cached_statements=512,
        )
        try:
            _configure_connection(driver, path, reader=reader)
        except BaseException:
            driver.close()
            raise
        return driver

    _make.set(make)
    return _shared_engine().connect()


@cache
def _shared_engine() -> Engine:
    """Return the engine shared by all connections, so each statement compiles once."""

    def make() -> sqlite3.Connection:
        return _make.get()()

    engine = create_engine(
        "sqlite://", creator=make, poolclass=NullPool, isolation_level="AUTOCOMMIT"
    )
    engine.dialect.statement_compiler = _IndexHintCompiler
    return engine


def _configure_connection(driver: sqlite3.Connection, path: str, *, reader: bool) -> None:
    # WAL mode persists in the file.
    mode = driver.execute("PRAGMA journal_mode = WAL").fetchone()[0]
    if mode not in {"wal", "memory"}:
        raise StoreUnavailable(
            f"the file system of {path} does not support a write-ahead log (the mode is {mode}); "
            "put the database on a local disk"
        )
    # A commit is on the disk when it returns.
    driver.execute("PRAGMA synchronous = FULL")
    # On macOS, a plain fsync leaves the data in the drive's cache. Other systems ignore these.
    driver.execute("PRAGMA fullfsync = ON")
    driver.execute("PRAGMA checkpoint_fullfsync = ON")
    driver.execute(f"PRAGMA cache_size = -{READER_CACHE_KIB if reader else WRITER_CACHE_KIB}")
    driver.execute("PRAGMA temp_store = MEMORY")
    if reader:
        driver.execute("PRAGMA query_only = ON")
    else:
        driver.execute(f"PRAGMA wal_autocheckpoint = {autocheckpoint_pages()}")
        driver.execute(f"PRAGMA journal_size_limit = {JOURNAL_BYTES}")


@contextmanager
def transaction(conn: Connection, begin: str) -> Iterator[None]:
    """Run a ``with`` block in a transaction, rolling back if the block or the commit fails."""
    driver = raw_connection(conn)
    driver.execute(begin)
    with _commit_or_rollback(driver):
        yield


@contextmanager
def _commit_or_rollback(driver: sqlite3.Connection) -> Iterator[None]:
    try:
        yield
        driver.execute("COMMIT")
    except BaseException:
        # After some errors SQLite has rolled back by itself.
        if driver.in_transaction:
            with suppress(sqlite3.Error):
                driver.execute("ROLLBACK")
        raise


def _begin_write_transaction(driver: sqlite3.Connection) -> None:
    """Begin a write transaction, waiting up to ``BUSY_TIMEOUT`` for the lock.

    Fails early if the lock holder appears stuck, meaning that nothing commits between two checks.
    """
    give_up = time.monotonic() + BUSY_TIMEOUT / 1_000
    seen: int | None = None
    while True:
        try:
            driver.execute("BEGIN IMMEDIATE")
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode != sqlite3.SQLITE_BUSY or time.monotonic() >= give_up:
                raise
            last, seen = seen, driver.execute("PRAGMA data_version").fetchone()[0]
            if seen == last:
                raise
        else:
            return


class ConnectionPool:
    """One write connection and a pool of read connections, opened on demand.

    Only ``read`` is thread-safe. A connection is replaced after a database error, so the store
    recovers as soon as the cause (such as a full disk) is gone. With ``guards_files``, writes and
    new connections raise ``StoreLost`` once a file of the database is deleted or replaced.
    """

    def __init__(self, path: str, *, guards_files: bool = False) -> None:
        self.path = path
        self._guards_files = guards_files and path != MEMORY
        self._guard: tuple[Connection, OpenFiles] | None = None
        self._writer: Connection | None = None
        self._idle: list[Connection] = []
        self._lock = Lock()
        self._checkpoint_lock = None if path == MEMORY else CheckpointLock(path)
        self._closed = True
        self._locked: tuple[float, str] | None = None
        """The time and message of the last lock timeout."""

    def open(self) -> None:
        """Allow connections to be opened on demand."""
        self._closed = False

    def close(self) -> None:
        """Close all connections, which must not be in use."""
        self._closed = True
        with self._lock:
            idle, self._idle = self._idle, []
        writer, self._writer = self._writer, None
        guard, self._guard = self._guard, None
        for conn in (*idle, writer, guard and guard[0]):
            if conn is not None:
                _close_connection(conn)

    def write[T](self, work: Callable[[Connection], T], *, requested_at: float | None = None) -> T:
        """Run a write transaction.

        ``requested_at`` is when the write was queued (monotonic time). If another write has timed
        out on the database lock since then, ``StoreLocked`` is raised without waiting again.
        """
        if requested_at is not None and self._locked is not None and requested_at < self._locked[0]:
            raise StoreLocked(self._locked[1])
        try:
            return self._write(work)
        except StoreLocked as error:
            self._locked = time.monotonic(), str(error)
            raise

    def _write[T](self, work: Callable[[Connection], T]) -> T:
        with self._translate_errors():
            self._require_files()
            conn = self._writer
            if conn is None:
                conn = self._writer = self._connect(timeout=LOCK_POLL_INTERVAL)
            driver = raw_connection(conn)
            try:
                _begin_write_transaction(driver)
                lock, changes = self._checkpoint_lock, driver.total_changes
                with ExitStack() as until_committed, _commit_or_rollback(driver):
                    result = work(conn)
                    if lock is not None and driver.total_changes != changes:
                        until_committed.enter_context(lock.allow_checkpoint(driver))
                    return result
            except Exception as error:
                if _is_database_error(error) and self.path != MEMORY:
                    self._writer = None
                    _close_connection(conn)
                raise

    def read[T](self, work: Callable[[Connection], T]) -> T:
        """Run a read-only transaction on a consistent snapshot."""
        if self.path == MEMORY:
            return self.write(work)
        with self._translate_errors():
            with self._lock:
                conn = self._idle.pop() if self._idle else None
            if conn is None:
                conn = self._connect(reader=True)
            is_broken = False
            try:
                with transaction(conn, "BEGIN"):
                    return work(conn)
            except Exception as error:
                is_broken = _is_database_error(error)
                raise
            finally:
                if is_broken:
                    _close_connection(conn)
                else:
                    with self._lock:
                        self._idle.append(conn)

    def _connect(self, *, reader: bool = False, timeout: int | None = None) -> Connection:
        self._require_files()
        conn = connect(self.path, "rw", reader=reader, timeout=timeout)
        if self.path != MEMORY:
            attach_idle_file(conn, self.path)
        return conn

    def _require_files(self) -> None:
        if self._guards_files and self._guard is None:
            with self._lock, ExitStack() as stack:
                if self._guard is None:
                    conn = stack.enter_context(connect(self.path, "rw"))
                    self._guard = conn, OpenFiles(self.path, raw_connection(conn))
                    stack.pop_all()
        if self._guard is not None:
            self._guard[1].require_in_place()

    def _translate_errors(self) -> AbstractContextManager[None]:
        if self._closed:
            raise StoreUnavailable(f"the database {self.path} is not open")
        return translated_errors(translate_error, self.path)


def _is_database_error(error: Exception) -> bool:
    """Return whether an error should cause its connection to be replaced."""
    return isinstance(translate_error(error, ""), StoreError)


def _close_connection(conn: Connection) -> None:
    if not conn.invalidated and (times := find_idle_times(conn)):
        times.allow(False)
    with suppress(sqlite3.Error):
        conn.close()
