"""Reminders that a restored database is still held, while ordinary alerts are not sent."""

from uuid import NAMESPACE_URL, uuid5

from tocsin.channels.direct_alerts import DirectAlerts
from tocsin.domain.alerts.incident import AlertType, Subject, SubjectKind
from tocsin.domain.instant import DAY, HOUR, Millis
from tocsin.domain.restores.model import Restore, RestoreKind

FIRST_AFTER: Millis = HOUR
REPEAT_AFTER: Millis = DAY


class HoldReminders:
    """Alerts an hour after the restore and then daily, and sends a recovery after the release.

    Whoever has put a backup in place by hand may not know that it is held, and is told at once.
    """

    def __init__(self, alerts: DirectAlerts) -> None:
        self.alerts = alerts
        self._sent_for: Millis | None = None
        """The due time of the last reminder, while its incident is open."""

    async def remind(self, restore: Restore, now: Millis) -> None:
        """Send the reminder that is due, if any."""
        first = restore.restored_at + (0 if restore.kind is RestoreKind.BY_HAND else FIRST_AFTER)
        due = now - (now - first) % REPEAT_AFTER
        if due >= first and due != self._sent_for:
            await self.alerts.load_channels()
            event_id = uuid5(NAMESPACE_URL, f"restore/{restore.restored_at}")
            self.alerts.open(_describe(restore, due), event_id)
            self._sent_for = due
        await self.alerts.send_due()

    async def end(self, now: Millis) -> None:
        """Send the recovery to the channels that were reminded."""
        if self._sent_for is not None:
            self.alerts.close(now)
            self._sent_for = None
        await self.alerts.send_due()


def _describe(restore: Restore, due: Millis) -> Subject:
    return Subject(
        kind=SubjectKind.COMPONENT,
        id="tocsin:held",
        name="tocsin",
        title="Tocsin held after a restore",
        trouble=AlertType.UNAVAILABLE,
        since=restore.restored_at,
        last_at=due,
        error=f"Tocsin is held after the restore of {restore.describe_backup()}. "
        "It runs no jobs, and sends no other alerts.",
        hint=f"This needs an admin of all namespaces. {restore.remedy}",
    )
