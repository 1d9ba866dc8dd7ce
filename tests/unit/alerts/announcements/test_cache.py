"""The summary of its subjects' announcements that an incident stores."""

import pytest

from tests.support.alerts.states import closed_as, failing, incident_facts, incident_state
from tests.support.build import NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute
from tocsin.domain.alerts.announcements.cache import cache_announcements, extend_announcements


@pytest.mark.parametrize(
    ("state", "subject", "expected"),
    [
        (
            {},
            {},
            {
                "is_unannounced": False,
                "all_wait": False,
                "has_covered": False,
                "newest_announced": (NOW, 2),
                "newest_listed": (NOW, 2),
                "newest_urgent": (0, 0),
                "newest_owed": None,
                "last_recovery": 0,
                "wait_ends_at": None,
                "notified_at": NOW,
            },
        ),
        (
            {},
            {"waits_until": minute(9)},
            {
                "is_unannounced": True,
                "all_wait": True,
                "newest_announced": (0, 0),
                "wait_ends_at": minute(9),
            },
        ),
        ({}, {"set_aside": True}, {"newest_listed": (0, 0)}),
        (
            {"reopened_at": NOW},
            {"recovered_at": NOW},
            {"is_unannounced": False, "all_wait": True, "last_recovery": NOW},
        ),
        ({"reopened_at": NOW - 1}, {"recovered_at": NOW}, {"is_unannounced": False}),
        ({"reopened_at": NOW + 1}, {"recovered_at": NOW}, {"is_unannounced": True}),
        ({"reopened_at": NOW + 1}, {}, {"is_unannounced": False}),
        ({}, {"recovered_at": NOW, "trouble": "silent", "kind": "monitor"}, {"last_recovery": 0}),
        (closed_as("by_hand"), {}, {"newest_owed": (NOW, 2)}),
        (closed_as("by_hand", silenced_until=minute(9)), {}, {"newest_owed": None}),
        ({"is_unannounced": True}, {}, {"notified_at": None}),
        ({"is_unannounced": True}, {"waits_until": minute(9)}, {"notified_at": NOW}),
        (closed_as("recovered", is_unannounced=True), {}, {"notified_at": NOW}),
    ],
)
def test_the_summary_says_whom_people_are_to_hear_of(state, subject, expected):
    assert_fields(
        cache_announcements(
            incident_facts(
                incident_state(notified_at=NOW, **state), failing(joined=(NOW, 2), **subject)
            )
        ),
        expected,
    )


@pytest.mark.parametrize(
    ("state", "subject", "expected"),
    [
        (
            {"has_covered": True},
            {},
            {"has_covered": True, "wait_ends_at": None, "last_recovery": 0},
        ),
        (
            {"has_covered": True},
            {"recovered_at": NOW},
            {"wait_ends_at": minute(5), "last_recovery": NOW},
        ),
        (
            {"last_recovery": minute(-1)},
            {"waits_until": minute(9)},
            {"is_unannounced": False, "last_recovery": minute(-1), "wait_ends_at": minute(9)},
        ),
        (
            {"newest_announced": (minute(-70), 1), "newest_listed": (minute(-70), 1)},
            {},
            {"newest_announced": (minute(-70), 1), "newest_listed": (minute(-70), 1)},
        ),
    ],
)
def test_adding_a_subject_keeps_what_the_summary_knew(state, subject, expected):
    own = failing(**subject)
    assert_fields(
        extend_announcements(incident_facts(incident_state(**state), own), [own]), expected
    )
