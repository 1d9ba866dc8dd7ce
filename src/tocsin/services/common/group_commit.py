"""Group commit: what several callers want stored at the same time shares one transaction."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from typing import Generic, TypeVar

T = TypeVar("T")
R = TypeVar("R")

LINGER = 0.001
LINGER_AGAIN = 10
"""Seconds that further callers are waited for, and how many times in a row."""

CROWD = 8
"""Callers from which on that is worth it."""


class GroupCommit(Generic[T, R]):
    """Stores things for many callers, each of whom waits for the commit that holds theirs.

    While one transaction is under way, whoever comes waits for the next. So a lone caller does not
    wait for company, and under load the price of a commit is shared by all that came meanwhile.

    After a commit that many shared, it lingers while more callers come. Otherwise busy callers
    split into two groups that take turns, and contend for the interpreter's lock.
    """

    def __init__(
        self,
        write: Callable[[Sequence[T]], Awaitable[Sequence[R | Exception]]],
        *,
        most: int,
        size: Callable[[T], int] = lambda _: 1,
    ) -> None:
        """``write`` returns or raises for each caller; ``most`` is the size of one transaction."""
        self._write_all = write
        self._most = most
        self._size = size
        self._waiting: deque[tuple[T, asyncio.Future[R]]] = deque()
        self._writing: asyncio.Task[None] | None = None

    async def store(self, new: T) -> R:
        """Store it; returns and raises what was written of it."""
        # Before Python 3.12, to ask for the running loop is a system call.
        loop = asyncio.get_running_loop() if self._writing is None else self._writing.get_loop()
        stored: asyncio.Future[R] = loop.create_future()
        self._waiting.append((new, stored))
        if self._writing is None:
            self._writing = asyncio.create_task(self._write())
        return await stored

    async def _write(self) -> None:
        try:
            while self._waiting:
                callers = self._next()
                await self._write_for(callers)
                if (busy := len(callers) + len(self._waiting)) >= CROWD:
                    await self._linger(busy)
        finally:
            self._writing = None
            while self._waiting:
                self._waiting.pop()[1].cancel()

    async def _linger(self, expected: int) -> None:
        # The first wait passes with writing the answers.
        seen = -1
        for _ in range(LINGER_AGAIN):
            if len(self._waiting) >= self._most:
                return
            await asyncio.sleep(LINGER)
            await asyncio.sleep(0)  # for requests that were read just now
            if not seen < len(self._waiting) < expected:
                return
            seen = len(self._waiting)

    async def _write_for(self, callers: Sequence[tuple[T, "asyncio.Future[R]"]]) -> None:
        outcomes: Sequence[R | Exception]
        try:
            outcomes = await self._write_all([new for new, _ in callers])
        except Exception as error:  # noqa: BLE001  # it is that of each caller
            outcomes = [error] * len(callers)
        except BaseException:
            for _, stored in callers:
                stored.cancel()
            raise
        for (_, stored), outcome in zip(callers, outcomes, strict=True):
            if stored.done():
                continue  # The caller has gone.
            if isinstance(outcome, Exception):
                stored.set_exception(outcome)
            else:
                stored.set_result(outcome)

    def _next(self) -> list[tuple[T, "asyncio.Future[R]"]]:
        """Those whose turn it is, in the order in which they came."""
        callers = [self._waiting.popleft()]
        size = self._size(callers[0][0])
        while self._waiting and size + self._size(self._waiting[0][0]) <= self._most:
            callers.append(self._waiting.popleft())
            size += self._size(callers[-1][0])
        return callers
