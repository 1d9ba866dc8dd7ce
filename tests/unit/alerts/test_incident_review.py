"""The reminders, escalation, expiry and channels of an open incident."""

import pytest

from tests.support.alerts.states import (
    POLICY,
    alert_about,
    closed_as,
    failing,
    incident_facts,
    incident_state,
)
from tests.support.build import DAY, HOUR, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute
from tests.support.tables import table
from tocsin.domain.alerts.incident import Severity
from tocsin.domain.alerts.incident_lifecycle import acknowledge_incident, raise_severity
from tocsin.domain.alerts.incident_review import next_review_time, review_incident
from tocsin.domain.alerts.incident_routing import select_channels
from tocsin.domain.alerts.policy.rules import Rule

REMINDS, ESCALATES = {"remind": HOUR}, {"escalate_after": HOUR, "escalate_to": ("pager",)}


def review(state, *alerts):
    return review_incident(
        incident_facts(incident_state(**state), *(alert.subject for alert in alerts)), alerts
    )


@pytest.mark.parametrize(
    ("state", "subject", "expected"),
    [
        ({}, {}, {"reminded_at": NOW, "notified_at": NOW}),
        ({"notified_at": minute(-61)}, {}, {"reminded_at": NOW}),
        ({"notified_at": minute(-60) + 1}, {}, {"reminded_at": 0}),
        ({"acknowledged_at": NOW - DAY}, {}, {"reminded_at": NOW}),
        ({"acknowledged_at": NOW - DAY + 1}, {}, {"reminded_at": 0}),
        (
            {},
            {"trouble": "degraded", "last_at": minute(-60)},
            {"reminded_at": 0, "notified_at": NOW},
        ),
        ({}, {"trouble": "degraded", "last_at": minute(-61)}, {"reminded_at": 0}),
        ({}, {"trouble": "degraded", "last_at": minute(-60) + 1}, {"reminded_at": NOW}),
        ({}, {"last_at": minute(-61)}, {"reminded_at": NOW}),
        ({}, {"recovered_at": NOW}, {"reminded_at": 0, "notified_at": NOW}),
        ({}, {"waits_until": minute(9)}, {"reminded_at": NOW}),
    ],
)
def test_a_reminder_is_due_after_its_interval_unless_the_problem_is_healing(
    state, subject, expected
):
    assert_fields(
        review(
            {"notified_at": minute(-60)} | state,
            alert_about(failing(**subject), rule=Rule(**REMINDS)),
        ),
        expected,
    )


@pytest.mark.parametrize(
    ("state", "subject", "expected"),
    [
        ({}, {}, {"escalated_at": NOW, "notified_at": NOW}),
        ({"escalate_from": minute(-61)}, {}, {"escalated_at": NOW}),
        ({"escalate_from": minute(-60) + 1}, {}, {"escalated_at": None}),
        ({"escalate_from": None}, {}, {"escalated_at": None}),
        (ESCALATES | {"escalated_at": minute(-1)}, {}, {"escalated_at": minute(-1)}),
        (
            {"escalate_to": ("pager", "chat"), "escalated_at": minute(-1)},
            {},
            {"escalated_at": minute(-1)},
        ),
        ({"escalate_to": ("chat",), "escalated_at": minute(-1)}, {}, {"escalated_at": NOW}),
        ({}, {"waits_until": minute(9)}, {"escalated_at": None, "escalate_from": NOW}),
    ],
)
def test_an_incident_escalates_once_and_not_while_its_subjects_wait(state, subject, expected):
    assert_fields(
        review(
            {"escalate_from": minute(-60)} | state,
            alert_about(failing(**subject), rule=Rule(**ESCALATES)),
        ),
        expected,
    )


@pytest.mark.parametrize(
    ("state", "alert", "expected"),
    [
        ({}, {}, {"closing": "expired", "undeliverable": False}),
        ({"expires_at": NOW - 1}, {}, {"closing": "expired"}),
        ({"expires_at": NOW + 1}, {}, {"open": True, "expires_at": NOW + 1}),
        ({"undeliverable": True}, {}, {"open": True, "expires_at": NOW + DAY}),
        ({"undeliverable": True, "channels": ()}, {}, {"closing": "expired"}),
        (
            {},
            {"silenced_until": minute(9)},
            {"open": True, "silenced_until": minute(9), "expires_at": NOW},
        ),
        ({"silenced_until": minute(9)}, {"silenced_until": minute(9)}, {"expires_at": NOW}),
        ({"silenced_until": NOW}, {}, {"open": True, "expires_at": NOW + DAY}),
        ({"silenced_until": NOW, "expires_at": None}, {}, {"expires_at": None}),
    ],
)
def test_a_one_off_incident_expires_only_after_a_day_in_which_it_could_be_heard(
    state, alert, expected
):
    assert_fields(review({"expires_at": NOW} | state, alert_about(**alert)), expected)


