"""Every kind of operation, and the apply of a file, is interrupted after each transaction."""

import pytest

from tests.api.dependencies.driver import MONITORS, Site, instant
from tests.api.dependencies.families import EARLIER, check_all, create_family, small_limits
from tests.api.harness import EXECUTIONS, JOBS, serving
from tests.api.resources.plans import API, WEBHOOK, errors, job, send
from tests.support import build
from tests.support.store import staged_batches
from tests.support.store.operations import finish_operations, record_commits, restore
from tests.support.store.stores import InMemory, make_store
from tocsin.domain.instant import HOUR
from tocsin.store.port.operations import OperationKind

__all__ = ["small_limits"]


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.slow)])
async def site(request, tmp_path, monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.calendars.outdated_users.MAX_WRITE_COST", 1)
    for name in ("MAX_REVISED", "MIN_REVISED"):
        monkeypatch.setattr(f"tocsin.store.sql.changes.job_changes.{name}", 2)
    for name in ("MAX_AT_ONCE", "PAGE"):
        monkeypatch.setattr(f"tocsin.store.sql.access.audit_steps.{name}", 2)
    staged_batches.stage_each_job(monkeypatch)
    store = InMemory() if request.param == "sqlite" else make_store(request.param, tmp_path)
    if request.param != "sqlite":
        await store.open()
    async with serving(store) as api:
        api.clock.now = instant("11T12:00")
        yield Site(api)
    await store.close()


async def items(api, path, **query):
    return (await api.get(path, **query))["items"]


async def count_audited(api, action):
    return len(await items(api, f"{API}/audit", action=action))


async def list_started(api):
    return sorted(claim.job.name for claim in await api.claim(at=api.clock.now + 2))


# Each story returns a request, a function that observes its result, and the expected result.


async def job_batch(site, api):
    async def observe():
        stats = await api.get(f"{API}/stats")
        return await staged_batches.names(api.store), stats["jobs"]["active"]

    await staged_batches.prepare(api)
    request = api.ask("POST", staged_batches.BATCH, json={"jobs": staged_batches.NEW}, status=201)
    return request, observe, (staged_batches.ALL, 5)


async def job_change(site, api):
    async def observe():
        return [run["state"] for run in await items(api, EXECUTIONS)]

    await site.job("pay", overlap="queue")
    for _ in range(5):
        await api.ask("POST", f"{JOBS}/pay/trigger", status=202)
    return api.ask("POST", f"{JOBS}/pay/pause"), observe, ["cancelled"] * 5


async def calendar_edit(site, api):
    async def observe():
        return [user["next_fire_at"] for user in await items(api, JOBS)]

    await api.ask("PUT", staged_batches.CALENDAR, json={}, status=201)
    for name in "abc":
        await site.job(name, schedule=staged_batches.ON_OPEN_DAYS)
    request = api.ask("PUT", staged_batches.CALENDAR, json={"closed": ["2027-01-12"]})
    return request, observe, ["2027-01-13T07:00:00Z"] * 3


async def parent_edit(site, api):
    async def observe():
        children = [
            (child["after"], child["next_fire_at"]) for child in (await items(api, JOBS))[:5]
        ]
        return children, await count_audited(api, "job.update")

    await create_family(site, 5)
    request = site.patch("load", name="renamed", schedule=EARLIER)
    return request, observe, ([(["renamed"], "2027-01-12T00:30:00Z")] * 5, 6)


async def handler_rename(site, api):
    async def observe():
        handlers = [(await api.get(f"{JOBS}/{name}"))["on_failure"] for name in "abcde"]
        return handlers, await count_audited(api, "job.update")

    await site.job("alarm")
    for name in "abcde":
        await site.job(name, on_failure="alarm")
    return site.patch("alarm", name="renamed"), observe, (["renamed"] * 5, 6)


async def audit(site, api):
    async def observe():
        entries = await items(api, f"{API}/audit", action="job.update")
        return sorted((entry["subject"]["name"], entry["after"].get("via")) for entry in entries)

    names = await create_family(site, 6)
    expected = sorted([("load", None), *((name, "job load") for name in names)])
    return site.patch("load", schedule=EARLIER), observe, expected


async def follower_start(site, api):
    async def observe():
        return await list_started(api), await count_audited(api, "job.trigger")

    await site.monitor("upload")
    names = await create_family(site, 5, after=[{"monitor": "upload"}])
    request = api.ask(
        "POST", f"{MONITORS}/upload/reports", status=202, json={"status": "succeeded"}
    )
    return request, observe, (names, 5)


async def wakeup(site, api):
    names = await create_family(site, 8)
    await site.go("12T01:00")
    await check_all(api.store, api.clock.now)
    request = api.record(build.succeed(site.running["load"][0], api.clock.now))
    return request, lambda: list_started(api), names


@pytest.mark.slow(except_for=["sqlite-calendar_edit"])
@pytest.mark.parametrize("kind", OperationKind)
async def test_an_interrupted_operation_has_all_of_its_effect_or_none(site, kind):
    api, store = site.api, site.api.store
    request, observe, expected = await globals()[kind](site, api)
    before = await observe()
    async with record_commits(store) as commits:
        await request
        await check_all(store, api.clock.now)

    outcomes, unfinished = [], set()
    for rows in commits:
        await restore(store, rows)
        unfinished |= {operation.kind for operation in await store.list_operations()}
        await finish_operations(store, api.clock.now)
        await check_all(store, api.clock.now)
        await store.delete_abandoned_batches(api.clock.now + 2 * HOUR)
        assert await staged_batches.count_parts(store) == 0
        outcomes.append(await observe())
    assert kind in unfinished
    untouched = outcomes.count(before) if kind is OperationKind.JOB_BATCH else 0
    assert outcomes == [before] * untouched + [expected] * max(1, len(commits) - untouched)


FILE = {
    "channels": [{"name": "alerts", **WEBHOOK}],
    "pools": [{"name": "db", "concurrency": 1, "status": "paused"}],
    "monitors": [{"name": "feed", "status": "paused"}],
    "jobs": [job("kept", tags=["new"]), job("load", status="paused"), job("pay", after=["load"])],
}
APPLIED = {"alerts": False, "db": True, "feed": True, "kept": False, "load": True, "pay": False}


async def list_paused(api):
    """Return whether each resource is paused, by name."""
    return {
        item["name"]: item.get("paused") or "paused" in (item.get("status"), item.get("health"))
        for section in FILE
        for item in await items(api, f"{API}/{section}")
    }


@pytest.mark.slow
@pytest.mark.parametrize("site", ["sqlite"], indirect=True)
@pytest.mark.parametrize(
    ("next_file", "expected"), [(FILE, APPLIED), ({}, {})], ids=["same", "empty"]
)
async def test_the_apply_after_an_interrupted_one_leaves_exactly_its_file(
    site, next_file, expected
):
    api, options = site.api, {"owner": "shop", "prune": True}
    await send(api.client, "apply", jobs=[job("kept"), job("old")], **options)
    async with record_commits(api.store) as commits:
        await send(api.client, "apply", **FILE, **options)
    assert len(commits) > len(APPLIED)
    for rows in commits:
        await restore(api.store, rows)
        assert errors(await send(api.client, "apply", **next_file, **options)) == {}
        assert await list_paused(api) == expected


async def test_what_an_interrupted_apply_did_not_create_is_not_its_own(site):
    api = site.api
    async with record_commits(api.store) as commits:
        await send(api.client, "apply", owner="shop", **FILE)
    await restore(api.store, commits[0])
    api.clock.now += 1
    await send(api.client, "apply", **FILE)  # By hand.
    await send(api.client, "apply", owner="shop", prune=True)
    assert await list_paused(api) == APPLIED
