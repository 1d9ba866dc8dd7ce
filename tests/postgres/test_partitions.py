"""The daily partitions of older releases are merged into one table while the nodes work."""

import asyncio
import time
from dataclasses import replace

import psycopg
import pytest

from tests.postgres.waiting import until_waiting
from tests.support.build import DAY, HOUR, NOW, current_node, execution, job, node, succeed
from tests.support.drive import add, claim, executions, record
from tests.support.process import WAIT_TIMEOUT
from tocsin.domain.errors import Conflict
from tocsin.domain.execution import Execution, State, close_execution
from tocsin.domain.job import Job
from tocsin.store.postgres import partitions
from tocsin.store.sql.ids import min_id_at_time
from tocsin.store.transfer.endpoints import PostgresEndpoint

pytestmark = pytest.mark.needs("postgres")

OLD = NOW - 40 * DAY
TABLES = "SELECT tablename FROM pg_tables WHERE tablename ~ '^executions_' ORDER BY 1"
MERGED = [("executions_default",)]


def daily_partition(at):
    """The statement that creates a day's partition as releases up to 0.2.0 did."""
    day = at - at % DAY
    name = time.strftime("executions_p%Y%m%d", time.gmtime(day / 1_000))
    bounds = f"FROM ('{min_id_at_time(day)}') TO ('{min_id_at_time(day + DAY)}')"
    return f"CREATE TABLE {name} PARTITION OF executions FOR VALUES {bounds}"


def ended(of: Job, fire_time: int, salt: str = "") -> Execution:
    return close_execution(execution(of, fire_time, salt=salt), State.FAILED, None, fire_time + 1)


async def write(store, *rows):
    await store._database.write(lambda conn: store._statements.insert_executions(conn, rows))


async def merge(store):
    while await store.reorganize():
        pass


async def everything(store):
    return await executions(store, ascending=True)


@pytest.fixture
def patient(monkeypatch):
    monkeypatch.setattr(partitions, "LOCK_TIMEOUT", int(1_000 * WAIT_TIMEOUT))


def test_a_new_database_has_no_daily_partitions(sql):
    assert sql(TABLES) == MERGED


@pytest.mark.usefixtures("patient")
@pytest.mark.parametrize("days", [6, pytest.param(400, marks=pytest.mark.exhaustive)])
async def test_days_of_any_size_are_merged_while_nodes_work(stores, sql, monkeypatch, days):
    monkeypatch.setattr(partitions, "BATCH", 10)
    old, busy = job("old"), [job(f"job-{number}") for number in range(3)]
    await add(stores[0], *busy)
    for back in range(-2, days):
        sql(daily_partition(NOW - back * DAY))
    rows = [
        ended(old, NOW - back * DAY + number)
        for back in range(1, days)
        for number in range((0, 3, 25)[back % 3])
    ]
    rows.append(execution(old, NOW - 2 * DAY + HOUR, available_at=NOW + 999 * DAY))
    await write(stores[0], *rows)
    await stores[0].register(current_node())
    merging = asyncio.gather(merge(stores[1]), merge(stores[2]))
    now = NOW
    while not merging.done():
        now += 60_000
        results = [succeed(one, now) for one in (await claim(stores[0], now)).claims]
        assert len((await record(stores[0], *results, now=now)).stored) == len(results) > 0
        rows += results
    await merging
    await merge(stores[1])
    assert sql(TABLES) == MERGED
    assert sorted(sql("SELECT id::text, state FROM executions")) == sorted(
        (one.id, one.state.value) for one in rows
    )


async def test_what_decides_about_runs_stays_in_sight_while_a_day_moves(
    store, sql, url, monkeypatch
):
    monkeypatch.setattr(partitions, "BATCH", 10)
    of = job("one")
    sql(daily_partition(OLD))
    rows = [ended(of, OLD + number) for number in range(25)]
    needed = [replace(ended(of, OLD + 30), retry_of=rows[0].id), execution(of, OLD + 31)]
    await write(store, *rows, *needed)
    assert await store.reorganize()
    assert await everything(store) == needed
    assert await store.successes_complete_since(of.id) > OLD + 31
    with pytest.raises(Conflict, match="being moved"), PostgresEndpoint(url).read_transaction():
        pass
    sql("ALTER TABLE executions ADD COLUMN of_a_later_version text")
    await merge(store)
    assert await everything(store) == rows + needed
    assert await store.successes_complete_since(of.id) == 0


async def test_a_large_day_is_left_until_it_is_past(store, sql, monkeypatch):
    monkeypatch.setattr(partitions, "BATCH", 10)
    now = await store.time()
    for at in (now, OLD):
        sql(daily_partition(at))
    await write(store, *(ended(job("one"), now, str(number)) for number in range(11)))
    await merge(store)
    assert len(sql(TABLES)) == 2
    assert sql("SELECT count(*) FROM executions_default") == [(0,)]


async def test_nothing_is_merged_while_a_released_node_runs(store, sql):
    sql(daily_partition(OLD))
    await store.register(node())
    assert not await store.reorganize()
    await store.leave("inc-a")
    assert await store.reorganize()


async def test_a_long_transaction_only_postpones_the_merge(store, sql, url):
    sql(daily_partition(OLD))
    with psycopg.connect(url) as conn:
        conn.execute("LOCK TABLE executions IN ACCESS SHARE MODE")
        assert not await store.reorganize()
    await merge(store)
    assert sql(TABLES) == MERGED


@pytest.mark.usefixtures("patient")
async def test_a_read_that_waits_for_the_merge_finds_the_moved_rows(stores, sql, url):
    sql(daily_partition(OLD))
    row = ended(job("one"), OLD)
    await write(stores[0], row)
    with psycopg.connect(url) as conn:
        conn.execute("LOCK TABLE executions IN ACCESS SHARE MODE")
        merging = asyncio.create_task(stores[0].reorganize())
        await until_waiting(url)
        reading = asyncio.create_task(stores[1].get_execution(row.id))
        await until_waiting(url, 2)
    assert (await merging, await reading) == (True, row)
