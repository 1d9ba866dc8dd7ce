"""Jobs that fail at given times of a story."""

from tests.support.stories.clock import HOUR, MINUTE


async def refuse():
    return 500, None


async def fail_at(site, name, time, **fields):
    site.receivers[name] = refuse
    await site.add_job(name, f"{time // MINUTE % 60} {time // HOUR} * * *", **fields)
    await site.jump(time, stay=30)


async def advance(site, until, step=5 * MINUTE):
    while site.time + step < until + MINUTE:
        await site.jump((site.time // step + 1) * step, stay=70)
