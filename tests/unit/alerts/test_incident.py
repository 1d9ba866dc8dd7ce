"""What follows from the fields of an incident, its subjects and its notifications."""

from dataclasses import replace

import pytest

from tests.support.alerts.alerts import notice
from tests.support.alerts.states import closed_as, failing, incident_state, signal_of
from tests.support.build import HOUR, MINUTE, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute
from tocsin.domain.alerts.incident import (
    AlertType,
    Closing,
    Severity,
    SubjectKind,
    measure_downtime,
)
from tocsin.domain.alerts.incident_state import build_incident
from tocsin.domain.alerts.incident_title import find_shared_host, split_waiting
from tocsin.domain.alerts.kinds import kind_of
from tocsin.domain.alerts.notification import (
    NotificationType,
    ReportSummary,
    make_test_notification,
)
from tocsin.domain.alerts.subject_order import order_subjects, track_worst


@pytest.mark.parametrize(
    ("closing", "sets_aside"),
    [
        ("recovered", False),
        ("by_hand", False),
        ("expired", False),
        ("paused", True),
        ("superseded", True),
    ],
)
def test_a_closing_without_a_message_or_an_expiry_sets_aside(closing, sets_aside):
    assert Closing(closing).sets_aside is sets_aside


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        (
            {},
            {
                "is_single_run": True,
                "paused_by_rule": False,
                "display_name": "sync",
                "awaited_causes": (),
            },
        ),
        ({"count": 0, "title": "Sync"}, {"is_single_run": False, "display_name": "Sync"}),
        ({"is_paused": True, "recovered_at": NOW}, {"paused_by_rule": False}),
        ({"trouble": "overrun", "is_estimate": True}, {"is_longer_than_usual": True}),
        ({"trouble": "overrun"}, {"is_longer_than_usual": False}),
        ({"is_estimate": True}, {"is_longer_than_usual": False}),
        ({"trouble": "late", "caused_by": ("load",)}, {"awaited_causes": ("load",)}),
        ({"trouble": "late", "caused_by": ("load",), "kind": "monitor"}, {"awaited_causes": ()}),
        ({"trouble": "late"}, {"only_waits_for_parent": False}),
    ],
)
def test_the_properties_of_a_subject_follow_from_its_fields(fields, expected):
    assert_fields(failing(**fields), expected)


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        (closed_as("recovered", closed_by="ana"), {"closing_reason": "marked"}),
        (
            closed_as("by_hand", closed_by="ana", closed_note="done"),
            {"closing_reason": "by_hand", "host_stopped": False},
        ),
        (
            closed_as("paused", dismissal=Closing.ACCEPTED),
            {"closing_reason": "accepted", "host_stopped": False},
        ),
        ({"is_unannounced": True}, {"hides_lost_calls": False}),
        ({"expires_at": NOW}, {"hides_lost_calls": False}),
        ({"is_unannounced": True, "expires_at": NOW}, {"hides_lost_calls": True}),
        (closed_as("expired", is_unannounced=True), {"hides_lost_calls": True}),
    ],
)
def test_the_properties_of_an_incident_follow_from_its_fields(fields, expected):
    assert_fields(incident_state(**fields), expected)


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        (
            {
                "subjects": 5,
                "down": 3,
                "closed_by": "ana",
                "closed_note": "a",
                "acknowledged_note": "b",
            },
            {
                "more": 3,
                "more_down": 2,
                "subject_count": 5,
                "down_count": 3,
                "cause": "",
                "closed_by": None,
                "closed_note": None,
                "acknowledged_note": None,
                "announces_closing": False,
            },
        ),
        (
            {"down": 0, "cause": "5xx", "acknowledged_at": NOW, "acknowledged_note": "b"},
            {"more": 0, "more_down": 0, "cause": "5xx", "acknowledged_note": "b"},
        ),
        (
            closed_as("paused", closed_note="a", closed_by="ana"),
            {"closed_by": "ana", "closed_note": "a", "announces_closing": True},
        ),
        (closed_as("paused"), {"announces_closing": False}),
        (closed_as("deleted", closed_note="a"), {"announces_closing": False}),
        (closed_as("recovered"), {"announces_closing": True}),
    ],
)
def test_a_shown_incident_counts_unlisted_subjects_and_hides_outdated_notes(fields, expected):
    assert_fields(
        build_incident(
            incident_state(**fields), [failing(), failing(name="load", recovered_at=NOW)]
        ),
        expected,
    )


@pytest.mark.parametrize(
    ("offset", "options", "minutes"),
    [
        (0, {}, 15),
        (0, {"all_listed": False}, 20),
        (-MINUTE, {}, 14),
        (-HOUR, {}, 0),
    ],
)
def test_the_downtime_lasts_from_the_first_failure_to_the_last_recovery(offset, options, minutes):
    assert (
        measure_downtime(
            [failing(since=minute(-10), recovered_at=minute(5))], NOW, minute(10), offset, **options
        )
        == minutes * MINUTE
    )


