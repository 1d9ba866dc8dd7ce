"""Hosts that never respond leave call slots for the healthy ones, at a quarter of the real size."""

import pytest

from tests.simulation.engine.definitions import at, every
from tests.simulation.engine.receiver import HANGS, OK
from tests.simulation.engine.world import World

LIMITS = {"max_in_flight": 256, "max_per_lane": 64}
EXACT = {"delivery": "at_most_once"}


def call(host: str, schedule: dict[str, str], **fields: str) -> dict[str, object]:
    target = {"url": f"http://{host}.example/", "timeout": "30s"}
    policies = {"overlap": "allow", "retry": {"max_attempts": 1}, "misfire": {"grace": "1h"}}
    return {"schedule": schedule, "target": target, **policies, **fields}


@pytest.mark.slow(except_for=["four hosts"])
@pytest.mark.parametrize(
    ("late_hosts", "fields"),
    [
        pytest.param(0, {}, id="four hosts"),
        pytest.param(12, {}, id="twelve more, one after the other"),
        pytest.param(2, EXACT, id="with calls that are claimed when due"),
    ],
)
def test_a_healthy_hosts_calls_start_on_time_on_a_node_full_of_hung_calls(late_hosts, fields):
    async def story(world: World) -> None:
        world.calm = False
        world.receiver.script = lambda claim: HANGS if "hung" in claim.job.spec.target.url else OK
        world.start_node(**LIMITS)
        await world.sleep(0.1)
        hung = [call(f"hung-{number % 4}", at(world, 2), **fields) for number in range(280)]
        for host in range(late_hosts):
            hung += [call(f"hung-late-{host}", at(world, 3 + host / 10), **fields)] * 10
        healthy = [
            *[call("healthy", at(world, 6))] * 20,
            call("healthy", every(world, "3s", start=6, until=13), overlap="skip"),
            call("healthy", at(world, 8), **EXACT),
        ]
        await world.create_all(hung)
        jobs = await world.create_all(healthy)
        await world.sleep(14)
        calls = [made for job in jobs for made in world.receiver.of(job.id)]
        assert len(calls) == 24
        assert max(made.left_wall - made.fire_time for made in calls) < 100
        world.receiver.script = lambda _: OK

    World().run(story)
