"""Sending of queued alert messages: at least once, one at a time per channel, from any node."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, replace
from hashlib import blake2b
from typing import Protocol

import structlog

from tocsin.domain.alerts.incident import Closing, Incident
from tocsin.domain.alerts.incident_state import build_incident
from tocsin.domain.alerts.notification import Notification, NotificationType, make_test_notification
from tocsin.domain.alerts.outbox.combined_notification import sort_rarest_first, summarize_incidents
from tocsin.domain.alerts.outbox.due_notifications import (
    adds_only_consequences,
    has_unannounced_failure,
    has_worsened,
)
from tocsin.domain.alerts.outbox.entry import MessagePriority, list_recovered, retry_delay
from tocsin.domain.errors import StoreError
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.ui_links import page_url
from tocsin.engine.clock import Clock
from tocsin.engine.maintenance.message_details import DetailStore, add_details
from tocsin.engine.notifier_port import NotificationError, Notifier, PartialDeliveryError
from tocsin.store.port import (
    OutboxStore,
)
from tocsin.store.port.alerts import MAX_LISTED_SUBJECTS, Delivery, IncidentView
from tocsin.store.port.maintenance import PendingWork
from tocsin.store.port.outbox import Message, MessagePart, QueuedOutput, QueuedSummary

log = structlog.stdlib.get_logger("tocsin.alerts")

LEASE: Millis = 10 * SECOND
"""Another node takes over a message whose lease is not renewed within this time."""

TIMEOUT: float = 45.0
"""Seconds that a channel may take for one message."""

MAX_CHANNELS = 200
"""The channels that one node sends to at the same time."""

_COMBINED_TYPES: dict[MessagePriority | None, NotificationType] = {
    MessagePriority.ALERT: NotificationType.OPENED,
    MessagePriority.RECOVERY: NotificationType.CLOSED,
    MessagePriority.REMINDER: NotificationType.REMINDER,
}


class _Store(DetailStore, OutboxStore, Protocol): ...


@dataclass(slots=True)
class _LeasedMessage:
    """An alert message that is being sent, with the expiry time of its lease."""

    message: Message
    until: Millis


class Outbox:
    """Claims due messages and sends them in background tasks."""

    def __init__(
        self,
        *,
        store: _Store,
        clock: Clock,
        notifier: Notifier,
        new_id: Callable[[], str],
        public_url: str,
        timezone: str,
    ) -> None:
        self._store = store
        self._clock = clock
        self._notifier = notifier
        self._new_id = new_id
        self._public_url = public_url
        self._timezone = timezone
        self._tasks: dict[asyncio.Task[None], _LeasedMessage] = {}
        self._is_first_step = True

    def has_work(self, pending_work: PendingWork, now: Millis) -> bool:
        """Return whether any alert message is due or is being sent."""
        due_at = pending_work.outbox_at
        return bool(self._tasks) or (due_at is not None and (due_at <= now or self._is_first_step))

    async def step(self, now: Millis) -> int:
        """Renew the leases of messages being sent and start due ones; return how many started."""
        if not self._clock.ready:
            return 0
        if self._is_first_step:
            # The node may have been restarted to repair a channel, such as by allowing its address.
            await self._store.retry_failed_channels(now=now)
            self._is_first_step = False
        until = now + LEASE
        for sending in tuple(self._tasks.values()):
            if sending.until - now < LEASE // 2:
                await self._store.renew_message(sending.message, until=until)
                sending.until = until
        free = MAX_CHANNELS - len(self._tasks)
        due = await self._store.next_message_due()
        if free <= 0 or due is None or due > now:
            return 0
        claimed = await self._store.claim_messages(self._new_id(), now=now, until=until, limit=free)
        for message in claimed:
            task = asyncio.create_task(self._send(message), name="alerts")
            self._tasks[task] = _LeasedMessage(message, until)
            task.add_done_callback(self._tasks.pop)
        return len(claimed)

    async def finish(self, seconds: float) -> None:
        """Wait up to ``seconds`` for messages that are being sent, then cancel the rest."""
        if self._tasks:
            _, unfinished = await asyncio.wait(set(self._tasks), timeout=seconds)
            for task in unfinished:
                task.cancel()

    async def _send(self, message: Message) -> None:
        single = message.combined_id is None and message.summary is None
        if single:
            notification = self._build_incident_notification(message.parts[0])
        elif isinstance(message.summary, QueuedOutput):
            notification = self._build_output_notification(message, message.summary)
        elif message.summary is not None:
            notification = self._build_scheduled_message(message.namespace, message.summary)
        else:
            notification = self._build_combined(message)
        incident = await add_details(self._store, notification.incident, self._clock.now())
        notification = replace(notification, incident=incident)
        started = self._clock.monotonic()
        result = await self._notify_channel(message, notification)
        delivery = Delivery(
            id=self._new_id(),
            namespace=message.namespace,
            channel=message.channel,
            at=self._clock.now(),
            notification_type=notification.notification_type,
            incident_id=notification.incident.id if single else None,
            incident_number=notification.incident.number if single else None,
            combined_numbers=tuple(incident.number for incident in notification.combined),
            duration=round(1_000 * (self._clock.monotonic() - started)),
            is_recovery=notification.is_recovery,
        )
        fields = {"channel": message.channel, "incident": notification.incident.number}
        try:
            if not isinstance(result, NotificationError):
                log.info(
                    "alert.told", **fields, notification_type=str(notification.notification_type)
                )
                await self._store.record_attempt(message, delivery, reference=result)
                return
            if isinstance(result, PartialDeliveryError):
                log.warning("channel.address_refused", **fields, error=str(result))
                delivery = replace(delivery, error=str(result), partial=True)
                await self._store.record_attempt(message, delivery, reference=result.reference)
                return
            tries = min((part.entry.tries for part in message.parts), default=0)
            tries = tries if message.summary is None else message.summary.tries
            delay = max(retry_delay(tries, permanent=result.permanent), result.retry_after or 0)
            log.warning("alert.not_told", **fields, error=str(result), again_in=delay / 1_000)
            await self._store.record_attempt(
                message,
                replace(delivery, error=str(result)),
                reference=result.reference,
                retry_after=result.retry_after,
                permanent=result.permanent,
            )
        except StoreError as error:
            # The attempt could not be recorded. When the message's lease on its channel expires,
            # the message is sent again with the same idempotency key.
            log.warning("alert.not_noted", channel=message.channel, error=str(error))

    async def _notify_channel(
        self, message: Message, notification: Notification
    ) -> NotificationError | str | None:
        """Send a notification; return the service's message reference, or the error on failure."""
        try:
            async with asyncio.timeout(TIMEOUT):
                return await self._notifier.notify(message.namespace, message.channel, notification)
        except NotificationError as error:
            return error
        except TimeoutError:
            return NotificationError(f"no response within {TIMEOUT:g} s")
        except Exception as error:
            # A bug in one kind of channel counts as a failed attempt, and must not stop the other
            # channels.
            log.exception("channel.broken", channel=message.channel)
            return NotificationError(f"a fault in Tocsin: {error!r}")

    def _build_incident_notification(self, part: MessagePart) -> Notification:
        state, entry, receipt = part.view.state, part.entry, part.receipt
        quiet = receipt.notification_type in {
            NotificationType.CHANGED,
            NotificationType.ACKNOWLEDGED,
            NotificationType.CLOSED,
        }
        # The idempotency key has the same form as in version 0.1, so that a receiver also
        # recognizes a retry after an upgrade.
        suffix = "" if quiet else f"-{receipt.notification_type}"
        return Notification(
            notification_type=receipt.notification_type,
            incident=_incident_for_recipient(part.view, entry.channel),
            key=f"{state.id}.{entry.channel}.{receipt.sequence}{suffix}",
            at=self._clock.now(),
            url=page_url(self._public_url, state.namespace, f"/incidents/{state.number}"),
            public_url=self._public_url,
            timezone=self._timezone,
            notified=entry.has_message,
            reference=entry.reference,
            repeated=entry.tries > 0,
            worsened=receipt.notification_type is NotificationType.REMINDER
            and has_worsened(state, entry),
            has_grown=has_unannounced_failure(state, entry),
            only_lists=adds_only_consequences(state, entry, part.view.subjects),
            recovered=list_recovered(entry, receipt, part.view.subjects),
            replaces_alert=state.closing is Closing.RECOVERED
            and not (entry.received or entry.unconfirmed),
        )

    def _build_combined(self, message: Message) -> Notification:
        now, parts = self._clock.now(), message.parts
        views = message.acknowledged or [part.view for part in parts]
        incidents = sort_rarest_first(
            [_incident_for_recipient(view, message.channel) for view in views]
        )
        if parts:
            notification_type = _COMBINED_TYPES[parts[0].entry.priority]
        else:
            notification_type = NotificationType.ACKNOWLEDGED if views else NotificationType.CHANGED
        # The idempotency key depends on the content. Otherwise a receiver would drop a retry as a
        # duplicate although it reports further incidents.
        content = sorted(
            (part.view.state.id, part.entry.sequence, part.receipt.revision) for part in parts
        )
        fingerprint = blake2b(repr(content).encode(), digest_size=8).hexdigest()
        suffix = "acknowledged" if message.acknowledged else fingerprint
        return Notification(
            notification_type=notification_type,
            incident=summarize_incidents(
                str(message.combined_id),
                message.namespace,
                incidents,
                now,
                listed=MAX_LISTED_SUBJECTS,
            ),
            key=f"{message.combined_id}.{message.channel}.{suffix}",
            at=now,
            url=page_url(self._public_url, message.namespace, "/incidents"),
            public_url=self._public_url,
            timezone=self._timezone,
            notified=not parts,
            combined=incidents,
            ends_combined=not views,
        )

    def _build_scheduled_message(self, namespace: str, queued: QueuedSummary) -> Notification:
        key = f"digest.{namespace}.{queued.name}.{queued.period_end}"
        timezone = queued.summary.timezone
        return replace(
            make_test_notification(namespace, self._clock.now(), key, timezone=timezone),
            notification_type=NotificationType.DIGEST,
            url=page_url(self._public_url, namespace, queued.summary.path),
            repeated=queued.tries > 0,
            summary=queued.summary,
        )

    def _build_output_notification(self, message: Message, queued: QueuedOutput) -> Notification:
        namespace, run = message.namespace, queued.output.execution_id
        key = f"output.{run}.{message.channel}"
        return replace(
            make_test_notification(namespace, self._clock.now(), key, timezone=self._timezone),
            notification_type=NotificationType.OUTPUT,
            url=page_url(self._public_url, namespace, f"/executions/{run}"),
            reference=queued.output.reference,
            repeated=queued.tries > 0,
            output=queued.output,
        )


def _incident_for_recipient(view: IncidentView, channel: str) -> Incident:
    """Build the incident to send, omitting the recipient from its list of unreachable channels."""
    others = tuple(pair for pair in view.state.unreached if pair[0] != channel)
    return build_incident(replace(view.state, unreached=others), view.subjects)
