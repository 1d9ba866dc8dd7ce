"""Execution of the SQLite store's blocking functions, in threads or inline.

SQLite blocks during each statement and fsync. The service runs this work in threads, so that
outgoing calls are not delayed. Simulations run it inline, to stay deterministic. See
docs/internals/design.md.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Protocol, TypeAlias

from tocsin.domain.errors import StoreUnavailable

READERS = 3

NOT_OPEN = "the store is not open"

_WriteTask: TypeAlias = Callable[[], None]


class BlockingRunner(Protocol):
    """Runs blocking functions, serializing writes."""

    def open(self) -> None:
        """Start the runner."""

    async def write[T](self, work: Callable[[], T], *, first: bool = False) -> T:
        """Run a write after earlier writes, or ahead of the queue if ``first``."""

    async def read[T](self, work: Callable[[], T]) -> T:
        """Run a read concurrently with other work."""

    async def close(self, last: Callable[[], None]) -> None:
        """Finish pending work, call the cleanup function ``last``, and shut down."""


class InlineRunner:
    """Runs functions in the calling thread without yielding to the event loop."""

    def open(self) -> None:
        """Do nothing: there are no threads to start."""

    async def write[T](self, work: Callable[[], T], *, first: bool = False) -> T:
        """Run a write inline."""
        del first  # nothing ever waits
        return work()

    async def read[T](self, work: Callable[[], T]) -> T:
        """Run a read inline."""
        return work()

    async def close(self, last: Callable[[], None]) -> None:
        """Call the cleanup function ``last``; there are no threads to stop."""
        last()


class ThreadRunner:
    """A runner with one writer thread and a pool of reader threads.

    Cancelling a caller does not interrupt its transaction, which may or may not commit.
    """

    def __init__(self, readers: int = READERS) -> None:
        self._readers = readers
        self._writing: ThreadPoolExecutor | None = None
        self._first: deque[_WriteTask] = deque()
        self._waiting: deque[_WriteTask] = deque()
        self._reading: ThreadPoolExecutor | None = None

    def open(self) -> None:
        """Create the thread pools; threads start on demand."""
        if self._writing is None:
            self._writing = ThreadPoolExecutor(1, "tocsin-store-write")
            self._reading = ThreadPoolExecutor(self._readers, "tocsin-store-read")

    async def write[T](self, work: Callable[[], T], *, first: bool = False) -> T:
        """Run a write on the writer thread."""
        if self._writing is None:
            raise StoreUnavailable(NOT_OPEN)
        done: Future[T] = Future()

        def task() -> None:
            if done.set_running_or_notify_cancel():
                try:
                    result = work()
                except BaseException as error:  # noqa: BLE001  # raised in the caller
                    done.set_exception(error)
                else:
                    done.set_result(result)

        (self._first if first else self._waiting).append(task)
        self._writing.submit(self._run_next_write)
        return await asyncio.wrap_future(done)

    def _run_next_write(self) -> None:
        task = (self._first or self._waiting).popleft()
        task()

    async def read[T](self, work: Callable[[], T]) -> T:
        """Run a read on a reader thread."""
        if self._reading is None:
            raise StoreUnavailable(NOT_OPEN)
        return await asyncio.get_running_loop().run_in_executor(self._reading, work)

    async def close(self, last: Callable[[], None]) -> None:
        """Finish pending work, call the cleanup function ``last``, and stop the threads."""
        writing, reading = self._writing, self._reading
        self._writing = self._reading = None
        if writing is None or reading is None:
            last()
            return

        def finish() -> None:
            reading.shutdown(wait=True)
            last()

        # The writer thread runs this after all queued writes.
        done = asyncio.get_running_loop().run_in_executor(writing, finish)
        writing.shutdown(wait=False)
        # Shutdown must finish even if the caller is cancelled.
        await asyncio.shield(done)
