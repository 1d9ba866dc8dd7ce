"""Starting and stopping the engine's loops, and changing the node's role."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Coroutine
from functools import partial
from typing import Any

from tocsin.domain.errors import StoreError
from tocsin.engine.core import EngineCore
from tocsin.engine.maintenance.dead_node_rescue import MIN_FORWARD_JUMP
from tocsin.engine.maintenance.tasks import Maintenance
from tocsin.engine.shutdown import STORE_TIMEOUT, Shutdown


class Engine:
    """The scheduling engine, which runs due jobs from ``start()`` until ``stop()``."""

    def __init__(self, core: EngineCore, maintenance: Maintenance) -> None:
        self.core = core
        self.maintenance = maintenance
        self._stopping = False
        self._tasks: dict[str, asyncio.Task[None]] = {}

    async def start(self) -> None:
        """Register the node and start all loops, which retry if the store is unavailable."""
        core, maintenance = self.core, self.maintenance
        with contextlib.suppress(StoreError):
            await maintenance.heartbeat.step(core.clock.now())
            # Load the store's time zone rules before anything is planned.
            await maintenance.zones.step(core.clock.now())
        if self._stopping:
            return
        loops: dict[str, Callable[[], Coroutine[Any, Any, None]]] = {
            **{loop.name: loop.run for loop in core.claim_loops},
            "adopt": core.reconciler.run,
            "recorder": core.recorder.run,
            **{task.name: partial(core.task_runner.run, task) for task in maintenance.tasks},
            "lookout": core.poller.run,
        }
        self._tasks = {name: asyncio.create_task(run(), name=name) for name, run in loops.items()}

    def become_follower(self) -> None:
        """Become a follower: stop claiming and leader-only maintenance, but run existing claims."""
        self.core.gate.update(is_leader=False)

    async def become_leader(self) -> None:
        """Become the leader: resume claiming and maintenance, using this node's clock."""
        core = self.core
        before = core.clock.now()
        if abs(await core.clock_sync.step(before) - before) >= MIN_FORWARD_JUMP:
            core.lease.postpone_revocations()
        await self.maintenance.zones.load_newer_rules()
        core.rewind.clear_cache()
        self.maintenance.monitor_deadlines.clear_cache()
        core.gate.update(is_leader=True)
        core.wake()

    async def stop_alerts(self) -> None:
        """Stop sending new alerts and finish those in progress, before giving up leadership."""
        if self.maintenance.outbox is not None:
            await _cancel_task(self._tasks["outbox"])
            await self.maintenance.outbox.finish(STORE_TIMEOUT)

    async def stop(self, drain: Callable[[], Awaitable[None]] | None = None) -> None:
        """Stop claiming, release unstarted claims, finish and record calls, and deregister.

        Waits up to ``shutdown_grace`` for calls, and another ``STORE_TIMEOUT`` for the store, so an
        unavailable store cannot block shutdown. Unrecorded executions are recovered later. The
        ``drain`` callback waits, without a time limit, for calls that cannot be interrupted.
        """
        self._stopping = True
        core = self.core
        shutdown = Shutdown(
            store=core.store,
            claimer=core.claimer,
            recorder=core.recorder,
            bus=core.bus,
            options=core.options,
        )
        tasks = self._tasks
        if tasks:
            # Let claim requests finish: a cancelled one could commit without being buffered.
            for loop in core.claim_loops:
                loop.stop()
            claims = [tasks[loop.name] for loop in core.claim_loops]
            await asyncio.wait(claims, timeout=core.options.lease_ttl / 1_000)
        lasting = {
            "recorder",
            *(task.name for task in self.maintenance.tasks if task.during_shutdown),
        }
        for name, task in tasks.items():
            if name not in lasting:
                await _cancel_task(task)
        await shutdown.drain_and_record(drain)
        for task in tasks.values():
            await _cancel_task(task)
        if self.maintenance.outbox is not None:
            await self.maintenance.outbox.finish(min(STORE_TIMEOUT, shutdown.time_left))
        await shutdown.deregister()
        core.lease.mark_lost()
        core.stop_listening()


async def _cancel_task(task: asyncio.Task[None]) -> None:
    task.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await task
