"""Running many small reads in few transactions."""

import asyncio
from collections.abc import Awaitable, Iterable
from contextvars import ContextVar

may_share_reads = ContextVar("may_share_reads", default=False)
"""Whether this task's reads may wait for others, to run in one transaction with them."""


async def gather_reads[T](readers: Iterable[Awaitable[T]]) -> list[T]:
    """Like ``asyncio.gather``, but the coroutines share their read transactions."""
    token = may_share_reads.set(True)
    try:
        return await asyncio.gather(*readers)
    finally:
        may_share_reads.reset(token)
