"""The regular work on stored history: counting it, deleting what has expired, and reorganizing."""

from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.instant import Millis
from tocsin.engine.core import EngineCore
from tocsin.engine.maintenance.reliability_counts import RollupUpdater
from tocsin.engine.maintenance.retention import (
    ExecutionRetention,
    repeat_until_done,
)


class Housekeeping:
    """Keeps the history of executions within its retention, and the store in order."""

    def __init__(self, core: EngineCore) -> None:
        options = core.options
        self._store = core.store
        self._clock = core.clock
        self._trusts = core.rewind.is_plausible_time
        self._interval = options.retention_interval / 1_000
        self._retention = ExecutionRetention(
            store=core.store,
            keep=options.retention,
            keep_successes=options.success_retention,
            visit_interval=60 * options.retention_interval,
            stored=lambda: core.recorder.stored,
            trusts=self._trusts,
        )
        self._rollups = RollupUpdater(
            store=core.store,
            keep=options.retention,
            monitor_keep=options.monitor_retention,
            trusts=self._trusts,
        )

    def next_expiry_delay(self) -> float:
        """Return the seconds until ``expire_executions`` is due; fewer if it has left work."""
        return min(self._interval, 1.0) if self._retention.is_behind else self._interval

    async def reorganize(self, now: Millis) -> None:
        """Delete abandoned batches, and review undone work."""
        await self._store.delete_abandoned_batches(now)
        if self._clock.ready and self._trusts(now):
            await repeat_until_done(lambda: self._store.review_undone(now=now))

    async def expire_executions(self, now: Millis) -> None:
        """Count executions for reliability reports, then delete the expired ones."""
        if not self._clock.ready:
            return
        try:
            await self._rollups.step(now)
        except StoreUnavailable:
            # The database is down, and the step is retried soon. Delete nothing until the history
            # has been counted.
            raise
        except Exception:
            # Counting may fail for good. Delete expired history anyway, or the disk would fill up.
            await self._retention.step(now)
            raise
        await self._retention.step(now)
