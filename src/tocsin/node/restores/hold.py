"""Keeping a node held while its restored database waits for the release."""

import structlog

from tocsin.channels.hold_reminders import HoldReminders
from tocsin.domain.instant import Millis
from tocsin.domain.restores.model import HELD, Restore, RestoreKind
from tocsin.engine.core import EngineCore
from tocsin.engine.loop import MaintenanceTask
from tocsin.services.restores.service import RestoreService
from tocsin.store.port import Store  # noqa: TID251

log = structlog.stdlib.get_logger("tocsin")


class Hold:
    """Holds a node at its start, and lets it work once any node or command has released it.

    A hold begins only while no node runs, so a node that is not held has nothing to poll.
    """

    def __init__(
        self, *, core: EngineCore, store: Store, restores: RestoreService, reminders: HoldReminders
    ) -> None:
        self._core = core
        self._store = store
        self._restores = restores
        self._reminders = reminders
        self._restore: Restore | None = None
        """The restore, while the node is held."""

    async def load(self) -> None:
        """Hold the engine if the database needs it; raises ``StoreError`` if that is unknown."""
        # In this order, because another node may be replacing the mark by a restore.
        is_marked = await self._store.has_backup_mark()
        restore = await self._restores.get()
        if restore is not None and restore.is_held:
            log.warning("restore.held", meaning=HELD, remedy=restore.remedy)
            self._restore = restore
        if is_marked or (restore is not None and restore.is_held):
            self._core.set_held(True)

    async def accept_backup(self) -> None:
        """Hold a backup that was put in place by hand, which ends its sessions."""
        if await self._store.has_backup_mark():
            await self._restores.begin(RestoreKind.BY_HAND)
            await self.load()

    async def follow(self) -> None:
        """Finish an interrupted review, and end the hold if the database is released."""
        if not self._core.gate.is_held:  # A failed poll wakes all tasks.
            return
        if self._core.gate.is_leader:
            await self.accept_backup()
        elif await self._store.has_backup_mark():
            return
        restore = await self._restores.get()
        if restore is not None and restore.reviewed is not None and self._core.gate.is_leader:
            await self._restores.finish_review()
            restore = await self._restores.get()
        self._restore = restore if restore is not None and restore.is_held else None
        if self._restore is None:
            log.info("restore.released")
            self._core.set_held(False)

    async def remind(self, now: Millis) -> None:
        """Send the reminders. Of several nodes, the first by name does."""
        restore = self._restore
        if restore is None:
            await self._reminders.end(now)
        elif restore.kind is not RestoreKind.DRILL:
            live = (node for node in await self._store.nodes() if node.lease_until >= now)
            first = next(live, None)
            if first is not None and first.incarnation == self._core.lease.incarnation:
                await self._reminders.remind(restore, now)

    def maintenance_tasks(self) -> list[MaintenanceTask]:
        """Return the tasks of a held node. They are two, so that a slow channel delays no work."""
        alerts = self._reminders.alerts
        return [
            MaintenanceTask(
                name="hold",
                has_work=lambda *_: self._core.gate.is_held,
                step=lambda _: self.follow(),
                on_followers=True,
                while_held=True,
            ),
            MaintenanceTask(
                name="hold_reminders",
                interval=5.0,
                has_work=lambda *_: self._core.gate.is_held or not alerts.is_idle,
                step=self.remind,
                on_followers=True,
                while_held=True,
            ),
        ]
