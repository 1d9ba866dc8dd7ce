"""Virtual time for tests with real sockets and threads, on asyncio and on uvloop.

The event loop's clock stands still until the test advances it, so no timeout expires because the
machine is slow, and none takes real time. A test waits with `until` for the state in which a timer
matters, and then advances the clock. Tests without I/O can use ``VirtualLoop`` instead.
"""

import asyncio
import contextvars
import heapq
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from functools import partial
from itertools import count
from types import ModuleType
from typing import Any

import pytest

from tests.support.processes.process import WAIT_TIMEOUT


@dataclass(order=True, unsafe_hash=True)
class _Timer:
    due: float
    number: int
    callback: Callable[[], object] | None = field(compare=False)

    def cancel(self) -> None:
        self.callback = None

    def run(self) -> None:
        if self.callback is not None:
            self.callback()


class ManualClock:
    """The clock and the timers of an event loop; see `manual_clock`."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._now = self._start = loop.time()
        self._numbers = count()
        self._timers: list[_Timer] = []

    @property
    def elapsed(self) -> float:
        """The seconds by which the clock has been advanced."""
        return round(self._now - self._start, 6)

    def time(self) -> float:
        """Replace ``loop.time``."""
        return self._now

    def call_at(self, when: float, callback: Any, *args: Any, context: Any = None) -> _Timer:
        """Replace ``loop.call_at``."""
        context = contextvars.copy_context() if context is None else context
        timer = _Timer(when, next(self._numbers), partial(context.run, callback, *args))
        if when <= self._now:
            self._loop.call_soon(timer.run)
        else:
            heapq.heappush(self._timers, timer)
        return timer

    def call_later(self, delay: float, callback: Any, *args: Any, context: Any = None) -> _Timer:
        """Replace ``loop.call_later``."""
        return self.call_at(self._now + delay, callback, *args, context=context)

    async def advance(self, seconds: float) -> None:
        """Let time pass, and run each timer at its instant. This does not wait for I/O."""
        end = self._now + seconds + 1e-9  # Rounding must not leave out a timer due at the end.
        await settle()
        while self._timers and self._timers[0].due <= end:
            await self._run_next_timer()
        self._now = end

    async def run[T](self, work: Awaitable[T]) -> T:
        """Advance from timer to timer until ``work`` is done; for work that waits only for time."""
        task = asyncio.ensure_future(work)
        async with real_timeout():
            await settle()
            while not task.done():
                await (self._run_next_timer() if self._timers else _pause())
        return task.result()

    async def _run_next_timer(self) -> None:
        timer = heapq.heappop(self._timers)
        if timer.callback is not None:
            self._now = max(self._now, timer.due)
            self._loop.call_soon(timer.run)
            await settle()

    def release_timers(self) -> None:
        """Move the pending timers to the real clock."""
        for timer in self._timers:
            if timer.callback is not None:
                self._loop.call_later(timer.due - self._now, timer.run)


@contextmanager
def manual_clock(*modules: ModuleType) -> Iterator[ManualClock]:
    """Stop the clock of the running loop; enter this before the timers of interest are set.

    In ``modules``, the imported names ``monotonic`` and ``perf_counter`` follow the clock too.
    ``asyncio.timeout`` is virtual within the block, so guard a wait with `real_timeout`.
    """
    loop = asyncio.get_running_loop()
    clock = ManualClock(loop)
    try:
        with pytest.MonkeyPatch.context() as patch:
            for name in ("time", "call_at", "call_later"):
                patch.setitem(vars(loop), name, getattr(clock, name))
            for module in modules:
                for name in {"monotonic", "perf_counter"} & vars(module).keys():
                    patch.setattr(module, name, clock.time)
            yield clock
    finally:
        clock.release_timers()


@asynccontextmanager
async def real_timeout() -> AsyncIterator[None]:
    """Raise ``TimeoutError`` after ``WAIT_TIMEOUT`` real seconds, on any clock."""
    loop = asyncio.get_running_loop()
    async with asyncio.timeout(None) as scope:
        timer = threading.Timer(WAIT_TIMEOUT, loop.call_soon_threadsafe, (scope.reschedule, 0))
        timer.start()
        try:
            yield
        finally:
            timer.cancel()


async def until[T](condition: Callable[[], T]) -> T:
    """Wait in real time until a condition is truthy, and return its value."""
    async with real_timeout():
        while not (value := condition()):
            await _pause()
    return value


async def settle() -> None:
    """Run the callbacks that are ready, and the chains of callbacks that they start."""
    for _ in range(20):
        await asyncio.sleep(0)


async def _pause() -> None:
    time.sleep(0.001)  # Threads and other processes get the CPU; the loop's timers may be stopped.
    await asyncio.sleep(0)
