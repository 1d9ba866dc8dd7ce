"""Clusters by chance; see ``docs/internals/testing.md``."""

from collections.abc import Mapping
from typing import Any

import pytest

from tests.simulation.replicated.chance import WITH_ENGINES, build, story
from tests.support.scale import seeds
from tests.support.store.consensus import MemoryConsensus
from tocsin.store.replicated.log import LOG
from tocsin.store.replicated.session import ReplicaUnusable


@pytest.mark.slow(except_for=["1", "2", "3"])
@pytest.mark.parametrize("seed", seeds(16))
def test_every_promise_is_kept_in_a_cluster_by_chance(seed: int) -> None:
    build(seed).run(story)


@pytest.mark.slow
def test_a_seed_replays_exactly() -> None:
    def trace() -> list[tuple[object, ...]]:
        cluster = build(WITH_ENGINES)
        cluster.run(story)
        return cluster.trace[: [line[1] for line in cluster.trace].index("the end")]

    assert trace() == trace()


def test_the_checks_notice_a_log_that_takes_every_append(monkeypatch: pytest.MonkeyPatch) -> None:
    change = MemoryConsensus.compare_and_set

    def unfenced(self: MemoryConsensus, put: Mapping[str, bytes], **how: Any) -> Any:
        return change(self, put, **({"when": {}} if LOG in put else how))

    def search() -> None:
        for seed in range(1, 100, WITH_ENGINES):
            build(seed).run(story)

    monkeypatch.setattr(MemoryConsensus, "compare_and_set", unfenced)
    with pytest.raises((AssertionError, ReplicaUnusable)):
        search()
