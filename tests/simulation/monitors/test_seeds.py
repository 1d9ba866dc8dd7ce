"""A failing seed prints its requests, and what the monitor showed after each."""

import re
from pathlib import Path

import pytest

from tests.simulation.monitors.scenario import Scenario
from tests.simulation.monitors.world import open_world
from tests.support.scale import seeds


@pytest.mark.parametrize("seed", [*seeds(20), 117])
async def test_a_monitor_follows_the_three_rules(seed):
    async with open_world() as world:
        try:
            await Scenario(world, seed).run()
        except AssertionError as error:
            error.add_note("\n".join(world.trace))
            raise


def test_the_oracle_shares_no_code_with_the_product():
    oracle = Path(__file__).with_name("oracle.py").read_text()
    assert not re.search(r"^\s*(from|import) (tocsin|tests)", oracle, re.MULTILINE)
