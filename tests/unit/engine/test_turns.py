"""Turns among the namespaces that are behind."""

from types import SimpleNamespace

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
