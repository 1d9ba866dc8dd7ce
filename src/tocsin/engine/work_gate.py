"""Which of its duties a node does now, by its role and by the state of its database."""

import asyncio

from tocsin.engine.loop import MaintenanceTask


class WorkGate:
    """Lets a node claim while it leads and is not held, and keeps other tasks waiting meanwhile."""

    def __init__(self) -> None:
        self.is_leader = True
        """Whether this node claims work and runs all maintenance, unless it ``is_held``.

        This is false on the followers of a replicated cluster, and on an embedded node without jobs
        of its own while it leaves the work to other nodes.
        """
        self.is_held = False
        """Whether the database was restored, and waits for its release."""
        self.may_claim = asyncio.Event()
        self.may_claim.set()
        self._changed = asyncio.Event()

    def update(self, *, is_leader: bool | None = None, is_held: bool | None = None) -> None:
        """Change the node's role or its hold, and wake the waiting tasks."""
        self.is_leader = self.is_leader if is_leader is None else is_leader
        self.is_held = self.is_held if is_held is None else is_held
        if self.is_leader and not self.is_held:
            self.may_claim.set()
        else:
            self.may_claim.clear()
        self._changed.set()
        self._changed.clear()

    async def wait_for_turn(self, task: MaintenanceTask) -> None:
        """Wait until a maintenance task may take a step."""
        while not ((self.is_leader or task.on_followers) and (task.while_held or not self.is_held)):
            await self._changed.wait()
