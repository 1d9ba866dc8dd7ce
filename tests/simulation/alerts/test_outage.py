"""When a node reports its own outage, and to whom. Real outages are in tests/chaos."""

import asyncio
import json

import pytest

from tests.simulation.alerts.scenario import Scenario
from tests.simulation.alerts.world import World


def simulate(story):
    """Run a story with the channels ``ops`` (default) and ``chat`` in both namespaces."""
    world = World(0)
    world.deployment.polling = {}

    async def run():
        scenario = Scenario(world)
        for namespace in world.namespaces:
            for name in ("ops", "chat"):
                await scenario.save_channel(namespace, name, {})
        await asyncio.sleep(2)
        await story(world, world.namespaces[0].channels["ops"])

    assert world.run(run) == {}
    return world


async def disk(world, *durations):
    """Let the disk be full and free in turn."""
    for duration in durations:
        world.deployment.sqlite.full = not world.deployment.sqlite.full
        await asyncio.sleep(duration)


def events(channel):
    return [json.loads(body)["type"].removeprefix("incident.") for body in channel.bodies]


@pytest.mark.slow(except_for=["durations3-expected3"])
@pytest.mark.parametrize(
    ("durations", "expected"),
    [
        ((50, 60, 50, 60), []),
        ((85,), ["opened"]),
        ((200, 30), ["opened", "closed"]),
        ((90, 30, 90, 30), ["opened", "closed"] * 2),
    ],
)
def test_the_default_channels_of_all_namespaces_are_notified_after_a_minute(durations, expected):
    for namespace in simulate(lambda world, _: disk(world, *durations)).namespaces:
        assert events(namespace.channels["ops"]) == expected
        assert events(namespace.channels["chat"]) == []
        assert "/srv/private" not in str(namespace.channels["ops"].bodies)


@pytest.mark.slow(except_for=["timeout"])
@pytest.mark.parametrize("error", [503, 429, "timeout"])
def test_a_failing_channel_is_retried(error):
    async def story(world, ops):
        ops.error = error
        await disk(world, 100)
        assert events(world.namespaces[1].channels["ops"]) == ["opened"]
        ops.error = None
        await asyncio.sleep(90)
        assert events(ops) == ["opened"]

    simulate(story)


@pytest.mark.slow
def test_a_missed_recovery_leaves_no_alert_open_after_the_next_outage():
    async def story(world, ops):
        await disk(world, 90)
        ops.error = 503
        await disk(world, 30, 90)
        ops.error = None
        await disk(world, 90)
        assert events(ops)[0] == "opened"
        assert ops.alerting() == (set(), 0)

    simulate(story)


@pytest.mark.slow
def test_the_latest_configuration_is_used():
    async def story(world, ops):
        await Scenario(world).delete_channel(world.namespaces[0], "ops")
        await asyncio.sleep(2)
        await disk(world, 90)
        assert (events(ops), events(world.namespaces[0].channels["chat"])) == ([], ["opened"])

    simulate(story)
