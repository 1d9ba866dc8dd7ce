"""Enforce the timeouts of deferred attempts, whose work continues outside Tocsin."""

from tocsin.cluster.bus import Bus, ExecutionsChanged
from tocsin.domain.instant import Millis
from tocsin.engine.clock import Clock
from tocsin.store.port import DeferredStore
from tocsin.store.port.maintenance import PendingWork

BATCH = 50
"""Attempts checked in one transaction at most."""


class DeferredTimeouts:
    """Fails deferred attempts, or raises alerts for them, when their timeouts pass."""

    def __init__(
        self, *, store: DeferredStore, clock: Clock, bus: Bus, script_advice: str = ""
    ) -> None:
        self._store = store
        self._clock = clock
        self._bus = bus
        self._script_advice = script_advice

    def has_work(self, pending: PendingWork, now: Millis) -> bool:
        """Return whether a deferred attempt may have reached one of its timeouts."""
        return pending.deferred_at is not None and pending.deferred_at <= now

    async def step(self, now: Millis) -> None:
        """Apply the timeouts of all deferred attempts that are due for a check."""
        while self._clock.ready:
            updates = await self._store.check_run_timeouts(
                now=now, limit=BATCH, script_advice=self._script_advice
            )
            if changed := [execution for update in updates for execution in update.changed]:
                self._bus.publish(ExecutionsChanged(executions=changed, deferred=True))
            if len(updates) < BATCH:
                return
