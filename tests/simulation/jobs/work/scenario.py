"""Chooses the jobs and events of a seed."""

import random

from tests.simulation.jobs.work import events, person
from tests.simulation.jobs.work.kinds import CHILDREN, DATED, FREQUENT, JOBS, NIGHT, PLAIN
from tests.simulation.jobs.work.record import CLAIM_HORIZON
from tests.simulation.jobs.work.world import World
from tests.support.stories.clock import DAY, HOUR, MINUTE

WEIGHTS = {
    events.deploy: 2,
    events.application_outage: 1,
    events.bug: 3,
    events.slow_runs: 2,
    events.tocsin_outage: 2,
    events.trigger: 2,
    events.trigger_during_retries: 2,
    events.pause: 3,
    events.pause_during_retries: 2,
    events.mark: 1,
    events.skip_next: 0.5,
    events.repair: 2,
}
EVENTS_PER_NIGHT = 6

LAST_EVENT = NIGHT + HOUR
"""The time of day of the last scheduled time that an event is aimed at."""


def run_seed(seed, store="sqlite"):
    """Run a world, and return it. One without a frequent job is cheap enough for two nights."""
    rng = random.Random(f"{seed} work")
    if seed % 4 == 3:
        jobs = [*PLAIN, rng.choice(DATED)]
        start, nights = NIGHT - HOUR - 7 * MINUTE, 2
    elif seed % 4 == 1:
        jobs = [JOBS["poll"], rng.choice([*CHILDREN, CHILDREN[1]]), rng.choice(PLAIN)]
        start, nights = NIGHT - 22 * MINUTE, 1
    else:
        jobs = [rng.choice(FREQUENT), rng.choice(PLAIN), rng.choice(DATED)]
        start, nights = NIGHT - 22 * MINUTE, 1

    async def story(world):
        await world.jump(start)
        for job in jobs:
            await world.create(job)
        for night in range(nights):
            for _ in range(EVENTS_PER_NIGHT):
                _plan_event(world, rng, start + night * DAY, LAST_EVENT + night * DAY)
        await world.play()
        await world.finish()
        await _repair_in_the_morning(world, rng)
        await world.finish()

    # A run or a retry that a node has claimed ahead takes other paths through a pause or a trigger.
    return World(store).run(story, claim_horizon=f"{rng.choice([0, CLAIM_HORIZON])}s")


def _plan_event(world, rng, start, end):
    (event,) = rng.choices(list(WEIGHTS), WEIGHTS.values())
    job = rng.choice(world.jobs)
    time = rng.choice(job.times(start + events.LEAD, end))
    # Each event has its own generator, so that a change of Tocsin changes little else in a seed.
    world.plan(time - events.LEAD, event(world, random.Random(rng.random()), job))


async def _repair_in_the_morning(world, rng):
    if rng.random() < 0.3:
        await person.repair_all(world)
    else:
        for job in world.jobs:
            await person.repair(world, job)
