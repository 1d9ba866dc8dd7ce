"""Bulk queries and id lists, which each dialect implements in its own way."""

import sqlite3

import pytest
from sqlalchemy import select

from tests.support.build import job
from tests.support.store.drive import add
from tocsin.store.sql.common.bulk_query import BulkQuery
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.jobs.tables import jobs


@pytest.mark.parametrize("store_kind", ["sqlite", "postgres"])
async def test_rows_are_found_by_a_list_of_ids(store):
    made = [job(name) for name in "dcba"]
    await add(store, *made)
    query = BulkQuery(select(jobs.c.name, jobs.c.id).where(in_ids(jobs.c.id)))
    for wanted in ([], made[:1], made[:3]):
        ids = {"ids": [one.id for one in wanted]}
        rows = await store._db.read(lambda conn, ids=ids: query.all(conn, ids))
        assert [(row.name, row.id) for row in rows] == [(one.name, one.id) for one in wanted[::-1]]


@pytest.mark.parametrize("store_kind", ["sqlite"])
async def test_rows_too_long_for_one_value_are_fetched_in_the_same_transaction(store):
    made = [job(f"job-{number}") for number in range(50)]
    await add(store, *made)

    def fetch(conn):
        driver, statements = conn.connection.driver_connection, []
        driver.set_trace_callback(statements.append)
        limit = driver.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, 1_000)
        rows = BulkQuery(select(jobs.c.id)).all(conn, {})
        driver.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, limit)
        assert ["json" in one for one in statements] == [True, False]
        assert driver.in_transaction
        return [row.id for row in rows]

    assert await store._db.write(fetch) == sorted(one.id for one in made)
