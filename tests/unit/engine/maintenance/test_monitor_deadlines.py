"""The checks of all monitors after a correction of the clock."""

from tests.support.alert_desk import AlertDesk
from tests.support.build import DAY
from tests.support.stores import InMemory


async def test_a_clock_that_was_set_back_during_a_restart_rewinds_every_page(monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.monitors.store.CHUNK", 2)
    desk = AlertDesk(InMemory())
    await desk.succeed(*"abcde")
    await desk.sleep(-DAY)
    for name in "abcde":
        found = await desk.store.find_monitor("default", name)
        assert found.state.succeeded_at == desk.clock.now(), name
