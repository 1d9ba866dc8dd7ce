"""Which message a channel needs next, and when its rate limits allow it."""

from dataclasses import replace

import pytest

from tests.support.alerts.alerts import incident
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND
from tocsin.domain.alerts.incident import Closing, Severity
from tocsin.domain.alerts.incident_lifecycle import close_incident
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.outbox.channel_rate_limit import (
    ChannelState,
    MessageBatch,
    next_batch,
    release_channel,
)
from tocsin.domain.alerts.outbox.combined_notification import summarize_incidents
from tocsin.domain.alerts.outbox.due_notifications import schedule_notification
from tocsin.domain.alerts.outbox.entry import (
    MessagePriority,
    OutboxEntry,
    begin_delivery,
    build_notified_state,
    confirm_delivery,
)
from tocsin.domain.alerts.policy.routing import AlertPolicy

OPEN = IncidentState(
    id="1",
    namespace="default",
    number=1,
    severity=Severity.CRITICAL,
    cause=None,
    opened_at=NOW,
    updated_at=NOW,
    joined_at=NOW,
    subjects=1,
    channels=("ops",),
)
RECOVERED = close_incident(OPEN, Closing.RECOVERED, NOW)
ALERTED = build_notified_state(OPEN, NotificationType.OPENED, 1)
ALERT, UPDATE = MessagePriority.ALERT, MessagePriority.UPDATE


def schedule(state, now=NOW, **entry):
    return schedule_notification(
        state, OutboxEntry(incident_id="1", channel="ops", **entry), AlertPolicy(), now
    )


@pytest.mark.parametrize(
    ("received", "age", "pending"),
    [(None, DAY, "closed"), (None, DAY + 1, None), (ALERTED, DAY + 1, "closed")],
)
def test_only_a_channel_that_never_heard_of_an_incident_is_given_up_after_a_day(
    received, age, pending
):
    assert (
        schedule(RECOVERED, NOW + age, received=received, pending=NotificationType.OPENED).pending
        == pending
    )


def test_a_short_failure_is_reported_even_if_recoveries_are_not():
    assert (
        schedule(replace(RECOVERED, notify_recovery=False), pending=NotificationType.OPENED).pending
        == "closed"
    )


def test_an_incident_that_closes_without_a_message_leaves_its_combined_message():
    entry = schedule(
        close_incident(OPEN, Closing.PAUSED, NOW), received=ALERTED, combined_id="storm"
    )
    assert (entry.pending, entry.combined_id, entry.received) == (None, None, None)


@pytest.mark.parametrize(("subjects", "priority"), [(1, MessagePriority.REMINDER), (2, ALERT)])
def test_a_reminder_with_new_subjects_is_as_urgent_as_an_alert(subjects, priority):
    assert (
        schedule(replace(OPEN, reminded_at=NOW, subjects=subjects), received=ALERTED).priority
        is priority
    )


@pytest.mark.parametrize(
    ("alerted_at", "due_at"), [(NOW - SECOND, NOW + 59 * SECOND), (NOW + HOUR, NOW)]
)
def test_new_subjects_wait_a_minute_unless_the_clock_was_set_back(alerted_at, due_at):
    entry = schedule(replace(OPEN, subjects=2), received=ALERTED, alerted_at=alerted_at)
    assert (entry.pending, entry.due_at) == ("grew", due_at)


@pytest.mark.parametrize(
    ("count", "duration", "combined"),
    [(10, 0, False), (11, 0, True), (2, 6_000, False), (2, 6_001, True), (1, MINUTE, False)],
)
def test_a_backlog_of_over_ten_messages_or_twelve_seconds_is_merged(count, duration, combined):
    assert next_batch(ChannelState(duration=duration), {ALERT: count}, NOW).is_combined is combined


def test_a_combined_message_follows_the_last_one_after_fifteen_seconds():
    singles = ((NOW - 30 * SECOND, False),) * 8
    channel = ChannelState(recent=(*singles, (NOW - 20 * SECOND, True), (NOW, True)))
    due, allowed = {ALERT: 11, UPDATE: 1}, NOW + 15 * SECOND + 1
    assert next_batch(channel, due, NOW) == allowed
    assert next_batch(channel, due, allowed) == MessageBatch(ALERT, is_combined=True)


def test_a_service_can_block_its_channel_for_an_hour_at_most():
    channel = ChannelState(recent=((NOW, False),))
    assert release_channel(channel, NOW, error="429", retry_after=DAY).blocked_until == NOW + HOUR


