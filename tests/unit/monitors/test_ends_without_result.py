"""What a run that ends without a result, or is skipped, does to health, alerts and warnings."""

import pytest

from tests.support.build import NOW
from tests.support.monitors.states import (
    ADAPTER,
    HOURLY,
    assert_update,
    down_with,
    hourly,
    minute,
    monitor_state,
    open_run,
    sent,
    unproven,
)
from tests.support.tables import table
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.monitors.ends_without_result import apply_end_without_result, ends_problem
from tocsin.domain.monitors.state import SkipReason

LOCKED = sent("skipped", skip_reason=SkipReason.LOCKED)
INFERRED = sent("skipped", skip_reason=SkipReason.INFERRED)
GUARDED = sent("ended", guarded=True, exit_status=1)
WARNED = {"health": "unknown", "unproven": unproven(has_warned=True)}
WARNED_OF_STATUS_1 = {"health": "unknown", "unproven": unproven("guarded", has_warned=True)}


@table(
    ("fields", "trouble", "report", "expected"),
    {
        "a run without a result still took place, which ends a miss": (
            {},
            "missed",
            sent("ended"),
            True,
        ),
        "a run that found its lock taken ends nothing": ({}, "missed", LOCKED, False),
        "a source's run without an id may not exist": (ADAPTER, "missed", sent("ended"), False),
        "its id shows that it took place": (ADAPTER, "missed", sent("ended", run="a"), True),
        "a source's skip shows that its scheduler works, which ends a miss": (
            ADAPTER,
            "missed",
            sent("skipped"),
            True,
        ),
        "an unknown result ends no failure": ({}, "failed", sent("ended"), False),
        "exit status 0 ends a failure": ({}, "failed", sent("ended", exit_status=0), True),
        "exit status 1 may be a failure too": ({}, "failed", sent("ended", exit_status=1), False),
        "a killed run ends no failure": ({}, "failed", sent("ended", exit_status=-9), False),
        "a skip has done no work": ({}, "failed", sent("skipped", exit_status=0), False),
    },
)
def test_a_run_that_took_place_ends_a_miss_but_a_failure_needs_status_0(
    fields, trouble, report, expected
):
    assert ends_problem(hourly(**fields), AlertType(trouble), report) is expected


@pytest.mark.parametrize(
    ("schedule", "state", "expected"),
    [
        (None, {}, {"health": "unknown", "no_result": "may have run", "report": None}),
        (None, down_with("failed"), {"health": "down", "report.ignored": True}),
        (
            HOURLY,
            {"due_at": NOW},
            {
                "health": "unknown",
                "due_at": minute(60),
                "no_result": "may have run",
                "unproven.count": 1,
            },
        ),
        (HOURLY, {"due_at": NOW - 1}, {"due_at": minute(60)}),
        (HOURLY, {"due_at": NOW + 1}, {"health": "up", "report.ignored": True}),
        (HOURLY, {}, {"report.ignored": True}),
        (HOURLY, down_with("missed", due_at=NOW), {"report.ignored": True}),
    ],
)
def test_a_run_that_may_not_have_started_excuses_only_a_passed_due_time(schedule, state, expected):
    assert_update(
        apply_end_without_result(
            hourly(schedule=schedule, **ADAPTER), monitor_state(**state), sent("ended")
        ),
        expected,
    )


@pytest.mark.parametrize(
    ("state", "report", "expected"),
    [
        (
            {"misses": 2, "due_at": NOW},
            sent("ended"),
            {
                "health": "unknown",
                "misses": 0,
                "due_at": minute(60),
                "no_result": "ran, result unknown",
                "signs": [],
                "warning_signs": [],
                "alerting": False,
            },
        ),
        (
            {"runs": (open_run(minute(-2)),)},
            sent("ended", run="a"),
            {"began_at": minute(-2), "runs": ()},
        ),
        (
            {"health": "new", "unproven": unproven()},
            sent("skipped"),
            {"health": "up", "unproven": None, "excused_run_at": NOW},
        ),
        ({}, LOCKED, {"health": "up", "unproven.outcome": "locked"}),
        ({"health": "new"}, LOCKED, {"health": "new"}),
        ({}, INFERRED, {"health": "unknown", "no_result": "skipped"}),
        ({"health": "new"}, INFERRED, {"health": "new"}),
        (
            down_with("missed"),
            sent("skipped"),
            {"health": "unknown", "signs": ["up"], "alerting": False},
        ),
        (down_with("missed"), sent("ended"), {"signs": ["up"], "warning_signs": []}),
        (down_with("missed"), LOCKED, {"health": "down", "signs": []}),
        (
            down_with("failed"),
            sent("ended", exit_status=0),
            {
                "health": "unknown",
                "signs": ["set_aside"],
                "signals.0.dismissal": "superseded",
                "warning_signs": ["down"],
            },
        ),
        (down_with("overrun"), sent("skipped"), {"signs": ["up"]}),
        (
            down_with("overrun", runs=(open_run(minute(-90), expired=True),)),
            sent("skipped", run="b"),
            {"signs": []},
        ),
        (
            down_with("missed", runs=(open_run(minute(-90), expired=True),)),
            sent("skipped", run="b"),
            {"signs": ["up"]},
        ),
        (
            down_with("overrun", runs=(open_run(minute(-90), expired=True),)),
            sent("ended", run="b"),
            {"signs": ["up"]},
        ),
        (
            down_with("overrun", runs=(open_run(minute(-90), expired=True, named_at=NOW),)),
            sent("ended", run="b"),
            {"signs": []},
        ),
        ({}, GUARDED, {"health": "unknown", "warning_signs": ["down"]}),
        (WARNED, sent("ended"), {"warning_signs": []}),
        (WARNED, GUARDED, {"warning_signs": ["set_aside", "down"]}),
        (WARNED_OF_STATUS_1, GUARDED, {"warning_signs": ["down"]}),
        (WARNED_OF_STATUS_1, sent("skipped"), {"health": "up", "unproven": None}),
    ],
)
def test_a_run_without_a_result_is_no_proof_and_ends_only_some_alerts(state, report, expected):
    assert_update(apply_end_without_result(hourly(), monitor_state(**state), report), expected)


@pytest.mark.parametrize(
    ("state", "report", "expected"),
    [
        (WARNED, sent("ended"), {"unproven": None}),
        (WARNED, sent("skipped"), {"unproven": None, "no_result": "skipped"}),
        (WARNED_OF_STATUS_1, sent("ended"), {"has_warned": True}),
        ({"unproven": unproven("guarded")}, sent("ended"), {"unproven": None}),
        ({"health": "new"}, sent("skipped"), {"health": "new"}),
        ({}, INFERRED, {"health": "up"}),
    ],
)
def test_accepting_unproven_runs_does_not_accept_status_1(state, report, expected):
    assert_update(
        apply_end_without_result(hourly(accept_unproven=True), monitor_state(**state), report),
        expected,
    )
