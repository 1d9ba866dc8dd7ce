"""Add the remaining jobs of a committed batch whose node has crashed, or has stopped leading."""

import asyncio
from collections.abc import Mapping

from tocsin.domain.instant import Millis
from tocsin.store.port import JobStore
from tocsin.store.port.maintenance import PendingWork

STALLED_AFTER = 1.0
"""The seconds between steps. A node that is at work adds some jobs many times in that time."""


class BatchResumer:
    """Finishes the batches that made no progress since the previous step.

    Helping with the others would be correct too, but would queue more writes ahead of a ping.
    """

    def __init__(self, *, store: JobStore) -> None:
        self._store = store
        self._progress: Mapping[str, str] = {}

    def has_work(self, pending: PendingWork, _now: Millis) -> bool:
        """Return whether any batch is unfinished."""
        return pending.unfinished_batches

    async def step(self, _now: Millis) -> None:
        """Finish the stalled batches. One that fails does not hold up the others."""
        before, self._progress = self._progress, await self._store.list_unfinished_batches()
        stalled = sorted(namespace for namespace, _ in before.items() & self._progress.items())
        finishing = map(self._store.finish_batch, stalled)
        for error in await asyncio.gather(*finishing, return_exceptions=True):
            if error is not None:
                raise error
