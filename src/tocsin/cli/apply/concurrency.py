"""Concurrent requests for resources that the API handles one at a time."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

CONCURRENCY = 4


@contextmanager
def request_thread_pool() -> Iterator[ThreadPoolExecutor]:
    """Yield a thread pool that drops its queued requests after an error or Ctrl-C."""
    pool = ThreadPoolExecutor(CONCURRENCY)
    try:
        yield pool
    finally:
        pool.shutdown(cancel_futures=True)
