"""When a channel's backlog becomes a combined message, and what that says."""

import pytest

from tests.support.alerts.alerts import incident, subject
from tests.support.alerts.states import closed_as, failing, incident_state
from tests.support.build import NOW
from tests.support.fields import assert_fields
from tocsin.domain.alerts.incident import Closing, Severity
from tocsin.domain.alerts.incident_state import build_incident
from tocsin.domain.alerts.outbox.channel_rate_limit import ChannelState, MessageBatch, next_batch
from tocsin.domain.alerts.outbox.combined_notification import sort_rarest_first, summarize_incidents
from tocsin.domain.alerts.outbox.entry import MessagePriority


def test_a_combined_message_names_each_incident_and_has_the_worst_severity_and_earliest_start():
    large = incident(*map(subject, "abc"), severity=Severity.WARNING, opened_at=NOW)
    combined = summarize_incidents(
        "id", "default", [large, incident(subject("d"), opened_at=NOW + 1)], NOW + 2, listed=3
    )
    assert [listed.name for listed in combined.subjects] == ["a", "d", "b"]
    assert (combined.severity, combined.opened_at, combined.more_down) == ("critical", NOW, 1)


def test_a_combined_message_reports_no_recovery_if_any_incident_was_closed_by_hand():
    closed = [
        incident(closed_at=NOW, closing=closing) for closing in (Closing.RECOVERED, Closing.BY_HAND)
    ]
    assert summarize_incidents("id", "default", closed, NOW, listed=9).closing is Closing.BY_HAND


def test_a_combined_message_lists_rare_errors_first_then_severe_and_new_ones():
    failures = [
        ("disk full", "info"),
        ("HTTP 500", "critical"),
        ("HTTP 502", "warning"),
        ("HTTP 503", "warning"),
    ]
    incidents = [
        incident(subject(error=error), id=error, number=number, severity=Severity(severity))
        for number, (error, severity) in enumerate(failures)
    ]
    assert [listed.number for listed in sort_rarest_first(incidents)] == [0, 1, 3, 2]


@pytest.mark.parametrize(
    "priority", [MessagePriority.ALERT, MessagePriority.RECOVERY, MessagePriority.REMINDER]
)
@pytest.mark.parametrize(
    ("count", "duration", "combined"),
    [(10, 0, False), (11, 0, True), (2, 6_000, False), (2, 6_001, True), (1, 60_000, False)],
)
def test_a_backlog_of_over_ten_messages_or_twelve_seconds_is_merged(
    priority, count, duration, combined
):
    due = {MessagePriority.SUMMARY: 1, priority: count}
    assert next_batch(ChannelState(duration=duration), due, NOW) == MessageBatch(priority, combined)


@pytest.mark.parametrize(
    ("states", "expected"),
    [
        ([{}, {}], {"number": 0, "closing": None, "closed_at": None, "more": 1, "more_down": 1}),
        (
            [closed_as("recovered", closed_by="ana")] * 2,
            {"closing": "marked", "closed_at": NOW, "more_down": 0},
        ),
        (
            [closed_as("recovered", closed_by="ana"), closed_as("recovered")],
            {"closing": "recovered"},
        ),
    ],
)
def test_a_combined_message_counts_what_it_does_not_list_and_is_marked_only_if_all_are(
    states, expected
):
    incidents = [build_incident(incident_state(**state), [failing()]) for state in states]
    assert_fields(summarize_incidents("c", "default", incidents, NOW, listed=1), expected)
