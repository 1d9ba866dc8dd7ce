"""The store contract for the outbox, the queue of alert messages waiting to be sent."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.alerts.notification import ReportSummary, RunOutput
from tocsin.domain.alerts.outbox.entry import NotifiedState, OutboxEntry
from tocsin.domain.instant import Millis
from tocsin.domain.reliability.period import Day
from tocsin.store.port.alerts import Delivery, IncidentView


@dataclass(frozen=True, kw_only=True, slots=True)
class MessagePart:
    """One incident in an alert message, with its delivery state for the channel."""

    view: IncidentView
    entry: OutboxEntry
    """The outbox entry before this attempt."""
    receipt: NotifiedState
    """The incident state to record as delivered if the attempt succeeds."""


@dataclass(frozen=True, kw_only=True, slots=True)
class QueuedSummary:
    """A reliability report or a daily summary that is queued for sending to a channel."""

    name: str
    period_end: Day
    due_at: Millis
    tries: int
    """The number of earlier attempts to send the message."""
    summary: ReportSummary


@dataclass(frozen=True, kw_only=True, slots=True)
class QueuedOutput:
    """The output of a run that is queued for sending to a channel."""

    due_at: Millis
    tries: int
    """The number of earlier attempts to send the message."""
    output: RunOutput


@dataclass(frozen=True, kw_only=True, slots=True)
class Message:
    """An alert message that one node has claimed for sending.

    It reports one incident, or several combined, or that all incidents of a combined message have
    ended or are acknowledged.
    """

    namespace: str
    channel: str
    lease: str
    parts: Sequence[MessagePart]
    """Empty for the end or the acknowledgement of a combined message."""
    combined_id: str | None
    acknowledged: Sequence[IncidentView] = ()
    """For the acknowledgement of a combined message, its open incidents."""
    summary: QueuedSummary | QueuedOutput | None = None
    """Set instead of ``parts`` for a report, a daily summary or the output of a run."""


class OutboxStore(Protocol):
    """The alert message queue; each channel is rate limited and sends one message at a time."""

    async def next_message_due(self) -> Millis | None:
        """Return the earliest time at which a channel may have a message to send."""

    async def claim_messages(
        self, lease: str, *, now: Millis, until: Millis, limit: int
    ) -> Sequence[Message]:
        """Claim the next message of up to ``limit`` channels. ``lease`` is a new UUID.

        Those channels yield nothing more until the attempt is recorded or ``until`` has passed.
        """

    async def retry_failed_channels(self, *, now: Millis) -> None:
        """Make the waiting messages of each channel whose last attempt failed due at once.

        A channel that was asked to wait, with ``retry_after``, still does.
        """

    async def renew_message(self, message: Message, *, until: Millis) -> None:
        """Extend the lease of a message that is still being sent."""

    async def record_attempt(
        self,
        message: Message,
        delivery: Delivery,
        *,
        reference: str | None = None,
        retry_after: Millis | None = None,
        permanent: bool = False,
    ) -> None:
        """Record the result of sending a message, and free the channel for its next message.

        After a ``delivery.error`` the message is retried; ``retry_after`` delays the whole channel,
        and ``permanent`` notifies fallback channels at once. If the message's lease was lost, only
        the delivery history is written. A ``delivery.partial`` counts as sent despite its error.
        """
