"""Lets fires, pings and heartbeats run during long work on the node.

A store's thread needs the interpreter again after each statement. Beside work that is never idle,
it waits for milliseconds each time, and a ping takes ten times as long. So while a transaction is
awaited, long work rests for most of the time.
"""

import asyncio
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator
from concurrent.futures import Executor
from time import perf_counter
from typing import TypeVar
from weakref import WeakValueDictionary

T = TypeVar("T")

SLICE_SECONDS = 0.002
MAX_EXTRA_TURNS = 10

SHORT_READ_SECONDS = 0.02
"""The CPU time after which a read counts as long work."""

REST_PER_SECOND = 4
"""Long work rests at most so many times as long as it has run."""

MAX_REST_SECONDS = 0.2
REST_STEP_SECONDS = 0.001

_awaited: set[object] = set()
"""The transactions that long work gives way to."""

_queued_reads: set[object] = set()

_turns: WeakValueDictionary[object, asyncio.Lock] = WeakValueDictionary()


class Pacer:
    """Decides when a loop yields. It goes by time, because items differ a thousandfold in cost."""

    def __init__(self) -> None:
        self._began = perf_counter()

    def is_due(self) -> bool:
        """Whether the loop has run long enough."""
        return perf_counter() > self._began + SLICE_SECONDS

    async def pause(self) -> None:
        """Let transactions finish, and other tasks run for one turn per slice that was used.

        A fire or a ping needs several turns, and would otherwise wait for a slow item in each.
        """
        used = perf_counter() - self._began
        turns = left = min(max(1, int(used / SLICE_SECONDS)), 1 + MAX_EXTRA_TURNS)
        until = _end_of_rest(used)
        while left:
            await asyncio.sleep(0)
            left -= 1
            while _awaited and perf_counter() < until:
                await asyncio.sleep(REST_STEP_SECONDS)
                left = turns
        self._began = perf_counter()

    async def pause_if_due(self) -> None:
        """Pause if the loop has run long enough."""
        if self.is_due():
            await self.pause()


async def cooperatively(items: Iterable[T]) -> AsyncIterator[T]:
    """Yield items, and let other tasks run in between."""
    pacer = Pacer()
    for index, item in enumerate(items):
        if index and pacer.is_due():
            await pacer.pause()
        yield item


async def with_priority(transaction: Awaitable[T]) -> T:
    """Await a transaction, ahead of long work."""
    _awaited.add(transaction)
    try:
        return await transaction
    finally:
        _awaited.discard(transaction)


class _ThreadPacer:
    """Paces work in a thread. A read goes ahead of long work until it has become long itself."""

    def __init__(self) -> None:
        self._cpu_time = 0.0
        self.check_at = 0.0

    def run(self, work: Callable[[], T]) -> T:
        if self in _queued_reads:
            _queued_reads.discard(self)
            _awaited.add(self)
        self._cpu_time, self.check_at = time.thread_time(), perf_counter() + SHORT_READ_SECONDS
        _thread.pacer = self
        try:
            return work()
        finally:
            _thread.pacer = None
            _awaited.discard(self)

    def rest(self) -> None:
        used = time.thread_time() - self._cpu_time
        if self not in _awaited or used >= SHORT_READ_SECONDS:
            _awaited.discard(self)
            until = _end_of_rest(used)
            # A queued read may need this thread, so resting would delay it.
            while _awaited and not _queued_reads and perf_counter() < until:
                time.sleep(REST_STEP_SECONDS)
            self._cpu_time = time.thread_time()
        self.check_at = perf_counter() + SLICE_SECONDS


class _Thread(threading.local):
    pacer: _ThreadPacer | None = None


_thread = _Thread()


async def run_paced(threads: Executor | None, work: Callable[[], T], *, is_read: bool = False) -> T:
    """Run work in a thread, where it can ``give_way``."""
    pacer = _ThreadPacer()
    if is_read:
        _queued_reads.add(pacer)
    try:
        return await asyncio.get_running_loop().run_in_executor(threads, pacer.run, work)
    finally:
        _queued_reads.discard(pacer)


async def run_aside(namespace: str, work: Callable[[], T]) -> T:
    """Run a slow stage of a request in a paced thread. A namespace uses one thread at a time."""
    turn = _turns.setdefault((asyncio.get_running_loop(), namespace), asyncio.Lock())
    async with turn:
        return await run_paced(None, work)


def giving_way(items: Iterable[T]) -> Iterator[T]:
    """Yield items, and ``give_way`` in between."""
    for item in items:
        give_way()
        yield item


def give_way() -> None:
    """Within ``run_paced``, let transactions finish if the work is long. Elsewhere, do nothing."""
    if (pacer := _thread.pacer) is not None and perf_counter() > pacer.check_at:
        pacer.rest()


def _end_of_rest(used: float) -> float:
    return perf_counter() + min(REST_PER_SECOND * used, MAX_REST_SECONDS)
