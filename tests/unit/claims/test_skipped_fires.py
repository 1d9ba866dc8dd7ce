"""Fire times that a user or an outage skips."""

from dataclasses import replace

import pytest

from tests.support.build import HOUR, MINUTE, NOW, SECOND, every, job, timer, window
from tests.support.tables import table
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.claims.misfire_and_overlap import LiveCounts, plan_fires, range_matches_schedule
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.jobs.model import Overlap


@pytest.mark.parametrize(
    ("interval", "overlap"), [(HOUR, Overlap.ALLOW), (SECOND, Overlap.REPLACE)]
)
def test_a_fire_that_a_user_skipped_displaces_no_earlier_one(interval, overlap):
    late = replace(job(schedule=every(interval), overlap=overlap), skipped_fire_at=NOW + interval)
    plan = plan_fires(late, timer(late), LiveCounts(), window(NOW + interval * 3 // 2))
    assert [run.reason for run in plan.executions] == [None, "requested"]


def test_a_child_that_catches_up_still_waits_for_its_parents():
    child = job(schedule=every(HOUR), after=(Parent(kind=SubjectKind.JOB, name="parent"),))
    plan = plan_fires(child, timer(child), LiveCounts(), window(NOW + 90 * MINUTE))
    assert [run.awaits_parents for run in plan.executions] == [False, True]


@table(
    ("first", "last", "count", "matches"),
    {
        "both ends and the count agree": (0, 120, 3, True),
        "the count differs": (0, 120, 2, False),
        "the end is no scheduled time": (0, 121, 3, False),
        "the start is no scheduled time": (1, 120, 2, False),
    },
)
def test_a_range_matches_a_schedule_by_both_ends_and_its_count(first, last, count, matches):
    assert (
        range_matches_schedule(job(), NOW + first * SECOND, NOW + last * SECOND, count) is matches
    )
