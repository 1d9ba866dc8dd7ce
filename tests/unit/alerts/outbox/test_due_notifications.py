"""Which message a channel needs next, and when its rate limits allow it."""

from dataclasses import replace

import pytest

from tests.support.alerts.alerts import incident
from tests.support.alerts.states import (
    POLICY,
    closed_as,
    failing,
    incident_state,
    notified,
    outbox_entry,
)
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND
from tests.support.monitors.states import minute
from tests.support.tables import table
from tocsin.domain.alerts.incident import AlertType, Closing, Severity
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
from tocsin.domain.alerts.outbox.due_notifications import (
    adds_only_consequences,
    find_growth_time,
    find_recovery_time,
    reconcile_outbox,
    schedule_notification,
)
from tocsin.domain.alerts.outbox.entry import (
    MessagePriority,
    OutboxEntry,
    begin_delivery,
    build_notified_state,
    confirm_delivery,
)
from tocsin.domain.alerts.policy.routing import AlertPolicy

OPEN = IncidentState(
    route=(),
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


@table(
    ("first_combined_id", "message", "combined", "sequence"),
    {
        "a retry keeps its key, so that the receiver can drop a duplicate": (
            None,
            "opened",
            None,
            1,
        ),
        "another type is another message": (None, "escalated", None, 2),
        "joining a combined message makes it new": (None, "opened", "storm", 2),
        "leaving a combined message makes it new": ("storm", "opened", None, 2),
    },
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


@table(
    ("closing", "needs_resolve", "pending", "priority"),
    {
        "without an open alert nothing is sent": (Closing.RECOVERED, False, None, None),
        "an alert resolves quietly": (Closing.RECOVERED, True, "changed", MessagePriority.RESOLVE),
        "a manual close is announced": (Closing.BY_HAND, False, "closed", MessagePriority.RECOVERY),
        "a pause resolves the alert": (Closing.PAUSED, True, "closed", MessagePriority.RESOLVE),
    },
)
def test_turning_recoveries_off_still_resolves_alerts(closing, needs_resolve, pending, priority):
    state = replace(RECOVERED, closing=closing, notify_recovery=False)
    entry = schedule(state, received=ALERTED, needs_resolve=needs_resolve)
    assert (entry.pending, entry.priority) == (pending, priority)


TOLD = {"received": notified(), "has_message": True, "alerted_at": NOW, "updated_at": NOW}
GROWN = {"subjects": 2, "joined_at": minute(-1)}
ESCALATED = {"escalate_to": ("email",), "escalated_at": NOW}


def next_message(state, entry):
    after = schedule_notification(incident_state(**state), outbox_entry(**entry), POLICY, NOW)
    return after.pending and (after.pending, after.due_at)


@table(
    ("state", "entry", "expected"),
    {
        "a channel that has had nothing gets the alert": ({}, {}, ("opened", NOW)),
        "a channel outside the incident gets nothing": ({}, {"channel": "chat"}, None),
        "an escalation's channel gets the escalation as its first message": (
            ESCALATED,
            {},
            ("escalated", NOW),
        ),
        "a silence holds the alert back": ({"silenced_until": minute(9)}, {}, None),
        "people hear nothing during a second chance": ({"is_unannounced": True}, {}, None),
        "an alert that may have arrived is sent again despite a second chance": (
            {"is_unannounced": True},
            {"unconfirmed": notified()},
            ("opened", NOW),
        ),
        "a channel that has the alert is reminded despite a second chance": (
            {"is_unannounced": True, "reminded_at": NOW},
            TOLD,
            ("reminder", NOW),
        ),
        "a channel that is up to date gets nothing": ({}, TOLD, None),
        "an escalation is news to a channel that has the alert": (
            ESCALATED,
            TOLD,
            ("escalated", NOW),
        ),
        "an escalation is sent only once": (
            ESCALATED,
            {"received": notified(escalated_at=NOW)},
            None,
        ),
        "an escalation older than the one that it has is no news": (
            ESCALATED,
            {"received": notified(escalated_at=NOW + 1)},
            None,
        ),
        "an escalation to another channel is no news here": (
            ESCALATED | {"escalate_to": ("chat",)},
            TOLD,
            None,
        ),
        "a channel that was told of a recovery hears of the relapse": (
            {},
            {"received": notified("closed", open=False)},
            ("reopened", NOW),
        ),
        "a recovery that may have arrived is corrected too": (
            {},
            TOLD | {"unconfirmed": notified("closed", open=False)},
            ("reopened", NOW),
        ),
        "in a silence, a channel that knows it as closed hears of no acknowledgement": (
            {"silenced_until": minute(9), "acknowledged_at": NOW},
            {"received": notified(open=False)},
            None,
        ),
        "a higher severity alerts again": (
            {},
            {"received": notified(severity="warning")},
            ("reminder", NOW),
        ),
        "a lower severity is no news": ({"severity": "warning"}, TOLD, None),
        "the end of an acknowledgement alerts again": (
            {},
            {"received": notified(acknowledged_at=minute(-1))},
            ("reopened", NOW),
        ),
        "an acknowledgement is announced": ({"acknowledged_at": NOW}, TOLD, ("acknowledged", NOW)),
        "an acknowledgement is announced only once": (
            {"acknowledged_at": NOW},
            {"received": notified(acknowledged_at=NOW)},
            None,
        ),
        "a reminder that may not have arrived is sent again": (
            {},
            TOLD | {"unconfirmed": notified("reminder")},
            ("reminder", NOW),
        ),
        "an unconfirmed acknowledgement that no longer holds is corrected by an update": (
            {},
            TOLD | {"unconfirmed": notified("acknowledged")},
            ("changed", NOW),
        ),
        "the other channels are told at once that one cannot be reached": (
            {"unreached": (("chat", "gone"),)},
            TOLD,
            ("grew", NOW),
        ),
        "a channel is not told that it cannot be reached itself": (
            {"unreached": (("email", "gone"),)},
            TOLD,
            None,
        ),
        "an unreachable channel is named only once": (
            {"unreached": (("chat", "gone"),)},
            {"received": notified(unreached=("chat",))},
            None,
        ),
        "a reminder older than the one that it has is no news": (
            {"reminded_at": NOW},
            {"received": notified(reminded_at=NOW + 1)},
            None,
        ),
        "a change updates the message a minute after the last update": (
            {"revision": 1},
            TOLD,
            ("changed", minute(1)),
        ),
        "without a message of its own there is nothing to update": (
            {"revision": 1},
            {"received": notified()},
            None,
        ),
        "a silence holds updates back": ({"revision": 1, "silenced_until": minute(9)}, TOLD, None),
        "an update dated up to a minute ahead still delays the next": (
            {"revision": 1},
            TOLD | {"updated_at": minute(1)},
            ("changed", minute(2)),
        ),
        "an update dated further ahead means that the clock was set back": (
            {"revision": 1},
            TOLD | {"updated_at": minute(1) + 1},
            ("changed", NOW),
        ),
        "an update does not wait for the longer gap before an alert about growth": (
            GROWN | {"revision": 1},
            TOLD | {"growths": 1},
            ("changed", minute(1)),
        ),
        "a lone subject that the channel knows as down is no news": (
            {"joined_at": NOW},
            TOLD,
            None,
        ),
        "a relapse from before a person's silence is still announced": (
            {"joined_at": NOW, "newest_owed": (NOW, 1), "silenced_until": minute(9)},
            {"received": notified(open=False)},
            ("reopened", NOW),
        ),
        "a silence owes nothing for a subject that the channel has heard of": (
            {"newest_owed": (minute(-60), 1), "silenced_until": minute(9)},
            {"received": notified(open=False)},
            None,
        ),
    },
)
def test_an_open_incident_sends_the_most_urgent_news_that_a_channel_lacks(state, entry, expected):
    assert next_message(state, entry) == expected


@table(
    ("state", "entry", "expected"),
    {
        "a channel that had no alert gets no recovery": (closed_as("recovered"), {}, None),
        "a channel that has the alert gets the recovery": (
            closed_as("recovered"),
            TOLD,
            ("closed", NOW),
        ),
        "a queued alert becomes a recovery, so a short failure is not lost": (
            closed_as("recovered"),
            {"pending": "opened"},
            ("closed", NOW),
        ),
        "an alert that may have arrived gets its recovery": (
            closed_as("recovered"),
            {"unconfirmed": notified()},
            ("closed", NOW),
        ),
        "a recovery is sent only once": (
            closed_as("recovered"),
            {"received": notified(open=False)},
            None,
        ),
        "a channel that was never reached is tried for a day": (
            closed_as("recovered", NOW - DAY),
            {"unconfirmed": notified()},
            ("closed", NOW),
        ),
        "after a day that channel is given up": (
            closed_as("recovered", NOW - DAY - 1),
            {"unconfirmed": notified()},
            None,
        ),
        "with recoveries turned off and nothing to resolve, nothing is sent": (
            closed_as("recovered", notify_recovery=False),
            TOLD,
            None,
        ),
        "with recoveries turned off an open alert is resolved by an update": (
            closed_as("recovered", notify_recovery=False),
            TOLD | {"needs_resolve": True},
            ("changed", NOW),
        ),
        "a pause is no news where nothing must be resolved": (closed_as("paused"), TOLD, None),
        "a pause ends the attempts to send a combined alert": (
            closed_as("paused"),
            {"unconfirmed": notified(is_combined=True)},
            None,
        ),
        "a pause resolves an open alert at once, even after a relapse": (
            closed_as("paused"),
            TOLD | {"needs_resolve": True, "reopened_at": NOW},
            ("closed", NOW),
        ),
        "it is news that one of two hosts on a monitor has stopped": (
            closed_as("paused", closed_note="web1 stopped"),
            TOLD,
            ("closed", NOW),
        ),
        "a manual close is announced": (closed_as("by_hand"), TOLD, ("closed", NOW)),
        "after a relapse the recovery waits for ten healthy minutes": (
            closed_as("recovered"),
            TOLD | {"reopened_at": NOW},
            ("closed", minute(10)),
        ),
        "it waits at most thirty minutes from the relapse": (
            closed_as("recovered"),
            TOLD | {"reopened_at": minute(-25)},
            ("closed", minute(5)),
        ),
        "the recovery of an acknowledged incident does not wait": (
            closed_as("recovered"),
            {"reopened_at": NOW, "received": notified(acknowledged_at=NOW)},
            ("closed", NOW),
        ),
        "it does not wait if the channel may never have heard of the relapse": (
            closed_as("recovered"),
            {"reopened_at": NOW, "received": notified(open=False), "unconfirmed": notified()},
            ("closed", NOW),
        ),
        "an alert that a manual close has overtaken is still sent for a day": (
            closed_as("by_hand", NOW - DAY),
            {},
            ("opened", NOW),
        ),
        "after a day that alert is dropped": (closed_as("by_hand", NOW - DAY - 1), {}, None),
        "a manual close owes nothing to a channel outside the incident": (
            closed_as("by_hand"),
            {"channel": "chat"},
            None,
        ),
        "a manual close owes nothing if no subject was to be announced": (
            closed_as("by_hand", is_unannounced=True),
            {},
            None,
        ),
        "a pause drops an alert that was never sent": (closed_as("paused"), {}, None),
        "a subject that no message has named is announced before a quiet close": (
            closed_as("paused", **GROWN),
            TOLD,
            ("grew", NOW),
        ),
    },
)
def test_a_closed_incident_tells_the_channels_that_know_or_are_owed_it(state, entry, expected):
    assert next_message(state, entry) == expected


@pytest.mark.parametrize(
    ("state", "entry", "priority"),
    [
        ({}, {}, "ALERT"),
        ({"reminded_at": NOW}, TOLD, "REMINDER"),
        ({}, {"received": notified(severity="info")}, "ALERT"),
        ({"revision": 1}, TOLD, "UPDATE"),
        ({"acknowledged_at": NOW}, TOLD, "RESOLVE"),
        (closed_as("recovered"), TOLD, "RECOVERY"),
        (closed_as("recovered"), TOLD | {"needs_resolve": True}, "RESOLVE"),
        (closed_as("paused", closed_note="web1 stopped"), TOLD, "RESOLVE"),
        (closed_as("by_hand"), {}, "ALERT"),
        (ESCALATED, TOLD, "ALERT"),
    ],
)
def test_a_messages_priority_follows_from_its_news(state, entry, priority):
    assert (
        schedule_notification(incident_state(**state), outbox_entry(**entry), POLICY, NOW).priority
        is MessagePriority[priority]
    )


@pytest.mark.parametrize(
    ("fields", "due_at"),
    [
        ({}, minute(-1)),
        ({"due_at": NOW}, NOW),
        ({"due_at": minute(1)}, NOW),
        ({"due_at": minute(1), "tries": 1}, minute(1)),
        ({"priority": MessagePriority.UPDATE}, NOW),
        ({"pending": None, "tries": 1}, NOW),
    ],
)
def test_a_waiting_message_keeps_its_place_and_a_failed_one_its_retry_time(fields, due_at):
    assert next_message(
        {}, {"pending": "opened", "priority": MessagePriority.ALERT, "due_at": minute(-1)} | fields
    ) == ("opened", due_at)


@pytest.mark.parametrize(
    ("state", "entry", "time"),
    [
        ({}, {}, minute(1)),
        ({}, {"growths": 1}, minute(4)),
        ({}, {"growths": 3}, minute(64)),
        ({}, {"growths": 4}, minute(120)),
        ({}, {"growths": 3, "channel": "webhook"}, minute(1)),
        ({"newest_urgent": (minute(-1), 2)}, {"growths": 3}, minute(1)),
        ({"newest_urgent": (minute(-60), 1)}, {"growths": 3}, minute(64)),
        ({}, {"growths": 3, "recovery_at": NOW}, minute(64)),
        ({}, {"growths": 3, "recovery_at": NOW + 1}, minute(1)),
        ({"silenced_until": minute(9)}, {}, None),
        ({"newest_announced": (minute(-60), 1)}, {}, None),
        ({}, {"received": None}, None),
        ({}, {"received": notified(open=False)}, None),
        ({"subjects": 1}, {"channel": "webhook"}, None),
    ],
)
def test_the_gap_between_alerts_about_new_subjects_grows_fourfold(state, entry, time):
    assert (
        find_growth_time(incident_state(**GROWN | state), outbox_entry(**TOLD | entry), POLICY, NOW)
        == time
    )


@pytest.mark.parametrize(
    ("state", "entry", "time"),
    [
        ({}, {}, NOW + 315_000),
        ({}, {"growths": 1, "recoveries": 1}, minute(15)),
        ({}, {"channel": "pager"}, None),
        ({}, {"channel": "webhook"}, None),
        ({}, {"has_message": False}, None),
        ({"silenced_until": minute(9)}, {}, None),
        (closed_as("recovered"), {}, None),
        (GROWN, {}, None),
        ({}, {"received": notified(last_recovery=NOW)}, None),
        ({}, {"received": notified(last_recovery=NOW + 1)}, None),
        ({"last_recovery": None}, {"received": notified(last_recovery=0)}, None),
    ],
)
def test_people_hear_of_a_new_recovery_once_it_has_lasted(state, entry, time):
    assert (
        find_recovery_time(
            incident_state(**{"last_recovery": NOW} | state),
            outbox_entry(**TOLD | {"alerted_at": minute(-1)} | entry),
            POLICY,
            NOW,
        )
        == time
    )


PARENT = failing(name="parent", joined=(minute(-60), 1))
CHILD = failing("missed", caused_by=("parent",), joined=(minute(-1), 2))
HEALED_CHILD = replace(CHILD, recovered_at=NOW)


@table(
    ("state", "entry", "listed", "expected"),
    {
        "a healed miss behind an announced parent needs no page": (
            {},
            {},
            [PARENT, HEALED_CHILD],
            True,
        ),
        "a parent that opened the incident counts as announced": (
            {},
            {},
            [replace(PARENT, joined=(0, 0)), HEALED_CHILD],
            True,
        ),
        "a reminder still pages": ({}, {"pending": "reminder"}, [PARENT, HEALED_CHILD], False),
        "a first alert still pages": ({}, {"received": None}, [PARENT, HEALED_CHILD], False),
        "an unlisted subject may be news": ({"subjects": 3}, {}, [PARENT, HEALED_CHILD], False),
        "an uncaused miss is news": ({}, {}, [PARENT, replace(HEALED_CHILD, caused_by=())], False),
        "a child that is still down pages": ({}, {}, [PARENT, CHILD], False),
        "a miss behind an acknowledged parent needs no page": (
            {"acknowledged_at": NOW},
            {},
            [PARENT, CHILD],
            True,
        ),
        "a miss behind a parent that a person has silenced needs no page": (
            {"newest_owed": (NOW, 2)},
            {},
            [PARENT, CHILD],
            True,
        ),
        "a recovered parent explains nothing": (
            {"acknowledged_at": NOW},
            {},
            [replace(PARENT, recovered_at=NOW), CHILD],
            False,
        ),
        "a run that only waited was not lost": (
            {},
            {},
            [PARENT, replace(HEALED_CHILD, trouble=AlertType.LATE)],
            False,
        ),
        "after an acknowledgement nothing is news": (
            {"acknowledged_at": NOW, "newest_announced": (0, 0)},
            {},
            [],
            True,
        ),
        "unless a person has acted, a message that lists nobody still pages": (
            {"newest_announced": (0, 0)},
            {},
            [],
            False,
        ),
    },
)
def test_runs_lost_to_a_known_cause_page_nobody_if_they_healed_or_a_person_acted(
    state, entry, listed, expected
):
    assert (
        adds_only_consequences(
            incident_state(**GROWN | state),
            outbox_entry(**TOLD | {"pending": "grew"} | entry),
            listed,
        )
        is expected
    )


@table(
    ("entry", "errors", "channels", "review_at"),
    {
        "a new alert is checked at its deadline": ({}, {}, ("email",), minute(2)),
        "a slow channel is rechecked soon": ({"since": minute(-2)}, {}, ("email",), NOW + 30_000),
        "a fallback needs an error": ({"since": minute(-3)}, {}, ("email",), NOW + 30_000),
        "a failing channel has its two minutes": (
            {"since": minute(-2) + 1, "error": "gone"},
            {},
            ("email",),
            NOW + 1,
        ),
        "after two minutes the fallback is added": (
            {"since": minute(-2), "error": "gone"},
            {},
            ("email", "chat"),
            minute(2),
        ),
        "an error in another incident counts": (
            {"since": minute(-3)},
            {"email": "gone"},
            ("email", "chat"),
            minute(2),
        ),
        "a permanent error falls back at once": (
            {"error": "gone", "permanent_error": True},
            {},
            ("email", "chat"),
            minute(2),
        ),
        "a failing update falls back too": (
            {"since": minute(-3), "error": "gone", "priority": MessagePriority.UPDATE},
            {},
            ("email", "chat"),
            minute(2),
        ),
        "an old error with nothing to send is harmless": (
            TOLD | {"pending": None, "priority": None, "since": minute(-3), "error": "gone"},
            {},
            ("email",),
            minute(60),
        ),
    },
)
def test_a_failing_channel_gets_a_fallback_once_its_alert_is_two_minutes_overdue(
    entry, errors, channels, review_at
):
    waiting = outbox_entry(
        **{"pending": "opened", "priority": MessagePriority.ALERT, "since": NOW} | entry
    )
    state, entries, next_review = reconcile_outbox(
        incident_state(), {"email": waiting}, POLICY, errors, NOW
    )
    assert state.channels == tuple(entry.channel for entry in entries) == channels
    assert next_review == review_at


@pytest.mark.parametrize(
    ("revision", "review_at"),
    [
        (1, minute(4)),
        (0, minute(6)),
    ],
)
def test_an_alert_about_new_subjects_does_not_wait_behind_an_update(revision, review_at):
    entries = {"email": outbox_entry(growths=1, **TOLD)}
    assert (
        reconcile_outbox(incident_state(revision=revision, **GROWN), entries, POLICY, {}, NOW)[2]
        == review_at
    )


def test_an_incident_that_opens_and_closes_in_one_transaction_is_reported():
    closed = incident_state(channels=(), **closed_as("recovered"))
    _, entries, review_at = reconcile_outbox(
        closed, {}, POLICY, {}, NOW, last_open=incident_state(channels=())
    )
    assert [(entry.channel, entry.pending) for entry in entries] == [("email", "closed")]
    assert review_at is None
    assert reconcile_outbox(incident_state(**closed_as("by_hand")), {}, POLICY, {}, NOW)[1] == []
