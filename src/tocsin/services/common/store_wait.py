"""Waiting for an unavailable store, on behalf of senders that rarely retry."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from weakref import WeakValueDictionary

from tocsin.domain.errors import NotLeader, StoreUnavailable

STORE_TIMEOUT = 10.0
"""Seconds that a ping or a delivery waits for an unavailable store."""


async def retry_while_unavailable[T](call: Callable[[], Awaitable[T]]) -> T:
    """Repeat a call until the store responds. The caller limits the time."""
    pause = 0.1
    while True:
        try:
            return await call()
        except NotLeader:
            raise  # The request is passed on to the next leader.
        except StoreUnavailable:
            await asyncio.sleep(pause)
            pause = min(2 * pause, 1.0)


@dataclass
class _Queue:
    turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    advanced_at: float = float("-inf")

    @asynccontextmanager
    async def limit_standstill(self) -> AsyncIterator[None]:
        """Raise ``TimeoutError`` once neither this block nor another has succeeded for too long."""
        loop = asyncio.get_running_loop()
        timer: asyncio.TimerHandle

        def check(since: float) -> None:
            nonlocal timer
            if self.advanced_at > since:
                timer = loop.call_at(self.advanced_at + STORE_TIMEOUT, check, self.advanced_at)
            else:
                limit.reschedule(loop.time())

        async with asyncio.timeout(None) as limit:
            timer = loop.call_later(STORE_TIMEOUT, check, loop.time())
            try:
                yield
            finally:
                timer.cancel()
        self.advanced_at = loop.time()


class OrderedRetries:
    """Repeats calls that meet an unavailable store, without mixing up those with one key.

    They take turns only during an outage and shortly after it. At other times they overlap, so
    that they can share a commit.
    """

    def __init__(self) -> None:
        self._queues: WeakValueDictionary[str, _Queue] = WeakValueDictionary()
        self._ordered_until = float("-inf")

    async def run[T](self, key: str, call: Callable[[], Awaitable[T]]) -> T:
        """Run an idempotent call, with retries.

        Raises ``StoreUnavailable`` once no call with its key has succeeded for ``STORE_TIMEOUT``,
        so a burst is not refused merely for being long.
        """
        clock, queue = asyncio.get_running_loop().time, self._queues.setdefault(key, _Queue())

        async def try_once() -> T:
            try:
                return await call()
            except StoreUnavailable:
                self._ordered_until = clock() + STORE_TIMEOUT
                raise

        try:
            async with queue.limit_standstill():
                if clock() >= self._ordered_until:
                    with suppress(StoreUnavailable):
                        return await try_once()
                async with queue.turn:
                    return await retry_while_unavailable(try_once)
        except TimeoutError:
            raise StoreUnavailable("the store did not respond in time") from None
