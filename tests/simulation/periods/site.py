"""One namespace for a scripted story, which begins on 2027-01-12 at 00:00 UTC."""

import asyncio
import functools
import inspect

from tests.simulation.periods.world import STEP, Namespace, World, at, rfc3339, short
from tests.support.stories.clock import DAY, from_rfc3339
from tocsin.domain.executions.retention import Retention

ALERT = 35
"""Seconds until a blocked child is in an incident."""


class Site(Namespace):
    """Times are text, as `at` reads it. Each request is followed by time for its consequences."""

    async def go(self, time):
        await self.world.go(at(time))

    async def visit(self, *times):
        await self.world.visit(*map(at, times))

    async def act(self, path, body=None, method="POST"):
        response = await self.require(method, path, body)
        await asyncio.sleep(STEP)
        return response

    async def trigger(self, job, named=None, **body):
        """Trigger a job as a user who has confirmed that it may repeat work."""
        return await self.act(
            f"/jobs/{job}/trigger?repeat=true", body | ({"fire_time": named} if named else {})
        )

    async def edit(self, job, **fields):
        return await self.act(f"/jobs/{job}", fields, "PATCH")

    async def backfill(self, job, first, last, **options):
        body = {"from": rfc3339(at(first)), "to": rfc3339(at(last)), **options}
        return await self.act(f"/jobs/{job}/backfills", body)

    async def repair(self, job, since=None):
        return await self.act(f"/jobs/{job}/repairs", since and {"from": since})

    async def select(self, job, *times):
        return await self.act(
            f"/jobs/{job}/repairs", {"periods": [{"period": rfc3339(at(time))} for time in times]}
        )

    async def press_repair(self, job):
        """Repair what the web UI preselects."""
        choices = (await self.post(f"/jobs/{job}/repairs:preview"))["choices"]
        periods = [
            {"job": choice["job_id"], "period": choice["period"]["id"]}
            for choice in choices
            if choice["preselected"]
        ]
        return await self.act(f"/jobs/{job}/repairs", {"periods": periods})

    async def mark(self, job, status, *periods, **options):
        return await self.act(
            f"/jobs/{job}/marks", {"status": status, "periods": periods, **options}
        )

    async def undone(self):
        """Return the job, day and status of each entry."""
        return sorted(
            (entry["job_name"], entry["period"]["fire_time"][5:10], entry["period"]["status"])
            for entry in await self.items("/undone?limit=3")
        )

    async def statuses(self, job):
        """Return the status of each period since the story began, oldest first."""
        periods = await self.items(f"/jobs/{job}/periods?from={rfc3339(0)}")
        return [period["status"] for period in reversed(periods)]

    def days(self, job):
        """Return the day of each successful call, as a customer who is billed counts them."""
        return [int(time[3:5]) for time in self.successes(job)]

    async def expire_history(self):
        """Have retention visit each job now."""
        deployment = self.world.deployment
        await deployment._stores[-1].trim_job_histories(
            now=deployment.clock.now(),
            default=Retention(executions=400_000 * DAY),
            start=None,
            limit=500,
        )

    async def retry_all(self):
        everything = {"since": rfc3339(-10 * DAY), "until": rfc3339(self.world.now)}
        return await self.act("/executions:retry", everything)

    async def retry_incident(self):
        (incident,) = [found for found in await self.incidents() if not found["closed_at"]]
        return await self.act(f"/incidents/{incident['id']}/retry", {})

    async def lose_response(self, job, time):
        """The node dies during the job's call at a time, and the target completes the work."""
        self.slow.add(job)
        await self.visit(time)
        await self.world.kill()
        await self.world.restart()

    async def abort(self, job, body=None):
        """Trigger a job and cancel its call, which the target completes."""
        self.slow.add(job)
        run = await self.act(f"/jobs/{job}/trigger", body)
        await self.act(f"/executions/{run['id']}/cancel")

    async def add_calendar(self, name, *closed):
        await self.require("PUT", f"/calendars/{name}", {"closed": closed, "until": "2029-12-31"})

    async def add_hook(self, job):
        url = (await self.post(f"/jobs/{job}/hook"))["url"]
        return url[url.index("/hooks/") :]

    async def deliver(self, hook, number):
        return await self.send("POST", hook, {}, {"x-github-delivery": f"delivery-{number}"})

    def called(self):
        """Return the jobs in the order of their calls."""
        return [call.job for call in self.received]

    def successes(self, job):
        calls = (call for call in self.received if call.job == job and call.succeeded)
        return [short(call.fire_time) for call in calls]

    async def endings(self, job):
        return [(run["state"], run["reason"]) for run in await self.executions(job)]

    async def states(self, job):
        """Return the state of each period since the story began."""
        periods = await self.items(f"/jobs/{job}/periods?from={rfc3339(0)}")
        return {short(from_rfc3339(period["fire_time"])): period["state"] for period in periods}

    async def down(self):
        """Return the alert type of each subject that is down."""
        return {
            subject["name"]: subject["trouble"]
            for incident in await self.incidents()
            for subject in incident["subjects"]
            if not incident["closed_at"] and not subject["recovered_at"]
        }


def story(test, site_class=Site):
    """Run an async test whose first argument is a `Site`, on its ``store`` or SQLite."""

    @functools.wraps(test)
    def run(**parameters):
        world = World(parameters.get("store", "sqlite"))
        world.run(lambda: test(site_class(world), **parameters))
        assert not world.errors

    run.__signature__ = inspect.Signature([*inspect.signature(test).parameters.values()][1:])
    return run
