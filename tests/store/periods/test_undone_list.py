"""The list of undone work and marks, on each store and through the API."""

import asyncio

import pytest

from tests.api.harness import JOBS, serving
from tests.store.rows import sql
from tests.support import build
from tests.support.store.operations import record_commits
from tocsin.domain.executions.retention import Retention
from tocsin.domain.instant import DAY, HOUR, format_instant
from tocsin.domain.periods.latest_time import LATEST_TIME_FORMAT

UNDONE = "/api/v1/undone"
HOURLY = {"schedule": {"every": "1h"}, "retry": {"max_attempts": 1}, "track": "every"}


@pytest.fixture
async def api(store):
    async with serving(store) as api:
        yield api


async def run(api, hours=1, *, ok=False):
    for _ in range(hours):
        api.clock.now += HOUR
        await api.run(ok=ok)


async def count(api, **query):
    page = await api.get(UNDONE, **query)
    return page["total"], page["expired"]


async def test_an_ordinary_success_writes_no_further_row(api):
    await api.create(**HOURLY)
    async with record_commits(api.store) as commits:
        await run(api, ok=True)
    assert [
        table.name for table, rows in commits[-1].items() if rows and "period" in table.name
    ] == []


async def test_the_list_has_pages_and_loses_a_deleted_job(api):
    for name in "ab":
        await api.create(name=name, **HOURLY)
    once = {"schedule": {"at": format_instant(api.clock.now + HOUR)}, "track": "latest"}
    await api.create(name="reminder", **HOURLY | once)
    await run(api, 2)
    first = await api.get(UNDONE, limit=3)
    items = first["items"] + (await api.get(UNDONE, cursor=first["next_cursor"]))["items"]
    assert [item["job_name"] for item in items] == ["b", "a", "b", "a"]
    assert (await api.get(UNDONE, limit=4))["next_cursor"] is None
    assert await count(api, job="a") == (2, 0)
    await api.ask("DELETE", f"{JOBS}/a", status=204)
    assert (await count(api), await api.store.count_undone_by_namespace()) == (
        (2, 0),
        {"default": 2},
    )


async def test_an_edit_of_track_adds_and_removes_nothing(api):
    await api.create(name="pay", **HOURLY | {"track": "latest"})
    for track in ("every", "latest"):
        await run(api)
        await api.ask("PATCH", f"{JOBS}/pay", json={"track": track})
    assert await count(api) == (1, 0)


async def test_entries_outlast_retention_and_then_become_a_count(api, monkeypatch):
    async def expire(days):
        now = api.clock.now + days * DAY
        await api.store.review_undone(now=now)
        await api.store.delete_history(before=now - DAY, limit=100)
        await api.store.trim_job_histories(
            now=now, default=Retention(executions=DAY), start=None, limit=100
        )
        return await count(api), len(await sql(api.store, "SELECT id FROM executions"))

    monkeypatch.setattr("tocsin.store.sql.periods.entries.MAX_ENTRIES", 2)
    await api.create(**HOURLY)
    await run(api, 3)
    assert (await expire(399), await expire(401)) == (((2, 1), 2), ((0, 3), 0))
    assert (await api.ask("POST", f"{UNDONE}:dismiss")).json() == {"dismissed": 3}
    assert await count(api) == (0, 0)


async def test_two_runs_of_one_period_that_fail_at_once_list_it(api):
    await api.create(name="pay", overlap="allow", **HOURLY)
    await run(api, ok=True)
    period = format_instant(api.clock.now)
    for _ in range(2):
        api.clock.now += 1_000
        await api.ask("POST", f"{JOBS}/pay/trigger", status=202, json={"fire_time": period})
    await asyncio.gather(
        *[api.record(build.fail(claim, api.clock.now)) for claim in await api.claim()]
    )
    assert await count(api) == (1, 0)


@pytest.mark.slow
async def test_a_mark_ends_a_waiting_run_and_is_audited_once(api):
    await api.create(name="load", **HOURLY | {"target": {"url": "https://example.com/{{ since }}"}})
    await api.create(name="pay", schedule=None, after=["load"])
    await run(api)
    mark = {
        "status": "skipped",
        "periods": ["latest", "next"],
        "downstream": True,
        "note": "holiday",
    }
    for _ in range(2):
        await api.ask("POST", f"{JOBS}/load/marks", json=mark)
    await run(api)
    for name in ("load", "pay"):
        periods = (await api.get(f"{JOBS}/{name}/periods"))["items"]
        assert [(period["status"], period["mark"]["note"]) for period in periods] == [
            ("skipped", "holiday")
        ] * 2
    assert len((await api.get("/api/v1/audit", action="job.mark"))["items"]) == 2
    await run(api)
    done = await api.ask(
        "POST", f"{JOBS}/load/marks", json={"status": "done", "periods": ["latest"]}
    )
    assert done.json()["starts"] == [claim.job.name for claim in await api.claim()] == ["pay"]
    assert await count(api) == (0, 0)


async def test_an_untracked_job_lists_its_latest_time_once_all_nodes_can_remove_it(api):
    await api.create(**HOURLY | {"track": None})
    is_upgraded = await api.store.read_periods(
        lambda reader: reader.has_format(LATEST_TIME_FORMAT), now=api.clock.now
    )
    await run(api, 2)
    assert await count(api) == (is_upgraded, 0)
    await api.store.raise_format(api.clock.now)
    await api.store.review_undone(now=api.clock.now)
    assert await count(api) == (is_upgraded, 0)
    await run(api)
    (entry,) = (await api.get(UNDONE))["items"]
    assert entry["period"]["fire_time"] == format_instant(api.clock.now)
    await run(api, ok=True)
    assert await count(api) == (0, 0)
    assert await sql(api.store, "SELECT * FROM retained_periods") == []
