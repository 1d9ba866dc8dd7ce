"""Scheduling of the checksums with which nodes compare their replicas."""

import asyncio
from collections.abc import Callable

from tocsin.store.replicated.readers import ReplicaReaders
from tocsin.store.replicated.status import ReplicaStatus

MAX_TIME_SHARE = 0.01
"""The maximum fraction of time spent hashing."""


class BackgroundHasher:
    """Computes replica hashes in the background, one at a time, and publishes them."""

    def __init__(
        self, readers: ReplicaReaders, status: ReplicaStatus, monotonic: Callable[[], float]
    ) -> None:
        self._readers = readers
        self._status = status
        self._monotonic = monotonic
        self._task: asyncio.Task[str] | None = None
        self._took = 0.0
        self.due_at = monotonic() + status.options.check_interval
        """When this node, as leader, next requests hashes."""

    async def start(self, position: int) -> None:
        """Start hashing the replica at log ``position``; apply no entries until this returns."""
        status, began = self._status, self._monotonic()
        self.due_at = began + status.options.check_interval
        if self._task is not None and not self._task.done():
            return

        def done(task: asyncio.Task[str]) -> None:
            if task.cancelled() or task.exception() or status.unusable:
                return
            # Use the shorter of two durations, or one stall could suspend hashing for days.
            before, self._took = self._took, self._monotonic() - began
            self.due_at = max(self.due_at, began + min(before, self._took) / MAX_TIME_SHARE)
            status.checked = position, task.result()
            status.notify_waiters()

        self._task = await self._readers.start_checksum()
        self._task.add_done_callback(done)

    async def close(self) -> None:
        """Cancel the running hash task."""
        if self._task is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)
