"""Notifications that a node cannot use its database, in which all others are queued."""

import asyncio
from collections.abc import Callable
from typing import Protocol
from uuid import uuid4

from tocsin.channels.direct_alerts import DirectAlerts
from tocsin.channels.port import Channel
from tocsin.domain.alerts.incident import (
    AlertType,
    Subject,
    SubjectKind,
)
from tocsin.domain.components.problem import DISK_FULL
from tocsin.domain.errors import StoreCorrupt, StoreError, StoreFull, StoreLocked, StoreLost
from tocsin.domain.instant import SECOND, Millis
from tocsin.engine.clock import Clock
from tocsin.engine.loop import MaintenanceTask
from tocsin.store.port import DocumentStore, MaintenanceStore
from tocsin.store.port.documents import Document
from tocsin.store.port.maintenance import PendingWork

CHECK_INTERVAL = 5.0
PROBE_TIMEOUT = 5.0

# Every namespace reads these, so they omit the database's address and the driver's error.
_CAUSES: dict[type[Exception], str] = {
    StoreFull: DISK_FULL,
    StoreLocked: "Another program has locked the database",
    StoreCorrupt: "The database is corrupt",
    StoreLost: "A file of the database was deleted, moved or replaced",
}
_AFTER_FAILURE = "Look for store.failed in the node's log."
_HINTS = {
    _CAUSES[StoreLost]: "Before you stop the node, look for store.lost in its log. That says where "
    "it has saved the data, and how to go on.",
    _CAUSES[StoreCorrupt]: "Stop the node, and restore a backup with `tocsin database restore`.",
}
_WHILE_DAMAGED = "Jobs may not run, and alerts may not be sent, although the node seems to work."


class _Store(DocumentStore, MaintenanceStore, Protocol): ...


class OutageReporter:
    """Notifies the default channels when this node's database has failed for ``after`` ms.

    ``failing`` returns what the failure means for this node, as a sentence; empty if all is well.
    With ``has_files``, the database is a local file, whose loss is reported at once. So is
    its damage, for as long as ``is_damaged`` says so.
    """

    def __init__(
        self,
        *,
        store: _Store,
        clock: Clock,
        make_channel: Callable[[Document], Channel],
        failing: Callable[[], str],
        is_disk_full: Callable[[], bool],
        after: Millis,
        node_name: str,
        timezone: str,
        replicated: bool,
        has_files: bool = False,
        is_damaged: Callable[[], bool] = bool,
    ) -> None:
        self._store = store
        self._clock = clock
        self._alerts = DirectAlerts(
            store=store,
            clock=clock,
            make_channel=make_channel,
            timezone=timezone,
            cause="database",
        )
        self._failing = failing
        self._is_disk_full = is_disk_full
        self._after = after / SECOND
        self._node_name = node_name
        self._database = "The majority of the cluster" if replicated else "The database"
        self._has_files = has_files
        self._is_damaged = is_damaged
        self._version = 0
        self._loaded_version: int | None = None
        self._failing_since: float | None = None
        self._failed_at = 0.0
        self._reported = False

    def maintenance_tasks(self) -> list[MaintenanceTask]:
        """Return the background tasks that reload channel settings and check for an outage.

        They are separate, so that a hanging reload query cannot delay the outage notification.
        """
        interval = min(CHECK_INTERVAL, self._after / 4)
        return [
            MaintenanceTask(
                name="outage_channels",
                has_work=self._needs_reload,
                step=self._load_channels,
                on_followers=True,
            ),
            MaintenanceTask(
                name="outage", interval=interval, step=self._check_for_outage, on_followers=True
            ),
        ]

    def _needs_reload(self, pending_work: PendingWork, _now: Millis) -> bool:
        self._version = pending_work.documents
        return self._version != self._loaded_version

    async def _load_channels(self, _now: Millis) -> None:
        version = self._version
        await self._alerts.load_channels()
        self._loaded_version = version

    async def _check_for_outage(self, now: Millis) -> None:
        monotonic = self._clock.monotonic()
        is_damaged = self._is_damaged()
        if consequence := self._failing() or (_WHILE_DAMAGED if is_damaged else ""):
            self._failed_at = monotonic
            if self._failing_since is None:
                self._failing_since = monotonic
            lasted = monotonic - self._failing_since
            if not self._reported and (
                lasted >= self._after or is_damaged or await self._is_lost()
            ):
                cause = await self._diagnose_outage()
                self._open_incidents(cause, consequence, now - round(lasted * SECOND), now)
        elif monotonic - self._failed_at >= self._after / 4:
            # A database that works only for moments has not recovered.
            self._failing_since = None
            if self._reported:
                self._alerts.close(now - round((monotonic - self._failed_at) * SECOND))
                self._reported = False
        await self._alerts.send_due()

    async def _is_lost(self) -> bool:
        """Whether the database's files are gone, which no waiting will mend."""
        return self._has_files and await self._diagnose_outage() == _CAUSES[StoreLost]

    async def _diagnose_outage(self) -> str:
        if self._is_damaged():
            return _CAUSES[StoreCorrupt]
        if self._is_disk_full():
            return _CAUSES[StoreFull]
        try:
            await asyncio.wait_for(self._store.ping(), PROBE_TIMEOUT)
        except (StoreError, TimeoutError) as error:
            return _CAUSES.get(type(error), f"{self._database} is unreachable")
        return "The database is too slow or rejects writes"

    def _open_incidents(self, cause: str, consequence: str, since: Millis, now: Millis) -> None:
        why = " (disk full)" if cause == DISK_FULL else ""
        subject = Subject(
            kind=SubjectKind.MONITOR,
            id=f"tocsin:{self._node_name}",
            name="tocsin",
            title=f"Tocsin on {self._node_name}{why}",
            trouble=AlertType.FAILED,
            since=since,
            last_at=now,
            error=f"{cause}. {consequence}",
            hint=_HINTS.get(cause, _AFTER_FAILURE),
        )
        self._alerts.open(subject, uuid4())
        self._reported = True
