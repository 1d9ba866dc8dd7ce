"""The stored format rises when the last old node has gone, and then keeps old nodes out."""

from dataclasses import replace

import pytest

from tests.support.build import NOW, current_node, node
from tests.support.store.stores import STORES
from tocsin.domain.errors import StoreError
from tocsin.domain.formats import FORMAT
from tocsin.engine.maintenance.format_upgrade import FormatUpgrade
from tocsin.node.checks.services import check_upgrade
from tocsin.store.port.periods import UndoneQuery
from tocsin.store.sql.nodes.formats import store_format
from tocsin.store.sql.periods.reader import read_periods_in

OLD = replace(node("inc-old"), name="old", load={"format": FORMAT - 1})


@pytest.fixture(params=STORES)
def store_kind(request):
    """These tests begin the upgrade themselves."""
    return request.param


@pytest.fixture
async def upgrading(store):
    assert await store.stored_format() == FORMAT
    await store._db.write(lambda conn: store_format(conn, FORMAT - 1))
    await store.register(OLD)
    await store.register(current_node())
    yield store
    await store._db.write(lambda conn: store_format(conn, FORMAT))  # PostgreSQL's is reused.


async def maintain(store, upgrade, now=NOW):
    if upgrade.has_work(await store.pending_work(now, key=""), now):
        await upgrade.step(now)
    return await store.stored_format(), (await check_upgrade(store)).status


async def test_the_format_rises_a_minute_after_the_last_old_node_has_left(upgrading):
    upgrade = FormatUpgrade(upgrading)
    assert await maintain(upgrading, upgrade) == (FORMAT - 1, "attention")
    assert not await upgrading.raise_format(0)
    await upgrading.leave(OLD.incarnation)
    assert await maintain(upgrading, upgrade, NOW + 59_000) == (FORMAT - 1, "skipped")
    assert await maintain(upgrading, upgrade, NOW + 60_000) == (FORMAT, "ok")
    assert not await upgrading.raise_format(0)


async def test_an_old_node_cannot_register_afterwards(upgrading):
    await upgrading.leave(OLD.incarnation)
    await maintain(upgrading, FormatUpgrade(upgrading))
    with pytest.raises(StoreError, match="a newer Tocsin has upgraded it"):
        await upgrading.register(OLD)
    assert [registered.format for registered in await upgrading.nodes()] == [FORMAT]


async def test_the_period_reader_has_a_format_only_once_it_has_risen(upgrading):
    def ask(tx):
        return [read_periods_in(tx, NOW).has_format(number) for number in (FORMAT - 1, FORMAT)]

    assert await upgrading._write(ask) == [True, False]
    await upgrading.leave(OLD.incarnation)
    assert await upgrading.raise_format(NOW)
    assert await upgrading._write(ask) == [True, True]


async def test_the_list_of_undone_work_is_complete_since_the_upgrade_to_format_7(upgrading):
    query = UndoneQuery(namespace="default")
    assert (await upgrading.list_undone(query, now=NOW)).complete_since == 0
    await upgrading.set_metadata("format_7_since", str(NOW), if_value=None)
    assert (await upgrading.list_undone(query, now=NOW)).complete_since == NOW
