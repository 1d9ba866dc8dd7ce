"""The error line, the output and the hints of a monitor's alert."""

import pytest

from tests.support.build import DAY, HOUR, NOW, cron, every
from tests.support.monitors.states import hourly, minute, monitor_state, sent
from tests.support.tables import table
from tocsin.domain.monitors.diagnosis import (
    describe_failure,
    describe_outage,
    describe_restart,
    describe_unusual_run,
    detect_timezone_offsets,
    timezone_hint,
)
from tocsin.domain.monitors.model import MonitorSpec
from tocsin.domain.monitors.state import Outage


@pytest.mark.parametrize(
    ("fields", "error", "output"),
    [
        ({}, None, None),
        ({"exit_status": 3}, "exit status 3", None),
        ({"exit_status": 3, "body": b"disk full\n"}, "exit status 3: disk full", None),
        ({"body": b"one\ntwo\n three"}, "three", "one\ntwo\n three"),
        ({"error": "killed", "exit_status": 3, "body": b"one"}, "killed", "one"),
        pytest.param({"body": b"a" * 20_000 + b" z" * 500}, "a" * 500, " z" * 500, id="long"),
    ],
)
def test_a_failure_shows_its_last_line_and_the_end_of_its_output(fields, error, output):
    assert describe_failure(sent("failed", **fields)) == (error, output)


@pytest.mark.parametrize(
    ("length", "text"),
    [
        (45_400, "45s"),
        (45_600, "46s"),
        (42_000, "42s"),
    ],
)
def test_lengths_in_error_lines_are_whole_seconds(length, text):
    assert f"down for {text}," in describe_outage(Outage(start=NOW, end=NOW + length))
    assert f"came {text} after" in describe_restart("shop", length, HOUR)
    assert f"up to {text}." in describe_unusual_run(length, is_alive=True, is_lost=False)


@pytest.mark.parametrize(
    ("is_alive", "is_lost", "text"),
    [
        (True, False, "It is still running"),
        (False, True, "this one counts as lost"),
        (False, False, "It may still be running"),
    ],
)
def test_an_unusual_run_says_whether_it_still_runs(is_alive, is_lost, text):
    assert text in describe_unusual_run(HOUR, is_alive=is_alive, is_lost=is_lost)


@table(
    ("schedule", "known", "began", "offsets"),
    {
        "without a schedule no run is off": (None, (), minute(120), ()),
        "an interval has no time zone": (every(DAY), (), minute(120), ()),
        "a run on time clears the offsets": (cron("0 0 * * *"), (2,), NOW, ()),
        "whole hours late suggest another zone": (cron("0 0 * * *"), (), minute(120), (2,)),
        "only the previous offset is kept": (cron("0 0 * * *"), (5, 3), minute(-120), (3, -2)),
        "a minute early still counts": (cron("0 0 * * *"), (), minute(119), (2,)),
        "over a minute early does not count": (cron("0 0 * * *"), (), minute(119) - 1, ()),
        "under ten minutes late still counts": (cron("0 0 * * *"), (), minute(130) - 1, (2,)),
        "ten minutes late does not count": (cron("0 0 * * *"), (), minute(130), ()),
    },
)
def test_a_run_is_whole_hours_off_from_a_minute_early_to_ten_minutes_late(
    schedule, known, began, offsets
):
    assert (
        detect_timezone_offsets(MonitorSpec(schedule=schedule), monitor_state(offsets=known), began)
        == offsets
    )


@pytest.mark.parametrize(
    ("offsets", "text"),
    [
        ((), None),
        ((1,), None),
        ((1, 2), None),
        ((2, 1), None),
        ((1, 1), "1 h late"),
        ((-1, -1), "1 h early"),
    ],
)
def test_two_equal_offsets_suggest_a_wrong_time_zone(offsets, text):
    hint = timezone_hint(hourly().spec, monitor_state(offsets=offsets))
    assert hint is None if text is None else text in hint
