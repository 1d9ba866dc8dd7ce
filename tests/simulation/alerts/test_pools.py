"""A wait for a pool is reported after the pool's ``max_wait``, and not before."""

import asyncio
from math import inf

import pytest

from tests.simulation.alerts.scenario import Scenario
from tests.simulation.alerts.subjects import Job
from tests.simulation.alerts.world import World
from tests.support.stories.clock import MINUTE, now, to_rfc3339

MAX_WAIT = 8 * MINUTE
"""Longer than the deadlines for skipped and unstarted runs, which must not apply."""

POLICIES = {
    "retry": {"max_attempts": 1, "initial": 1},
    "misfire": {"policy": "latest"},
    "delivery": "at_least_once",
    "pool": "db",
}


class PooledJob(Job):
    late_at = inf
    """When its first blocked run has waited for ``MAX_WAIT``."""

    def deadline(self, _threshold):
        return self.late_at

    def succeeded(self, started):
        super().succeeded(started)
        self.late_at = inf


@pytest.mark.slow(except_for=["paused-False"])
@pytest.mark.parametrize(("cause", "restart"), [("paused", False), ("rate", True)])
def test_a_long_wait_is_reported_and_resolved(cause, restart):
    world = World(1)
    scenario, namespace = Scenario(world), world.namespaces[0]

    async def put_pool(**limits):
        await world.api(namespace, "PUT", "/api/v1/pools/db", {"max_wait": MAX_WAIT, **limits})

    async def run():
        await scenario.save_channel(namespace, "ops", {})
        channel = namespace.channels["ops"]
        await put_pool(concurrency=1)
        jobs = []
        for overlap in ("allow", "skip", "queue"):
            schedule = {"cron": "* * * * *"}
            plain = await scenario.add_job(
                namespace, schedule=schedule, overlap=overlap, **POLICIES
            )
            jobs.append(PooledJob(namespace, plain.definition, MINUTE))
            world.jobs[plain.name] = namespace.subjects[plain.name] = jobs[-1]
        await asyncio.sleep(2.5 * MINUTE - now() % MINUTE)

        await put_pool(**({"concurrency": 0} if cause == "paused" else {"rate": "1/hour"}))
        if cause == "rate":  # It takes the only token.
            once = {"at": to_rfc3339(now() + 5)}
            await scenario.add_job(namespace, schedule=once, overlap="allow", **POLICIES)
        late_at = now() + MINUTE / 2 + MAX_WAIT
        for job in jobs:
            job.late_at = late_at
        if restart:
            await asyncio.sleep(3 * MINUTE)
            world.restarting = True
            await world.deployment.stop(world.deployment.running[0], graceful=False)
            await asyncio.sleep(5)
            await world.deployment.start("node-1")
            world.restarting = False
        await asyncio.sleep(late_at - now() - 1)
        assert not channel.accepted_at
        for job in jobs:
            job.misbehaved()

        await asyncio.sleep(3 * MINUTE)
        assert channel.alerting() == ({job.name for job in jobs}, 0)
        assert len(await world.open_incidents(namespace)) == 1
        assert "waiting for the pool db" in channel.bodies[0]
        await put_pool(concurrency=2)
        await asyncio.sleep(3 * MINUTE)
        assert channel.alerting() == (set(), 0)

    assert world.run(run) == {}
    assert world.oracle.checked["not notified"]