CHANGED = NotificationType.CHANGED


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        (notice(notified=True), {"quiet": False, "is_report": False, "is_test_or_report": False}),
        (notice(CHANGED), {"quiet": False}),
        (notice(CHANGED, notified=True), {"quiet": True}),
        (notice(CHANGED, notified=True, recovered=()), {"quiet": False, "is_recovery": True}),
        (notice(recovered=()), {"is_recovery": False}),
        (notice(**closed_as("paused")), {"quiet": True}),
        (notice(**closed_as("recovered")), {"quiet": False}),
        (notice(subjects=(), **closed_as("recovered")), {"quiet": True, "superseded": True}),
        (notice(subjects=(), ends_combined=True, **closed_as("recovered")), {"superseded": False}),
        (
            notice(summary=ReportSummary(title="", lines=(), path="/", data={})),
            {"is_report": True, "is_test_or_report": True},
        ),
        (
            make_test_notification("default", NOW, "key", timezone="UTC"),
            {"is_test_or_report": True, "superseded": False, "incident.number": 0},
        ),
    ],
)
def test_a_notification_is_quiet_if_it_only_edits_an_earlier_message(message, expected):
    assert_fields(message, expected)


A, B = failing(name="a", host="web1"), failing(name="b", host="web1")
CHILD = failing("missed", name="c", caused_by=("a",))


@pytest.mark.parametrize(
    ("subjects", "waiting", "host"),
    [
        ([A], "", None),
        ([A, B], "", "web1"),
        ([A, B, failing(host="web1")], "", "web1"),
        ([A, CHILD, B], "c", "web1"),
        ([A, CHILD], "c", None),
        ([CHILD, A], "", None),
        ([B, CHILD], "", None),
        ([A, replace(CHILD, kind=SubjectKind.MONITOR)], "", None),
        ([A, replace(B, host="web2")], "", None),
        ([A, replace(B, trouble=AlertType.LATE)], "", None),
        ([A, replace(B, kind=SubjectKind.MONITOR)], "", None),
    ],
)
def test_a_title_leaves_out_waiting_jobs_and_names_the_host_of_several_failures(
    subjects, waiting, host
):
    assert [subject.name for subject in split_waiting(subjects)[1]] == list(waiting)
    assert find_shared_host(subjects) == host


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (failing(), failing("late", name="a")),
        (failing("late", severity=Severity.CRITICAL), failing(name="a", severity=Severity.INFO)),
        (failing(is_paused=True), failing(name="a")),
        (failing(), failing("late", name="a", severity=Severity.CRITICAL)),
        (failing("late"), failing("silent", name="a")),
        (failing("late"), failing(name="a", recovered_at=NOW)),
        (failing("late"), failing(name="a", caused_by=("sync",))),
    ],
)
def test_subjects_are_ordered_by_being_down_then_by_cause_then_by_severity(first, second):
    assert order_subjects([second, first]) == [first, second]


@pytest.mark.parametrize(
    ("subject", "names"),
    [
        (failing(), ["sync", "late"]),
        (failing(name="late", recovered_at=NOW), []),
    ],
)
def test_the_worst_subjects_are_only_those_that_are_down(subject, names):
    assert [
        name for name, _ in track_worst(track_worst((), failing("late", name="late")), subject)
    ] == names


@pytest.mark.parametrize(
    ("subject", "expected"),
    [
        (failing(), {"is_failure": True}),
        (
            failing(kind="component"),
            {"is_failure": False, "severity": "critical", "joins_quietly": False},
        ),
        (
            failing("degraded", "component", tags=("twin_hosts",)),
            {"joins_quietly": True, "joins_at_any_time": True},
        ),
        (failing("degraded", "component", tags=("work_dropped",)), {"is_net_warning": False}),
    ],
)
def test_a_component_has_only_its_types_severity_and_what_its_problem_declares(subject, expected):
    assert_fields(kind_of(subject), expected)


@pytest.mark.parametrize(
    ("signal", "subject", "applies"),
    [
        ({}, {}, True),
        ({"ends": (AlertType.LATE,)}, {}, False),
        ({"ends": (AlertType.FAILED,)}, {"execution_id": "1"}, True),
        ({"ends": (AlertType.FAILED,), "execution_id": "2"}, {"execution_id": "1"}, False),
        ({}, {"trouble": "degraded"}, False),
        ({"failed_runs": 0}, {"trouble": "degraded"}, True),
        ({"sign": "set_aside"}, {"trouble": "degraded"}, True),
    ],
)
def test_a_recovery_ends_only_the_problems_that_it_concerns(signal, subject, applies):
    assert signal_of(None, **{"sign": "up"} | signal).applies_to(failing(**subject)) is applies
