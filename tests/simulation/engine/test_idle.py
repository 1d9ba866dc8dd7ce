"""A node that has stopped its claims for lack of work starts every run as early as a busy one."""

import itertools

import pytest

from tests.simulation.engine.definitions import URL, at
from tests.simulation.engine.faults import Fate
from tests.simulation.engine.world import World
from tocsin.domain.instant import HOUR

pytestmark = pytest.mark.parametrize("overlap", ["allow", "skip"])


async def become_idle(world, node, *, then=0.0):
    await world.until(node.engine.core.idleness.is_idle)
    await world.sleep(1 + then)


@pytest.mark.slow
@pytest.mark.parametrize("poll_takes", [0, 0.2])
def test_new_jobs_and_triggers_start_on_time_in_every_phase_of_the_poll(overlap, poll_takes):
    async def story(world):
        # A slow poll returns "nothing is due" after the job was created.
        world.faults.decide = lambda _, name: Fate(after=poll_takes * (name == "pending_work"))
        node = world.start_node()
        for phase, due_in in itertools.product((0.1, 0.5, 0.85, 0.95), (0.05, 0.55, 0.7, 1.2, 15)):
            await become_idle(world, node, then=phase)
            definition = {"schedule": at(world, due_in), "target": URL, "overlap": overlap}
            job = await world.create(definition)
            await world.sleep(due_in + 0.1)
            await become_idle(world, node, then=phase)
            await node.ask(lambda job=job: node.triggers.trigger(job.id, {}))
            await world.sleep(0.1)
            delays = [call.left_wall - call.fire_time for call in world.receiver.of(job.id)]
            assert delays == pytest.approx([0, 0], abs=2), (phase, due_in)

    World().run(story)


@pytest.mark.slow
@pytest.mark.parametrize("fate", [Fate(fails=True), Fate(before=60)], ids=["fails", "hangs"])
def test_a_run_starts_on_time_although_the_poll_stops_working(overlap, fate):
    async def story(world):
        node = world.start_node()
        await world.sleep(0.1)
        job = await world.create({"schedule": at(world, 25), "target": URL, "overlap": overlap})
        await become_idle(world, node, then=7)
        assert not node.engine.core.problems()
        world.faults.decide = lambda _, name: fate if name == "pending_work" else Fate()
        await world.sleep(20)
        (call,) = world.receiver.of(job.id)
        assert call.left_wall - call.fire_time <= 2

    World().run(story)


def test_a_jump_of_the_databases_clock_is_followed_within_a_second(overlap):
    async def story(world):
        node = world.start_node()
        await world.sleep(0.1)
        job = await world.create({"schedule": at(world, 3_610), "target": URL, "overlap": overlap})
        await become_idle(world, node, then=3.3)
        world.jump(HOUR)
        await world.sleep(1.01)
        assert abs(node.clock.now() - world.store_now()) < 10
        await world.sleep(6)
        assert len(world.receiver.of(job.id)) == 1

    World(store_clock=True).run(story)
