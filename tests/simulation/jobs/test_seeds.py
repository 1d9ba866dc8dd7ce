"""A few seeds on each store. Replay one with ``python -m tests.simulation.jobs SEED --trace``."""

import re
from pathlib import Path

import pytest

from tests.simulation.jobs.oracle import judge
from tests.simulation.jobs.user import User
from tests.simulation.jobs.world import World
from tests.support.scale import seeds


def simulate(seed, store="sqlite"):
    world = World(seed, store)
    world.run(User(world).run)
    return world


@pytest.mark.slow(except_for=["0"])
@pytest.mark.parametrize("seed", seeds(12))
def test_what_is_said_about_jobs_is_true_on_sqlite(seed):
    assert judge(simulate(seed).history).violations == {}


@pytest.mark.exhaustive
@pytest.mark.parametrize("seed", [20, 21])
@pytest.mark.parametrize("store", ["postgres", "replicated"])
def test_what_is_said_about_jobs_is_true_on(store, seed):
    assert judge(simulate(seed, store).history).violations == {}


@pytest.mark.exhaustive
def test_a_seed_replays_exactly():
    assert simulate(7).trace == simulate(7).trace


def test_the_oracle_shares_no_code_with_the_product():
    imports = re.compile(r"^\s*(from|import) tocsin", re.MULTILINE)
    files = Path(__file__).parent.rglob("*.py")
    assert [file.name for file in files if imports.search(file.read_text())] == []
