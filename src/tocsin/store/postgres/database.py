"""PostgreSQL connections and transactions.

Transactions run in threads, so that planning a thousand fires does not delay outgoing calls (see
docs/internals/design.md). All settings are transaction-local, to support transaction poolers.
"""

import asyncio
import select
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import partial
from threading import Lock, Timer
from typing import Any

import psycopg
import structlog
from psycopg.pq import TransactionStatus
from psycopg.types.string import TextLoader
from sqlalchemy import Connection, Engine, create_engine
from sqlalchemy.pool import NullPool

from tocsin.domain.errors import StoreError, StoreUnavailable
from tocsin.domain.instant import Millis
from tocsin.store import migrations
from tocsin.store.postgres.checks import require_encoding
from tocsin.store.postgres.connector import Connector, redact_dsn
from tocsin.store.postgres.errors import is_conflict, is_read_only, translate_error
from tocsin.store.postgres.failover import RESPONSE_TIMEOUT, Watchdog, shut_down_socket
from tocsin.store.postgres.queries import HAS_LZ4
from tocsin.store.postgres.statements import database_time, raw_connection
from tocsin.store.sql.common.base import WriteKind

log = structlog.stdlib.get_logger("tocsin.store")


THREADS = {"user": 2, "engine": 2, "urgent": 1, "lease": 1, "read": 3}
"""Thread counts for each ``WriteKind``, and for reads."""

CLOSE_TIMEOUT = 5.0
"""Seconds before ``close`` aborts work in progress, in case the server hangs."""

MAX_TRANSACTION_ATTEMPTS = 5
"""Maximum attempts of a transaction that is aborted by a conflict."""

PREPARE_THRESHOLD = 1
"""How often a connection runs a statement before it prepares it."""

_COMMON_SETTINGS = """
    SET LOCAL statement_timeout = {timeout};
    SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off;
    SET LOCAL enable_mergejoin = off; SET LOCAL jit = off;
    SET LOCAL max_parallel_workers_per_gather = 0"""
"""Force index scans: stale statistics after a burst must not cause full table scans."""

IDLE_TRANSACTION_TIMEOUT: Millis = 5_000


def begin_write_sql(stall: Millis = IDLE_TRANSACTION_TIMEOUT) -> str:
    """Return the SQL that begins a write transaction.

    The server ends a session idle for ``stall``, so a frozen node's locks do not outlast its lease.
    """
    return f"""BEGIN ISOLATION LEVEL READ COMMITTED;
    SET LOCAL synchronous_commit = on;
    SET LOCAL lock_timeout = 5000;
    SET LOCAL idle_in_transaction_session_timeout = {stall};
    SET LOCAL plan_cache_mode = force_generic_plan;{_COMMON_SETTINGS.format(timeout=20_000)}"""


BEGIN_READ = f"""BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
    SET LOCAL idle_in_transaction_session_timeout = 30000;
    SET LOCAL enable_hashjoin = off;{_COMMON_SETTINGS.format(timeout=30_000)}"""


def make_engine(url: str, *, prepare: bool = True) -> Engine:
    """Create an autocommit engine; callers begin transactions explicitly."""
    connector = Connector(url)

    def connect() -> psycopg.Connection[Any]:
        driver = connector.connect()
        driver.prepare_threshold = PREPARE_THRESHOLD if prepare else None
        # Ids are text in this program.
        driver.adapters.register_loader("uuid", TextLoader)
        return driver

    return create_engine(
        "postgresql+psycopg://",
        creator=connect,
        poolclass=NullPool,
        isolation_level="AUTOCOMMIT",
    )


@contextmanager
def transaction(conn: Connection, begin: str) -> Iterator[None]:
    """Run a ``with`` block in a transaction, rolling back if the block or the commit fails."""
    driver = raw_connection(conn)
    driver.execute(begin)
    try:
        yield
        driver.execute("COMMIT")
    except BaseException:
        with suppress(psycopg.Error):
            if driver.info.transaction_status is not TransactionStatus.IDLE:
                driver.execute("ROLLBACK")
        raise


