"""Work that 0.4.0 left half done is finished, and what it stored aside moves to its own tables.

``interrupted.db`` was written by 0.4.0 with small steps. It has an operation of each kind, an
owner's record in parts, a past schedule and a refused delivery.
"""

from collections import Counter

import pytest

from tests.api.dependencies.driver import instant
from tests.api.dependencies.families import check_all, small_limits
from tests.api.harness import EXECUTIONS, JOBS, serving
from tests.integration.released.releases import read
from tests.store.rows import sql
from tests.support.postgres.postgres import shared_server
from tests.support.store.operations import finish_operations, take_steps
from tocsin.cli.main import run
from tocsin.store.port.operations import OperationKind
from tocsin.store.postgres import PostgresStore
from tocsin.store.sqlite import SqliteStore, migrate

__all__ = ["small_limits"]

NOW = instant("12T01:00")
NEW_TABLES = ("unfinished_operations", "owner_records", "past_schedules", "hook_refusals")


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.slow)])
def unopened(request, tmp_path):
    path = tmp_path / "tocsin.db"
    path.write_bytes(read("0032", "interrupted.db"))
    migrate(str(path))
    if request.param == "sqlite":
        return SqliteStore(path)
    url = shared_server().create()
    assert run(["database", "copy", f"sqlite:///{path}", url]) == 0
    return PostgresStore(url)


@pytest.fixture
async def api(unopened):
    await unopened.open()  # This finishes the batch.
    async with serving(unopened) as api:
        api.clock.now = NOW
        yield api
    await unopened.close()


async def count_new_rows(store):
    return [(await sql(store, f"SELECT count(*) FROM {table}"))[0][0] for table in NEW_TABLES]


async def test_every_operation_is_finished(api):
    store = api.store
    kinds = {operation.kind for operation in await store.list_operations()}
    others = {OperationKind.JOB_BATCH, OperationKind.AUDIT, OperationKind.HANDLER_RENAME}
    assert kinds == set(OperationKind) - others
    await take_steps(store, NOW)
    await finish_operations(store, NOW)
    await check_all(store, NOW)

    jobs = (await api.get(JOBS))["items"]
    next_runs = Counter((job["name"].partition("-")[0], job["next_fire_at"]) for job in jobs)
    assert next_runs["batch", "2028-01-01T00:00:00Z"] == 3
    assert next_runs["inheriting", "2027-01-12T10:00:00Z"] == 5
    assert next_runs["office", "2027-01-13T07:00:00Z"] == 5
    started = Counter(claim.job.name.partition("-")[0] for claim in await api.claim(at=NOW + 2))
    assert started == {"child": 8, "follower": 5}
    paused = (await api.get(EXECUTIONS, job="pay"))["items"]
    assert [execution["state"] for execution in paused] == ["cancelled"] * 5


async def test_stored_state_has_moved_to_its_tables(api):
    store = api.store
    edited = (await store.get_job("default", "edited", now=NOW)).job

    async def read_state():
        past = await store.read_periods(lambda reader: reader.list_past_schedules(edited), now=NOW)
        return (
            len((await api.get("/api/v1/owners/shop"))["owns"]["jobs"]),
            [(until, schedule.to_json()["cron"]) for until, schedule in past],
            [refusal.detail for refusal in await store.list_refusals()],
            list(await store.namespaces()),
        )

    expected = 3_000, [(NOW, "0 9 * * *")], ["too large"], ["default"]
    await finish_operations(store, NOW)
    assert (await read_state(), await count_new_rows(store)) == (expected, [0, 1, 3, 1])
    assert [name for (name,) in await sql(store, "SELECT name FROM facts") if "/" in name] == []
    assert await sql(store, "SELECT name FROM documents ORDER BY 1") == [("office",), ("shop",)]
