"""What an attempt to send a message, and its success, change in a channel's outbox entry."""

from dataclasses import replace

import pytest

from tests.support.alerts.states import closed_as, failing, incident_state, notified, outbox_entry
from tests.support.build import NOW, SECOND
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute
from tests.support.tables import table
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.outbox.entry import (
    as_reported,
    begin_delivery,
    confirm_delivery,
    list_recovered,
    retry_delay,
)

TOLD = {"received": notified(last_recovery=minute(-9))}
RECOVERY = notified("changed", last_recovery=NOW)


@pytest.mark.parametrize(
    ("state", "pending", "is_open"),
    [
        ({}, None, True),
        (closed_as("by_hand"), "opened", True),
        (closed_as("by_hand"), "grew", True),
        (closed_as("by_hand"), "closed", False),
    ],
)
def test_an_alert_that_is_still_due_reports_a_closed_incident_as_open(state, pending, is_open):
    assert as_reported(incident_state(**state), outbox_entry(pending=pending)).open is is_open


@pytest.mark.parametrize(
    ("entry", "receipt", "expected"),
    [
        (TOLD, RECOVERY, True),
        (TOLD, notified("changed", last_recovery=minute(-9)), False),
        (TOLD, notified("changed"), False),
        (TOLD, replace(RECOVERY, open=False), False),
        (TOLD, notified("grew", last_recovery=NOW), False),
        ({}, RECOVERY, False),
        ({"received": notified(open=False)}, RECOVERY, False),
        ({"received": notified(), "alerted_at": NOW}, RECOVERY, False),
        ({"received": notified(last_recovery=0)}, notified("changed"), False),
    ],
)
def test_an_update_announces_a_recovery_that_the_channel_does_not_know(entry, receipt, expected):
    assert outbox_entry(**entry).is_recovery(receipt) is expected


@pytest.mark.parametrize(
    ("receipt", "fields", "count"),
    [
        (RECOVERY, {}, 1),
        (RECOVERY, {"joined": (minute(-60), 1)}, 1),
        (RECOVERY, {"joined": (NOW, 2)}, 0),
        (RECOVERY, {"recovered_at": minute(-9)}, 0),
        (RECOVERY, {"recovered_at": None}, 0),
        (RECOVERY, {"set_aside": True}, 0),
        (RECOVERY, {"marked_by": "ana"}, 0),
        (RECOVERY, {"waits_until": NOW + 1}, 0),
        (RECOVERY, {"waits_until": NOW}, 1),
        (notified("grew"), {"joined": (NOW, 2)}, 1),
        (notified("grew"), {"joined": (minute(-60), 1)}, None),
        (notified("grew"), {}, None),
        (notified("grew"), {"joined": (NOW, 2), "recovered_at": None}, None),
        (notified("grew"), {"joined": (NOW, 2), "trouble": "late", "caused_by": ("parent",)}, None),
        (notified("reminder"), {"joined": (NOW, 2)}, None),
    ],
)
def test_a_message_lists_recoveries_only_if_they_are_all_its_news(receipt, fields, count):
    subject = failing(**{"recovered_at": NOW} | fields)
    assert list_recovered(outbox_entry(**TOLD), receipt, [subject]) == (
        None if count is None else (subject,) * count
    )


@table(
    ("state", "entry", "message", "combined_id", "expected"),
    {
        "a single message takes the next number and must be resolved": (
            {},
            {"sequence": 4, "tries": 2},
            "opened",
            None,
            {
                "unconfirmed.sequence": 5,
                "unconfirmed.escalated_at": 0,
                "unconfirmed.is_combined": False,
                "tries": 3,
                "needs_resolve": True,
                "combined_id": None,
            },
        ),
        "a combined message leaves nothing to resolve": (
            {},
            {},
            "opened",
            "c",
            {"unconfirmed.is_combined": True, "needs_resolve": False, "combined_id": "c"},
        ),
        "a combined recovery keeps the alert's id": (
            closed_as("recovered"),
            {"combined_id": "b"},
            "closed",
            "c",
            {"combined_id": "b"},
        ),
        "a single message keeps the id of the combined alert before it": (
            {},
            {"combined_id": "b"},
            "opened",
            None,
            {"combined_id": "b"},
        ),
        "a retry keeps its number": (
            {},
            {"unconfirmed": notified(sequence=7)},
            "opened",
            None,
            {"unconfirmed.sequence": 7},
        ),
        "a reminder is no retry": (
            {},
            {"unconfirmed": notified(sequence=7)},
            "reminder",
            None,
            {"unconfirmed.sequence": 8},
        ),
        "an update is no retry": (
            {},
            {"unconfirmed": notified(sequence=7)},
            "changed",
            None,
            {"unconfirmed.sequence": 8},
        ),
        "an update announces no new subject or recovery": (
            {"subjects": 2, "revision": 3, "last_recovery": NOW},
            TOLD,
            "changed",
            None,
            {
                "unconfirmed.joined": (minute(-60), 1),
                "unconfirmed.revision": 3,
                "unconfirmed.last_recovery": minute(-9),
                "unconfirmed.is_combined": False,
            },
        ),
        "an alert about growth names the new subjects": (
            {"subjects": 2},
            TOLD,
            "grew",
            None,
            {"unconfirmed.joined": (minute(-60), 2)},
        ),
        "an update records the close": (
            closed_as("recovered"),
            TOLD,
            "changed",
            None,
            {"unconfirmed.open": False},
        ),
    },
)
def test_an_attempt_records_only_what_its_message_will_prove(
    state, entry, message, combined_id, expected
):
    assert_fields(
        begin_delivery(
            incident_state(**state), outbox_entry(**entry), NotificationType(message), combined_id
        )[0],
        expected,
    )


@table(
    ("receipt", "expected"),
    {
        "a first alert is timed, and counts as neither growth nor recovery": (
            notified(),
            {
                "growths": 2,
                "recoveries": 2,
                "alerted_at": NOW,
                "updated_at": 0,
                "reopened_at": 0,
                "recovery_at": 0,
                "needs_resolve": True,
                "has_message": True,
                "combined_id": "c",
            },
        ),
        "an alert about growth lengthens the next gap, and is an update too": (
            notified("grew"),
            {"growths": 3, "alerted_at": NOW, "updated_at": NOW},
        ),
        "a relapse is timed, which limits the wait of its recovery": (
            notified("reopened"),
            {"reopened_at": NOW},
        ),
        "a partial recovery has its own count and time, so it delays no alert": (
            RECOVERY,
            {"recoveries": 3, "recovery_at": NOW, "alerted_at": 0},
        ),
        "a combined message leaves none to update": (
            notified(is_combined=True),
            {"has_message": False},
        ),
        "the closing message resets the gaps and leaves nothing to resolve": (
            notified("closed", open=False),
            {"growths": 0, "recoveries": 0, "needs_resolve": False, "combined_id": None},
        ),
    },
)
def test_a_delivery_counts_its_kind_of_message_until_the_incident_closes(receipt, expected):
    assert_fields(
        confirm_delivery(
            outbox_entry(growths=2, recoveries=2, needs_resolve=True, combined_id="c", **TOLD),
            receipt,
            NOW,
        ),
        expected,
    )


@pytest.mark.parametrize(
    ("tries", "permanent", "seconds"),
    [
        (0, False, 2),
        (1, False, 4),
        (4, False, 32),
        (5, False, 60),
        (99, False, 60),
        (0, True, 300),
    ],
)
def test_the_retry_delay_doubles_up_to_a_minute(tries, permanent, seconds):
    assert retry_delay(tries, permanent=permanent) == seconds * SECOND
