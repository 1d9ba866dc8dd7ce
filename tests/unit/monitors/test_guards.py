"""When the exit status 1 of a guarded line raises a warning."""

import pytest

from tests.support.build import HOUR, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute, monitor_state, sent, unproven
from tocsin.domain.monitors.guards import count_status_1
from tocsin.domain.monitors.model import MonitorSpec


@pytest.mark.parametrize(
    ("failures", "state", "expected"),
    [
        (
            1,
            {},
            {
                "unproven.count": 1,
                "unproven.since": NOW,
                "has_warned": True,
                "guard_warned_at": NOW,
            },
        ),
        (2, {}, {"has_warned": False, "guard_warned_at": 0}),
        (2, {"unproven": unproven("guarded")}, {"unproven.count": 2, "has_warned": True}),
        (2, {"unproven": unproven("guarded", count=5)}, {"has_warned": True}),
        (3, {"unproven": unproven("guarded")}, {"has_warned": False}),
        (
            9,
            {"unproven": unproven(has_warned=True)},
            {
                "unproven.count": 2,
                "unproven.outcome": "guarded",
                "unproven.since": minute(-60),
                "has_warned": True,
            },
        ),
        (1, {"guard_warned_at": NOW - 20 * HOUR}, {"has_warned": True}),
        (1, {"guard_warned_at": NOW - 20 * HOUR - 1}, {"has_warned": True}),
        (1, {"guard_warned_at": NOW - 20 * HOUR + 1}, {"has_warned": False}),
        (1, {"guard_warned_at": NOW}, {"has_warned": False}),
        (1, {"guard_warned_at": NOW + 1}, {"has_warned": True}),
        (
            1,
            {"guard_warned_at": minute(-300), "unproven": unproven("guarded")},
            {"has_warned": False},
        ),
        (
            1,
            {"guard_warned_at": minute(-300), "unproven": unproven("guarded", count=2)},
            {"has_warned": True},
        ),
    ],
)
def test_status_1_warns_at_once_but_needs_three_runs_for_twenty_hours_after_a_warning(
    failures, state, expected
):
    assert_fields(
        count_status_1(MonitorSpec(failures=failures), monitor_state(**state), sent("ended"), NOW),
        expected,
    )
