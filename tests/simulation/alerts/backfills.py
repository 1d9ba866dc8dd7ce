"""Backfills beside a scenario. The oracle sees none of their calls, so they must change nothing
that it knows about a job. A failed one must be in an incident of its own.
"""

import asyncio
import random
from contextlib import suppress

from tests.support.stories.clock import MINUTE, now, to_rfc3339

ALERT_WITHIN = 2 * MINUTE


class Backfills:
    """Has its own random numbers, so that a seed's other actions stay the same."""

    def __init__(self, world):
        self._world = world
        self._rng = random.Random(f"{world.seed} backfills")
        self.failing = {}
        """Whether the calls fail, by the name of each job that was backfilled."""

    async def run(self):
        while self._rng.random() < 0.7:
            await asyncio.sleep(self._rng.uniform(20, 200))
            jobs = [job for job in self._world.jobs.values() if _can_backfill(job)]
            if jobs:
                with suppress(ConnectionError):
                    await self._start(self._rng.choice(jobs))

    async def _start(self, job):
        self.failing[job.name] = self._rng.random() < 0.5
        body = {"from": to_rfc3339(-20 * MINUTE), "to": to_rfc3339(-10 * MINUTE), "all": True}
        url, request = f"{job.url}/backfills", self._world.deployment.request
        status, response = await request("POST", url, body, job.namespace.name)
        self._world.log(job, "is backfilled:", status, "failing" * self.failing[job.name])
        assert status in {202, 404, 409}, response

    async def respond(self, job):
        await asyncio.sleep(0.05)
        self._world.oracle.checked["backfill runs"] += 1
        if self.failing[job.name]:
            self._world.spawn(self._expect_incident(job))
        return 404 if self.failing[job.name] else 200

    async def _expect_incident(self, job):
        world, until = self._world, now() + ALERT_WITHIN
        while now() < until:
            if world.restarting or not job.active or not self.failing[job.name]:
                return
            await asyncio.sleep(1)
        with suppress(ConnectionError):
            # A user may have closed it, and a rule may have paused the job.
            listed = await world.api(job.namespace, "GET", "/api/v1/incidents?limit=200")
            names = {one["name"] for each in listed["items"] for one in each["subjects"]}
            if not listed["next_cursor"] and not any(
                "pause_after" in one for one in job.namespace.rules.values()
            ):
                world.oracle.checked["backfill not detected"] += 1
                if f"backfill/{job.name}" not in names:
                    world.oracle.violated("backfill not detected", job)


def _can_backfill(job):
    target = job.definition["target"]
    return "cron" in job.definition["schedule"] and "url" in target and "deferred" not in target
