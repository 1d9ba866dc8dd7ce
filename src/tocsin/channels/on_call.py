"""The life cycle of an alert in an on-call service, shared by PagerDuty and Opsgenie.

These services deduplicate by key: a second event for an open alert notifies nobody and does not
raise its priority. To page again, a channel opens an alert with a new key and then resolves the
previous one.
"""

import json
from abc import ABC, abstractmethod
from dataclasses import asdict, dataclass, replace

from tocsin.channels.port import NotificationError
from tocsin.channels.style import needs_attention
from tocsin.domain.alerts.incident import SEVERITY_RANK
from tocsin.domain.alerts.notification import Notification, NotificationType


@dataclass(frozen=True, kw_only=True, slots=True)
class _AlertState:
    """The state of an incident's alert in an on-call service, saved between notifications."""

    base_key: str
    generation: int = 1
    severity: int
    subjects: int
    acknowledged: bool = False

    @property
    def key(self) -> str:
        return self.base_key if self.generation == 1 else f"{self.base_key}.{self.generation}"


class PagerChannel(ABC):
    """The base class of on-call service channels, which keep one open alert per incident."""

    key_suffix = ""
    """Distinguishes this channel's alerts if the service deduplicates across channels."""

    @abstractmethod
    async def trigger(self, key: str, notice: Notification) -> None:
        """Open the alert. If it is open already, the service only logs the event."""

    @abstractmethod
    async def acknowledge(self, key: str, notice: Notification) -> None:
        """Acknowledge the alert."""

    @abstractmethod
    async def resolve(self, key: str, notice: Notification) -> None:
        """Resolve the alert; an unknown key is not an error."""

    async def notify(self, notice: Notification) -> str | None:
        """Open, acknowledge or resolve the on-call alert to match the incident's state.

        Retrying the same notification does not page anyone again.
        """
        if notice.is_report:
            what = "a reliability digest" if notice.output is None else "the output of a run"
            text = f"an on-call service cannot receive {what}; choose another channel"
            raise NotificationError(text, permanent=True)
        incident = notice.incident
        first = _AlertState(
            base_key=incident.id + self.key_suffix,
            severity=SEVERITY_RANK[incident.severity],
            subjects=incident.subject_count,
        )
        if notice.notification_type is NotificationType.TEST:
            await self.trigger(first.key, notice)
            return None
        if notice.combined and notice.notification_type is NotificationType.ACKNOWLEDGED:
            await self.acknowledge(first.key, notice)
            return None
        stored = _parse_alert_state(notice.reference)
        # Version 0.1 stored no reference and used the incident's id as the key.
        alert = stored or (replace(first, base_key=incident.id) if notice.notified else first)
        successor = replace(first, base_key=alert.base_key, generation=alert.generation + 1)
        if incident.open:
            updated = await self._update_open_alert(alert, successor, notice)
            return None if notice.quiet and updated == alert else json.dumps(asdict(updated))
        keys = [alert.key] if stored else [alert.key, first.key]
        if notice.repeated:  # An attempt that got no response may have opened it.
            keys.append(successor.key)
        for key in dict.fromkeys(keys):
            await self.resolve(key, notice)
        return json.dumps(asdict(replace(alert, acknowledged=False)))

    async def _update_open_alert(
        self, alert: _AlertState, successor: _AlertState, notice: Notification
    ) -> _AlertState:
        if (notice.notified or notice.reference) and _should_page_again(alert, notice):
            await self.trigger(successor.key, notice)
            await self.resolve(alert.key, notice)
            return successor
        if not notice.notified or notice.notification_type not in {
            NotificationType.CHANGED,
            NotificationType.ACKNOWLEDGED,
        }:
            await self.trigger(alert.key, notice)
        if notice.incident.acknowledged_at is not None and (
            notice.notification_type is NotificationType.ACKNOWLEDGED or not notice.notified
        ):
            await self.acknowledge(alert.key, notice)
            return replace(alert, acknowledged=True)
        return alert


def _should_page_again(alert: _AlertState, notice: Notification) -> bool:
    incident = notice.incident
    if notice.only_lists or not incident.down_count:  # That is only added to the alert's log.
        return False
    if not needs_attention(notice):
        return alert.acknowledged and incident.acknowledged_at is None
    # Tocsin cannot see acknowledgements made in the service, so new failures always page.
    return (
        alert.acknowledged
        or notice.worsened
        or notice.has_grown
        or SEVERITY_RANK[incident.severity] > alert.severity
        or incident.subject_count > alert.subjects
    )


def _parse_alert_state(reference: str | None) -> _AlertState | None:
    try:
        return _AlertState(**json.loads(reference or ""))
    except ValueError, TypeError:  # None yet, or written while the channel had another kind.
        return None
