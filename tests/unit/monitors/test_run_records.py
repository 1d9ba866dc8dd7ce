"""What a reported run records in its monitor's state."""

import pytest

from tests.support.build import HOUR, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import hourly, minute, monitor_state, sent
from tests.support.tables import table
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


@table(
    ("fields", "state", "delay", "expected"),
    {
        "after a delayed old run, later reports get a minute to arrive": (
            {},
            {},
            HOUR,
            {"due_at": minute(-60), "backlog_until": minute(1)},
        ),
        "a prompt report is no backlog": ({}, {}, 0, {"due_at": minute(-60), "backlog_until": 0}),
        "a run at the creation is not old": (
            {"created_at": minute(-120)},
            {},
            HOUR,
            {"due_at": minute(60), "backlog_until": 0},
        ),
        "a run after the creation is not old": (
            {"created_at": minute(-121)},
            {},
            HOUR,
            {"due_at": minute(60)},
        ),
        "no run is expected before an edit": (
            {"version": 2, "updated_at": minute(-10)},
            {},
            HOUR,
            {"due_at": NOW},
        ),
        "an edit does not postpone the due time": (
            {"version": 3, "updated_at": minute(90)},
            {},
            HOUR,
            {"due_at": minute(60)},
        ),
        "a newer start keeps the due time": (
            {},
            {"began_at": minute(-9)},
            HOUR,
            {"due_at": minute(60), "began_at": minute(-9)},
        ),
        "a newer success keeps the due time": (
            {},
            {"succeeded_at": minute(-9)},
            HOUR,
            {"due_at": minute(60)},
        ),
        "a newer failure keeps it": ({}, {"failed_at": minute(-9)}, HOUR, {"due_at": minute(60)}),
        "a resume keeps the due time": (
            {},
            {"counted_from": minute(-9)},
            HOUR,
            {"due_at": minute(60)},
        ),
        "a report at the backlog's end extends it": (
            {},
            {"misses": 1, "backlog_until": NOW},
            HOUR,
            {"due_at": minute(60), "backlog_until": minute(1)},
        ),
        "a report during the backlog extends it": (
            {},
            {"misses": 1, "backlog_until": NOW + 1},
            HOUR,
            {"backlog_until": minute(1)},
        ),
        "a later report begins no backlog": (
            {},
            {"misses": 1, "backlog_until": NOW - 1},
            HOUR,
            {"backlog_until": 0},
        ),
        "an ended schedule stays so": ({}, {"misses": 1, "due_at": None}, HOUR, {"due_at": None}),
        "a run at the overdue time settles it": (
            {},
            {"misses": 1, "overdue": Overdue(since=minute(-120))},
            HOUR,
            {"overdue": None},
        ),
        "a later run settles the overdue time": (
            {},
            {"misses": 1, "overdue": Overdue(since=minute(-121))},
            HOUR,
            {"overdue": None},
        ),
        "an earlier run leaves it overdue": (
            {},
            {"misses": 1, "overdue": Overdue(since=minute(-119))},
            HOUR,
            {"overdue": Overdue(since=minute(-119))},
        ),
        "a due time that moves back drops what was overdue": (
            {},
            {"overdue": Overdue(since=minute(-119))},
            HOUR,
            {"overdue": None},
        ),
    },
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


@table(
    ("alerting", "report", "due_at"),
    {
        "a success at the deadline makes up for the missed run": (
            True,
            sent("succeeded", minute(6)),
            minute(60),
        ),
        "a success after the deadline makes up for it too": (
            True,
            sent("succeeded", minute(7)),
            minute(60),
        ),
        "within the grace period the scheduled run is still expected": (
            True,
            sent("succeeded", minute(6) - 1),
            NOW,
        ),
        "a failure makes up for nothing": (True, sent("failed", minute(7)), NOW),
        "without an alert the scheduled run is still expected": (
            False,
            sent("succeeded", minute(7)),
            NOW,
        ),
    },
)
def test_a_manual_success_moves_only_a_missed_due_time(alerting, report, due_at):
    assert (
        record_manual_run(hourly(), monitor_state(alerting=alerting, due_at=NOW), report).due_at
        == due_at
    )
