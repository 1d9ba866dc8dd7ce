"""When a monitor that is down without an incident alerts again."""

import pytest

from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, NOW, every
from tests.support.fields import assert_fields
from tests.support.monitors.monitors import Watching
from tests.support.monitors.states import down_with, hourly, minute, monitor_state, unresolved
from tests.support.tables import table
from tocsin.domain.alerts.detection.monitor_signals import (
    dismiss_closed_warning,
    find_failure,
    rebuild_down_signal,
)


def rebuild(watching, *, left_at=0, now=NOW + DAY):
    return rebuild_down_signal(watching.monitor, watching.state, left_at, now)


def test_a_one_off_failure_alerts_for_a_day():
    failed = Watching(build.at(NOW), at=NOW - HOUR).fail(NOW)
    assert rebuild(failed).trouble == "failed"
    assert rebuild(failed, now=NOW + DAY + 1) is None


def test_a_monitor_that_has_recovered_meanwhile_does_not_alert():
    assert rebuild(Watching().fail(NOW).succeed(NOW + 9)) is None


def test_a_manual_close_holds_until_the_next_miss_and_during_a_run():
    watching = (
        Watching(every(DAY), longest_run=HOUR, grace=MINUTE).start(NOW, "dead").look(NOW + HOUR)
    )
    closed_at = NOW + 2 * HOUR
    assert rebuild(watching, left_at=closed_at).at == closed_at + DAY + MINUTE
    assert rebuild(watching.start(NOW + DAY, "live"), left_at=closed_at) is None
    assert rebuild(watching.cancel(NOW + DAY), left_at=closed_at).at == NOW + 2 * DAY + MINUTE


@table(
    ("fields", "state", "left_at", "expected"),
    {
        "a close before the failure does not hold it back": (
            {},
            down_with("failed", since=NOW),
            NOW - 1,
            {"trouble": "failed", "at": minute(30)},
        ),
        "after a close the next miss alerts": (
            {},
            down_with("failed", since=NOW, due_at=minute(60)),
            NOW,
            {"trouble": "missed", "at": minute(66), "count": 1},
        ),
        "a monitor that never reported alerts": (
            {},
            {"health": "new", "alerting": True, "due_at": NOW},
            0,
            {"trouble": "never_reported", "since": NOW},
        ),
        "one that never reported alerts again at its next miss": (
            {"misses": 3},
            {"health": "new", "alerting": True, "due_at": NOW},
            minute(10),
            {"trouble": "never_reported", "at": minute(66)},
        ),
        "a closed warning about an outage of Tocsin does not return": (
            {},
            {"health": "unknown", "alerting": True},
            minute(10),
            None,
        ),
        "no schedule means no miss": ({"schedule": None}, down_with("failed"), minute(10), None),
        "an old failure that had no incident alerts": (
            {},
            down_with("failed", since=NOW - 9 * DAY),
            0,
            {"trouble": "failed"},
        ),
        "tolerated misses pass first": (
            {"misses": 3},
            down_with("failed", due_at=minute(60)),
            minute(10),
            {"at": minute(186), "count": 3, "since": minute(60)},
        ),
        "a miss that is not stored yet counts": (
            {"misses": 3},
            down_with("failed", due_at=NOW),
            minute(10),
            {"at": minute(126), "since": NOW},
        ),
        "a stored miss counts only once": (
            {"misses": 3},
            down_with("failed", due_at=NOW, misses=1, missed_at=NOW),
            minute(10),
            {"at": minute(126)},
        ),
        "stored and later misses add up": (
            {"misses": 3},
            down_with("failed", due_at=minute(-60), misses=1, missed_at=minute(-60)),
            minute(10),
            {"at": minute(66)},
        ),
        "beyond the threshold the next miss alerts": (
            {},
            down_with("missed", due_at=NOW, misses=4, missed_at=NOW),
            minute(10),
            {"at": minute(66), "count": 5},
        ),
        "nothing is missed before the next due time": (
            {},
            down_with("failed", due_at=minute(120)),
            minute(10),
            {"at": minute(126)},
        ),
        "an interval's further misses are counted from the close": (
            {"misses": 3, "schedule": every(HOUR)},
            down_with("failed", due_at=NOW),
            minute(10),
            {"at": minute(136)},
        ),
    },
)
def test_after_a_manual_close_a_monitor_alerts_when_its_misses_reach_the_threshold(
    fields, state, left_at, expected
):
    assert_fields(
        rebuild_down_signal(hourly(**fields), monitor_state(**state), left_at, minute(30)), expected
    )


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        (down_with("failed", failed_at=NOW), {"trouble": "failed", "at": NOW}),
        (down_with("missed", missed_at=NOW), {"at": NOW}),
        ({"unresolved": unresolved()}, None),
        (
            {"unresolved": unresolved(count=2, error="crash")},
            {"trouble": "failed", "count": 2, "error": "crash", "since": minute(-60)},
        ),
        ({"unresolved": unresolved(count=3)}, {"count": 3}),
        ({"unresolved": unresolved("missed")}, {"trouble": "missed"}),
    ],
)
def test_a_problem_from_before_a_pause_counts_if_it_reached_its_threshold(state, expected):
    assert_fields(find_failure(hourly(failures=2), monitor_state(**state)), expected)


@pytest.mark.parametrize(
    ("fields", "left_at", "is_dismissed"),
    [
        ({}, NOW, True),
        ({}, NOW + 1, True),
        ({}, NOW - 1, False),
        ({"alerting": False}, NOW, False),
        ({"trouble": "failed"}, NOW, False),
    ],
)
def test_closing_the_incident_ends_the_warning_about_a_lost_report(fields, left_at, is_dismissed):
    state = monitor_state(
        "unknown", **{"trouble": "silent", "alerting": True, "wait_until": NOW} | fields
    )
    assert_fields(
        dismiss_closed_warning(hourly(), state, left_at),
        {"alerting": False, "wait_until": None, "health": "unknown"} if is_dismissed else None,
    )
