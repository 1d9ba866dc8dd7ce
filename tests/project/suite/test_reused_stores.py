"""A test cannot tell that its store has served another test."""

import pytest

from tests.api.harness import serving
from tests.support.store import stores


async def dump(store):
    return await store._db.read(lambda conn: list(conn.connection.driver_connection.iterdump()))


@pytest.mark.parametrize(
    "change", ["SELECT 1", "UPDATE tocsin_version SET format = 5", "DROP TABLE timers"]
)
async def test_the_next_store_equals_a_new_one(monkeypatch, change):
    monkeypatch.setattr(stores, "_spare_connections", [])
    first = stores.InMemory()
    new = await dump(first)
    async with serving(first) as api:
        await api.create()
    await first._db.write(lambda conn: conn.exec_driver_sql(change).close())
    await first.close()

    second = stores.InMemory()
    assert await dump(second) == new
    await stores.SqliteStore.close(second)
