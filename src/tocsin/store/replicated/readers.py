"""Read access to a replica, suspended while its file is replaced."""

import asyncio
import sqlite3
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from sqlalchemy import Connection

from tocsin.domain.errors import StoreUnavailable
from tocsin.store.replicated.checksum import hash_all_rows
from tocsin.store.replicated.replica_file import open_reader, translate_replica_errors
from tocsin.store.replicated.session import ReplicaUnusable
from tocsin.store.sqlite.engine import ConnectionPool
from tocsin.store.sqlite.threads import BlockingRunner


class ReplicaReaders:
    """Runs replica reads in threads, and reports file corruption to the ``damaged`` callback."""

    def __init__(self, path: Path, runner: BlockingRunner, damaged: Callable[[str], None]) -> None:
        self._path = path
        self._runner = runner
        self._damaged = damaged
        self._connections = ConnectionPool(str(path))
        self._changed = threading.Condition()
        self._busy = 0
        self._long: set[sqlite3.Connection] = set()
        self.is_open = False

    def open(self) -> None:
        """Start accepting reads of the replica file."""
        self._connections.open()
        self.is_open = True

    def interrupt(self) -> None:
        """Reject new reads and interrupt long-running ones."""
        with self._changed:
            self.is_open = False
            for driver in self._long:
                driver.interrupt()

    def close(self) -> None:
        """Wait for all reads to finish, then close the file."""
        self.interrupt()
        with self._changed:
            self._changed.wait_for(lambda: not self._busy)
            while self._long:
                self._long.pop().close()
        self._connections.close()

    async def read[T](self, work: Callable[[Connection], T]) -> T:
        """Run a read-only transaction on a consistent snapshot."""
        return await self._run(lambda: self._connections.read(work))

    async def snapshot(self, into: Path) -> None:
        """Write the replica and its log position to a new file."""

        def write() -> None:
            with self._closing_long_reader(self._open_long_reader()) as driver:
                driver.execute("VACUUM INTO ?", (str(into),))

        await self._run(write)

    async def start_checksum(self) -> asyncio.Task[str]:
        """Start a task that hashes a snapshot of the replica while writes continue."""

        def open_snapshot() -> sqlite3.Connection:
            with translate_replica_errors(self._path):
                driver = self._open_long_reader()
                driver.execute("BEGIN")
                driver.execute("SELECT * FROM replica").fetchall()
                return driver

        def hash_all() -> str:
            with self._closing_long_reader(reader):
                return hash_all_rows(reader, wanted=lambda: self.is_open)

        reader = await self._runner.write(open_snapshot)
        return asyncio.create_task(self._run(hash_all), name="checksum")

    def _open_long_reader(self) -> sqlite3.Connection:
        driver = open_reader(self._path)
        with self._changed:
            self._long.add(driver)
        return driver

    @contextmanager
    def _closing_long_reader(self, driver: sqlite3.Connection) -> Iterator[sqlite3.Connection]:
        with closing(driver):
            try:
                yield driver
            finally:
                with self._changed:
                    self._long.discard(driver)

    async def _run[T](self, work: Callable[[], T]) -> T:
        # Counted in the thread: a caller that is cancelled leaves its work running.
        def counted() -> T:
            with self._changed:
                if not self.is_open:
                    raise StoreUnavailable("this node has no usable copy of the database")
                self._busy += 1
            try:
                with translate_replica_errors(self._path):
                    return work()
            finally:
                with self._changed:
                    self._busy -= 1
                    self._changed.notify_all()

        try:
            return await self._runner.read(counted)
        except ReplicaUnusable as error:
            self._damaged(str(error))
            raise StoreUnavailable(f"this node's copy cannot be used: {error}") from error
