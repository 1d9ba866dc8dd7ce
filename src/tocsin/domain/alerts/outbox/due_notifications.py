"""Scheduling of notifications, by comparing an incident with each channel's last message.

No other code decides that a message is due. The result depends only on the current and the last
notified state, not on the events between them.
"""

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from tocsin.domain.alerts.announcements.decision import RELEASE_WITHIN
from tocsin.domain.alerts.incident import SEVERITY_RANK, Closing, Position, Subject
from tocsin.domain.alerts.incident_review import next_review_time
from tocsin.domain.alerts.incident_routing import escalation_channels, select_channels
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.outbox.entry import MessagePriority, NotifiedState, OutboxEntry
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.instant import DAY, HOUR, MINUTE, SECOND, Millis

GROUP_INTERVAL: Millis = MINUTE
"""The minimum time between follow-up messages about an incident that grows or changes."""

MAX_GROWTH_GAP: Millis = 2 * HOUR
"""For people, each gap between alerts about new subjects is four times the last, up to this."""

HEALTHY_FOR: Millis = RELEASE_WITHIN + 15 * SECOND
"""While others stay down, a recovery waits this long, for a relapse or for their recoveries.

The alert about a run that the recovery has not released comes first, and lists the recovery too.
"""

FALLBACK_AFTER: Millis = 2 * MINUTE
"""A failing channel counts as unreachable once a message is this overdue."""

FALLBACK_RECHECK: Millis = 30 * SECOND

OBSOLETE_AFTER: Millis = DAY
"""How long after an incident has closed Tocsin keeps trying a channel that it never reached."""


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
        last_open = replace(last_open, is_unannounced=state.is_unannounced)
        opened, queued, _ = reconcile_outbox(last_open, entries, policy, channel_errors, now)
        entries = {entry.channel: entry for entry in queued}
        state = replace(
            state,
            channels=opened.channels,
            held_channels=opened.held_channels,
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
        and (time := find_growth_time(state, entry, policy, now)) is not None
    ]
    return state, after, min([next_review_time(state, policy, now), *checks])


def schedule_notification(
    state: IncidentState, entry: OutboxEntry, policy: AlertPolicy, now: Millis
) -> OutboxEntry:
    """Decide which message about an incident a channel needs next; return its outbox entry."""
    if state.closed_at is None:
        message = _message_for_open_incident(state, entry, policy, now)
    elif _lacks_alert_before_closing(state, entry, policy, state.closed_at, now):
        message = NotificationType.GREW if entry.has_open_alert else NotificationType.OPENED, now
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


def has_worsened(state: IncidentState, entry: OutboxEntry) -> bool:
    """Whether the severity has risen since the channel's last message, or a warning has failed."""
    received = entry.received
    return received is not None and (
        SEVERITY_RANK[state.severity] > SEVERITY_RANK[received.severity]
        or (received.only_warns and not state.only_warns)
    )


def has_unannounced_failure(state: IncidentState, entry: OutboxEntry) -> bool:
    """Whether a subject has joined a shared incident, or failed again, since the last alert."""
    received = entry.received
    if received is None or not received.open:
        return False
    return state.subjects > 1 and state.has_grown(received.joined)


def adds_only_consequences(
    state: IncidentState, entry: OutboxEntry, listed: Sequence[Subject]
) -> bool:
    """Whether a message adds only runs that were lost to an announced cause, and need no page.

    That is so if they have healed, or if a person has acted while the cause is still down.
    """
    received, has_acted = entry.received, state.acknowledged_at or state.newest_owed
    if received is None or entry.pending is not NotificationType.GREW:
        return False
    if has_acted and not _lacks_subject(state, entry):
        return True
    named = {own.id for own in listed if own.joined <= received.joined}
    handled = {own.id for own in listed if own.id in named and own.is_down and has_acted}
    added = [own for own in listed if own.id not in named and not own.awaited_causes]
    is_complete = bool(added) and len(listed) == state.subjects
    return is_complete and all(
        (handled if own.is_down else named).intersection(own.causes) for own in added
    )


def _message_for_open_incident(
    state: IncidentState, entry: OutboxEntry, policy: AlertPolicy, now: Millis
) -> tuple[NotificationType, Millis] | None:
    if entry.channel not in state.channels:
        return None
    received, is_person = entry.received, entry.channel not in policy.programs
    if is_person and state.is_unannounced and not (entry.unconfirmed or entry.has_open_alert):
        return None
    may_alert = not state.silenced or _is_owed(state, entry, policy)
    if may_alert and (alert := _urgent_message(state, entry, policy)) is not None:
        return alert, now
    if received is None or not received.open:
        return None
    candidates = []
    # People learn of it through the combined message, once all of that is acknowledged.
    is_combined = is_person and entry.combined_id is not None and not entry.needs_resolve
    if state.acknowledged_at not in {None, received.acknowledged_at} and not is_combined:
        candidates.append((NotificationType.ACKNOWLEDGED, now))
    if (time := find_growth_time(state, entry, policy, now)) is not None:
        candidates.append((NotificationType.GREW, time))
    if (time := find_recovery_time(state, entry, policy, now)) is not None:
        candidates.append((NotificationType.CHANGED, time))
    if not state.silenced:
        if entry.unconfirmed is not None:
            candidates.append((NotificationType.CHANGED, now))
        elif entry.has_message and state.revision != received.revision:
            candidates.append(
                (NotificationType.CHANGED, _earliest_send_time(entry.updated_at, now))
            )
    return min(candidates, key=lambda candidate: candidate[1], default=None)


