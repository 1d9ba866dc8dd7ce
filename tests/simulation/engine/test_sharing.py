"""Nodes on one database share a steady load."""

from collections import Counter

import pytest

from tests.simulation.engine.definitions import URL, every
from tests.simulation.engine.world import World

JOBS = 10
SECONDS = 30


@pytest.mark.slow
@pytest.mark.parametrize("apart", [0.01, 0.06])
def test_each_of_four_nodes_makes_about_a_quarter_of_the_calls_whenever_they_started(apart):
    world = World()

    async def story(world):
        for name in "abcd":
            world.start_node(name)
            await world.sleep(apart)
        for number in range(JOBS):
            schedule = every(world, "1s", start=3 + number / JOBS, until=3 + SECONDS)
            await world.create({"schedule": schedule, "target": URL})
        await world.sleep(SECONDS + 4)

    world.run(story)
    calls = Counter(call.incarnation for call in world.receiver.calls)
    assert len(calls) == 4
    assert all(0.15 <= count / calls.total() <= 0.35 for count in calls.values()), calls
