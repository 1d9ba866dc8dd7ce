"""End the waits of runs for their parents when due, and publish the resulting changes."""

from collections.abc import Callable

from tocsin.cluster.bus import Bus, ExecutionsChanged, JobsChanged
from tocsin.domain.instant import Millis
from tocsin.engine.clock import Clock
from tocsin.engine.metrics import EngineMetrics
from tocsin.engine.outcome_log import log_outcomes
from tocsin.store.port import DependencyStore
from tocsin.store.port.dependencies import DependencyChanges
from tocsin.store.port.maintenance import PendingWork


class DependencyChecker:
    """Skips runs whose parents did not succeed in time, and starts standbys."""

    def __init__(
        self,
        *,
        store: DependencyStore,
        clock: Clock,
        bus: Bus,
        meter: EngineMetrics,
        wake: Callable[[], None],
    ) -> None:
        self._store = store
        self._clock = clock
        self._bus = bus
        self._meter = meter
        self._wake = wake
        store.add_dependency_listener(self._announce)

    def has_work(self, pending: PendingWork, now: Millis) -> bool:
        """Return whether a waiting run is due for a check, or an edit has yet to reach a child."""
        return pending.dependencies_at is not None and pending.dependencies_at <= now

    async def step(self, now: Millis) -> None:
        """Check the waiting runs that are due, and update the children of edited parents."""
        while self._clock.ready and await self._store.check_dependencies(now=now):
            now = self._clock.now()

    def _announce(self, changes: DependencyChanges) -> None:
        for change in changes.jobs:
            due_at = None if change.timer is None else change.timer.due_at
            self._bus.publish(JobsChanged(change=change.event, jobs=[change.job], due_at=due_at))
        if changes.executions:
            self._bus.publish(ExecutionsChanged(executions=changes.executions))
        if ended := [execution for execution in changes.executions if not execution.live]:
            self._meter.count_ended_without_call(ended)
            log_outcomes(ended)
        if changes.more:
            self._wake()
