"""The engine's interface to the alert channels."""

from typing import Protocol

from tocsin.domain.alerts.notification import Notification
from tocsin.domain.instant import Millis


class NotificationError(Exception):
    """A notification failed. The message names the cause and, if possible, the fix.

    ``retry_after`` is the delay that the service requested. ``permanent`` means that a retry fails
    until somebody intervenes, as with a revoked token. ``reference`` is the service's id of a
    message that was sent only in part, and is passed to the retry.
    """

    def __init__(
        self,
        text: str,
        *,
        retry_after: Millis | None = None,
        permanent: bool = False,
        reference: str | None = None,
    ) -> None:
        super().__init__(text)
        self.retry_after = retry_after
        self.permanent = permanent
        self.reference = reference


class PartialDeliveryError(NotificationError):
    """Some recipients have the notification, and the others were refused permanently.

    The error is shown, but the notification counts as sent and is not retried.
    """


class Notifier(Protocol):
    """Sends notifications to a namespace's channels."""

    async def notify(self, namespace: str, channel: str, notice: Notification) -> str | None:
        """Send a notification; return a message reference for follow-up notifications, if any.

        Raises ``NotificationError`` if delivery fails.
        """
