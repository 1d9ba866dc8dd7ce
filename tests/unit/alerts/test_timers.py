"""When periodic alert work is due."""

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import HOUR, MINUTE, NOW, SECOND
from tests.support.store.stores import InMemory
from tocsin.store.port.maintenance import PendingWork


@pytest.mark.parametrize(
    ("pending", "elapsed", "due"),
    [
        ({}, 30 * SECOND - 1, False),
        ({}, 30 * SECOND, True),
        ({}, -HOUR, True),
        ({"alerts_at": NOW}, 0, True),
        ({"sweep_at": NOW}, 0, True),
        ({"alerts_at": NOW + 1, "sweep_at": NOW + 1}, 0, False),
        ({"documents": 1}, 0, True),
    ],
)
async def test_alerts_are_checked_when_due_after_an_edit_and_twice_a_minute(
    store, pending, elapsed, due
):
    timers = AlertDesk(store).timers
    await timers.step(NOW)
    assert timers.has_work(PendingWork(**pending), NOW + elapsed) is due


class SweepLog(InMemory):
    full = ()

    async def reconcile_alerts(self, now, *, full):
        self.full += (full,)
        return await super().reconcile_alerts(now, full=full)


@pytest.mark.parametrize(
    ("pending", "elapsed", "full"),
    [
        ({}, HOUR - 1, False),
        ({}, HOUR, True),
        ({"documents": 1}, 2 * MINUTE, True),
        ({"sweep_at": NOW}, MINUTE, True),
    ],
)
async def test_a_sweep_is_full_once_an_hour_after_an_edit_and_on_request(pending, elapsed, full):
    store = SweepLog()
    timers = AlertDesk(store).timers
    await timers.step(NOW)
    await timers.step(NOW + MINUTE)
    assert timers.has_work(PendingWork(**pending), NOW + elapsed)
    await timers.step(NOW + elapsed)
    assert store.full == (True, False, full)
    await store.close()
