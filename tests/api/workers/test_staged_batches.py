"""An atomic batch that is stored in several transactions."""

import asyncio
import sqlite3
from contextlib import closing

import pytest

from tests.api.harness import JOBS, serving
from tests.api.resources.plans import API, job
from tests.store.rows import sql
from tests.support.processes.process import WAIT_TIMEOUT
from tests.support.store.drive import jobs
from tests.support.store.operations import finish_operations
from tests.support.store.staged_batches import (
    ACCEPTED_AFTERWARDS,
    ALL,
    BATCH,
    CONFLICTING,
    NEW,
    count_parts,
    names,
    prepare,
    stage_each_job,
)
from tests.support.store.stores import STORES, make_store
from tocsin.domain.errors import StoreFull
from tocsin.domain.instant import HOUR
from tocsin.store.sqlite import SqliteStore

ON_SQLITE = pytest.mark.parametrize("api", ["sqlite"], indirect=True)


@pytest.fixture(params=STORES)
async def api(request, tmp_path, monkeypatch):
    stage_each_job(monkeypatch)
    store = make_store(request.param, tmp_path)
    await store.open()
    async with serving(store) as api:
        await prepare(api)
        yield api
    await store.close()


def after_each_write(store, monkeypatch, action):
    write = store._db.write

    async def observed(*arguments):
        result = await write(*arguments)
        await action()
        return result

    monkeypatch.setattr(store._db, "write", observed)


async def leave_unfinished(api, monkeypatch, batch=NEW, **options):
    """Send the batch while the disk fills up right after its commit."""

    def fail(*_):
        raise StoreFull("the disk is full")

    with monkeypatch.context() as patch:
        patch.setattr("tocsin.store.sql.changes.large_writes.insert_next_section", fail)
        await api.ask("POST", BATCH, json={"jobs": batch}, status=201, **options)
    assert await names(api.store) == ["old"]


@pytest.mark.slow
@ON_SQLITE
async def test_a_crash_after_any_transaction_leaves_all_jobs_or_none(api, tmp_path, monkeypatch):
    copies = []

    async def copy_file():
        copies.append(tmp_path / f"{len(copies)}.db")
        with (
            closing(sqlite3.connect(tmp_path / "tocsin.db")) as source,
            closing(sqlite3.connect(copies[-1])) as target,
        ):
            source.backup(target)

    before = await jobs(api.store), await api.store.storage_usage()
    with monkeypatch.context() as patch:
        after_each_write(api.store, patch, copy_file)
        await api.ask("POST", BATCH, json={"jobs": NEW}, status=201)
    after = await jobs(api.store), await api.store.storage_usage()
    assert await names(api.store) == ALL
    assert after[1].bytes == (await sql(api.store, "SELECT sum(size) FROM jobs"))[0][0]

    outcomes = []
    for path in copies:
        restarted = SqliteStore(path)
        await restarted.open()
        outcomes.append(
            [before, after].index((await jobs(restarted), await restarted.storage_usage()))
        )
        timers, links = [
            await sql(restarted, f"SELECT * FROM {of}") for of in ("timers", "job_parents")
        ]
        assert (len(timers), len(links)) == [(1, 0), (5, 3)][outcomes[-1]]
        await restarted.delete_abandoned_batches(api.clock.now + 2 * HOUR)
        assert await count_parts(restarted) == 0
        await restarted.close()
    assert outcomes == sorted(outcomes)
    assert min(outcomes.count(0), outcomes.count(1)) >= len(NEW)


@pytest.mark.slow(except_for=["sqlite-a taken name"])
@pytest.mark.parametrize("case", CONFLICTING)
async def test_a_conflict_before_the_commit_refuses_the_whole_batch(api, monkeypatch, case):
    method, url, body, status = CONFLICTING[case]
    responses = []

    async def interfere():
        if not responses and await count_parts(api.store):
            responses.append(None)
            responses.append(await api.client.request(method, url, json=body))

    after_each_write(api.store, monkeypatch, interfere)
    await api.ask("POST", BATCH, json={"jobs": NEW}, status=status)
    assert responses[1].is_success
    assert {"child", "large", "daily"}.isdisjoint(await names(api.store))
    assert (await api.store.storage_usage()).jobs == len(await names(api.store))
    assert await count_parts(api.store) == 0


@pytest.mark.slow(except_for=["sqlite-a deleted monitor"])
@pytest.mark.parametrize("case", CONFLICTING)
async def test_a_conflict_after_the_commit_finds_the_whole_batch(api, monkeypatch, case):
    method, url, body, _ = CONFLICTING[case]
    await leave_unfinished(api, monkeypatch)
    response = await api.client.request(method, url, json=body)
    assert response.is_success == (case in ACCEPTED_AFTERWARDS)
    assert await names(api.store) == ALL
    assert await count_parts(api.store) == 0