class PostgresDatabase:
    """The ``Database`` implementation for PostgreSQL.

    User writes, scheduler writes, reads and lease renewal have separate threads, with at most one
    connection each. A failed connection is replaced, because its session may have stale settings.
    If a connection turns out to be read-only, all are replaced, because the primary may have moved.

    Only the requests of the lease have a deadline on this side. If they miss it, all connections
    are dropped; while they meet it, other statements may take as long as the server allows.
    """

    def __init__(
        self, url: str, *, prepare: bool | None = None, stall: Millis = IDLE_TRANSACTION_TIMEOUT
    ) -> None:
        self._begin_write = begin_write_sql(stall)
        self._prepare = prepare
        self._engine = make_engine(url, prepare=bool(prepare))
        self.name = redact_dsn(url)
        self._idle: list[Connection] = []
        self._busy: set[Connection] = set()
        self._outdated: set[Connection] = set()
        """Busy connections to close when they are released."""
        self._reserved: Connection | None = None
        """The connection of urgent writes, on which their statements are already planned."""
        self._is_aborted = False
        self._lock = Lock()
        self._bulk_turn = asyncio.Lock()
        self._threads: dict[str, ThreadPoolExecutor] = {}
        self._watchdog = Watchdog(max(RESPONSE_TIMEOUT, stall / 1_000), self._leave_server)
        self._server: object = None
        """Identifies the server that took the last write of the lease."""

    async def open(self) -> None:
        """Create the thread pools; threads and connections start on demand."""
        if not self._threads:
            self._is_aborted = False
            self._threads = {
                name: ThreadPoolExecutor(count, f"tocsin-store-{name}")
                for name, count in THREADS.items()
            }

    async def close(self) -> None:
        """Wait up to ``CLOSE_TIMEOUT`` for running work, then close the connections."""
        threads, self._threads = self._threads, {}
        self._watchdog.reset()

        def finish() -> None:
            abort_timer = Timer(CLOSE_TIMEOUT, self._abort_connections)
            abort_timer.start()
            for pool in threads.values():
                pool.shutdown(wait=True)
            abort_timer.cancel()
            with self._lock:
                idle, self._idle = self._idle, []
            for conn in idle:
                _close_connection(conn)
            self._engine.dispose()

        # Shutdown must finish even if the caller is cancelled.
        await asyncio.shield(asyncio.get_running_loop().run_in_executor(None, finish))

    def ensure_schema(self, conn: Connection) -> None:
        """Raise ``SchemaMismatch`` unless the database has this schema, and stores any text."""
        migrations.require_current_schema(conn, self.name)
        require_encoding(conn, self.name)

    async def write[T](self, work: Callable[[Connection], T], kind: WriteKind = "user") -> T:
        """Run a write transaction on one of the ``THREADS`` for its ``kind``."""
        if kind == "lease":
            return await self._watchdog.watch(self._write_lease(work))
        run = partial(self._write_with_retries, work, kind == "urgent")
        if kind != "bulk":
            return await self._run("engine" if kind == "ahead" else kind, run)
        async with self._bulk_turn:  # A ping then waits for the locks of at most one.
            return await self._run("user", run)

    async def read[T](self, work: Callable[[Connection], T]) -> T:
        """Run a read-only transaction on a consistent snapshot."""
        return await self._run("read", lambda: self._run_transaction(BEGIN_READ, work))

    async def time(self) -> Millis:
        """Read the server's clock in a single round trip, to keep the timing error small."""
        read_time = partial(self._run_on_connection, database_time)
        return await self._watchdog.watch(self._run("lease", read_time))

    async def _write_lease[T](self, work: Callable[[Connection], T]) -> T:
        def work_and_identify(conn: Connection) -> tuple[T, object]:
            # Behind a pooler, the address does not tell the servers apart.
            started = raw_connection(conn).execute("SELECT pg_postmaster_start_time()::text")
            return work(conn), started.fetchone()

        run = partial(self._write_with_retries, work_and_identify, False)
        result, server = await self._run("lease", run)
        if self._server not in {None, server}:
            # The lease has moved, so it no longer watches the server that others may wait for.
            self._retire_connections()
            asyncio.get_running_loop().call_later(self._watchdog.timeout, self._abort_outdated)
        self._server = server
        return result

    async def _run[T](self, name: str, work: Callable[[], T]) -> T:
        return await asyncio.get_running_loop().run_in_executor(self._pool(name), work)

    def _pool(self, name: str) -> ThreadPoolExecutor:
        if not self._threads:
            raise StoreUnavailable(f"the database {self.name} is not open")
        return self._threads[name]

    def _write_with_retries[T](self, work: Callable[[Connection], T], urgent: bool) -> T:
        was_read_only = False
        for _ in range(MAX_TRANSACTION_ATTEMPTS - 1):
            try:
                return self._run_transaction(self._begin_write, work, urgent)
            except StoreError as error:
                cause = error.__cause__
                if cause is None or not (is_conflict(cause) or is_read_only(cause)):
                    raise
                # Retry once on a new connection, which may reach another server.
                if is_read_only(cause) and was_read_only:
                    raise
                was_read_only = is_read_only(cause)
        return self._run_transaction(self._begin_write, work, urgent)

    def _run_transaction[T](
        self, begin: str, work: Callable[[Connection], T], urgent: bool = False
    ) -> T:
        def in_transaction(conn: Connection) -> T:
            with transaction(conn, begin if begin is BEGIN_READ else begin + _compression(conn)):
                return work(conn)

        return self._run_on_connection(in_transaction, urgent)

    def _run_on_connection[T](self, work: Callable[[Connection], T], urgent: bool = False) -> T:
        conn: Connection | None = None
        try:
            conn = self._acquire_connection(urgent)
            # Not while connecting: only now can the watchdog end a query that hangs in a pooler.
            if self._prepare is None:
                _prepare_if_direct(conn)
            result = work(conn)
        except BaseException as error:
            translated = translate_error(error, self.name) if isinstance(error, Exception) else None
            if conn is not None:
                if is_read_only(error):
                    self._retire_connections()
                is_broken = isinstance(translated, StoreError) and not is_conflict(error)
                self._release_connection(conn, reusable=not is_broken)
            if translated is None:
                raise
            raise translated from error
        self._release_connection(conn)
        return result

    def _acquire_connection(self, urgent: bool) -> Connection:
        conn = self._take_idle_connection(urgent) or self._engine.connect()
        with self._lock:
            if not self._is_aborted:
                self._busy.add(conn)
                if urgent:
                    self._reserved = conn
                return conn
        _close_connection(conn)
        raise StoreUnavailable(f"the database {self.name} is closed")

    def _take_idle_connection(self, urgent: bool) -> Connection | None:
        while True:
            with self._lock:
                shared = (idle for idle in reversed(self._idle) if idle is not self._reserved)
                own = urgent and self._reserved in self._idle
                if (idle := self._reserved if own else next(shared, None)) is None:
                    return None
                self._idle.remove(idle)
            if not _has_pending_input(idle):
                return idle
            _close_connection(idle)

    def _leave_server(self) -> None:
        if self._busy or self._idle:
            reason = f"the lease could not be renewed for {self._watchdog.timeout:g} s"
            log.error("store.connections_dropped", database=self.name, reason=reason)
        self._drop_connections()

    def _abort_connections(self) -> None:
        self._is_aborted = True
        self._drop_connections()

    def _drop_connections(self) -> None:
        self._retire_connections()
        self._abort_outdated()

    def _abort_outdated(self) -> None:
        """Unblock the threads that wait on retired connections."""
        with self._lock:
            for conn in self._outdated:
                with suppress(Exception):  # It may have been invalidated.
                    shut_down_socket(raw_connection(conn))

    def _retire_connections(self) -> None:
        """Close idle connections, and mark busy ones to be closed on release."""
        with self._lock:
            idle, self._idle = self._idle, []
            self._outdated |= self._busy
        for conn in idle:
            _close_connection(conn)

    def _release_connection(self, conn: Connection, *, reusable: bool = True) -> None:
        with self._lock:
            self._busy.discard(conn)
            reusable = reusable and conn not in self._outdated
            self._outdated.discard(conn)
        # Accessing the driver of an invalidated connection would raise.
        driver = None if conn.invalidated else conn.connection.driver_connection
        if (
            not reusable
            or driver is None
            or driver.closed
            or driver.info.transaction_status is not TransactionStatus.IDLE
        ):
            _close_connection(conn)
            return
        with self._lock:
            self._idle.append(conn)


