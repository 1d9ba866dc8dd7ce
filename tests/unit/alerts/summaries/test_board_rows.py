"""A monitor's row on a status board whose window is the first six hours of the day."""

import pytest

from tests.support.build import DAY, NOW, cron, every
from tests.support.fields import assert_fields
from tests.support.monitors.states import down_with, hourly, minute, monitor_state
from tocsin.domain.alerts.summaries.board_rows import build_board_row


@pytest.mark.parametrize(
    ("fields", "state", "expected"),
    [
        ({}, down_with("stale"), {"status": "stale", "title": "backup", "since": NOW - DAY}),
        ({"title": "Backup"}, {"health": "down"}, {"status": "failed", "title": "Backup"}),
        ({}, {"due_at": NOW}, {"status": "late"}),
        ({}, {"health": "unknown"}, {"status": "unknown"}),
        ({}, {"health": "paused"}, {"status": "paused"}),
        ({}, {"health": "new"}, {"status": "waiting"}),
        ({}, {"succeeded_at": NOW}, {"status": "completed", "since": NOW}),
        ({}, {"succeeded_at": NOW - 1}, {"status": "waiting"}),
        ({"schedule": None}, {}, {"expected": True}),
        ({"schedule": cron("0 0 * * *")}, {}, {"expected": True}),
        ({"schedule": cron("0 6 * * *")}, {}, {"expected": False}),
        ({"schedule": cron("0 6 * * *")}, {"seen_at": NOW}, {"expected": True}),
        ({"schedule": cron("0 6 * * *")}, {"seen_at": minute(360)}, {"expected": False}),
        ({"schedule": every(DAY)}, {"succeeded_at": NOW}, {"expected": True}),
        ({"schedule": every(DAY)}, {"succeeded_at": minute(1)}, {"expected": True}),
        (
            {"schedule": every(DAY)},
            {"succeeded_at": NOW - 1, "due_at": minute(360)},
            {"expected": False},
        ),
        ({"schedule": every(DAY)}, {"due_at": minute(360) - 1}, {"expected": True}),
    ],
)
def test_a_row_shows_the_health_and_whether_a_run_is_expected_in_the_window(
    fields, state, expected
):
    assert_fields(
        build_board_row(
            hourly(**fields),
            monitor_state(**state),
            window=(NOW, minute(360)),
            now=minute(9),
            url=None,
        ),
        expected,
    )
