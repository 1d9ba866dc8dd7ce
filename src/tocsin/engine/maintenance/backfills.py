"""Starting the runs of backfills."""

from tocsin.cluster.bus import Bus, ExecutionsChanged
from tocsin.domain.backfills.pacing import is_check_due
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.instant import Millis
from tocsin.engine.clock import Clock
from tocsin.store.port import BackfillStore
from tocsin.store.port.maintenance import PendingWork


class BackfillStarter:
    """Starts the next runs of the backfills that are due. Several nodes may do this at once."""

    def __init__(self, *, store: BackfillStore, clock: Clock, bus: Bus) -> None:
        self._store = store
        self._clock = clock
        self._bus = bus

    def has_work(self, pending: PendingWork, now: Millis) -> bool:
        """Return whether the check of a backfill is due."""
        return is_check_due(pending.backfill_at, now)

    async def step(self, now: Millis) -> None:
        """Advance the backfills that are due. If one is unreadable, raise after trying the rest."""
        if not self._clock.ready:
            return
        failure: Exception | None = None
        for backfill_id in await self._store.list_due_backfills(now):
            try:
                runs = await self._store.advance_backfill(backfill_id, now=self._clock.now())
            except (StoreCorrupt, ValueError) as error:
                failure = error
                continue
            if runs:
                self._bus.publish(ExecutionsChanged(executions=runs))
        if failure is not None:
            raise failure
