"""Parents with many children, and limits that are as much smaller than the real ones."""

import pytest

from tests.api.harness import JOB, JOBS
from tests.store.rows import sql
from tests.support.store.operations import take_steps
from tocsin.store.sql.dependencies import edited_parents, wakeups
from tocsin.store.sql.dependencies import store as dependencies
from tocsin.store.sql.results import starts

EARLIER = {"cron": "30 0 * * *"}
ON_SQLITE = pytest.mark.parametrize("site", ["sqlite"], indirect=True)


@pytest.fixture(autouse=True)
def small_limits(monkeypatch):
    for name in ("WAITS", "EDITS"):
        monkeypatch.setattr(dependencies, f"{name}_PER_TRANSACTION", 2)
    monkeypatch.setattr(edited_parents, "LINKS_PER_STEP", 2)
    monkeypatch.setattr(wakeups, "WOKEN_PER_TRANSACTION", 3)
    monkeypatch.setattr(wakeups, "WOKEN_PER_STEP", 6)
    monkeypatch.setattr(starts, "WAITS_PER_TRANSACTION", 2)
    monkeypatch.setattr(starts, "CHILDREN_PER_PAGE", 2)
    monkeypatch.setattr(starts, "STARTED_AT_ONCE", 4)


async def create_family(site, count, cron="0 1 * * *", **fields):
    """Create ``load``, and return the names of its children."""
    await sql(site.api.store, "DELETE FROM nodes")
    await site.job("load", cron)
    fields = {"overlap": "allow", **fields}
    names = [f"child-{number:03}" for number in range(count)]
    jobs = [{**JOB, "name": name, "schedule": None, "after": ["load"], **fields} for name in names]
    await site.api.ask("POST", f"{JOBS}:batch", status=201, json={"jobs": jobs})
    return names


async def check_all(store, now):
    """Check as a node does: only while its poll finds work, and again a moment later."""
    for at in (now, now + 1, now + 2):
        pending = await store.pending_work(at, key="")
        if pending.operations or (pending.dependencies_at or at + 1) <= at:
            while await take_steps(store, at):
                pass
    assert await count_operations(store) == 0


async def count_operations(store):
    return (await sql(store, "SELECT count(*) FROM unfinished_operations"))[0][0]


async def start_all(site):
    await check_all(site.api.store, site.api.clock.now)
    return await site.go(site.api.clock.now + 2)
