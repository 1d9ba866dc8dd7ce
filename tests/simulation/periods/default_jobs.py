"""Stories of jobs that state no policy, with a channel that counts the messages."""

import asyncio
from collections import Counter
from functools import partial

from tests.simulation.periods import site
from tests.simulation.periods.world import STEP, at
from tests.simulation.restores.stories import RestoredSite

NIGHTLY, HOURLY = "0 2 * * *", "0 * * * *"
FIVE_MINUTES, MINUTELY = "*/5 * * * *", "* * * * *"
TIME, DATE, SINCE = "?at={{ fire_time }}", "?day={{ fire_date }}", "?from={{ since }}"

RETRIES = 360
"""Seconds in which the default attempts of a run have ended."""


class DefaultSite(RestoredSite):
    async def put(self, name, cron=None, query="", **fields):
        target = {"url": f"https://app.example.com/{self.name}/{name}{query}"}
        schedule = {"schedule": {"cron": cron}} if cron else {}
        return await self.require("PUT", f"/jobs/{name}", {"target": target, **schedule, **fields})

    async def live_until(self, time):
        """Unlike ``go``, this leaves out no scheduled time."""
        await asyncio.sleep(at(time) - self.world.now)

    async def fail(self, job, *times):
        """Let all attempts of a job's runs fail at some times."""
        self.broken.add(job)
        for time in times:
            await self.go(time)
            await asyncio.sleep(RETRIES)
        self.broken.discard(job)

    async def outage(self, until):
        await self.world.kill()
        await self.world.deployment.skip(at(until) - self.world.now)
        await self.world.restart()

    async def pause(self, job, until, **fields):
        """Pause a job, and resume it at a later time."""
        await self.act(f"/jobs/{job}/pause", fields)
        await self.go(until)
        await self.act(f"/jobs/{job}/resume")

    async def repair_all(self, **fields):
        found = await self.act("/undone/repairs", {"name": "*", **fields})
        await asyncio.sleep(STEP)
        return found

    async def entries(self):
        """Return the job, time and status of each entry, oldest first."""
        return sorted(
            (entry["job_name"], entry["period"]["fire_time"][5:16], entry["period"]["status"])
            for entry in await self.items("/undone?limit=500")
        )

    async def count_entries(self):
        return Counter((job, status) for job, _, status in await self.entries())

    async def settle(self):
        """Wait until the warnings that are due have been sent."""
        await asyncio.sleep(200)

    def notices(self):
        """Return the types of the messages that notify, without those that only edit."""
        types = (event.removeprefix("incident.") for event in self.events())
        return [kind for kind in types if kind != "changed"]

    async def warned(self):
        """Return the jobs of all warnings about undone work, once for each."""
        names = (one["name"] for incident in await self.incidents() for one in incident["subjects"])
        return sorted(name.removeprefix("undone/") for name in names if name.startswith("undone/"))


story = partial(site.story, site_class=DefaultSite)
