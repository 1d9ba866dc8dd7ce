"""Apply changes of jobs to their remaining waiting runs, if no request is doing that."""

from collections import deque
from collections.abc import Callable, Mapping

from tocsin.cluster.bus import Bus, ExecutionsChanged
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.instant import Millis
from tocsin.store.port import JobStore
from tocsin.store.port.maintenance import PendingWork


class ChangeResumer:
    """Finishes the changes that made no progress since the previous step.

    They come from a parent or a calendar, or from a request whose node has crashed.
    """

    def __init__(self, *, store: JobStore, now: Callable[[], Millis], bus: Bus) -> None:
        self._store = store
        self._now = now
        self._bus = bus
        self._progress: Mapping[str, str] = {}

    def has_work(self, pending: PendingWork, _now: Millis) -> bool:
        """Return whether any change is unfinished."""
        return pending.unfinished_changes

    async def step(self, _now: Millis) -> None:
        """Finish the stalled changes in turns. One that is unreadable raises after the others."""
        before, self._progress = self._progress, await self._store.list_unfinished_changes()
        stalled = deque(sorted(job_id for job_id, _ in before.items() & self._progress.items()))
        failure = None
        while stalled:
            job_id = stalled.popleft()
            try:
                ended = await self._store.continue_change(job_id, now=self._now())
            except StoreCorrupt as error:
                failure = error
                continue
            if ended:
                self._bus.publish(ExecutionsChanged(executions=ended))
            if ended is not None:
                stalled.append(job_id)
        if failure is not None:
            raise failure
