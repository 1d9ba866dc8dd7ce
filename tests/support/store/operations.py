"""Taking the steps of operations by hand, and returning to the state after any transaction."""

from contextlib import asynccontextmanager

import pytest
from sqlalchemy import insert, select

from tests.support.store.stores import TABLES
from tocsin.cluster.bus import Bus
from tocsin.engine.maintenance.operations import DELAY, OperationResumer
from tocsin.store.postgres.database import PostgresDatabase


async def take_steps(store, now):
    """Continue each operation once and check dependencies; return whether more may be left."""
    operations = await store.list_operations()
    for operation in operations:
        await store.continue_operation(operation, now=now)
    return await store.check_dependencies(now=now) or bool(operations)


async def finish_operations(store, now):
    """Do what a node does that has first seen the operations a moment ago."""
    times = iter([now - DELAY])
    resumer = OperationResumer(
        store=store, now=lambda: next(times, now), bus=Bus(), wake=lambda: None
    )
    for _ in range(2):
        if (await store.pending_work(now, key="")).operations:
            await resumer.step(now)
    assert await store.list_operations() == []


def _list_used(conn):
    """Return the tables that have rows."""
    checks = ", ".join(f"EXISTS (SELECT 1 FROM {name})" for name, _ in TABLES)
    found = conn.exec_driver_sql(f"SELECT {checks}").one()
    return [table for (_, table), has_rows in zip(TABLES, found, strict=True) if has_rows]


@asynccontextmanager
async def record_commits(store):
    """Yield a list that gets all rows after each transaction that changes any."""
    commits, write = [], store._db.write

    def read(conn):
        return {table: conn.execute(select(table)).mappings().all() for table in _list_used(conn)}

    async def write_and_record(*arguments):
        result = await write(*arguments)
        if (rows := await store._db.read(read)) not in (before, *commits[-1:]):
            commits.append(rows)
        return result

    before = await store._db.read(read)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(store._db, "write", write_and_record)
        yield commits


async def restore(store, commit):
    """Give a store what it would find after a crash right after a commit."""

    def replace_rows(conn):
        for table in _list_used(conn):
            conn.exec_driver_sql(f"DELETE FROM {table.name}")
        for table, rows in commit.items():
            conn.execute(insert(table), rows)

    unchecked = PostgresDatabase if isinstance(store._db, PostgresDatabase) else type(store._db)
    await unchecked.write(store._db, replace_rows)  # In any order of locks.
    store._cache.clear()
    store._outdated_users.clear()
