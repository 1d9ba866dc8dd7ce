"""A run with several parts has one result, in whatever order their reports arrive."""

from itertools import permutations

import pytest

from tests.support.build import NOW
from tests.support.monitors.monitors import monitor
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.pauses_and_edits import initial_state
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
