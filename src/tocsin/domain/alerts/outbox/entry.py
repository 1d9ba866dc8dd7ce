"""What a channel has received about an incident, and what each attempt to send changes there."""

from collections.abc import Sequence
from enum import IntEnum

import msgspec
from msgspec.structs import replace

from tocsin.domain.alerts.incident import Position, Severity, Subject
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.value import Value

FIRST_RETRY: Millis = 2 * SECOND
MAX_RETRY: Millis = MINUTE
PERMANENT_ERROR_RETRY: Millis = 5 * MINUTE
"""The retry delay after errors such as a revoked token, which may be fixed outside Tocsin."""


class MessagePriority(IntEnum):
    """The order in which a channel's messages are sent. The values are stored."""

    ALERT = 0
    RESOLVE = 1
    """Closes or acknowledges an earlier message, and so cannot be merged with other messages."""
    RECOVERY = 2
    REMINDER = 3
    COMBINED_END = 4
    UPDATE = 5
    SUMMARY = 6
    """A periodic reliability report, or the output of a run."""


class NotifiedState(Value, frozen=True, kw_only=True, omit_defaults=True):
    """A snapshot of the incident state that one notification reported to a channel."""

    sequence: int
    notification_type: NotificationType
    is_combined: bool = msgspec.field(default=False, name="in_digest")
    open: bool
    revision: int
    severity: Severity
    only_warns: bool = False
    joined: Position
    """The message has named or counted each subject up to this position."""
    last_recovery: Millis | None = None
    """The incident's ``last_recovery`` then; ``None`` if an earlier version sent the message."""
    acknowledged_at: Millis | None = None
    reminded_at: Millis = 0
    escalated_at: Millis = 0
    unreached: tuple[str, ...] = ()


