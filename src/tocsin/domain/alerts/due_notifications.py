"""Scheduling of notifications, by comparing an incident with each channel's last message.

No other code decides that a message is due. The result depends only on the current and the last
notified state, not on the events between them.
"""

from collections.abc import Mapping
from enum import IntEnum

import msgspec
from msgspec.structs import replace

from tocsin.domain.alerts.incident import Closing, Severity
from tocsin.domain.alerts.incident_lifecycle import (
    escalation_channels,
    next_review_time,
    select_channels,
)
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.rules_and_silences import SEVERITY_RANK, AlertPolicy
from tocsin.domain.instant import DAY, HOUR, MINUTE, SECOND, Millis
from tocsin.domain.value import Value

GROUP_INTERVAL: Millis = MINUTE
"""The minimum time between follow-up messages about an incident that grows or changes."""

MAX_GROWTH_GAP: Millis = 2 * HOUR
"""For people, each gap between alerts about new subjects is four times the last, up to this."""

FALLBACK_AFTER: Millis = 2 * MINUTE
"""A failing channel counts as unreachable once a message is this overdue."""

FALLBACK_RECHECK: Millis = 30 * SECOND

FIRST_RETRY: Millis = 2 * SECOND
MAX_RETRY: Millis = MINUTE
PERMANENT_ERROR_RETRY: Millis = 5 * MINUTE
"""The retry delay after errors such as a revoked token, which may be fixed outside Tocsin."""

OBSOLETE_AFTER: Millis = DAY
"""How long after an incident has closed Tocsin keeps trying a channel that it never reached."""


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
    joined: tuple[Millis, int]
    """When the last job or monitor joined the incident, and how many the incident had."""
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

    pending: NotificationType | None = None
    priority: MessagePriority | None = None
    due_at: Millis = 0
    """When the next attempt is due."""
    since: Millis = 0
    """When the first attempt was due."""
    tries: int = 0
    error: str | None = None
    permanent_error: bool = False


def reconcile_outbox(
    state: IncidentState,
    entries: Mapping[str, OutboxEntry],
    policy: AlertPolicy,
    channel_errors: Mapping[str, str],
    now: Millis,
    *,
    last_open: IncidentState | None = None,
) -> tuple[IncidentState, list[OutboxEntry], Millis | None]:
    """Determine which messages about an incident each channel still needs.

    Returns the updated incident, its outbox entries and its next review time. ``channel_errors``
    has the error of each channel whose last attempt failed, for any incident. ``last_open`` is the
    incident before it closed, if the entries do not reflect that state yet.
    """
    if last_open is not None and not state.open:
        # The incident opened and closed within one transaction. Channels are chosen only for an
        # open incident, so first queue the messages for that state: even the shortest failure is
        # reported.
        opened, queued, _ = reconcile_outbox(last_open, entries, policy, channel_errors, now)
        entries = {entry.channel: entry for entry in queued}
        state = replace(
            state,
            channels=opened.channels,
            unreached=opened.unreached,
            notified_at=opened.notified_at,
            escalate_from=opened.escalate_from,
        )
    errors = {}
    for name, entry in entries.items():
        error = entry.error or channel_errors.get(name)
        fallback_at = _delivery_deadline(entry)
        if error and fallback_at is not None and (entry.permanent_error or fallback_at <= now):
            errors[name] = error
    state = select_channels(state, policy, errors, now)
    added = [name for name in state.channels if name not in entries] if state.open else []
    new = [OutboxEntry(incident_id=state.id, channel=name) for name in added]
    after = [
        schedule_notification(state, entry, policy, now) for entry in (*entries.values(), *new)
    ]
    if not state.open:
        return state, after, None
    checks = [
        time if time > now else now + FALLBACK_RECHECK
        for entry in after
        if entry.channel not in errors and (time := _delivery_deadline(entry)) is not None
    ]
    # A pending update of an earlier message (`CHANGED`) has a low priority, and can wait long on a
    # busy channel. Review the incident when the alert about its new subjects is due, so that this
    # alert does not wait for the update.
    checks += [
        time
        for entry in after
        if entry.pending is NotificationType.CHANGED
        and (time := _next_alert_for_new_subjects(state, entry, policy, now)) is not None
    ]
    return state, after, min([next_review_time(state, policy, now), *checks])


