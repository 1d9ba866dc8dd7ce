"""Notifications that a node cannot use its database.

Other notifications are queued in the database. These cannot be, so channel settings and delivery
state are kept in memory.
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, replace
from itertools import groupby
from typing import Protocol
from uuid import uuid4

import structlog

from tocsin.channels.port import Channel, NotificationError
from tocsin.domain.alerts.incident import (
    AlertType,
    Closing,
    Incident,
    Severity,
    Subject,
    SubjectKind,
)
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.errors import StoreCorrupt, StoreError, StoreFull, StoreLocked
from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.engine.clock import Clock
from tocsin.engine.loop import MaintenanceTask
from tocsin.store.port import DocumentStore, MaintenanceStore
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.maintenance import PendingWork

log = structlog.stdlib.get_logger("tocsin.alerts")

CHECK_INTERVAL = 5.0
PROBE_TIMEOUT = 5.0
SEND_TIMEOUT = 45.0

# Every namespace reads these, so they omit the database's address and the driver's error.
_CAUSES: dict[type[Exception], str] = {
    StoreFull: "The database is out of disk space",
    StoreLocked: "Another program has locked the database",
    StoreCorrupt: "The database is corrupt",
}


class _Store(DocumentStore, MaintenanceStore, Protocol): ...


@dataclass(slots=True)
class _OutageDelivery:
    """The delivery state of outage messages for one channel, kept until the recovery is sent."""

    channel: Document
    incident: Incident
    sent: bool = False
    reference: str | None = None
    failures: int = 0
    retry_at: float = 0.0


class OutageReporter:
    """Notifies the default channels when this node's database has failed for ``after`` ms.

    ``failing`` returns what the failure means for this node, as a sentence; empty if all is well.
    """

    def __init__(
        self,
        *,
        store: _Store,
        clock: Clock,
        make_channel: Callable[[Document], Channel],
        failing: Callable[[], str],
        after: Millis,
        node_name: str,
        timezone: str,
        replicated: bool,
    ) -> None:
        self._store = store
        self._clock = clock
        self._make_channel = make_channel
        self._failing = failing
        self._after = after / SECOND
        self._node_name = node_name
        self._timezone = timezone
        self._database = "The majority of the cluster" if replicated else "The database"
        self._channels: list[Document] = []
        self._version = 0
        self._loaded_version: int | None = None
        self._failing_since: float | None = None
        self._failed_at = 0.0
        self._reported = False
        self._pending: dict[tuple[str, str], _OutageDelivery] = {}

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
        documents = await self._store.list_documents(None, DocumentKind.CHANNEL)
        enabled = {
            (document.namespace, document.name): document
            for document in documents
            if document.enabled
        }
        before, self._channels = self._channels, []
        for _, group in groupby(enabled.values(), key=lambda channel: channel.namespace):
            channels = list(group)
            self._channels += [
                channel for channel in channels if channel.data.get("default")
            ] or channels[:1]
        self._pending = {key: notice for key, notice in self._pending.items() if key in enabled}
        for key, pending in self._pending.items():
            pending.channel = enabled[key]
        self._loaded_version = version
        if self._channels != before:
            log.info("outage.channels_loaded", count=len(self._channels))

    async def _check_for_outage(self, now: Millis) -> None:
        monotonic = self._clock.monotonic()
        if consequence := self._failing():
            self._failed_at = monotonic
            if self._failing_since is None:
                self._failing_since = monotonic
            lasted = monotonic - self._failing_since
            if lasted >= self._after and not self._reported:
                error = f"{await self._diagnose_outage()}. {consequence}"
                self._open_incidents(error, now - round(lasted * SECOND), now)
        elif monotonic - self._failed_at >= self._after / 4:
            # A database that works only for moments has not recovered.
            self._failing_since = None
            if self._reported:
                self._close_incidents(now - round((monotonic - self._failed_at) * SECOND))
        due = [
            notice
            for notice in self._pending.values()
            if not (notice.sent and notice.incident.open) and notice.retry_at <= monotonic
        ]
        await asyncio.gather(*map(self._send, due))

    async def _diagnose_outage(self) -> str:
        try:
            await asyncio.wait_for(self._store.ping(), PROBE_TIMEOUT)
        except (StoreError, TimeoutError) as error:
            return _CAUSES.get(type(error), f"{self._database} is unreachable")
        return "The database is too slow or rejects writes"

    def _open_incidents(self, error: str, since: Millis, now: Millis) -> None:
        subject = Subject(
            kind=SubjectKind.MONITOR,
            id=f"tocsin:{self._node_name}",
            name="tocsin",
            title=f"Tocsin on {self._node_name}",
            trouble=AlertType.FAILED,
            since=since,
            last_at=now,
            error=error,
            hint="Look for store.failed in the node's log.",
        )
        ids = {channel.namespace: str(uuid4()) for channel in self._channels}
        for channel in self._channels:
            incident = Incident(
                id=ids[channel.namespace],
                namespace=channel.namespace,
                number=0,
                severity=Severity.CRITICAL,
                cause="database",
                subjects=(subject,),
                opened_at=since,
                updated_at=now,
            )
            # A channel that has missed the last recovery continues with that incident.
            key = channel.namespace, channel.name
            pending = self._pending.setdefault(key, _OutageDelivery(channel, incident))
            pending.incident, pending.sent = replace(incident, id=pending.incident.id), False
        self._reported = True

    def _close_incidents(self, at: Millis) -> None:
        for pending in self._pending.values():
            pending.incident = replace(
                pending.incident,
                subjects=(replace(pending.incident.subjects[0], recovered_at=at),),
                updated_at=at,
                closed_at=at,
                closing=Closing.RECOVERED,
            )
        self._reported = False

    async def _send(self, pending: _OutageDelivery) -> None:
        channel, incident = pending.channel, pending.incident
        event = NotificationType.OPENED if incident.open else NotificationType.CLOSED
        notice = Notification(
            notification_type=event,
            incident=incident,
            key=f"{incident.id}.{channel.name}.{incident.opened_at}-{event}",
            at=self._clock.now(),
            timezone=self._timezone,
            notified=pending.sent,
            reference=pending.reference,
            repeated=pending.failures > 0,
        )
        fields = {"namespace": channel.namespace, "channel": channel.name, "state": event.value}
        try:
            async with asyncio.timeout(SEND_TIMEOUT):
                pending.reference = await self._make_channel(channel).notify(notice)
        except Exception as error:  # noqa: BLE001  # one channel must not stop the others
            pending.failures += 1
            wait = min(pending.failures * 5 * SECOND, MINUTE)
            if isinstance(error, NotificationError):
                wait = max(wait, error.retry_after or 0)
                pending.reference = error.reference or pending.reference
            pending.retry_at = self._clock.monotonic() + wait / SECOND
            log.warning("outage.not_notified", error=str(error) or repr(error), **fields)
            return
        log.info("outage.notified", **fields)
        pending.sent, pending.failures = True, 0
        if not incident.open:
            self._pending.pop((channel.namespace, channel.name), None)
