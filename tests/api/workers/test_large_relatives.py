"""A request holds few definitions at once, however many jobs it reaches."""

import tracemalloc

import pytest

from tests.api.harness import JOBS

API = "/api/v1"
HOURLY = {"cron": "0 * * * *", "calendar": "office"}
DAILY = HOURLY | {"cron": "0 3 * * *"}
COUNT = 20
LARGE = {"url": "https://example.com/", "body": [[]] * 6_000}
DECODED = 6_000 * 64
"""The bytes that one such body takes in memory."""


@pytest.fixture
async def family(api, monkeypatch):
    """A root with large children. The limits are as much smaller than real as the definitions."""
    monkeypatch.setattr("tocsin.store.sql.dependencies.followers.BYTES_PER_READ", 15_000)
    monkeypatch.setattr("tocsin.store.sql.dependencies.store.MAX_FOLLOW_COST", 15_000)
    await api.ask("PUT", f"{API}/calendars/office", status=201, json={})
    await api.ask("PUT", f"{API}/pools/db", status=201, json={"concurrency": 1})
    await api.create(name="root", schedule=HOURLY)
    names = [f"child-{number}" for number in range(COUNT)]
    for name in names:
        await api.create(name=name, schedule=None, after=["root"], target=LARGE, pool="db")
    await api.create(name="join", after=names)
    await api.create(name="last")
    return api


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "path", "body"),
    [
        ("PATCH", "jobs/root", {"schedule": DAILY}),
        ("PATCH", "jobs/join", {"description": "has large parents"}),
        ("PATCH", "jobs/last", {"after": ["join"]}),
        ("GET", "jobs/root/dependencies", None),
        ("GET", "jobs/join/dependencies", None),
        ("GET", "jobs/root/periods:grid", None),
        ("PUT", "pools/db", {"concurrency": 2}),
    ],
)
async def test_the_relatives_of_a_job_are_not_in_memory_together(family, method, path, body):
    await family.ask("PATCH", f"{JOBS}/root", json={"name": "warm"})  # It fills the caches.
    await family.ask("PATCH", f"{JOBS}/warm", json={"name": "root"})
    tracemalloc.start()
    try:
        await family.ask(method, f"{API}/{path}", json=body)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < COUNT * DECODED / 2


@pytest.mark.slow
async def test_large_children_follow_in_turn_and_each_is_audited(family):
    async def count_followed():
        jobs = (await family.get(JOBS))["items"]
        return sum(job.get("inherited_schedule", {}).get("cron") == DAILY["cron"] for job in jobs)

    await family.ask("PATCH", f"{JOBS}/root", json={"schedule": DAILY})
    assert await count_followed() == 1
    entries = (await family.get(f"{API}/audit", action="job.update"))["items"]
    assert len({entry["subject"]["name"] for entry in entries}) == len(entries) == 1 + COUNT
    while await family.store.check_dependencies(now=family.clock.now):
        pass
    assert await count_followed() == COUNT


async def test_only_a_worker_loads_all_of_a_namespaces_calendars(api, monkeypatch):
    list_documents, listed = api.store.list_documents, []

    async def record(namespace, *kinds):
        listed.extend(kinds)
        return await list_documents(namespace, *kinds)

    monkeypatch.setattr(api.store, "list_documents", record)
    await api.ask("PUT", f"{API}/calendars/office", status=201, json={"description": "Head office"})
    await api.ask("PUT", f"{API}/calendars/office?dry_run=true", json={"closed": ["2027-01-04"]})
    await api.get(f"{API}/calendars/office")
    await api.create(schedule=HOURLY)
    assert "Head office" in (await api.ask("GET", f"{API}/search?q=office")).text
    assert "calendar" not in listed
    on_node = await api.get(f"{API}/calendars")
    monkeypatch.setattr("tocsin.api.calendars.routes.MAX_LISTED_ON_NODE", 0)
    assert await api.get(f"{API}/calendars") == on_node
    monkeypatch.setattr("tocsin.services.workers.pool.SMALL_WORK", 0)
    monkeypatch.setattr(api.context.services.workers, "_has_room", lambda *_: False)
    await api.ask("GET", f"{API}/calendars", status=507)
