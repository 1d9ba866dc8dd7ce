"""Ordinary events. Each gets the job that it is aimed at, and yields the seconds that it waits.

An event begins ``LEAD`` seconds before one of the job's scheduled times. Events may coincide.
"""

from tests.simulation.jobs.work import person
from tests.simulation.jobs.work.application import REFUSED
from tests.support.stories.clock import HOUR, MINUTE, to_rfc3339

LEAD = 90


def _during_retries(rng):
    """Return the seconds from an event's start to a moment between two attempts of its run."""
    return LEAD + rng.choice([rng.uniform(3, 10), rng.uniform(15, 55), rng.uniform(70, 250)])


def _around_the_run(rng):
    return LEAD + rng.choice([rng.uniform(-80, -1), rng.uniform(0.1, 30), rng.uniform(30, 900)])


def _duration(rng):
    return round(rng.choice([rng.uniform(20, 200), rng.uniform(200, 900), rng.uniform(900, 4_500)]))


def _failure(rng):
    return rng.choice([500, 502, 503, REFUSED])


async def deploy(world, rng, job):
    yield rng.uniform(0, LEAD)
    world.application.add_trouble(world.jobs, rng.uniform(MINUTE, 8 * MINUTE), status=_failure(rng))


async def application_outage(world, rng, job):
    seconds = rng.uniform(10 * MINUTE, 70 * MINUTE)
    world.application.add_trouble(world.jobs, seconds, status=_failure(rng))
    yield seconds + rng.uniform(0, 10 * MINUTE)
    if rng.random() < 0.5:
        await person.repair_all(world)


async def bug(world, rng, job):
    """A job fails for a while. Its owner then triggers it, repairs it, or does both or neither."""
    seconds = rng.choice([rng.uniform(7 * MINUTE, 20 * MINUTE), rng.uniform(HOUR, 1.3 * HOUR)])
    world.application.add_trouble([job], seconds, status=500, seconds=rng.choice([1, 1, 40]))
    yield seconds
    for remedy in rng.sample([person.trigger, person.repair], rng.randint(0, 2)):
        yield rng.uniform(5, 4 * MINUTE)
        await remedy(world, job)


async def slow_runs(world, rng, job):
    """Calls take most of the default timeout or more, and then work or fail."""
    seconds, status = rng.choice([100, 230, 280, 400]), rng.choice([200, 200, 200, 500])
    yield rng.uniform(0, LEAD - 1)
    world.application.add_trouble([job], rng.uniform(LEAD, 900), status=status, seconds=seconds)


async def tocsin_outage(world, rng, job):
    if rng.random() < 0.4:  # It then often goes down during a call.
        world.application.add_trouble([job], 2 * LEAD, seconds=MINUTE)
    yield _around_the_run(rng)
    await world.stop_for(_duration(rng), crash=rng.random() < 0.5)


async def trigger(world, rng, job):
    yield _around_the_run(rng)
    await person.trigger(world, job)


async def trigger_during_retries(world, rng, job):
    """The owner may press Run while the job is still broken, and does so once it is mended."""
    trouble = world.application.add_trouble([job], HOUR, status=_failure(rng))
    yield _during_retries(rng)
    for _ in range(rng.choice([0, 0, 1, 2])):
        await person.trigger(world, job)
        yield rng.uniform(3, 30)
    trouble.until = world.time
    await person.trigger(world, job)


async def pause(world, rng, job):
    yield _around_the_run(rng)
    async for seconds in _pause_for_a_while(world, rng, rng.choice([[job], world.jobs])):
        yield seconds


async def pause_during_retries(world, rng, job):
    wait = _during_retries(rng)
    world.application.add_trouble([job], wait, status=_failure(rng), seconds=rng.choice([1, 40]))
    yield wait
    async for seconds in _pause_for_a_while(world, rng, [job]):
        yield seconds


async def _pause_for_a_while(world, rng, jobs):
    """Pause jobs with an end, without one, or with one that the owner does not wait for."""
    seconds, times = _duration(rng), rng.choice([None, None, "skipped"])
    end = rng.choice([None, seconds, seconds + HOUR])
    times = "run" if end and rng.random() < 0.6 else times
    jobs = [job for job in jobs if world.is_surely_active(job)]
    for job in jobs:
        await person.pause(world, job, seconds=end, times=times)
    yield seconds
    for job in jobs if end != seconds else ():
        await person.resume(world, job)


async def mark(world, rng, job):
    """The owner deals with a failed run by hand, while it is retried or once it is listed."""
    time = job.next_time(world.time)
    world.application.add_trouble([job], 8 * MINUTE, status=_failure(rng))
    yield rng.choice([_during_retries(rng), rng.uniform(8 * MINUTE, 20 * MINUTE)])
    listed = (await world.read_list())[job.name]
    time = rng.choice([time, *filter(job.is_scheduled_at, sorted(listed))])
    await person.mark(world, job, rng.choice(["done", "skipped"]), to_rfc3339(time))


async def skip_next(world, rng, job):
    yield rng.uniform(0, LEAD - 1)
    await person.mark(world, job, "skipped", "next")


async def repair(world, rng, job):
    yield LEAD + rng.uniform(0, 30 * MINUTE)
    await (person.repair_all(world) if rng.random() < 0.3 else person.repair(world, job))
