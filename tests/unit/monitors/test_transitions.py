"""The history entries, the signals and the next check that follow from a monitor's health."""

from dataclasses import replace

import pytest

from tests.support.build import DAY, HOUR, NOW, every
from tests.support.fields import assert_fields
from tests.support.monitors.states import (
    ADAPTER,
    HOURLY,
    assert_update,
    hourly,
    minute,
    monitor_state,
    open_run,
    unproven,
    unresolved,
)
from tests.support.tables import table
from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.monitors.diagnosis import OUTAGE_HINT, RESTART_HINT
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import Outage
from tocsin.domain.monitors.transitions import build_signal, next_check, set_health


@table(
    ("before", "due_at", "health", "at", "expected"),
    {
        "the same health adds no entry": ({}, None, "up", NOW, {"changes": [], "since": NOW - DAY}),
        "a change is recorded": ({}, None, "down", NOW, {"changes": ["down"], "since": NOW}),
        "changes stay in order": ({"since": NOW}, None, "down", minute(-5), {"since": NOW + 1}),
        "a lateness of a minute is recorded": (
            {"due_at": NOW},
            minute(60),
            "up",
            minute(1),
            {"changes": ["late", "up"]},
        ),
        "a shorter lateness is not recorded": (
            {"due_at": NOW},
            minute(60),
            "up",
            minute(1) - 1,
            {"changes": []},
        ),
        "a due time that moves back also ends the lateness": (
            {"due_at": NOW},
            minute(-60),
            "up",
            minute(2),
            {"changes": ["late", "up"]},
        ),
        "a lateness that goes on is not recorded yet": (
            {"due_at": NOW},
            NOW,
            "up",
            minute(2),
            {"changes": []},
        ),
        "it was late before it went down": (
            {"due_at": NOW},
            NOW,
            "down",
            minute(2),
            {"changes": ["late", "down"]},
        ),
        "a monitor that came up at the due time was not late": (
            {"due_at": NOW, "since": NOW},
            NOW,
            "down",
            minute(2),
            {"changes": ["down"]},
        ),
        "a monitor that came up after the due time was not late": (
            {"due_at": NOW, "since": NOW + 1},
            NOW,
            "down",
            minute(2),
            {"changes": ["down"]},
        ),
        "a new monitor is never late": (
            {"due_at": NOW, "health": "new"},
            NOW,
            "down",
            minute(2),
            {"changes": ["down"]},
        ),
        "up needs proof after a warning": (
            {"health": "unknown", "unproven": unproven(has_warned=True)},
            None,
            "up",
            NOW,
            {"health": "unknown"},
        ),
        "down outranks that warning": (
            {"unproven": unproven(has_warned=True)},
            None,
            "down",
            NOW,
            {"health": "down"},
        ),
        "an alert replaces a problem from before a pause": (
            {"unresolved": unresolved()},
            None,
            "down",
            NOW,
            {"unresolved": None},
        ),
        "an unknown health keeps that problem": (
            {"unresolved": unresolved()},
            None,
            "unknown",
            NOW,
            {"unresolved": unresolved()},
        ),
    },
)
def test_the_history_gets_each_change_and_a_lateness_of_a_minute(
    before, due_at, health, at, expected
):
    state = monitor_state(**before)
    assert_update(
        set_health(hourly(), state, replace(state, due_at=due_at), Health(health), at), expected
    )


