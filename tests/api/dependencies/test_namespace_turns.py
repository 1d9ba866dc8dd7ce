"""One namespace's large family does not keep another's children waiting until it is done."""

import pytest

from tests.api.dependencies.driver import instant, site
from tests.api.dependencies.families import (
    EARLIER,
    check_all,
    create_family,
    small_limits,
)
from tests.api.harness import JOB, JOBS
from tests.store.rows import sql
from tests.support import build
from tests.support.store.operations import take_steps

__all__ = ["site", "small_limits"]

OTHER = {"headers": {"Tocsin-Namespace": "other"}}
MANY = 40


async def create_families(site, cron, **fields):
    """Create a large family, and then one of three children in another namespace."""
    await create_family(site, MANY, cron, **fields)
    site.api.clock.now += 1
    parent = {"name": "load", "schedule": cron and {"cron": cron}}
    children = ({"name": name, "schedule": None, "after": ["load"], **fields} for name in "abc")
    for job in (parent, *children):
        await site.api.ask("POST", JOBS, status=201, json=JOB | job, **OTHER)


async def count_runs(site, namespace, condition):
    query = f"SELECT count(*) FROM executions WHERE namespace = '{namespace}' AND {condition}"
    return (await sql(site.api.store, f"{query} AND job_name <> 'load'"))[0][0]


async def count_before_the_other(site, condition):
    """Check until the small family's runs meet a condition; count the large one's that do."""
    while await count_runs(site, "other", condition) < 3:
        site.api.clock.now += 1
        assert await take_steps(site.api.store, site.api.clock.now)
    return await count_runs(site, "default", condition)


@pytest.mark.slow(except_for=["sqlite-0 1 * * *-True"])
@pytest.mark.common_sql(except_for=["postgres-0 1 * * *-True"])
@pytest.mark.parametrize("together", [False, True])
@pytest.mark.parametrize("cron", ["0 1 * * *", None])
async def test_children_start_in_turn(site, cron, together):
    api = site.api
    await create_families(site, cron)
    for namespace in () if cron else ({}, OTHER):
        await api.ask("POST", f"{JOBS}/load/trigger", status=202, **namespace)
    await site.go("12T01:00")
    await check_all(api.store, api.clock.now)
    large, small = sorted(site.running["load"], key=lambda claim: claim.job.namespace)
    for claims in [(large, small)] if together else [(large,), (small,)]:
        await api.record(*(build.succeed(claim, api.clock.now) for claim in claims))
        api.clock.now += 1
        await take_steps(api.store, api.clock.now)
    assert await count_before_the_other(site, "available_at IS NOT NULL") < MANY // 2


async def test_waits_end_in_turn(site):
    await create_families(site, "0 1 * * *", wait="1h")
    await site.go("12T01:00")
    await check_all(site.api.store, site.api.clock.now)
    site.api.clock.now = instant("12T02:00") + 10
    await site.api.store.record_availability(site.api.clock.now, gap=2**50)
    await sql(  # Behind the others, whatever their ids.
        site.api.store,
        "UPDATE parent_waits SET check_at = check_at + 5"
        " WHERE job_id IN (SELECT id FROM jobs WHERE namespace = 'other')",
    )
    assert await count_before_the_other(site, "state = 'skipped'") < MANY // 2


@pytest.mark.slow
async def test_children_follow_an_edit_while_another_parent_is_edited_again_and_again(site):
    api = site.api
    await create_families(site, "0 1 * * *")
    await site.patch("load", schedule=EARLIER)
    await api.ask("PATCH", f"{JOBS}/load", json={"name": "renamed"}, **OTHER)
    for minute in range(10):
        api.clock.now += 100
        await site.patch("load", schedule={"cron": f"{minute} 0 * * *"})
        await take_steps(api.store, api.clock.now)
    jobs = (await api.ask("GET", JOBS, **OTHER)).json()["items"]
    assert [job["after"] for job in jobs if job["name"] != "renamed"] == [["renamed"]] * 3
