"""A file that SQLite has called malformed stays damaged until an integrity check passes."""

import pytest

from tests.api.harness import make_api
from tests.support.processes.process import wait_until
from tests.support.store.damage import break_table
from tocsin.domain.errors import StoreCorrupt
from tocsin.store.sqlite import SqliteStore, damage, migrate


async def test_only_an_integrity_check_ends_the_damage(tmp_path, monkeypatch):
    monkeypatch.setattr(damage, "CHECK_INTERVAL", 0.0)
    migrate(path := str(tmp_path / "tocsin.db"))
    store, watch = SqliteStore(path), damage.DamageWatch(path)
    await store.open()
    try:
        await make_api(store).create(name="pay")
        assert not watch.is_damaged()
        mend = break_table(path, "jobs")
        with pytest.raises(StoreCorrupt):
            await store.get_job("default", "pay", now=0)
        await store.ping()
        assert watch.is_damaged()
        watch._run_check()
        assert watch.is_damaged()
        mend()
        wait_until(lambda: not watch.is_damaged(), "a check passes")
    finally:
        await store.close()
