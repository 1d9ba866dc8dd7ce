"""A timed pause, a skip and a postponement outlast a restart, and raise no alert."""

import asyncio

from tests.simulation.alerts.world import World
from tests.support.stories.clock import MINUTE, from_rfc3339, to_rfc3339

JOBS = "/api/v1/jobs"


def test_runs_that_a_user_holds_back_raise_no_alert():
    world = World(0)
    namespace, deployment = world.namespaces[0], world.deployment

    async def api(*request):
        return await world.api(namespace, *request)

    async def create(name, schedule, **fields):
        job = {"name": name, "schedule": schedule, "target": {"log": name}, **fields}
        return from_rfc3339((await api("POST", JOBS, job))["created_at"])

    async def outcomes(name):
        found = await api("GET", f"{JOBS}/{name}/executions?sort=fire_time")
        return [one["reason"] or one["state"] for one in found["items"]]

    async def run():
        start = await create("paused", {"every": "2m"})
        await api("POST", f"{JOBS}/paused/pause", {"until": to_rfc3339(start + 5 * MINUTE)})
        await create("skipped", {"at": to_rfc3339(start + MINUTE)}, overlap="skip")
        await api("POST", f"{JOBS}/skipped/skip")
        await create("unclaimed", {"at": to_rfc3339(start)}, target={"function": "shop/absent"})
        await api("POST", f"{JOBS}/unclaimed/skip")
        await api("PUT", "/api/v1/pools/db", {"concurrency": 0})
        await create("postponed", {"at": to_rfc3339(start)}, pool="db", track="latest")
        await asyncio.sleep(5)
        later = {"schedule": {"at": to_rfc3339(start + 600 * MINUTE)}, "pool": None}
        await api("PATCH", f"{JOBS}/postponed", later)
        world.restarting = True
        await deployment.stop(deployment.running[0], graceful=False)
        await deployment.start("node-1")
        await asyncio.sleep(9 * 60)
        assert await outcomes("paused") == ["succeeded"] * 2
        assert await outcomes("skipped") == ["requested"]
        assert await outcomes("postponed") == ["changed"]
        assert await world.open_incidents(namespace) == []

    assert world.run(run) == {}