def test_a_combined_message_has_the_highest_severity_and_the_earliest_start():
    incidents = incident(severity=Severity.WARNING, opened_at=1), incident(opened_at=2)
    summary = summarize_incidents("storm", "default", incidents, NOW, listed=1)
    assert (summary.severity, summary.opened_at, summary.down_count) == ("critical", 1, 2)


@pytest.mark.parametrize(("closing", "more_down"), [(Closing.RECOVERED, 0), (Closing.BY_HAND, 1)])
def test_a_combined_message_is_a_recovery_only_if_no_incident_was_closed_by_hand(
    closing, more_down
):
    incidents = [incident(closed_at=NOW, closing=why) for why in (Closing.RECOVERED, closing)]
    summary = summarize_incidents("storm", "default", incidents, NOW, listed=1)
    assert (summary.open, summary.closing, summary.more_down) == (False, closing, more_down)


@pytest.mark.parametrize(
    ("message", "restarted"),
    [
        ("opened", {"alerted_at"}),
        ("reminder", {"alerted_at"}),
        ("escalated", {"alerted_at"}),
        ("grew", {"alerted_at", "updated_at"}),
        ("reopened", {"alerted_at", "reopened_at"}),
        ("changed", {"updated_at"}),
        ("acknowledged", set()),
        ("closed", set()),
    ],
)
def test_a_delivery_restarts_only_the_intervals_of_its_type(message, restarted):
    times = {"alerted_at": 1, "updated_at": 2, "reopened_at": 3}
    receipt = build_notified_state(OPEN, NotificationType(message), 2)
    entry = confirm_delivery(schedule(OPEN, **times), receipt, NOW)
    assert {name: getattr(entry, name) for name in times} == times | dict.fromkeys(restarted, NOW)


@pytest.mark.parametrize(
    ("message", "pending"), [("changed", "reminder"), ("acknowledged", "reminder"), ("grew", None)]
)
def test_a_message_that_notifies_nobody_leaves_a_reminder_due(message, pending):
    state = replace(OPEN, reminded_at=NOW)
    entry = schedule(state, received=ALERTED)
    _, receipt = begin_delivery(state, entry, NotificationType(message), None)
    assert schedule(state, received=receipt).pending == pending


@pytest.mark.parametrize(
    ("first_combined_id", "message", "combined", "sequence"),
    [
        (None, "opened", None, 1),
        (None, "escalated", None, 2),
        (None, "opened", "storm", 2),
        ("storm", "opened", None, 2),
    ],
)
def test_only_a_repeated_single_message_keeps_its_key(
    first_combined_id, message, combined, sequence
):
    entry, _ = begin_delivery(OPEN, schedule(OPEN), NotificationType.OPENED, first_combined_id)
    entry, receipt = begin_delivery(OPEN, entry, NotificationType(message), combined)
    assert (receipt.sequence, entry.tries) == (sequence, 2)


@pytest.mark.parametrize(
    ("change", "usual", "silenced"),
    [
        ({"acknowledged_at": NOW}, "acknowledged", "acknowledged"),
        ({"reminded_at": NOW}, "reminder", None),
        ({"subjects": 2}, "grew", None),
        ({"revision": 9}, "changed", None),
        ({"unreached": (("mail", "refused"),)}, "grew", None),
    ],
)
def test_a_silence_lets_only_acknowledgements_through(change, usual, silenced):
    states = [replace(OPEN, silenced_until=until, **change) for until in (None, NOW + HOUR)]
    pending = [schedule(state, received=ALERTED, has_message=True).pending for state in states]
    assert pending == [usual, silenced]


@pytest.mark.parametrize(
    ("closing", "needs_resolve", "pending", "priority"),
    [
        (Closing.RECOVERED, False, None, None),
        (Closing.RECOVERED, True, "changed", MessagePriority.RESOLVE),
        (Closing.BY_HAND, False, "closed", MessagePriority.RECOVERY),
        (Closing.PAUSED, True, "closed", MessagePriority.RESOLVE),
    ],
)
def test_turning_recoveries_off_still_resolves_alerts(closing, needs_resolve, pending, priority):
    state = replace(RECOVERED, closing=closing, notify_recovery=False)
    entry = schedule(state, received=ALERTED, needs_resolve=needs_resolve)
    assert (entry.pending, entry.priority) == (pending, priority)
