"""What has become of a subject's announcement, for the people who look at its incident."""

from collections.abc import Mapping
from enum import StrEnum

from tocsin.domain.alerts.announcements.decision import IncidentFacts, Timing, decide_announcement
from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.outbox.due_notifications import find_growth_time
from tocsin.domain.alerts.outbox.entry import OutboxEntry
from tocsin.domain.instant import FOREVER, Millis
from tocsin.domain.value import Value


class AlertStatus(StrEnum):
    """Whether a message has named a subject, and if none has, why."""

    SENT = "sent"
    DUE = "due"
    SECOND_CHANCE = "second_chance"
    IF_BLOCKED = "if_blocked"
    COVERED = "covered"
    FORGIVEN = "forgiven"
    SILENCED = "silenced"
    NONE = "none"
    """There is no channel, or the problem has ended before a message was due."""


class SubjectAlert(Value, frozen=True):
    """The status of the alert about a subject."""

    status: AlertStatus
    at: Millis | None = None
    """When the alert is due, or the wait for it ends."""


def explain_alert(
    subject: Subject, facts: IncidentFacts, entries: Mapping[str, OutboxEntry]
) -> SubjectAlert:
    """Return the status on the channels that people read, or on webhooks if there are no others."""
    state, policy = facts.state, facts.policy
    people = [name for name in state.channels if name not in policy.programs]
    own = [entries[name] for name in people or state.channels if name in entries]
    if not own or any(_has_named(entry, subject) for entry in own):
        return SubjectAlert(AlertStatus.SENT if own else AlertStatus.NONE)
    decided = decide_announcement(subject, facts)
    is_held = all(entry.channel in state.held_channels for entry in own)
    is_silenced = state.silenced and (is_held or not state.was_silenced_with(subject))
    if subject.set_aside:
        return SubjectAlert(AlertStatus.NONE)
    if people and decided.timing is Timing.FORGIVEN:
        # What has only waited, or has healed in a silence, needed no second chance.
        has_chance = subject.waits_until is not None and not subject.awaited_causes
        return SubjectAlert(AlertStatus.FORGIVEN if has_chance else AlertStatus.NONE)
    if is_silenced or decided.timing is Timing.SILENCED:
        until = decided.at if decided.timing is Timing.SILENCED else state.silenced_until
        is_known = state.open and until != FOREVER
        return SubjectAlert(AlertStatus.SILENCED, until if is_known else None)
    if people and state.open and decided.timing is not Timing.NOW:
        return SubjectAlert(AlertStatus(decided.timing.value), decided.at)
    times = [time for entry in own if (time := _find_due_time(entry, facts)) is not None]
    if times:
        return SubjectAlert(AlertStatus.DUE, min(times))
    # A single subject that flaps is still down in the last message.
    is_known = state.open and all(entry.has_open_alert for entry in own)
    return SubjectAlert(AlertStatus.SENT if is_known else AlertStatus.NONE)


def _has_named(entry: OutboxEntry, subject: Subject) -> bool:
    return entry.received is not None and subject.joined <= entry.received.joined


def _find_due_time(entry: OutboxEntry, facts: IncidentFacts) -> Millis | None:
    if facts.state.open and entry.has_open_alert:
        return find_growth_time(facts.state, entry, facts.policy, facts.now)
    return None if entry.pending is None else max(entry.since, facts.now)
