"""Edits and results reach a job's many children in several transactions."""

from itertools import pairwise

import pytest

from tests.api.dependencies.driver import instant, site
from tests.api.dependencies.families import (
    EARLIER,
    ON_SQLITE,
    check_all,
    count_operations,
    create_family,
    small_limits,
    start_all,
)
from tests.api.harness import JOB, JOBS
from tests.store.rows import sql
from tests.support.store.operations import take_steps
from tocsin.domain.instant import MINUTE
from tocsin.store.sql.dependencies import store as dependencies

__all__ = ["site", "small_limits"]


async def edit_parent(site):
    await site.patch("load", name="renamed", schedule=EARLIER)


async def test_all_waiting_children_start_once(site):
    names = await create_family(site, 10)
    await site.go("12T01:00")
    assert await start_all(site) == []
    first = await site.end("load")
    assert (len(first), await count_operations(site.api.store)) == (2, 1)
    assert sorted(first + await start_all(site)) == names


async def test_children_that_an_edit_has_not_reached_pair_as_if_it_had(site):
    names = await create_family(site, 7, schedule={"cron": "0 8 * * *"})
    await site.go("12T01:00")
    await site.end("load")
    site.api.clock.now = instant("12T07:00")
    await site.patch("load", schedule={"cron": "0 6 * * *"})
    await site.patch("load", name="renamed")
    await site.api.ask("POST", f"{JOBS}/{names[-1]}/skip")  # It still names `load`.
    assert await count_operations(site.api.store) == 1
    site.api.clock.now = instant("12T08:00")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(dependencies, "WAITS_PER_TRANSACTION", 100)
        await site.api.claim()
    for name in names[:-1]:
        assert await site.needs(name) == [("renamed", "12T01:00", True)]
    await check_all(site.api.store, site.api.clock.now)
    jobs = (await site.api.get(JOBS))["items"]
    assert [job["after"] for job in jobs if job["name"] in names] == [["renamed"]] * len(names)
    links = await sql(site.api.store, "SELECT DISTINCT last_period, stale_since FROM job_parents")
    assert links == [(instant("12T01:00"), None)]


@ON_SQLITE
async def test_a_small_edit_need_not_wait_for_all_children_of_a_large_one(site):
    await create_family(site, 20)
    await site.job("other", "0 1 * * *")
    for name in "abc":
        await site.job(name, after=["other"])
    await edit_parent(site)
    site.api.clock.now += 1
    await site.patch("other", schedule=EARLIER)
    while (await site.api.get(f"{JOBS}/c"))["inherited_schedule"]["cron"] != EARLIER["cron"]:
        assert await take_steps(site.api.store, site.api.clock.now)
    assert (await site.api.get(f"{JOBS}/child-010"))["after"] == ["load"]


@ON_SQLITE
async def test_new_runs_are_checked_with_namespaces_in_turn_and_the_rest_is_not_overdue(site):
    api, other = site.api, {"headers": {"Tocsin-Namespace": "other"}}
    names = await create_family(site, 10)
    for job in ({"name": "a", "schedule": {"cron": "0 1 * * *"}}, {"name": "b", "after": ["a"]}):
        await api.ask("POST", JOBS, status=201, json=JOB | {"schedule": None} | job, **other)
    api.clock.now = instant("12T01:00")
    await api.claim()
    (run,) = (await api.ask("GET", "/api/v1/executions?job=b", **other)).json()["items"]
    assert run["wait_until"] == "2027-01-13T01:00:00Z"
    checked = {name for name in names if "wait_until" in (await site.runs(name))[0]}
    assert len(checked) == 1
    api.clock.now += 17 * MINUTE
    await api.store.record_availability(api.clock.now, gap=2**50)
    for _ in range(2):
        await api.store.reconcile_alerts(api.clock.now, full=True)
    # The checked one shares the incident of its parent, which has not run.
    assert {name for subjects in await site.incidents() for name in subjects} & {*names} == checked


async def test_the_store_finds_a_cycle_that_a_concurrent_edit_forms(site, monkeypatch):
    change = site.api.store.change_job
    await site.job("middle", "0 1 * * *")
    for parent, name in pairwise([None, "top", "step-1", "step-2"]):
        await site.job(name, "0 1 * * *", after=[parent] if parent else [])

    async def interfere(*arguments, **options):
        monkeypatch.setattr(site.api.store, "change_job", change)
        await site.patch("top", after=["middle"])
        return await change(*arguments, **options)

    monkeypatch.setattr(site.api.store, "change_job", interfere)
    await site.patch("middle", status=422, after=["step-2"])
