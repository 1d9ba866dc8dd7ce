"""The exact limits of the waits of a run behind its parent."""

import pytest

from tests.support.alerts.states import failing, incident_facts, incident_state
from tests.support.build import DAY, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute
from tests.support.tables import table
from tocsin.domain.alerts.announcements.decision import decide_announcement


@table(
    ("parent_recovered_at", "block_end", "timing", "at"),
    {
        "after five minutes it is announced": (minute(-5), NOW + DAY, "now", None),
        "until then it may still start": (minute(-5) + 1, NOW + DAY, "if_blocked", NOW + 1),
        "a wait that ends within seventy minutes is left to end as a miss": (
            minute(-10),
            minute(60),
            "if_blocked",
            minute(65),
        ),
        "a longer wait is announced now": (minute(-10), minute(60) + 1, "now", None),
    },
)
def test_a_released_run_has_five_minutes_or_the_rest_of_a_wait_of_seventy(
    parent_recovered_at, block_end, timing, at
):
    child, parent = (
        failing("late", caused_by=("parent",)),
        failing(name="parent", recovered_at=parent_recovered_at),
    )
    assert_fields(
        decide_announcement(
            child, incident_facts(incident_state(), parent, child, block_end=block_end)
        ),
        {"timing": timing, "at": at},
    )


@pytest.mark.parametrize(
    ("fields", "state", "timing"),
    [
        ({"joined": (minute(-5) + 1, 2)}, {}, "due"),
        ({"joined": (minute(-5), 2)}, {}, "now"),
        ({"kind": "monitor"}, {}, "now"),
        ({"trouble": "failed"}, {}, "now"),
        ({"caused_by": ("other",)}, {}, "now"),
        ({}, {"acknowledged_at": NOW}, "now"),
        ({"trouble": "late", "waits_until": minute(5)}, {}, "second_chance"),
        ({"trouble": "late", "waits_until": minute(5) - 1}, {}, "if_blocked"),
    ],
)
def test_only_a_jobs_fresh_miss_behind_its_parent_waits_for_the_next_run(fields, state, timing):
    child = failing(**{"trouble": "missed", "caused_by": ("parent",), "joined": (NOW, 2)} | fields)
    assert (
        decide_announcement(
            child,
            incident_facts(
                incident_state(**state), failing(name="parent", recovered_at=NOW), child
            ),
        ).timing
        == timing
    )
