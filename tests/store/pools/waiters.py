"""Add jobs to a pool, and see which of them start or wait."""

from tests.support.build import MINUTE, NOW, at, job
from tests.support.store.drive import add, claim_all
from tocsin.store.port.pools import PoolUsage


def one_offs(names, pool="db", **fields):
    """Jobs that were due a millisecond apart, in this order, just before ``NOW``."""
    return [
        job(name, at(NOW - len(names) + index), pool=pool, **fields)
        for index, name in enumerate(names)
    ]


async def add_due(store, *jobs):
    await add(store, *jobs, after=NOW - MINUTE)


async def started(store, now=NOW, **fields):
    return [one.job.name for one in await claim_all(store, now, **fields)]


async def queue(store, pool="db"):
    lists = await store.pool_entries("default", pool, limit=100)
    return tuple([one.job_name for one in entries] for entries in lists)


async def set_paused(store, paused=True, now=NOW):
    await store.set_pool_paused("default", "db", paused=paused, now=now)


async def usage(store, now=NOW):
    return (await store.pool_usage("default", now=now)).get("db", PoolUsage())


async def first_wait(store, now=NOW):
    _, waiting = await store.pool_entries("default", "db", limit=1)
    return await store.pool_wait(waiting[0].execution_id, now=now)
