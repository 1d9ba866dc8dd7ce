"""Keeps the event loop free for fires, pings and heartbeats during long work on the node."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable
from time import perf_counter
from typing import override
from weakref import WeakValueDictionary

SLICE_SECONDS = 0.002
"""Loops yield by time, because their items differ a thousandfold in cost."""

_locks: WeakValueDictionary[object, asyncio.Lock] = WeakValueDictionary()


class cooperatively[T](AsyncIterator[T]):  # noqa: N801  # it is used like `enumerate`
    """Yields items, and lets other tasks run in between.

    It is no generator, because the JIT of Python 3.15.1 passed that one's items to the task.
    """

    def __init__(self, items: Iterable[T]) -> None:
        self._items = iter(items)
        self._began = perf_counter()

    @override
    async def __anext__(self) -> T:
        for item in self._items:
            if perf_counter() > self._began + SLICE_SECONDS:
                await asyncio.sleep(0)
                self._began = perf_counter()
            return item
        raise StopAsyncIteration


async def run_aside[T](namespace: str, work: Callable[[], T]) -> T:
    """Run a slow stage of a request in a thread. A namespace uses one thread at a time."""
    loop = asyncio.get_running_loop()
    async with _locks.setdefault((loop, namespace), asyncio.Lock()):
        return await loop.run_in_executor(None, work)
