"""Lets fires, pings and heartbeats run during a long loop on the node."""

import asyncio
from collections.abc import AsyncIterator, Iterable
from time import perf_counter
from typing import TypeVar

T = TypeVar("T")

SLICE_SECONDS = 0.002
MAX_EXTRA_TURNS = 10


class Pacer:
    """Tells a loop when to yield. It goes by time, because items differ a thousandfold in cost."""

    def __init__(self) -> None:
        self._until = perf_counter() + SLICE_SECONDS

    def is_due(self) -> bool:
        """Whether the loop has run long enough."""
        return perf_counter() > self._until

    async def pause(self) -> None:
        """Let other tasks run, for one turn of the event loop per slice that was used.

        A fire or a ping needs several turns, and would otherwise wait for a slow item in each.
        """
        overrun = int((perf_counter() - self._until) / SLICE_SECONDS)
        for _ in range(1 + min(max(overrun, 0), MAX_EXTRA_TURNS)):
            await asyncio.sleep(0)
        self._until = perf_counter() + SLICE_SECONDS


async def cooperatively(items: Iterable[T]) -> AsyncIterator[T]:
    """Yield items, and let other tasks run in between."""
    pacer = Pacer()
    for index, item in enumerate(items):
        if index and pacer.is_due():
            await pacer.pause()
        yield item
