"""Add jobs to a pool, and see which of them start or wait."""

from tests.support.build import MINUTE, NOW, at, job
from tests.support.drive import add, claim_all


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