def _lacks_subject(state: IncidentState, entry: OutboxEntry) -> bool:
    """Whether people are to hear of a subject that no message to the channel has named."""
    if entry.received is None:
        return not state.is_unannounced
    return _is_news(state, entry.received, state.newest_announced or state.joined)


def _is_news(state: IncidentState, received: NotifiedState, position: Position) -> bool:
    """Whether a message lacks a position. A lone subject that it shows as down is no news."""
    return position > received.joined and (state.subjects > 1 or not received.open)


def _is_owed(state: IncidentState, entry: OutboxEntry, policy: AlertPolicy) -> bool:
    """Whether a person has silenced or closed the incident with a subject that is not named yet.

    A silence owes nothing to a channel that the incident did not have when the silence began.
    """
    if state.newest_owed is None or entry.channel in policy.programs:
        return False
    if entry.channel in state.held_channels:
        return False
    return entry.received is None or _is_news(state, entry.received, state.newest_owed)


def _lacks_alert_before_closing(
    state: IncidentState, entry: OutboxEntry, policy: AlertPolicy, closed_at: Millis, now: Millis
) -> bool:
    """Whether an incident has closed with a subject that its last message will not name."""
    if entry.channel in policy.programs or entry.channel not in state.channels:
        return False
    # A recovery names all subjects, but a pager gets it without any text.
    is_recovery = state.closing is Closing.RECOVERED and state.notify_recovery
    is_named = is_recovery and entry.channel not in policy.pagers
    if is_named or now - closed_at > OBSOLETE_AFTER:
        return False
    if state.closing is not Closing.BY_HAND and not entry.has_open_alert:
        return False
    return _is_owed(state, entry, policy) or (not state.silenced and _lacks_subject(state, entry))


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
        (has_worsened(state, entry), NotificationType.REMINDER),
        (
            received.acknowledged_at is not None and state.acknowledged_at is None,
            NotificationType.REOPENED,
        ),
        (retry not in {NotificationType.CHANGED, NotificationType.ACKNOWLEDGED}, retry),
        # Combined with others, that message would be a new alert, and ring a pager again.
        (bool(unreached) and entry.channel not in policy.pagers, NotificationType.GREW),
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
    if not state.open and notification_type in {NotificationType.CLOSED, NotificationType.CHANGED}:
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
        and not has_worsened(state, entry)
    ):
        grew = state.has_grown(entry.received.joined)
        return MessagePriority.ALERT if grew else MessagePriority.REMINDER
    return MessagePriority.ALERT


def find_growth_time(
    state: IncidentState, entry: OutboxEntry, policy: AlertPolicy, now: Millis
) -> Millis | None:
    """Return when to notify a channel of the subjects that its open alert has not named, if any."""
    received = entry.received
    if received is None or not has_unannounced_failure(state, entry):
        return None
    if _is_owed(state, entry, policy):
        return _earliest_send_time(entry.alerted_at, now)
    is_program = entry.channel in policy.programs
    if state.silenced or not (is_program or _lacks_subject(state, entry)):
        return None
    # After a recovery, a gap would leave a false all-clear as the last message.
    is_urgent = state.newest_urgent > received.joined or entry.recovery_at > entry.alerted_at
    gap = GROUP_INTERVAL if is_program or is_urgent else _gap_after(entry.growths)
    return _earliest_send_time(entry.alerted_at, now, gap)


def find_recovery_time(
    state: IncidentState, entry: OutboxEntry, policy: AlertPolicy, now: Millis
) -> Millis | None:
    """Return when to notify email or chat of a recovery while other subjects stay down, if any."""
    recovered_at = state.last_recovery or 0
    if entry.channel in policy.programs or entry.channel in policy.pagers:
        return None
    if not (state.open and state.notify_recovery and entry.has_message) or state.silenced:
        return None
    # An alert that is due lists the recovery too.
    if recovered_at <= entry.reported_recovery or _lacks_subject(state, entry):
        return None
    # Recoveries have a clock of their own, so that they never delay an alert.
    gap = _gap_after(entry.growths + entry.recoveries)
    after_gap = _earliest_send_time(max(entry.alerted_at, entry.recovery_at), now, gap)
    return max(after_gap, _earliest_send_time(recovered_at, now, HEALTHY_FOR))


def _gap_after(messages: int) -> Millis:
    gap: Millis = GROUP_INTERVAL * 4 ** min(messages, 4)
    return min(gap, MAX_GROWTH_GAP)


def _earliest_send_time(last: Millis, now: Millis, gap: Millis = GROUP_INTERVAL) -> Millis:
    clock_set_back = last > now + GROUP_INTERVAL
    return now if clock_set_back else max(now, last + gap)


def _delivery_deadline(entry: OutboxEntry) -> Millis | None:
    waiting = entry.priority is MessagePriority.ALERT or (entry.pending and entry.error)
    return entry.since + FALLBACK_AFTER if waiting else None
