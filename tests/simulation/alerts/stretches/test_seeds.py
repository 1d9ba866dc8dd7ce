"""Replay a seed with ``python -m tests.simulation.alerts SEED --scenario stretches --trace``."""

from dataclasses import replace

import pytest

from tests.simulation.alerts.stretches.oracle import Oracle
from tests.simulation.alerts.stretches.world import simulate
from tests.support.scale import sampled, scaled

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", sampled(range(1, 31), 8, 12, 22))
def test_every_stretch_is_heard_on_sqlite(seed):
    assert Oracle(simulate(seed)).violations == {}


@pytest.mark.exhaustive
@pytest.mark.needs("postgres")
@pytest.mark.parametrize("seed", range(1, 1 + scaled(4)))
def test_every_stretch_is_heard_on_postgres(seed):
    assert Oracle(simulate(seed, "postgres")).violations == {}


@pytest.mark.exhaustive
def test_a_seed_replays_exactly():
    assert simulate(2) == simulate(2)


@pytest.mark.exhaustive
def test_a_world_without_its_messages_breaks_every_duty():
    record = simulate(2)
    found = Oracle(replace(record, messages=[])).findings
    assert len(found) > len(Oracle(record).findings)