@table(
    ("trouble", "fields", "expected"),
    {
        "a failure has its count, error and output": (
            "failed",
            {},
            {"count": 2, "error": "crash", "output": "trace", "hint": None},
        ),
        "a failure counts at least once, and without an error is not grouped": (
            "failed",
            {"failures": 0, "error": None, "output": None},
            {"count": 1, "cause": None},
        ),
        "a miss counts misses, shows the obstacle, and is grouped with other misses": (
            "missed",
            {},
            {"count": 3, "error": "no quota", "output": None, "cause": "monitor:missed"},
        ),
        "a monitor that never reported shows the obstacle, but no hint about time zones": (
            "never_reported",
            {},
            {"error": "no quota", "hint": None},
        ),
        "an overrun keeps its error, and is not grouped with others": (
            "overrun",
            {},
            {"cause": None, "error": "crash"},
        ),
        "without a recorded outage none is named": ("silent", {}, {"outage_end": None}),
        "a report lost in an outage names that outage instead of old output": (
            "silent",
            {"outage": Outage(start=minute(-9), end=minute(-2))},
            {"since": minute(-9), "outage_end": minute(-2), "output": None, "hint": OUTAGE_HINT},
        ),
        "a failure does not name an earlier outage": (
            "failed",
            {"outage": Outage(start=minute(-9), end=minute(-2))},
            {"outage_end": None},
        ),
    },
)
def test_a_signal_has_the_details_that_fit_its_problem(trouble, fields, expected):
    known = {
        "failures": 2,
        "misses": 3,
        "error": "crash",
        "output": "trace",
        "obstacle": "no quota",
        "offsets": (1, 1),
    }
    assert_fields(
        build_signal(
            hourly(), SignalKind.DOWN, NOW, monitor_state("down", trouble, **known | fields)
        ),
        expected,
    )


@pytest.mark.parametrize(
    ("fields", "state", "is_blamed"),
    [
        (ADAPTER, {}, True),
        ({}, {}, False),
        (ADAPTER | {"schedule": HOURLY}, {}, False),
        (ADAPTER | {"schedule": None}, {}, False),
        (ADAPTER, {"restarted_at": None}, False),
        (ADAPTER, {"restarted_at": minute(-60)}, False),
        (ADAPTER, {"restarted_at": minute(-61)}, False),
        (ADAPTER, {"obstacle": "no quota"}, False),
        (ADAPTER, {"trouble": "failed"}, False),
    ],
)
def test_a_restart_is_blamed_if_it_has_postponed_the_missed_interval(fields, state, is_blamed):
    known = {
        "trouble": "missed",
        "since": NOW,
        "due_at": NOW,
        "restarted_at": minute(-50),
        "succeeded_at": minute(-70),
    }
    signal = build_signal(
        hourly(**{"schedule": every(HOUR)} | fields),
        SignalKind.DOWN,
        minute(6),
        monitor_state("down", **known | state),
    )
    assert_fields(
        signal,
        {"hint": RESTART_HINT, "since": minute(-10)} if is_blamed else {"hint": None, "since": NOW},
    )
    assert ("came 20m after" in (signal.error or "")) is is_blamed


@pytest.mark.parametrize(
    ("state", "check_at"),
    [
        ({}, None),
        ({"due_at": NOW}, minute(6)),
        ({"due_at": NOW, "backlog_until": minute(9)}, minute(9)),
        ({"health": "paused", "due_at": NOW, "wait_until": minute(90)}, minute(90)),
        ({"runs": (open_run(),)}, minute(66)),
        ({"runs": (open_run(expired=True),)}, None),
        ({"health": "new", "due_at": NOW}, minute(6)),
        ({"health": "new", "due_at": NOW, "alerting": True}, None),
        ({"health": "unknown", "due_at": NOW, "alerting": True}, minute(6)),
        ({"health": "down"}, None),
        ({"health": "down", "due_at": NOW}, minute(6)),
        ({"health": "down", "due_at": NOW, "missed_at": minute(10)}, minute(76)),
        ({"health": "down", "due_at": NOW, "missed_at": minute(-90)}, minute(6)),
        ({"wait_until": NOW}, NOW),
        ({"wait_until": NOW, "alerting": True}, None),
        ({"unproven": unproven(warn_at=NOW)}, NOW),
        ({"unproven": unproven()}, None),
    ],
)
def test_the_next_check_is_at_the_earliest_deadline(state, check_at):
    assert next_check(hourly().spec, monitor_state(**state)) == check_at