def _prepare_if_direct(conn: Connection) -> None:
    """Turn on prepared statements for a connection, unless it leads through a pooler.

    A pooler may run each transaction in another session, where a statement's name is unknown or
    means another statement. No test shows reliably whether it does, because an idle pooler hands
    out the same session every time. But any pooler that shares sessions must invent the process id
    that it announces at login, so that id differs from the session's.
    """
    if "is_direct" not in conn.info:
        driver = raw_connection(conn)
        session = driver.execute("SELECT pg_backend_pid()").fetchone()
        conn.info["is_direct"] = session == (driver.info.backend_pid,)
        if conn.info["is_direct"]:
            driver.prepare_threshold = PREPARE_THRESHOLD


def _compression(conn: Connection) -> str:
    """Return the SQL that makes a transaction use LZ4, if the server has it.

    With the default method, compressing a 4 KiB response costs more than the rest of an execution.
    """
    if "lz4" not in conn.info:
        conn.info["lz4"] = raw_connection(conn).execute(HAS_LZ4).fetchone() is not None
    return "; SET LOCAL default_toast_compression = lz4" if conn.info["lz4"] else ""


def _has_pending_input(conn: Connection) -> bool:
    """Return whether the server sent unsolicited data, which usually means a disconnect."""
    with suppress(Exception):
        waiting = select.poll()
        waiting.register(raw_connection(conn).fileno(), select.POLLIN)
        return bool(waiting.poll(0))
    return True


def _close_connection(conn: Connection) -> None:
    with suppress(Exception):
        conn.invalidate()
    with suppress(Exception):
        conn.close()
