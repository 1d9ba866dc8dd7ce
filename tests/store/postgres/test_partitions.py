"""The daily partitions of older releases are merged into one table while the nodes work."""

import asyncio

import psycopg
import pytest

from tests.store.postgres.partitions import (
    MERGED,
    OLD,
    TABLES,
    daily_partition,
    ended,
    merge,
    succeeded,
    write,
)
from tests.store.postgres.waiting import until_waiting
from tests.support.build import DAY, HOUR, NOW, current_node, execution, job, succeed
from tests.support.processes.process import WAIT_TIMEOUT
from tests.support.store.drive import add, claim, executions, record
from tocsin.domain.backfills.selection import select_periods
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import TriggerKind
from tocsin.domain.executions.retention import Retention
from tocsin.domain.periods.reruns import Consent
from tocsin.store.postgres import partitions
from tocsin.store.transfer.endpoints import PostgresEndpoint

pytestmark = pytest.mark.needs("postgres")


async def everything(store):
    return await executions(store, ascending=True)


@pytest.fixture
def patient(monkeypatch):
    monkeypatch.setattr(partitions, "LOCK_TIMEOUT", int(1_000 * WAIT_TIMEOUT))


@pytest.fixture
async def large_day(store, sql, monkeypatch):
    """A job, and its successes on a past day that takes several batches."""
    monkeypatch.setattr(partitions, "BATCH", 10)
    await store.begin_rollups(now=OLD)
    of = job("one")
    await add(store, of)
    sql(daily_partition(OLD))
    rows = [succeeded(of, OLD + number) for number in range(25)]
    await write(store, *rows)
    return of, rows


def test_a_new_database_has_no_daily_partitions(sql):
    assert sql(TABLES) == MERGED


@pytest.mark.slow
@pytest.mark.usefixtures("patient")
@pytest.mark.parametrize("days", [6, pytest.param(400, marks=pytest.mark.exhaustive)])
async def test_days_of_any_size_are_merged_while_nodes_work(stores, sql, monkeypatch, days):
    monkeypatch.setattr(partitions, "BATCH", 10)
    old, busy = job("old"), [job(f"job-{number}") for number in range(3)]
    await add(stores[0], *busy)
    await stores[0].begin_rollups(now=NOW)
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


@pytest.mark.slow
async def test_what_decides_about_runs_stays_in_sight_while_a_day_moves(store, sql, url, large_day):
    of, rows = large_day
    failed = ended(of, OLD + 30)
    needed = [
        failed,
        succeeded(of, OLD + 31, trigger=TriggerKind.MANUAL, retry_of=failed.id),
        succeeded(of, OLD + 32, trigger=TriggerKind.BACKFILL, original_fire_time=OLD - DAY),
        succeeded(of, OLD + 33, trigger=TriggerKind.MANUAL),
        execution(of, OLD + 34),
    ]
    await write(store, *needed)
    assert await store.reorganize()
    assert await everything(store) == [rows[-1], *needed]
    assert await store.successes_complete_since(of.id) > OLD + 34
    with pytest.raises(Conflict, match="being moved"), PostgresEndpoint(url).read_transaction():
        pass

    def read_runs(reader):
        times = [row.fire_time for row in rows]
        consent = Consent(NOW, settled=True, unknown=True)
        selection = select_periods(reader, of, times, variant="", consent=consent)
        return [run.id for period in selection.wanted for run in period.runs]

    with pytest.raises(Conflict, match="being moved"):
        await store.read_periods(read_runs, now=NOW)
    sql("ALTER TABLE executions ADD COLUMN of_a_later_version text")
    await merge(store)
    assert await everything(store) == rows + needed
    assert sorted(await store.read_periods(read_runs, now=NOW)) == sorted(row.id for row in rows)
    assert await store.successes_complete_since(of.id) == 0


@pytest.mark.slow
async def test_a_backup_keeps_no_day_out_of_sight(store, sql, url, large_day):
    of, rows = large_day
    assert await store.reorganize()
    with psycopg.connect(url) as backup:
        backup.execute(f"LOCK TABLE executions, {sql(TABLES)[1][0]} IN ACCESS SHARE MODE")
        await merge(store)
        assert await everything(store) == rows
        assert await store.successes_complete_since(of.id) == 0
    await merge(store)
    assert sql(TABLES) == MERGED


async def test_reports_count_the_history_before_a_day_moves(store, sql, monkeypatch):
    monkeypatch.setattr(partitions, "BATCH", 10)
    sql(daily_partition(OLD))
    await write(store, *(succeeded(job("one"), OLD + number) for number in range(25)))
    assert not await store.reorganize()
    assert await store.begin_rollups(now=NOW)
    assert not await store.reorganize()
    while await store.backfill_rollups(limit=1_000):
        pass
    await merge(store)
    assert sql(TABLES) == MERGED


@pytest.mark.slow
async def test_retention_does_not_pass_over_a_day_that_moves(store, sql, large_day):
    of, _ = large_day
    gone = job("gone")
    await add(store, gone)
    later = [succeeded(of, OLD + 2 * DAY + number) for number in range(60)]
    await write(store, *later, succeeded(gone, OLD + 40))
    sql("UPDATE jobs SET status = 'deleted' WHERE name = 'gone'")
    assert await store.reorganize()
    # As if more jobs had a last success than are put back at once.
    sql(
        f"WITH hidden AS (DELETE FROM executions WHERE job_name = 'gone' RETURNING *) "
        f"INSERT INTO {sql(TABLES)[1][0]} SELECT * FROM hidden"
    )
    keep = Retention(executions=99 * DAY, successes=DAY)
    await store.trim_job_histories(now=NOW, default=keep, start=None, limit=500)
    await merge(store)
    await store.trim_job_histories(now=NOW, default=keep, start=None, limit=500)
    assert await everything(store) == later[10:]


async def test_a_large_day_is_left_until_it_is_past(store, sql, monkeypatch):
    monkeypatch.setattr(partitions, "BATCH", 10)
    now = await store.time()
    await store.begin_rollups(now=now)
    for at in (now, OLD):
        sql(daily_partition(at))
    await write(store, *(ended(job("one"), now, str(number)) for number in range(11)))
    await merge(store)
    assert len(sql(TABLES)) == 2
    assert sql("SELECT count(*) FROM executions_default") == [(0,)]


@pytest.mark.slow
async def test_a_long_transaction_only_postpones_the_merge(store, sql, url):
    sql(daily_partition(OLD))
    with psycopg.connect(url) as conn:
        conn.execute("LOCK TABLE executions IN ACCESS SHARE MODE")
        assert not await store.reorganize()
    await merge(store)
    assert sql(TABLES) == MERGED


@pytest.mark.slow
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