def schedule_notification(
    state: IncidentState, entry: OutboxEntry, policy: AlertPolicy, now: Millis
) -> OutboxEntry:
    """Decide which message about an incident a channel needs next; return its outbox entry."""
    if state.closed_at is None:
        message = _message_for_open_incident(state, entry, policy, now)
    else:
        message = _message_for_closed_incident(state, entry, state.closed_at, now)
    if message is None:
        if not state.open and entry.combined_id is not None:
            # The channel knew of this incident only through a combined message, and gets no message
            # about its end. Forget what it received, so that a relapse is announced as a new alert.
            entry = replace(entry, combined_id=None, received=None, unconfirmed=None)
        return replace(entry, pending=None, priority=None)
    notification_type, due_at = message
    priority = _message_priority(state, entry, notification_type)
    unchanged = entry.priority is priority and max(due_at, entry.due_at) <= now
    if entry.pending is None or not (entry.tries or unchanged):
        entry = replace(entry, due_at=max(due_at, now), since=max(due_at, now))
    return replace(entry, pending=notification_type, priority=priority)


def has_severity_risen(state: IncidentState, entry: OutboxEntry) -> bool:
    """Whether the incident's severity has risen since the channel was last notified."""
    return (
        entry.received is not None
        and SEVERITY_RANK[state.severity] > SEVERITY_RANK[entry.received.severity]
    )


def has_unannounced_failure(state: IncidentState, entry: OutboxEntry) -> bool:
    """Whether a subject has joined a shared incident, or failed again, since the last alert."""
    received = entry.received
    if received is None or not received.open:
        return False
    return state.subjects > 1 and state.has_grown(received.joined)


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
        joined=state.joined,
        acknowledged_at=state.acknowledged_at,
        reminded_at=state.reminded_at,
        escalated_at=state.escalated_at or 0,
        unreached=tuple(name for name, _ in state.unreached),
    )


def begin_delivery(
    state: IncidentState,
    entry: OutboxEntry,
    notification_type: NotificationType,
    combined_id: str | None,
) -> tuple[OutboxEntry, NotifiedState]:
    """Record that a message is about to be sent, alone or as part of a combined message."""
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
        growths=receipt.open * (entry.growths + (notification_type is NotificationType.GREW)),
    )


def retry_delay(tries: int, *, permanent: bool) -> Millis:
    """Return how long to wait before resending a message; ``tries`` counts earlier failures."""
    return PERMANENT_ERROR_RETRY if permanent else min(FIRST_RETRY << min(tries, 10), MAX_RETRY)


def _message_for_open_incident(
    state: IncidentState, entry: OutboxEntry, policy: AlertPolicy, now: Millis
) -> tuple[NotificationType, Millis] | None:
    if entry.channel not in state.channels:
        return None
    received = entry.received
    is_held = state.is_held and entry.channel not in policy.programs
    if is_held and not (entry.unconfirmed or (received and received.open)):
        return None
    if not state.silenced and (alert := _urgent_message(state, entry, policy)) is not None:
        return alert, now
    if received is None or not received.open:
        return None
    candidates = []
    if state.acknowledged_at not in {None, received.acknowledged_at}:
        candidates.append((NotificationType.ACKNOWLEDGED, now))
    if not state.silenced:
        if (time := _next_alert_for_new_subjects(state, entry, policy, now)) is not None:
            candidates.append((NotificationType.GREW, time))
        if entry.unconfirmed is not None:
            candidates.append((NotificationType.CHANGED, now))
        elif entry.has_message and state.revision != received.revision:
            candidates.append(
                (NotificationType.CHANGED, _earliest_send_time(entry.updated_at, now))
            )
    return min(candidates, key=lambda candidate: candidate[1], default=None)


