"""Turns among the namespaces that are behind."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from tests.support.build import NOW, claim_request
from tocsin.engine.turns import REST, Turns
from tocsin.store.port import ClaimRequest, ClaimResult


def test_a_namespace_whose_runs_only_join_queues_leaves_requests_to_the_others():
    rates = {"queueing": 0, "running": 100}
    turns = Turns(SimpleNamespace(behind=frozenset(rates), lanes_of={}, rates=rates))

    def request(now):
        return ClaimRequest(
            incarnation="a", now=now, ahead_until=now, ahead_limit=0, exact_limit=10
        )

    namespace, narrowed = turns.next_turn(request(1_000))
    assert namespace == "queueing"
    queued = ClaimResult(claims=(), closed=(), completed=(), more=True, wake_at=None, exact_at=None)
    turns.record(namespace, narrowed, queued)
    assert turns.next_turn(request(1_001)) is None
    assert turns.next_turn(request(1_000 + REST)) is not None


REQUEST = claim_request()
NOTHING = ClaimResult(claims=(), closed=(), completed=(), more=False, wake_at=None, exact_at=None)


def uneven_turns():
    rates = {"starved": 0, "busy": 100}
    return Turns(
        SimpleNamespace(behind=frozenset(rates), lanes_of={"starved": {1, 2}}, rates=rates)
    )


@pytest.mark.parametrize(("busy", "has_turn"), [({1}, True), ({1, 2}, False)])
def test_a_namespace_gets_no_turn_while_all_its_lanes_are_busy(busy, has_turn):
    assert bool(uneven_turns().next_turn(claim_request(busy_lanes=frozenset(busy)))) is has_turn


@pytest.mark.parametrize("taken", ["claims", "closed"])
@pytest.mark.parametrize("more", [False, True])
def test_a_namespace_keeps_its_turn_while_it_has_more_work(taken, more):
    turns = uneven_turns()
    turns.record("starved", REQUEST, replace(NOTHING, more=more, **{taken: ["run"]}))
    assert bool(turns.next_turn(REQUEST)) is more


@pytest.mark.parametrize(
    ("resume_at", "bounds"),
    [(NOW - 5, (NOW - 5, NOW - 5)), (None, (NOW + REST, REQUEST.ahead_until))],
)
def test_a_turn_begins_where_the_last_one_ended(resume_at, bounds):
    turns = uneven_turns()
    turns.record("starved", REQUEST, replace(NOTHING, resume_at=resume_at))
    _, request = turns.next_turn(claim_request(NOW + REST))
    assert (request.scope.since, request.scope.ahead_since) == bounds
    assert request.scope.skipped_namespaces == {"busy"}
