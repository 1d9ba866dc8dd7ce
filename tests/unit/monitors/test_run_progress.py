"""A run with several parts has one result, in whatever order their reports arrive."""

from itertools import permutations

import pytest

from tests.support.build import HOUR, MINUTE, NOW, every
from tests.support.fields import assert_fields
from tests.support.monitors.monitors import Watching, monitor
from tests.support.monitors.states import minute, monitor_state, open_run, sent
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.pauses_and_edits import initial_state
from tocsin.domain.monitors.run_progress import end_part, record_naming, record_obstacle
from tocsin.domain.monitors.state import Report, ReportStatus

TREE = {"": ("a", "b"), "a": ("c",), "b": (), "c": ()}


@pytest.mark.parametrize("failing", [None, "b", "c"])
@pytest.mark.parametrize("has_start", [True, False])
def test_a_run_succeeds_only_when_all_its_parts_have(failing, has_start):
    watched = monitor("job", None)
    for order in permutations(TREE):
        state = initial_state(watched.spec, NOW)
        if has_start:
            start = Report(id="", status=ReportStatus.STARTED, at=NOW, run="1")
            state = apply_report(watched, state, start).state
        for at, part in enumerate(order, NOW + 1):
            assert state.succeeded_at is None, order
            status = ReportStatus.FAILED if part == failing else ReportStatus.SUCCEEDED
            report = Report(id="", status=status, at=at, run="1", part=part, new_parts=TREE[part])
            for _ in range(2):
                state = apply_report(watched, state, report).state
        assert (state.runs, state.failures) == ((), int(bool(failing))), order
        assert (state.succeeded_at is None) == bool(failing), order


@pytest.mark.parametrize(
    ("report", "expected"),
    [
        (sent("log", minute(2), run="a"), {"named_at": minute(2), "is_overtaken": False}),
        (sent("log", run="a"), {"named_at": minute(1)}),
        (sent("log", minute(2), run="b"), {"named_at": minute(1), "is_overtaken": True}),
    ],
)
def test_a_log_shows_that_the_run_which_it_names_is_alive(report, expected):
    assert_fields(
        record_naming(
            monitor_state(runs=(open_run(named_at=minute(1), is_overtaken=True),)), report
        ).runs[0],
        expected,
    )


@pytest.mark.parametrize(
    ("blocked", "before", "expected"),
    [
        (True, None, {"blocked_at": minute(2), "obstacle": "no quota"}),
        (True, minute(1), {"blocked_at": minute(1)}),
        (False, None, {"blocked_at": None, "obstacle": ""}),
    ],
)
def test_a_run_is_blocked_from_the_first_report_that_says_so(blocked, before, expected):
    after = record_obstacle(
        monitor_state(runs=(open_run(blocked_at=before),)),
        sent("log", minute(2), run="a", error="no quota", blocked=blocked),
    )
    assert_fields(after.runs[0], expected)


@pytest.mark.parametrize(
    ("children", "kept"),
    [
        (998, ["old", "new"]),
        (999, ["new"]),
    ],
)
def test_the_oldest_early_parts_are_dropped_beyond_two_thousand_ids(children, kept):
    state = monitor_state(early_parts={"old": ("part",) * 1_000})
    after, is_complete = end_part(
        state, sent("succeeded", run="a", part="new", new_parts=("part",) * children)
    )
    assert list(after.early_parts) == kept
    assert not is_complete


@pytest.mark.parametrize(
    ("succeeded", "health"),
    [
        pytest.param(5, "down", id="it was alive after the other run's success"),
        pytest.param(25, "up", id="a success after its last heartbeat makes up for it"),
    ],
)
def test_a_run_whose_heartbeats_stop_alerts_unless_a_later_one_succeeds(succeeded, health):
    watching = Watching(every(HOUR)).start(NOW, "a")
    for at in range(NOW + MINUTE, NOW + 40 * MINUTE, MINUTE):
        if at <= minute(20):
            watching.beat(at, "a")
        if at == minute(succeeded):
            watching.start(at, "b").succeed(at + 1, "b")
        watching.look(at + 2)
    assert watching.health == health
