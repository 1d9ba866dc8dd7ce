"""The nightly chain ``dump``, ``purge``, ``mail``, created on 11 January 2027."""

import pytest

from tests.api.dependencies.driver import Site, instant, short, site
from tests.api.harness import JOBS

__all__ = ["site"]

NIGHTLY = "0 1 * * *"
ONCE = {"retry": {"max_attempts": 1}}


async def create_chain(site, tags=None):
    """Create the jobs; ``tags`` has those of each, by name."""
    for name, parent in (("dump", None), ("purge", "dump"), ("mail", "purge")):
        fields = {"after": [parent], "wait": "1h"} if parent else {"cron": NIGHTLY}
        await site.job(name, tags=(tags or {}).get(name, []), **fields, **ONCE)


async def run_night(site, day, *, failing=None):
    """Run the chain, up to the end of all waits."""
    await site.go(f"{day}T01:00")
    await finish_runs(site, failing=failing)
    await site.go(f"{day}T03:00")


async def finish_runs(site, *, failing=None):
    """End runs and advance backfills until nothing more starts; return the runs in order."""
    store, clock, known = site.api.store, site.api.clock, len(site.started)
    idle = 0
    while idle < 3:  # A backfill notices its parent's end at its next check.
        idle += 1
        for name in [name for name, claims in site.running.items() if claims]:
            await site.end(name, ok=name != failing)
            idle = 0
        for backfill_id in await store.list_due_backfills(clock.now):
            await store.advance_backfill(backfill_id, now=clock.now)
        if await site.go(clock.now + 10_000):
            idle = 0
    return site.started[known:]


async def states(site, job, **query):
    """The day, state and reason of each period on the first page."""
    items = (await site.api.get(f"{JOBS}/{job}/periods", **query))["items"]
    return [(short(item["fire_time"]), item["state"], item["reason"]) for item in items]


def steps(repair):
    return [(step["job_name"], step["total"]) for step in repair["steps"]]


def on_day(day, *names):
    return [(name, instant(f"{day}T01:00")) for name in names]


@pytest.fixture
async def chain(site: Site) -> Site:
    """The 12th is done. On the 13th ``dump`` failed, and on the 14th ``purge``."""
    await create_chain(site)
    for day, failing in ((12, None), (13, "dump"), (14, "purge")):
        await run_night(site, day, failing=failing)
    return site


@pytest.fixture
def local(api) -> Site:
    """A site on SQLite only, for what the store does not decide."""
    api.clock.now = instant("11T12:00")
    return Site(api)
