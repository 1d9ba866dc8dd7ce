"""Limits posts to one per second for each destination, as Slack requires."""

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

MIN_INTERVAL = 1.1
"""Seconds between a response and the next post, including a safety margin."""


class Throttle:
    """Enforces a minimum interval between this process's posts to each destination.

    Processes do not coordinate; if together they exceed the limit, ``Retry-After`` is honoured.
    """

    def __init__(self) -> None:
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._free_at: dict[str, float] = {}

    @asynccontextmanager
    async def acquire(self, destination: str) -> AsyncIterator[None]:
        """Wait until the next post to the destination is allowed."""
        time = asyncio.get_running_loop().time
        async with self._locks[destination]:
            await asyncio.sleep(max(0.0, self._free_at.get(destination, 0.0) - time()))
            try:
                yield
            finally:
                self._free_at[destination] = time() + MIN_INTERVAL