class OutboxEntry(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The delivery state of one incident on one channel: the last and the pending message."""

    incident_id: str
    channel: str

    sequence: int = 0
    """The sequence number of the last delivered message."""
    received: NotifiedState | None = None
    unconfirmed: NotifiedState | None = None
    """A message whose delivery is unconfirmed. Messages are resent until one is confirmed."""
    needs_resolve: bool = False
    """Whether the channel may have an open alert for this incident that must be resolved."""
    has_message: bool = False
    """Whether the channel received a message about this incident alone."""
    reference: str | None = None
    combined_id: str | None = msgspec.field(default=None, name="digest")
    """The id of the last combined message that reported the incident as open."""
    alerted_at: Millis = 0
    updated_at: Millis = 0
    reopened_at: Millis = 0
    """When the last alert, update and "down again" message were delivered."""
    growths: int = 0
    """How many alerts about new subjects the channel has had since the incident opened."""
    recoveries: int = 0
    recovery_at: Millis = 0
    """How many messages about recoveries it has had while others stayed down, and when last."""

    pending: NotificationType | None = None
    priority: MessagePriority | None = None
    due_at: Millis = 0
    """When the next attempt is due."""
    since: Millis = 0
    """When the first attempt was due."""
    tries: int = 0
    error: str | None = None
    permanent_error: bool = False

    @property
    def has_open_alert(self) -> bool:
        """Whether the channel's last message has reported the incident as open."""
        return self.received is not None and self.received.open

    @property
    def reported_recovery(self) -> Millis:
        """The channel knows of the recoveries up to this time."""
        if self.received is None or self.received.last_recovery is None:
            return self.alerted_at
        return self.received.last_recovery

    def is_recovery(self, receipt: NotifiedState) -> bool:
        """Whether a message to the channel announces recoveries while others stay down."""
        is_update = receipt.open and receipt.notification_type is NotificationType.CHANGED
        is_new = (receipt.last_recovery or 0) > self.reported_recovery
        return is_update and is_new and self.has_open_alert


def build_notified_state(
    state: IncidentState, notification_type: NotificationType, sequence: int
) -> NotifiedState:
    """Return a snapshot of the incident's current state, to record what a message reported."""
    return NotifiedState(
        sequence=sequence,
        notification_type=notification_type,
        open=state.open,
        revision=state.revision,
        severity=state.severity,
        only_warns=state.only_warns,
        joined=state.joined,
        last_recovery=state.last_recovery,
        acknowledged_at=state.acknowledged_at,
        reminded_at=state.reminded_at,
        escalated_at=state.escalated_at or 0,
        unreached=tuple(name for name, _ in state.unreached),
    )


def as_reported(state: IncidentState, entry: OutboxEntry) -> IncidentState:
    """Return an incident as the channel's pending message reports it.

    An alert that was still due when the incident closed precedes the message about the closing.
    """
    if state.open or entry.pending not in {NotificationType.OPENED, NotificationType.GREW}:
        return state
    return replace(state, closed_at=None, closing=None, dismissal=None)


def list_recovered(
    entry: OutboxEntry, receipt: NotifiedState, subjects: Sequence[Subject]
) -> tuple[Subject, ...] | None:
    """Return a message's ``Notification.recovered``, from the subjects that it lists."""
    if entry.received is None:
        return None
    present, position = [own for own in subjects if not own.set_aside], entry.received.joined
    if entry.is_recovery(receipt):
        return tuple(
            subject
            for subject in present
            if subject.joined <= position
            and (subject.recovered_at or 0) > entry.reported_recovery
            and not (subject.marked_by or subject.waits_at(subject.recovered_at or 0))
        )
    if receipt.notification_type is not NotificationType.GREW:
        return None
    unnamed = tuple(own for own in present if own.joined > position and not own.awaited_causes)
    return unnamed if unnamed and not any(subject.is_down for subject in unnamed) else None


def begin_delivery(
    state: IncidentState,
    entry: OutboxEntry,
    notification_type: NotificationType,
    combined_id: str | None,
    *,
    is_recovery: bool = False,
) -> tuple[OutboxEntry, NotifiedState]:
    """Record that a message is about to be sent, alone or as part of a combined message.

    With ``is_recovery``, an update also announces the recoveries since the last message.
    """
    last, alone = entry.unconfirmed, combined_id is None
    if (
        alone
        and last
        and (last.notification_type, last.open, last.is_combined)
        == (notification_type, state.open, False)
    ):
        # A retry has the idempotency key of the first attempt, so the receiver may drop it as a
        # duplicate. Its success therefore proves only that the first attempt's content arrived.
        receipt = replace(last, reminded_at=state.reminded_at)
    else:
        receipt = replace(
            build_notified_state(state, notification_type, (last or entry).sequence + 1),
            is_combined=not alone,
        )
        if (
            state.open
            and entry.received
            and notification_type in {NotificationType.CHANGED, NotificationType.ACKNOWLEDGED}
        ):
            # An update of an earlier message, or a notice of an acknowledgement, draws nobody's
            # attention. Record only the revision and the acknowledgement as delivered, so that an
            # alert that is due, for example about new subjects, is still sent.
            receipt = replace(
                entry.received,
                sequence=receipt.sequence,
                notification_type=notification_type,
                is_combined=False,
                revision=state.revision,
                acknowledged_at=state.acknowledged_at,
                last_recovery=state.last_recovery if is_recovery else entry.received.last_recovery,
            )
    entry = replace(
        entry,
        unconfirmed=receipt,
        tries=entry.tries + 1,
        needs_resolve=entry.needs_resolve or alone,
        combined_id=combined_id if state.open and not alone else entry.combined_id,
    )
    return entry, receipt


def confirm_delivery(entry: OutboxEntry, receipt: NotifiedState, now: Millis) -> OutboxEntry:
    """Return the outbox entry updated after its message was delivered."""
    notification_type = receipt.notification_type
    alerted = notification_type not in {
        NotificationType.CHANGED,
        NotificationType.ACKNOWLEDGED,
        NotificationType.CLOSED,
    }
    is_recovery = entry.is_recovery(receipt)
    growths = entry.growths + 1 if notification_type is NotificationType.GREW else entry.growths
    recoveries = entry.recoveries + 1 if is_recovery else entry.recoveries
    return OutboxEntry(
        incident_id=entry.incident_id,
        channel=entry.channel,
        sequence=max(entry.sequence, receipt.sequence),
        received=receipt,
        needs_resolve=entry.needs_resolve and receipt.open,
        has_message=entry.has_message or not receipt.is_combined,
        reference=entry.reference,
        combined_id=entry.combined_id if receipt.open else None,
        alerted_at=now if alerted else entry.alerted_at,
        updated_at=now
        if notification_type in {NotificationType.CHANGED, NotificationType.GREW}
        else entry.updated_at,
        reopened_at=now if notification_type is NotificationType.REOPENED else entry.reopened_at,
        growths=growths if receipt.open else 0,
        recoveries=recoveries if receipt.open else 0,
        recovery_at=now if is_recovery else entry.recovery_at,
    )


def retry_delay(tries: int, *, permanent: bool) -> Millis:
    """Return how long to wait before resending a message; ``tries`` counts earlier failures."""
    return PERMANENT_ERROR_RETRY if permanent else min(FIRST_RETRY << min(tries, 10), MAX_RETRY)
