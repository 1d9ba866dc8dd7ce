"""What a reported run records in its monitor's state."""

import pytest

from tests.support.build import HOUR, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import hourly, minute, monitor_state, sent
from tocsin.domain.monitors.run_records import record_last_seen, record_manual_run, record_run
from tocsin.domain.monitors.state import Overdue


@pytest.mark.parametrize(
    ("report", "expected"),
    [
        (
            sent("started", host="new", details="new"),
            {"seen_at": NOW, "host": "new", "details": "new", "pending_at": None, "queue": None},
        ),
        (sent("started", source="url"), {"details": "old", "queue": None}),
        (sent("started", queued=True, source="url"), {"queue": "url"}),
        (
            sent("started", queued=True, delay=HOUR, host="new", details="new"),
            {"seen_at": minute(-9), "host": "old", "details": "old", "pending_at": minute(-9)},
        ),
        (sent("started", delay=HOUR, host="new"), {"seen_at": minute(-9), "host": "new"}),
    ],
)
def test_an_overtaken_report_from_a_queue_does_not_replace_newer_details(report, expected):
    assert_fields(
        record_last_seen(
            monitor_state(seen_at=minute(-9), pending_at=minute(-9), host="old", details="old"),
            report,
        ),
        expected,
    )


@pytest.mark.parametrize(
    ("fields", "state", "delay", "expected"),
    [
        ({}, {}, HOUR, {"due_at": minute(-60), "backlog_until": minute(1)}),
        ({}, {}, 0, {"due_at": minute(-60), "backlog_until": 0}),
        ({"created_at": minute(-120)}, {}, HOUR, {"due_at": minute(60), "backlog_until": 0}),
        ({"created_at": minute(-121)}, {}, HOUR, {"due_at": minute(60)}),
        ({"version": 2, "updated_at": minute(-10)}, {}, HOUR, {"due_at": NOW}),
        ({"version": 3, "updated_at": minute(90)}, {}, HOUR, {"due_at": minute(60)}),
        ({}, {"began_at": minute(-9)}, HOUR, {"due_at": minute(60), "began_at": minute(-9)}),
        ({}, {"succeeded_at": minute(-9)}, HOUR, {"due_at": minute(60)}),
        ({}, {"failed_at": minute(-9)}, HOUR, {"due_at": minute(60)}),
        ({}, {"counted_from": minute(-9)}, HOUR, {"due_at": minute(60)}),
        (
            {},
            {"misses": 1, "backlog_until": NOW},
            HOUR,
            {"due_at": minute(60), "backlog_until": minute(1)},
        ),
        ({}, {"misses": 1, "backlog_until": NOW + 1}, HOUR, {"backlog_until": minute(1)}),
        ({}, {"misses": 1, "backlog_until": NOW - 1}, HOUR, {"backlog_until": 0}),
        ({}, {"misses": 1, "due_at": None}, HOUR, {"due_at": None}),
        ({}, {"misses": 1, "overdue": Overdue(since=minute(-120))}, HOUR, {"overdue": None}),
        ({}, {"misses": 1, "overdue": Overdue(since=minute(-121))}, HOUR, {"overdue": None}),
        (
            {},
            {"misses": 1, "overdue": Overdue(since=minute(-119))},
            HOUR,
            {"overdue": Overdue(since=minute(-119))},
        ),
        ({}, {"overdue": Overdue(since=minute(-119))}, HOUR, {"overdue": None}),
    ],
)
def test_an_old_run_moves_the_due_time_back_only_if_it_precedes_a_new_monitor(
    fields, state, delay, expected
):
    monitor, before = (
        hourly(**{"created_at": minute(-30)} | fields),
        monitor_state(**{"due_at": minute(60)} | state),
    )
    assert_fields(
        record_run(monitor, before, sent("succeeded", delay=delay), minute(-120), minute(-119)),
        expected,
    )


@pytest.mark.parametrize(
    ("alerting", "report", "due_at"),
    [
        (True, sent("succeeded", minute(6)), minute(60)),
        (True, sent("succeeded", minute(7)), minute(60)),
        (True, sent("succeeded", minute(6) - 1), NOW),
        (True, sent("failed", minute(7)), NOW),
        (False, sent("succeeded", minute(7)), NOW),
    ],
)
def test_a_manual_success_moves_only_a_missed_due_time(alerting, report, due_at):
    assert (
        record_manual_run(hourly(), monitor_state(alerting=alerting, due_at=NOW), report).due_at
        == due_at
    )
