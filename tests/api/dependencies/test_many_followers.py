"""A success of a parent without a schedule starts many children in later transactions."""

import asyncio

import pytest

from tests.api.dependencies.driver import instant, site
from tests.api.dependencies.families import (
    ON_SQLITE,
    count_operations,
    create_family,
    small_limits,
    start_all,
)
from tests.api.harness import JOBS
from tests.support import build
from tests.support.store.operations import take_steps

__all__ = ["site", "small_limits"]

PAST = "2027-01-10T00:00:00Z"


async def succeed(site, count=1, **body):
    """Trigger ``load`` and record its successes at once; return their periods."""
    api = site.api
    for _ in range(count):
        api.clock.now += 10
        await api.ask("POST", f"{JOBS}/load/trigger", status=202, json=body)
    claims = [claim for claim in await api.claim() if claim.job.name == "load"]
    await api.record(*(build.succeed(claim, api.clock.now) for claim in claims))
    return [claim.execution.logical_time for claim in claims]


async def list_periods(site, name):
    items = (await site.api.get(f"{JOBS}/{name}/periods"))["items"]
    return [(period["state"], period["reason"]) for period in items]


async def test_each_child_gets_one_run_for_each_success_in_order(site):
    api, store = site.api, site.api.store
    names = await create_family(site, 7, None)
    periods = await succeed(site, 2)
    await take_steps(store, api.clock.now)
    api.clock.now += 10
    await api.ask("POST", f"{JOBS}/load/trigger", status=202, json={"fire_time": PAST})
    await site.go()
    await site.end("load")
    while await count_operations(store):  # As two nodes do.
        api.clock.now += 1
        await asyncio.gather(*(take_steps(store, api.clock.now) for _ in range(2)))
    await start_all(site)
    for name in names:
        runs = sorted((claim.execution for claim in site.running[name]), key=lambda run: run.due)
        assert [run.logical_time for run in runs] == [*periods, instant(PAST)]


@ON_SQLITE
async def test_a_small_family_starts_with_the_success_unless_an_earlier_one_is_unfinished(site):
    names = await create_family(site, 3, None)
    first = await succeed(site)
    await site.api.ask("DELETE", f"{JOBS}/{names[2]}", status=204)
    second = await succeed(site)
    assert await site.runs(names[0]) == []
    await start_all(site)
    assert [time for name, time in site.started if name == names[0]] == first + second
    await succeed(site)
    assert (len(await site.api.claim()), await count_operations(site.api.store)) == (2, 0)


async def test_children_that_change_before_a_success_reaches_them(site):
    api = site.api
    paused, deleted, triggered, *others = await create_family(site, 6, None)
    await succeed(site, fire_time=PAST)
    api.clock.now += 1
    await site.job("new", after=["load"])
    await api.ask("POST", f"{JOBS}/{paused}/pause")
    await api.ask("DELETE", f"{JOBS}/{deleted}", status=204)
    await api.ask("POST", f"{JOBS}/{triggered}/trigger", status=202, json={"fire_time": PAST})
    assert await list_periods(site, "new") == []
    assert await start_all(site) == [triggered, *others]
    assert await site.outcomes(paused) == [("skipped", "paused")]


@pytest.mark.slow
@pytest.mark.common_sql
@pytest.mark.parametrize("change", ["rename parent", "pause parent", "rename child"])
async def test_a_change_between_pages_costs_no_child_its_run(site, change):
    api = site.api
    names = await create_family(site, 7, None)
    periods = await succeed(site, 2)
    await take_steps(api.store, api.clock.now)
    if change == "pause parent":
        await api.ask("POST", f"{JOBS}/load/pause")
    elif change == "rename parent":
        await site.patch("load", name="renamed")
    else:
        await site.patch(names[-1], name="renamed")
        names[-1] = "renamed"
    await start_all(site)
    assert sorted(site.started) == [(name, time) for name in names for time in periods]


async def test_the_operation_of_a_deleted_family_is_removed(site):
    api = site.api
    names = await create_family(site, 5, None)
    await succeed(site, 2)
    await take_steps(api.store, api.clock.now)
    for name in (*names, "load"):
        await api.ask("DELETE", f"{JOBS}/{name}", status=204)
    assert await start_all(site) == []


@ON_SQLITE
async def test_a_schedule_that_the_parent_gains_meanwhile_costs_no_child_its_run(site):
    names = await create_family(site, 5, None)
    await succeed(site)
    await site.patch("load", schedule={"cron": "0 1 * * *"})
    assert await start_all(site) == names


@ON_SQLITE
async def test_children_that_have_yet_to_lose_their_parents_schedule_start_too(site):
    names = await create_family(site, 9)
    await site.patch("load", schedule={"on_demand": True})
    await succeed(site)
    assert await start_all(site) == names


@pytest.mark.common_sql
@pytest.mark.parametrize("body", [{}, {"fire_time": PAST}])
async def test_a_period_whose_run_is_not_created_yet_is_in_progress(site, body):
    api = site.api
    first, *_, last = await create_family(site, 6, None)
    await site.patch(first, after=["load", last])
    await succeed(site, **body)
    await take_steps(api.store, api.clock.now)
    assert await list_periods(site, last) == [("in_progress", "expected")]
    assert await list_periods(site, first) == [("in_progress", "waiting")]
    grid = await api.get(f"{JOBS}/load/periods:grid")
    states = [row["cells"][0]["state"] for row in grid["rows"]]
    assert states == ["done"] + ["in_progress"] * 6
    plan = (await api.ask("POST", f"{JOBS}/load/repairs:preview", json={})).json()
    assert plan["remaining"] == []
    await start_all(site)
    assert await site.end(last) == [first]
    assert await site.incidents() == []


async def test_a_report_starts_and_audits_each_descendant_once(site):
    names = await create_family(site, 5, None)
    await site.monitor("upload")
    direct = ["load", *(f"direct-{number}" for number in range(4))]
    await site.patch("load", after=[{"monitor": "upload"}])
    for name in direct[1:]:
        await site.job(name, after=[{"monitor": "upload"}])
    started = await site.report("upload") + await start_all(site)
    assert sorted(started) == sorted(direct)
    assert sorted(await site.end("load") + await start_all(site)) == names
    entries = (await site.api.get("/api/v1/audit", action="job.trigger"))["items"]
    assert sorted(entry["subject"]["name"] for entry in entries) == sorted(direct + names)


@ON_SQLITE
async def test_many_small_families_in_one_transaction_leave_operations_too(site):
    api = site.api
    await create_family(site, 2, None)
    await succeed(site, 5)
    assert await count_operations(api.store) == 3
    assert len(await start_all(site)) == 10
