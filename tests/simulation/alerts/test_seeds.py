"""A few seeds on each store. Replay one with ``python -m tests.simulation.alerts SEED --trace``."""

import re
from pathlib import Path

import pytest

from tests.simulation.alerts.scenario import Scenario
from tests.simulation.alerts.world import World
from tests.support.scale import seeds
from tests.support.stories.database import SimDatabase


def simulate(seed, store="sqlite"):
    world = World(seed, store, lower_caps=True)
    world.run(Scenario(world).run)
    return world


@pytest.mark.slow(except_for=["10"])
@pytest.mark.parametrize("seed", seeds(12, first=10))
def test_the_guarantee_holds_on_sqlite(seed):
    assert simulate(seed).oracle.violations == {}


@pytest.mark.exhaustive(except_for=["postgres-14"])
@pytest.mark.parametrize("seed", seeds(2, first=14))
@pytest.mark.parametrize("store", ["postgres", "replicated"])
def test_the_guarantee_holds_on(store, seed):
    oracle = simulate(seed, store).oracle
    assert oracle.violations == {}


@pytest.mark.exhaustive
@pytest.mark.parametrize("seed", [226, 255])
def test_the_oracle_times_a_message_from_when_it_became_due(seed):
    """226 routes to a channel that awaited an escalation. In 255, a counted storm keeps growing."""
    assert simulate(seed).oracle.violations == {}


@pytest.mark.exhaustive
@pytest.mark.slow
def test_a_seed_replays_exactly(monkeypatch):
    """Also if every poll reaches the database."""
    first = simulate(7).trace
    monkeypatch.setattr(SimDatabase, "remember", lambda *_: None)
    assert simulate(7).trace == first


def test_the_oracle_shares_no_code_with_the_product():
    imports = re.compile(r"^\s*(from|import) tocsin", re.MULTILINE)
    here = Path(__file__).parent
    files = [*here.glob("*.py"), *here.glob("stretches/*.py")]
    files.remove(here / "test_failing_nodes.py")  # It uses the engine's simulation.
    assert [file.name for file in files if imports.search(file.read_text())] == []
