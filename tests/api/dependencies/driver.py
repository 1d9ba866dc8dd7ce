"""Jobs with parents, driven by hand: the test decides when each run ends, and how."""

from collections import defaultdict
from datetime import datetime

import pytest

from tests.api.harness import EXECUTIONS, JOBS, serving
from tests.support import build
from tests.support.store.operations import take_steps
from tests.support.store.stores import STORES, InMemory, make_store

MONITORS = "/api/v1/monitors"


def instant(text):
    """Parse a time such as ``12T01:00``, in UTC of January 2027, or a complete one."""
    return round(
        datetime.fromisoformat(text if "-" in text else f"2027-01-{text}Z").timestamp() * 1e3
    )


def short(text):
    return text and text[8:16]


class Site:
    def __init__(self, api):
        self.api = api
        self.running = defaultdict(list)
        """The claims without a result, by job name."""
        self.started = []
        """The job and period of each claim."""

    async def job(self, name, cron=None, **fields):
        schedule = {"cron": cron} if cron else None
        return await self.api.create(**{"name": name, "schedule": schedule, **fields})

    async def monitor(self, name, **fields):
        await self.api.ask("POST", MONITORS, status=201, json={"name": name, **fields})

    async def report(self, name, status="succeeded", **fields):
        body = {"status": status, **fields}
        answer = await self.api.client.post(f"{MONITORS}/{name}/reports", json=body)
        assert answer.is_success, answer.text
        return await self.go()

    async def go(self, time=None):
        """Move the clock, do what a node does, and return the names of the jobs that start."""
        api, names = self.api, []
        if time is not None:
            api.clock.now = instant(time) if isinstance(time, str) else time
        await api.store.record_availability(api.clock.now, gap=2**50)
        for delay in (0, 0, 1):  # What a transaction leaves over is due a moment later.
            await take_steps(api.store, api.clock.now + delay)
            for claim in await api.claim(at=api.clock.now + delay):
                names.append(claim.job.name)
                self.running[claim.job.name].append(claim)
                self.started.append((claim.job.name, claim.execution.logical_time))
        return sorted(names)

    async def end(self, name, *, ok=True):
        """End a job's oldest run; return the jobs that a single claim then starts."""
        claim, now = self.running[name].pop(0), self.api.clock.now
        attempt = build.succeed(claim, now) if ok else build.fail(claim, now)
        await self.api.record(attempt)
        claims = await self.api.claim()
        for one in claims:
            self.running[one.job.name].append(one)
            self.started.append((one.job.name, one.execution.logical_time))
        return sorted(one.job.name for one in claims)

    async def runs(self, name):
        return (await self.api.get(EXECUTIONS, job=name, sort="fire_time"))["items"]

    async def outcomes(self, name):
        return [(one["state"], one["reason"]) for one in await self.runs(name)]

    async def needs(self, name):
        """The parents of a job's newest run, with the period of each and whether it is met."""
        parents = (await self.runs(name))[-1]["parents"]
        return [(one["name"], short(one["fire_time"]), one["met"]) for one in parents]

    async def patch(self, name, /, status=200, **fields):
        return (await self.api.ask("PATCH", f"{JOBS}/{name}", status=status, json=fields)).json()

    async def incidents(self):
        """The subjects of each incident, oldest first."""
        await self.api.store.reconcile_alerts(self.api.clock.now, full=False)
        listed = (await self.api.get("/api/v1/incidents"))["items"]
        return [
            {one["name"]: "up" if one["recovered_at"] else one["trouble"] for one in it["subjects"]}
            for it in sorted(listed, key=lambda it: it["number"])
        ]


@pytest.fixture(params=STORES)
async def site(request, tmp_path):
    store = InMemory() if request.param == "sqlite" else make_store(request.param, tmp_path)
    if request.param != "sqlite":
        await store.open()
    async with serving(store) as api:
        api.clock.now = instant("11T12:00")
        yield Site(api)
    await store.close()