def test_only_unsilenced_alerts_give_an_incident_its_routing_and_severity():
    quiet = alert_about(channels=("pager",), silenced_until=minute(9), rule=Rule(**REMINDS))
    tolerated = alert_about(channels=(), muted=True, rule=Rule(failures=2))
    state = review(
        {"severity": "info"}, quiet, tolerated, alert_about(severity="warning", channels=("chat",))
    )
    assert_fields(
        state, {"route": ("chat",), "severity": "warning", "remind": None, "muted": False}
    )
    assert review({}, quiet, tolerated).muted


@table(
    ("state", "time"),
    {
        "without a timer it is reviewed hourly": ({}, minute(60)),
        "it is reviewed when it expires, so that it closes then": (
            {"expires_at": minute(9)},
            minute(9),
        ),
        "a reminder counts from the last message": (
            {"remind": HOUR, "notified_at": minute(-9)},
            minute(51),
        ),
        "it is reviewed when a subject's wait ends": ({"wait_ends_at": minute(5)}, minute(5)),
        "a silence suspends the expiry until its own end": (
            {"silenced_until": minute(20), "expires_at": minute(9)},
            minute(20),
        ),
        "a silence that ends now sets no timer": ({"silenced_until": NOW}, minute(60)),
        "a silence that has ended sets no timer": ({"silenced_until": minute(-1)}, minute(60)),
    },
)
def test_the_next_review_is_at_the_first_timer_that_no_silence_stops(state, time):
    assert next_review_time(incident_state(**state), POLICY, NOW) == time


@pytest.mark.parametrize(
    ("state", "failing_channels", "expected"),
    [
        (
            {},
            [],
            {
                "channels": ("email",),
                "undeliverable": False,
                "notified_at": NOW,
                "escalate_from": NOW,
            },
        ),
        (
            {"notified_at": minute(-9), "escalate_from": minute(-9)},
            [],
            {"notified_at": minute(-9), "escalate_from": minute(-9)},
        ),
        ({"silenced_until": minute(9)}, [], {"notified_at": None, "escalate_from": None}),
        ({"muted": True}, [], {"channels": (), "undeliverable": False, "notified_at": None}),
        ({"route": ()}, [], {"channels": ("email",)}),
        ({"route": ("chat",)}, [], {"channels": ("chat",)}),
        (
            ESCALATES | {"escalated_at": NOW},
            ["email"],
            {"channels": ("email", "pager"), "unreached": (("email", "gone"),)},
        ),
        ({}, ["email", "webhook"], {"channels": ("email", "chat"), "undeliverable": False}),
        ({}, ["email", "chat", "pager", "webhook"], {"undeliverable": True}),
        (dict(muted=True, **closed_as("by_hand")), [], {"channels": ("email",)}),
    ],
)
def test_fallbacks_are_added_only_while_all_channels_fail(state, failing_channels, expected):
    assert_fields(
        select_channels(
            incident_state(**state), POLICY, dict.fromkeys(failing_channels, "gone"), NOW
        ),
        expected,
    )


@pytest.mark.parametrize(
    ("state", "first"),
    [
        ({}, NOW),
        ({"acknowledged_at": minute(-1)}, minute(-1)),
        ({"acknowledged_at": minute(-1), "first_acknowledged_at": minute(-9)}, minute(-9)),
    ],
)
def test_the_first_acknowledgement_is_kept(state, first):
    assert (
        acknowledge_incident(incident_state(**state), NOW, by="ana").first_acknowledged_at == first
    )


@pytest.mark.parametrize(
    ("severity", "trouble", "is_kept"),
    [
        pytest.param("info", "overrun", True, id="a lower severity"),
        pytest.param("warning", "overrun", True, id="the same warning"),
        pytest.param("critical", "overrun", False, id="a higher severity"),
        pytest.param("warning", "failed", False, id="a failure with a fixed severity"),
    ],
)
def test_only_something_worse_clears_an_acknowledgement(severity, trouble, is_kept):
    state = incident_state("warning", acknowledged_at=NOW, only_warns=True)
    after = raise_severity(
        state, alert_about(subject=failing(trouble), severity=Severity(severity))
    )
    assert (after.acknowledged_at == NOW) is is_kept
    assert after.severity == ("critical" if severity == "critical" else "warning")