def _urgent_message(
    state: IncidentState, entry: OutboxEntry, policy: AlertPolicy
) -> NotificationType | None:
    """Return the type of message that a channel needs immediately for an open incident, if any."""
    received, unconfirmed = entry.received, entry.unconfirmed
    escalated = entry.channel in escalation_channels(state, policy)
    if received is None:
        return NotificationType.ESCALATED if escalated else NotificationType.OPENED
    reported_closed = not received.open or (unconfirmed is not None and not unconfirmed.open)
    unreached = {name for name, _ in state.unreached} - {entry.channel, *received.unreached}
    retry = NotificationType.CHANGED if unconfirmed is None else unconfirmed.notification_type
    reasons = (
        (
            escalated and (state.escalated_at or 0) > received.escalated_at,
            NotificationType.ESCALATED,
        ),
        (reported_closed, NotificationType.REOPENED),
        (has_severity_risen(state, entry), NotificationType.REMINDER),
        (
            received.acknowledged_at is not None and state.acknowledged_at is None,
            NotificationType.REOPENED,
        ),
        (retry not in {NotificationType.CHANGED, NotificationType.ACKNOWLEDGED}, retry),
        (bool(unreached), NotificationType.GREW),
        (state.reminded_at > received.reminded_at, NotificationType.REMINDER),
    )
    return next((notification_type for applies, notification_type in reasons if applies), None)


def _message_for_closed_incident(
    state: IncidentState, entry: OutboxEntry, closed_at: Millis, now: Millis
) -> tuple[NotificationType, Millis] | None:
    received, recovered = entry.received, state.closing is Closing.RECOVERED
    reported_open = received is not None and received.open
    # An alert that was still queued is reported as closed, so a short failure is not lost.
    if not (reported_open or entry.unconfirmed or entry.pending):
        return None
    if received is None and now - closed_at > OBSOLETE_AFTER:
        return None
    is_news = state.closing is Closing.BY_HAND or state.host_stopped
    notifies = state.notify_recovery if recovered else is_news
    if not (notifies or entry.needs_resolve or (recovered and not reported_open)):
        return None
    quiet = recovered and not notifies and reported_open
    due_at = now
    if recovered and received and reported_open and received.acknowledged_at is None:
        # If the incident was reopened recently, delay the message about its recovery, to limit
        # flapping. Delaying the next alert instead would leave a false all-clear as the last
        # message.
        due_at = min(closed_at + state.reopen_within, entry.reopened_at + state.reopen_quiet)
    return NotificationType.CHANGED if quiet else NotificationType.CLOSED, due_at


def _message_priority(
    state: IncidentState, entry: OutboxEntry, notification_type: NotificationType
) -> MessagePriority:
    if not state.open:
        # A combined message would omit the host, and would read as a recovery.
        alone = entry.needs_resolve or state.host_stopped
        return MessagePriority.RESOLVE if alone else MessagePriority.RECOVERY
    if notification_type is NotificationType.ACKNOWLEDGED:
        return MessagePriority.RESOLVE
    if notification_type is NotificationType.CHANGED:
        return MessagePriority.UPDATE
    if (
        notification_type is NotificationType.REMINDER
        and entry.received
        and not has_severity_risen(state, entry)
    ):
        grew = state.has_grown(entry.received.joined)
        return MessagePriority.ALERT if grew else MessagePriority.REMINDER
    return MessagePriority.ALERT


def _next_alert_for_new_subjects(
    state: IncidentState, entry: OutboxEntry, policy: AlertPolicy, now: Millis
) -> Millis | None:
    """Return when to tell a channel that more jobs or monitors joined the incident, if any did."""
    received, gap = entry.received, GROUP_INTERVAL
    if received is None or not has_unannounced_failure(state, entry):
        return None
    if entry.channel not in policy.programs:
        if state.last_loud_join is not None and state.last_loud_join <= received.joined:
            return None
        if state.urgent_join <= received.joined:
            gap = min(gap * 4 ** min(entry.growths, 4), MAX_GROWTH_GAP)
    return _earliest_send_time(entry.alerted_at, now, gap)


def _earliest_send_time(last: Millis, now: Millis, gap: Millis = GROUP_INTERVAL) -> Millis:
    clock_set_back = last > now + GROUP_INTERVAL
    return now if clock_set_back else max(now, last + gap)


def _delivery_deadline(entry: OutboxEntry) -> Millis | None:
    waiting = entry.priority is MessagePriority.ALERT or (entry.pending and entry.error)
    return entry.since + FALLBACK_AFTER if waiting else None
