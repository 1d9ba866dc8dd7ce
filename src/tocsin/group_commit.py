"""Group commit: concurrent writes share one transaction."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Sequence

LINGER = 0.001
LINGER_AGAIN = 10
"""Seconds to wait for more callers, and the maximum number of waits."""

MIN_CALLERS_TO_LINGER = 8
"""Fewer callers are not worth waiting for."""


class GroupCommit[T, R]:
    """Batches concurrent writes; each caller waits for its commit.

    Writes that arrive during a transaction join the next, so a lone caller is not delayed. After a
    large batch it waits briefly for more callers, which would otherwise split into two alternating
    groups that contend for the GIL.
    """

    def __init__(
        self,
        write: Callable[[Sequence[T]], Awaitable[Sequence[R | Exception]]],
        *,
        max_size: int,
        size: Callable[[T], int] = lambda _: 1,
    ) -> None:
        """``write`` returns a result or error per item; ``max_size`` is the maximum batch size."""
        self._write_all = write
        self._max_size = max_size
        self._size = size
        self._waiting: deque[tuple[T, asyncio.Future[R]]] = deque()
        self._writing: asyncio.Task[None] | None = None

    async def submit(self, new: T) -> R:
        """Write an item as part of the next batch; return its result or raise its error."""
        stored: asyncio.Future[R] = asyncio.get_running_loop().create_future()
        self._waiting.append((new, stored))
        if self._writing is None:
            self._writing = asyncio.create_task(self._write_pending())
        return await stored

    async def _write_pending(self) -> None:
        try:
            while self._waiting:
                callers = self._next_batch()
                await self._write_batch(callers)
                if (busy := len(callers) + len(self._waiting)) >= MIN_CALLERS_TO_LINGER:
                    await self._wait_for_more_callers(busy)
        finally:
            self._writing = None
            while self._waiting:
                self._waiting.pop()[1].cancel()

    async def _wait_for_more_callers(self, expected: int) -> None:
        # The first wait is spent sending responses.
        seen = -1
        for _ in range(LINGER_AGAIN):
            if len(self._waiting) >= self._max_size:
                return
            await asyncio.sleep(LINGER)
            await asyncio.sleep(0)  # for requests that were read just now
            if not seen < len(self._waiting) < expected:
                return
            seen = len(self._waiting)

    async def _write_batch(self, callers: Sequence[tuple[T, asyncio.Future[R]]]) -> None:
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

    def _next_batch(self) -> list[tuple[T, asyncio.Future[R]]]:
        """Take the next batch of callers, in arrival order."""
        callers = [self._waiting.popleft()]
        size = self._size(callers[0][0])
        while self._waiting and size + self._size(self._waiting[0][0]) <= self._max_size:
            callers.append(self._waiting.popleft())
            size += self._size(callers[-1][0])
        return callers
