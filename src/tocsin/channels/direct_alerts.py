"""Alerts that bypass the queue in the database, for the times when that queue does not work.

Channel settings and delivery state are kept in memory, so the queue's rate limits do not apply.
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, replace
from itertools import groupby
from uuid import UUID, uuid5

import structlog

from tocsin.channels.port import Channel, NotificationError
from tocsin.domain.alerts.incident import Closing, Incident, Severity, Subject
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.engine.clock import Clock
from tocsin.engine.notifier_port import PartialDeliveryError
from tocsin.store.port import DocumentStore
from tocsin.store.port.documents import Document, DocumentKind

log = structlog.stdlib.get_logger("tocsin.alerts")

SEND_TIMEOUT = 45.0


@dataclass(slots=True)
class _Delivery:
    """The state of the messages to one channel, kept until the recovery is sent."""

    channel: Document
    incident: Incident
    sent: bool = False
    reference: str | None = None
    failures: int = 0
    retry_at: float = 0.0


class DirectAlerts:
    """Opens and closes an incident in each namespace's default channels, and retries messages."""

    def __init__(
        self,
        *,
        store: DocumentStore,
        clock: Clock,
        make_channel: Callable[[Document], Channel],
        timezone: str,
        cause: str,
    ) -> None:
        self._store = store
        self._clock = clock
        self._make_channel = make_channel
        self._timezone = timezone
        self._cause = cause
        self._channels: list[Document] = []
        self._pending: dict[tuple[str, str], _Delivery] = {}

    @property
    def is_idle(self) -> bool:
        """Whether no incident is open, and every recovery has been sent."""
        return not self._pending

    async def load_channels(self) -> None:
        """Read the settings of the channels from the database."""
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
        if self._channels != before:
            log.info("outage.channels_loaded", count=len(self._channels))

    def open(self, subject: Subject, event_id: UUID) -> None:
        """Make a message due in each channel. Incidents get their ids from ``event_id``."""
        for channel in self._channels:
            incident = Incident(
                id=str(uuid5(event_id, channel.namespace)),
                namespace=channel.namespace,
                number=0,
                severity=Severity.CRITICAL,
                cause=self._cause,
                subjects=(subject,),
                opened_at=subject.since,
                updated_at=subject.last_at,
            )
            # A channel that has missed the last recovery continues with that incident.
            key = channel.namespace, channel.name
            pending = self._pending.setdefault(key, _Delivery(channel, incident))
            pending.incident, pending.sent = replace(incident, id=pending.incident.id), False

    def close(self, at: Millis) -> None:
        """Make the recovery due in each channel that has an open incident."""
        for pending in self._pending.values():
            pending.incident = replace(
                pending.incident,
                subjects=(replace(pending.incident.subjects[0], recovered_at=at),),
                updated_at=at,
                closed_at=at,
                closing=Closing.RECOVERED,
            )

    async def send_due(self) -> None:
        """Send the messages that are due. A failure is only logged."""
        monotonic = self._clock.monotonic()
        due = [
            notice
            for notice in self._pending.values()
            if not (notice.sent and notice.incident.open) and notice.retry_at <= monotonic
        ]
        await asyncio.gather(*map(self._send, due))

    async def _send(self, pending: _Delivery) -> None:
        channel, incident = pending.channel, pending.incident
        event = NotificationType.OPENED if incident.open else NotificationType.CLOSED
        notice = Notification(
            notification_type=event,
            incident=incident,
            key=f"{incident.id}.{channel.name}.{incident.subjects[0].last_at}-{event}",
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
        except PartialDeliveryError as error:
            pending.reference = error.reference
            log.warning("outage.partly_notified", error=str(error), **fields)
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