async def test_an_unfinished_batch_delays_no_other_namespace_and_is_finished(api, monkeypatch):
    await leave_unfinished(api, monkeypatch)
    await api.ask("POST", JOBS, json=job("a"), headers={"Tocsin-Namespace": "other"}, status=201)
    await api.store.delete_abandoned_batches(api.clock.now + 2 * HOUR)
    await finish_operations(api.store, api.clock.now)
    assert await names(api.store) == ALL


async def test_a_job_that_waits_for_a_batch_does_not_hold_up_another_namespace(api, monkeypatch):
    await leave_unfinished(api, monkeypatch)
    insert, waits, may_continue = api.store._insert_section, asyncio.Event(), asyncio.Event()

    async def held(*arguments):
        waits.set()
        await may_continue.wait()
        return await insert(*arguments)

    monkeypatch.setattr(api.store, "_insert_section", held)
    own = asyncio.create_task(api.create(name="z"))
    await waits.wait()
    async with asyncio.timeout(WAIT_TIMEOUT):
        await api.ask("POST", JOBS, json=job("a"), headers={"Tocsin-Namespace": "b"}, status=201)
    may_continue.set()
    await own
    assert await names(api.store) == [*ALL, "z"]


async def test_each_transaction_links_only_some_jobs(api, monkeypatch):
    """Results with dependencies, of all namespaces, wait for such a transaction."""
    counts = set()

    async def count_links():
        query = "SELECT count(*) FROM job_parents"
        counts.add(await api.store._db.read(lambda conn: conn.exec_driver_sql(query).scalar()))

    after_each_write(api.store, monkeypatch, count_links)
    children = [job(name, after=["old"]) for name in "abc"]
    await api.ask("POST", BATCH, json={"jobs": children}, status=201)
    assert counts == {0, 1, 2, 3}


async def test_a_batch_whose_parts_were_taken_for_abandoned_is_refused(api, monkeypatch):
    purged = []

    async def purge():
        if not purged and await count_parts(api.store):
            purged.append(True)
            await api.store.delete_abandoned_batches(api.clock.now + 2 * HOUR)

    after_each_write(api.store, monkeypatch, purge)
    await api.ask("POST", BATCH, json={"jobs": NEW}, status=409)
    assert (await names(api.store), await count_parts(api.store)) == (["old"], 0)


async def test_concurrent_repeats_of_a_batch_create_it_once(api):
    options = {"json": {"jobs": NEW}, "headers": {"Idempotency-Key": "once"}}
    responses = await asyncio.gather(*(api.client.post(BATCH, **options) for _ in range(3)))
    assert len({tuple(new["id"] for new in got.json()["items"]) for got in responses}) == 1
    assert (await names(api.store), await count_parts(api.store)) == (ALL, 0)


async def test_a_batch_beyond_a_limit_is_refused(api):
    await api.ask("PUT", f"{API}/limits/default", json={"max_jobs": 4}, status=201)
    api.clock.now += 5_000
    await api.ask("POST", BATCH, json={"jobs": NEW}, status=507)
    assert (await names(api.store), await count_parts(api.store)) == (["old"], 0)


async def test_a_repeated_request_gets_the_jobs_of_an_unfinished_batch(api, monkeypatch):
    key = {"Idempotency-Key": "once"}
    await leave_unfinished(api, monkeypatch, headers=key)
    again = await api.client.post(BATCH, json={"jobs": NEW}, headers=key)
    assert len(again.json()["items"]) == len(NEW)


async def test_a_pool_that_an_unfinished_batch_uses_cannot_be_deleted(api, monkeypatch):
    await api.ask("PUT", f"{API}/pools/db", json={"concurrency": 1}, status=201)
    await leave_unfinished(api, monkeypatch, [job(name, pool="db", after=["old"]) for name in "ab"])
    await api.ask("DELETE", f"{API}/pools/db", status=409)


async def test_an_export_has_all_jobs_of_an_unfinished_batch(api, monkeypatch):
    await leave_unfinished(api, monkeypatch)
    exported = (await api.client.get(f"{API}/export")).text
    assert [name for name in ALL if name not in exported] == []


@pytest.mark.slow(except_for=["600000"])
@pytest.mark.parametrize("room", [600_000, 800_000, 1_500_000, 2_500_000])
async def test_a_nearly_full_disk_gets_all_jobs_or_none(tmp_path, monkeypatch, room):
    for module in ("store.sql.changes.large_writes", "services.jobs.creation"):
        monkeypatch.setattr(f"tocsin.{module}.MAX_WRITE_COST", 1)
    store = make_store("sqlite", tmp_path)
    await store.open()
    async with serving(store) as api:
        await sql(store, "DELETE FROM nodes")
        await api.create(name="old")
        pages, size = [(await sql(store, f"PRAGMA page_{of}"))[0][0] for of in ("count", "size")]
        await sql(store, f"PRAGMA max_page_count = {pages + room // size}")
        batch = [job(f"job-{number}") for number in range(1_000)]
        response = await api.client.post(BATCH, json={"jobs": batch})
        ((stored,),) = await sql(store, "SELECT count(*) - 1 FROM jobs")
    await store.close()
    assert (response.status_code, stored) in {(201, 1_000), (507, 0)}
