"""Running maintenance tasks, each when it is due and the node's role allows it."""

from collections.abc import Callable

from tocsin.engine.clock import Clock
from tocsin.engine.idleness import Idleness
from tocsin.engine.loop import LoopBackoff, MaintenanceTask, run_periodically
from tocsin.engine.maintenance_poller import WorkPoller
from tocsin.engine.metrics import EngineMetrics
from tocsin.engine.work_gate import WorkGate


class TaskRunner:
    """Repeats the steps of maintenance tasks, and knows which of them fail."""

    def __init__(
        self,
        *,
        poller: WorkPoller,
        gate: WorkGate,
        idleness: Idleness,
        clock: Clock,
        meter: EngineMetrics,
        on_revoked: Callable[[str], None],
    ) -> None:
        self._poller = poller
        self._gate = gate
        self._idleness = idleness
        self._clock = clock
        self._meter = meter
        self._on_revoked = on_revoked
        self._backoffs: dict[str, LoopBackoff] = {}

    async def run(self, task: MaintenanceTask) -> None:
        """Run a task until cancelled."""

        async def step() -> None:
            if task.has_work is not None:
                await self._poller.wait_for_work(task.has_work)
            await self._gate.wait_for_turn(task)
            await task.step(self._clock.now())

        backoff = self._backoffs[task.name] = LoopBackoff(task.name, self._meter)
        await run_periodically(
            task.interval, step, backoff, on_revoked=self._on_revoked, align=self._idleness.align
        )

    def error_of(self, name: str) -> str:
        """Return the current error of a task; empty if it has none, or on a follower."""
        backoff = self._backoffs.get(name)
        return backoff.failure if backoff is not None and self._gate.is_leader else ""
