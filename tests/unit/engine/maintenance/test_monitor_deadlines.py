"""The checks of all monitors after a correction of the clock."""

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, NOW
from tests.support.store.stores import InMemory
from tocsin.store.port.maintenance import PendingWork


async def test_a_clock_that_was_set_back_during_a_restart_rewinds_every_page(monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.monitors.store.CHUNK", 2)
    desk = AlertDesk(InMemory())
    await desk.succeed(*"abcde")
    await desk.sleep(-DAY)
    for name in "abcde":
        found = await desk.store.find_monitor("default", name)
        assert found.state.succeeded_at == desk.clock.now(), name


@pytest.mark.parametrize(
    ("deadline", "elapsed", "due"),
    [
        (NOW, 0, True),
        (NOW + 1, 0, False),
        (None, 4_999, False),
        (None, 5_000, True),
        (None, -999, False),
        (None, -1_000, True),
    ],
)
async def test_a_deadline_a_heartbeat_or_a_clock_correction_is_work(store, deadline, elapsed, due):
    deadlines = AlertDesk(store).silence
    await deadlines.step(NOW)
    assert deadlines.has_work(PendingWork(monitors_at=deadline), NOW + elapsed) is due
