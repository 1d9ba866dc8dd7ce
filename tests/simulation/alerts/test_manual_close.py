"""A monitor that is still down alerts again after a user has closed its incident."""

import asyncio

import pytest

from tests.simulation.alerts.oracle import AT_ONCE
from tests.simulation.alerts.scenario import Scenario
from tests.simulation.alerts.world import World


@pytest.mark.slow
@pytest.mark.parametrize("schedule", [{"every": 120}, {"cron": "*/2 * * * *"}])
@pytest.mark.parametrize(("closed_at", "alert_at"), [(20, 490), (500, 610)])
def test_misses_while_it_was_down_count_towards_the_threshold(schedule, closed_at, alert_at):
    """The alert follows the fourth miss, or the first one after the close."""
    alert_at += 20 * ("every" in schedule)  # An interval counts from the close.
    world = World(0)
    namespace = world.namespaces[0]
    namespace.wants_recoveries = False  # The oracle does not know this monitor.

    async def run():
        await Scenario(world).save_channel(namespace, "ops", {})
        channel = namespace.channels["ops"]
        monitor = {"name": "backup", "schedule": schedule, "grace": 10, "misses": 4}
        await world.api(namespace, "POST", "/api/v1/monitors", monitor)
        await world.api(namespace, "POST", "/api/v1/monitors/backup/reports", {"status": "failed"})
        await asyncio.sleep(closed_at)
        [incident] = await world.open_incidents(namespace)
        await world.api(namespace, "POST", f"/api/v1/incidents/{incident['id']}/close")
        await asyncio.sleep(alert_at - closed_at - 1)
        assert channel.alerting() == (set(), 0)
        await asyncio.sleep(1 + AT_ONCE)
        assert channel.alerting() == ({"backup"}, 0)

    assert world.run(run) == {}


def test_a_grace_that_is_shortened_after_the_close_applies():
    world = World(0)
    namespace, url = world.namespaces[0], "/api/v1/monitors/backup"
    namespace.wants_recoveries = False

    async def run():
        await Scenario(world).save_channel(namespace, "ops", {})
        monitor = {"name": "backup", "schedule": {"every": 60}, "grace": 200}
        await world.api(namespace, "POST", "/api/v1/monitors", monitor)
        await world.api(namespace, "POST", f"{url}/reports", {"status": "succeeded"})
        await asyncio.sleep(270)
        [incident] = await world.open_incidents(namespace)
        await world.api(namespace, "POST", f"/api/v1/incidents/{incident['id']}/close")
        await asyncio.sleep(40)
        await world.api(namespace, "PATCH", url, {"grace": 10})
        await asyncio.sleep(29)
        assert namespace.channels["ops"].alerting() == (set(), 0)
        await asyncio.sleep(1 + AT_ONCE)
        assert namespace.channels["ops"].alerting() == ({"backup"}, 0)

    assert world.run(run) == {}
