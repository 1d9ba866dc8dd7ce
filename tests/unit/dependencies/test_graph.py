"""What children take from their parents, and the order among them."""

from dataclasses import replace

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, at, cron, every, job
from tests.support.monitors.monitors import monitor
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.graph import (
    Follower,
    InheritedFields,
    affects_standbys,
    count_generations,
    find_cycles,
    find_depths,
    follow_edit,
    follow_parents,
    is_started_by_first_parent,
    plan_follow,
    used_parent_error,
)
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.dependencies.standbys import keep_timing
from tocsin.domain.jobs.lifecycle import JobView
from tocsin.domain.jobs.model import JobStatus

LOAD = Parent(name="load")
STANDBY = Parent(kind=SubjectKind.MONITOR, name="feed", standby=True)


def child(*after, **fields):
    return job(after=after, **{"inherits_schedule": True, **fields})


@pytest.mark.parametrize(
    ("follower", "starts"),
    [
        (child(LOAD, STANDBY), True),
        (child(STANDBY, LOAD), False),
        (child(LOAD, inherits_schedule=False), False),
        (child(LOAD, status=JobStatus.CANCELLED), False),
    ],
)
def test_an_unscheduled_success_starts_the_children_that_follow_its_schedule(follower, starts):
    assert is_started_by_first_parent(follower) is starts


def test_an_unreadable_parent_changes_nothing():
    assert follow_parents(child(LOAD).spec, [None]) == child(LOAD).spec


@pytest.mark.parametrize("standby", [False, True])
def test_only_a_standby_keeps_its_times_when_its_monitor_loses_them(standby):
    follower = Follower(child(replace(STANDBY, standby=standby), LOAD), 0, has_children=False)
    assert (
        follow_edit(follower, InheritedFields("feed", None, allows_poll=True)).schedule.is_on_demand
        is not standby
    )


@pytest.mark.parametrize(
    ("before", "schedule", "after"),
    [
        ("cancelled", every(HOUR), "cancelled"),
        ("completed", every(HOUR), "active"),
        ("active", at(NOW - DAY), "completed"),
        ("paused", at(NOW - DAY), "paused"),
    ],
)
def test_a_parents_new_schedule_overrides_no_decision_of_a_user(before, schedule, after):
    view = JobView(
        job=child(LOAD, status=JobStatus(before)), next_fire_at=None, last_execution=None
    )
    change = plan_follow(view, [job("load", schedule)], now=NOW, last_planned=None)
    assert (change.job.status, change.job.spec.schedule) == (after, schedule)
    assert (change.timer is not None) is (after == "active")


def test_a_cycle_excludes_the_chains_beside_and_below_it():
    assert list(find_cycles({"tail": "a", "a": "b", "b": "a", "leaf": "root"})) == [["a", "b"]]


def test_the_longest_line_of_jobs_gives_the_depth():
    jobs = [
        job("load", after=(STANDBY,)),
        job("feed", after=(LOAD,)),
        job("mail", after=(LOAD, Parent(name="feed"))),
    ]
    assert find_depths(jobs) == {member.id: depth for depth, member in enumerate(jobs)}
    assert count_generations(["mail"], {"mail": ["load", "feed"], "feed": ["load"]}, {}) == 3


@pytest.mark.parametrize(("children", "end"), [("abcde", "d, e;"), ("abcdef", "d, e and others;")])
def test_a_refused_deletion_names_five_children(children, end):
    assert end in str(used_parent_error("load", list(children)))


@pytest.mark.parametrize(
    ("field", "safe", "hasty"),
    [("longest_run", DAY, HOUR), ("grace", HOUR, MINUTE), ("outage_after", MINUTE, HOUR)],
)
def test_only_a_stricter_monitor_can_start_a_standby(field, safe, hasty):
    lenient, strict = (
        monitor("feed", cron("0 1 * * *"), **{field: limit}) for limit in (safe, hasty)
    )
    assert affects_standbys(lenient, strict)
    assert not affects_standbys(strict, lenient)
    assert keep_timing(lenient.spec, strict.spec) == lenient.spec
