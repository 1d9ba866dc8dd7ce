"""A lone node that does nothing leaves its SQLite file alone, and others still see it alive."""

import os
import sqlite3
from contextlib import AsyncExitStack, closing
from pathlib import Path

import pytest

from tests.support.build import MINUTE, NOW, SECOND, current_node
from tocsin.domain.errors import StoreLocked
from tocsin.domain.monitors.state import Outage
from tocsin.store.port.monitors import LAST_AVAILABLE_AT
from tocsin.store.sqlite import SqliteStore, engine, migrate

TTL, GAP = 5 * SECOND, 10 * SECOND


class Host:
    """A database with one node, and the store of a second process."""

    def __init__(self, path):
        self.path, self.file = path, Path(f"{path}-idle")
        self.own, self.other = SqliteStore(path), SqliteStore(path)
        self.now, self.load = NOW, current_node().load

    async def run(self, seconds):
        for _ in range(seconds):
            self.now += SECOND
            assert await self.own.renew("inc-a", now=self.now, ttl=TTL, load=self.load)
            assert await self.own.record_availability(self.now, gap=GAP) is None

    def query(self, sql):
        with closing(sqlite3.connect(self.path)) as reader, reader:
            return reader.execute(sql).fetchall()

    def lag(self):
        """How far the lease and the availability are behind, as a copy would have them."""
        (times,) = self.query(
            "SELECT heartbeat_at, value FROM nodes, facts "
            f"WHERE incarnation = 'inc-a' AND facts.name = '{LAST_AVAILABLE_AT}'"
        )
        return self.now - min(map(int, times))


@pytest.fixture
async def host(tmp_path):
    host = Host(tmp_path / "tocsin.db")
    migrate(str(host.path))
    async with AsyncExitStack() as stack:
        for store in (host.own, host.other):
            await store.open()
            stack.push_async_callback(store.close)
        await host.own.register(current_node())
        await host.run(40)
        assert host.lag() > 30 * SECOND
        yield host


@pytest.mark.slow
async def test_ten_idle_minutes_write_a_few_pages_and_a_copy_stays_recent(host):
    log = Path(f"{host.path}-wal")
    before = log.stat().st_size
    for _ in range(20):
        await host.run(30)
        assert host.lag() <= 5 * MINUTE + SECOND
    assert log.stat().st_size - before < 6 * 4_096
    assert host.file.stat().st_mode == host.path.stat().st_mode


async def test_another_process_sees_the_newest_times(host):
    (node,) = await host.other.nodes()
    assert (node.heartbeat_at, node.lease_until) == (host.now, host.now + TTL)
    assert await host.other.get_metadata(LAST_AVAILABLE_AT) == str(host.now)


async def test_a_second_node_revokes_the_lease_neither_early_nor_late(host):
    await host.other.register(current_node("inc-b", now=host.now))
    assert not await host.other.revoke_expired_leases(now=host.now + TTL, by="inc-b")
    assert await host.other.revoke_expired_leases(now=host.now + TTL + 1, by="inc-b")
    assert await host.own.renew("inc-a", now=host.now, ttl=TTL, load=host.load) is None


async def test_beside_a_second_node_every_renewal_is_in_the_table(host):
    await host.other.register(current_node("inc-b", now=host.now))
    for _ in range(3):
        await host.run(1)
        assert host.lag() == 0


@pytest.mark.parametrize("who", ["own", "other"])
async def test_an_outage_begins_when_the_node_last_ran(host, who):
    outage = Outage(start=host.now, end=host.now + GAP + 1)
    assert await getattr(host, who).record_availability(outage.end, gap=GAP) == outage
    assert await host.other.outages(0) == [outage]
    assert await host.other.get_metadata(LAST_AVAILABLE_AT) == str(outage.end)


async def write_something(host):
    await host.own.set_metadata("name", "value", if_value=None)


async def change_the_load(host):
    host.load = host.load | {"problems": ["disk"]}


async def fail_a_write(host):
    """Only a real write can then show that reports are accepted again."""
    with closing(sqlite3.connect(host.path, isolation_level=None)) as other:
        other.execute("BEGIN IMMEDIATE")
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(engine, "BUSY_TIMEOUT", 0)
            with pytest.raises(StoreLocked):
                await write_something(host)


async def delete_the_file(host):
    host.file.unlink()


async def break_the_mapping(host):
    """As on a disk that has become read-only, an assignment to the memory would raise SIGBUS."""
    os.truncate(host.file, 0)


@pytest.mark.slow(except_for=["break_the_mapping"])
@pytest.mark.parametrize(
    "event", [write_something, change_the_load, fail_a_write, delete_the_file, break_the_mapping]
)
async def test_the_tables_catch_up_after_any_event_and_no_outage_is_invented(host, event):
    await event(host)
    await host.run(1)
    assert host.lag() <= SECOND
    await host.run(10)
    assert host.lag() >= 9 * SECOND
    assert (await host.other.nodes())[0].heartbeat_at == host.now


async def test_no_outage_is_invented_if_the_file_vanishes_just_before_the_record(host):
    await delete_the_file(host)
    assert await host.own.record_availability(host.now + 1, gap=GAP) is None


@pytest.mark.parametrize("content", [b"", bytes(512), b'00000000{"inc-a": ["1", "2"]}'])
async def test_a_file_that_a_power_failure_has_damaged_is_ignored(host, content):
    await host.own.close()
    host.file.write_bytes(content)
    await host.other.register(current_node("inc-b", now=host.now))
    assert host.lag() > 30 * SECOND


async def test_the_times_do_not_apply_to_an_older_copy_of_the_database(host):
    host.query(f"UPDATE facts SET value = '1000' WHERE name = '{LAST_AVAILABLE_AT}'")
    assert (await host.other.record_availability(host.now, gap=GAP)).start == 1_000


async def test_a_clean_stop_leaves_the_time_in_the_database_and_no_file(host):
    await host.own.leave("inc-a")
    assert not host.file.exists()
    assert await host.other.get_metadata(LAST_AVAILABLE_AT) == str(host.now)
