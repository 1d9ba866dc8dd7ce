"""The words and grouping keys of the safety net's warnings."""

import pytest

from tests.support.alerts.states import signal_of
from tests.support.build import DAY, NOW
from tests.support.fields import assert_fields
from tocsin.domain.alerts.detection.failure_share import share_signal
from tocsin.domain.alerts.detection.safety_net import (
    Outcome,
    count_allowed_times,
    is_same_class,
    proof_signal,
    unproven_signal,
)
from tocsin.domain.alerts.incident import Closing, SubjectKind


def warning(kind="monitor", **fields):
    return unproven_signal(
        SubjectKind(kind),
        "sync",
        at=NOW,
        since=NOW,
        **{"count": 1, "outcome": Outcome.FAILED, "detail": None} | fields,
    )


@pytest.mark.parametrize(
    ("fields", "error", "hint"),
    [
        ({}, "The last scheduled run failed", "The monitor's reports"),
        (
            {"kind": "job", "count": 2, "detail": "crash"},
            "None of 2 scheduled runs is known to have done its work. The last failed: crash",
            "The job's runs",
        ),
        ({"hint": "Wrap it."}, "The last scheduled run failed", "Wrap it. If that is as intended"),
    ],
)
def test_a_warning_counts_the_runs_and_names_a_cure(fields, error, hint):
    signal = warning(**fields)
    assert signal.error == error
    assert signal.hint.startswith(hint)


def test_warnings_are_shared_only_with_an_equal_hint_and_line():
    variants = [
        {},
        {"hint": "a"},
        {"hint": "b"},
        {"line": "a"},
        {"line": "b"},
        {"hint": "a", "line": "a"},
    ]
    assert len({warning(**fields).cause for fields in variants}) == len(variants)


def test_the_error_of_a_warning_has_at_most_500_characters():
    assert len(warning(detail="x" * 600).error) == 500
    assert len(share_signal(signal_of(error="x" * 600), 9).error) == 500


@pytest.mark.parametrize(
    ("gap", "allowed"),
    [
        (None, 1),
        (6 * DAY, 1),
        (7 * DAY, 1),
        (6 * DAY - 1, 3),
    ],
)
def test_a_rare_run_may_not_lack_proof_even_once(gap, allowed):
    assert count_allowed_times(gap) == allowed


@pytest.mark.parametrize(
    ("dismissal", "sign"),
    [
        (None, "up"),
        (Closing.ACCEPTED, "set_aside"),
    ],
)
def test_a_warning_ends_as_a_recovery_unless_it_is_dismissed(dismissal, sign):
    assert proof_signal(SubjectKind.JOB, "sync", NOW, dismissal).sign == sign


@pytest.mark.parametrize(
    ("cause", "other", "expected"),
    [
        (None, "5xx", True),
        ("failed_share", "unproven:job:failed", True),
        ("failed_share", None, False),
        ("unproven:monitor:guarded", "unproven:monitor:unknown", False),
    ],
)
def test_alerts_warnings_and_status_1_are_three_classes(cause, other, expected):
    assert is_same_class(cause, other) is expected


@pytest.mark.parametrize(
    ("result", "expected"),
    [
        (
            signal_of(error="crash"),
            {
                "trouble": "degraded",
                "error": "9 of the last 20 runs failed: crash",
                "cause": "failed_share",
            },
        ),
        (
            signal_of("missed", "monitor"),
            {
                "error": "9 of the last 20 runs failed, or were lost or missed",
                "cause": "failed_share:sync",
            },
        ),
        (
            signal_of(is_forgiven=True),
            {"error": "9 of the last 20 runs failed, or were lost or missed"},
        ),
        (signal_of(None, sign="up"), {"trouble": None, "ends": ("degraded",), "failed_runs": 9}),
    ],
)
def test_a_share_says_whether_all_its_bad_runs_have_failed(result, expected):
    assert_fields(share_signal(result, 9), expected)
