"""Keeps the event loop free for fires, pings and heartbeats during long work on the node."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable
from time import perf_counter
from typing import TypeVar
from weakref import WeakValueDictionary

T = TypeVar("T")

SLICE_SECONDS = 0.002
"""Loops yield by time, because their items differ a thousandfold in cost."""

_locks: WeakValueDictionary[object, asyncio.Lock] = WeakValueDictionary()


async def cooperatively(items: Iterable[T]) -> AsyncIterator[T]:
    """Yield items, and let other tasks run in between."""
    began = perf_counter()
    for item in items:
        if perf_counter() > began + SLICE_SECONDS:
            await asyncio.sleep(0)
            began = perf_counter()
        yield item


async def run_aside(namespace: str, work: Callable[[], T]) -> T:
    """Run a slow stage of a request in a thread. A namespace uses one thread at a time."""
    loop = asyncio.get_running_loop()
    async with _locks.setdefault((loop, namespace), asyncio.Lock()):
        return await loop.run_in_executor(None, work)
