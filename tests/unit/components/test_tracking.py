"""When a stored problem alerts again or ends, and in which namespace."""

from dataclasses import replace

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND
from tocsin.domain.alerts.policy.routing import AlertPolicy, RoutableChannel
from tocsin.domain.components.problem import LIMIT_NEAR
from tocsin.domain.components.tracking import (
    Observation,
    OpenProblem,
    ProblemTracker,
    home_namespace,
)

WARNING = LIMIT_NEAR.problem("jobs", cause="nearly full", remedy="")
CRITICAL = replace(WARNING, critical=True)
CLOSED_AT = NOW - MINUTE


def observe(before, *seen, nodes=(), left_at=CLOSED_AT, home="default", starts=None):
    stored = OpenProblem(
        problem=before,
        namespace="default",
        since=NOW - 2 * DAY,
        opened_at=NOW - 2 * DAY,
        nodes=nodes,
    )
    return Observation(
        seen=[(problem, None) for problem in seen],
        stored=[stored],
        incident_ends={before.id: left_at},
        node_starts=starts or {},
        home=home,
    )


@pytest.mark.parametrize(
    ("found", "signs"),
    [
        (observe(WARNING, WARNING), []),
        (observe(CRITICAL, WARNING), []),
        (observe(WARNING, CRITICAL), ["down"]),
        (observe(WARNING, WARNING, home="shop"), ["set_aside", "down"]),
        (observe(WARNING, WARNING, left_at=NOW - DAY), ["down"]),
        (observe(CRITICAL, replace(CRITICAL, since=CLOSED_AT)), []),
        (observe(CRITICAL, replace(CRITICAL, since=CLOSED_AT + 1)), ["down"]),
    ],
)
def test_a_manual_close_holds_for_a_day_unless_the_problem_worsens_moves_or_recurs(found, signs):
    assert [signal.sign for signal in ProblemTracker().compare(found, NOW).signals] == signs


@pytest.mark.parametrize(
    ("starts", "seconds", "sign"),
    [
        ({"a": 0, "b": NOW - 2 * MINUTE}, 30, "up"),
        ({"a": 0, "b": NOW - MINUTE}, 120, "up"),
        ({"a": 0}, 120, "up"),
        ({}, 120, "set_aside"),
    ],
)
def test_a_problem_ends_later_if_any_of_its_nodes_has_restarted(starts, seconds, sign):
    tracker, found = ProblemTracker(), observe(WARNING, nodes=("a", "b"), starts=starts)
    for second in range(0, seconds, 15):
        assert not tracker.compare(found, NOW + second * SECOND)
    [signal] = tracker.compare(found, NOW + seconds * SECOND).signals
    assert (signal.sign, signal.at) == (sign, NOW)


def test_a_kind_from_a_newer_node_opens_at_once_and_not_in_the_future():
    found = observe(WARNING, replace(WARNING, kind="newer", since=NOW + HOUR))
    assert [signal.since for signal in ProblemTracker().compare(found, NOW).signals] == [NOW]


@pytest.mark.parametrize(
    ("reachable", "home"),
    [((), "default"), (("shop", "crm"), "crm"), (("crm", "default"), "default")],
)
def test_the_installation_alerts_default_or_else_the_first_namespace_with_a_channel(
    reachable, home
):
    policies = {
        name: AlertPolicy(channels=(RoutableChannel(name="ops", enabled=name in reachable),))
        for name in ("shop", "default", "crm", "ads")
    }
    assert home_namespace(policies) == home


def test_a_problem_of_several_nodes_is_as_bad_as_the_worst_report():
    found = replace(observe(WARNING), seen=[(WARNING, "a"), (CRITICAL, "b")])
    [signal] = ProblemTracker().compare(found, NOW).signals
    assert (signal.trouble, signal.host) == ("unavailable", "a, b")


@pytest.mark.parametrize(
    ("complete", "gap", "ends"), [(True, 30, True), (False, 30, False), (True, 31, False)]
)
def test_neither_a_failed_check_nor_an_outage_ends_a_problem(complete, gap, ends):
    tracker, found = ProblemTracker(), replace(observe(WARNING), complete=complete)
    tracker.compare(found, NOW)
    assert bool(tracker.compare(found, NOW + gap * SECOND).deleted) is ends


@pytest.mark.parametrize(("home", "detailed"), [("default", True), ("shop", False)])
def test_only_the_default_namespace_learns_the_details_of_the_installation(home, detailed):
    found = replace(observe(WARNING, home=home), seen=[(CRITICAL, "a")])
    signal = ProblemTracker().compare(found, NOW).signals[-1]
    assert (signal.error == CRITICAL.cause, signal.host == "a") == (detailed, detailed)
