"""A node, a job and a target that records its calls. Time begins at 2027-01-12T00:00:00Z."""

import asyncio
from dataclasses import dataclass
from math import inf

import pytest

from tests.support.stories import installation
from tests.support.stories.clock import from_rfc3339, now
from tests.support.stories.deployment import STORES
from tests.support.stories.installation import Installation

DAILY = {"cron": "0 12 * * *"}
WEEK = {"from": "2027-01-01", "to": "2027-01-07"}
NOONS = [f"2027-01-0{day}T12:00:00Z" for day in range(1, 8)]

ALERT_WITHIN = 100
"""Seconds until a backfill's problem opens or closes its incident."""
MINUTELY = {"cron": "* * * * *"}
EVERY_STORE = [STORES[0], *(pytest.param(one, marks=pytest.mark.exhaustive) for one in STORES[1:])]


@dataclass
class Call:
    job: str
    period: str
    started: float
    ended: float = inf

    @property
    def delay(self):
        return self.started - from_rfc3339(self.period)


class Site(Installation):
    def __init__(self, store):
        super().__init__(store)
        self.calls = []
        self.duration = 1
        """Seconds, or a function of the call."""
        self.fails = lambda call: False

    async def _receive(self, url, headers, body):
        if not url.startswith("https://app."):
            return await super()._receive(url, headers, body)
        call = Call(url.rpartition("/")[2], headers["tocsin-fire-time"].upper(), now())
        self.calls.append(call)
        try:
            await asyncio.sleep(self.duration(call) if callable(self.duration) else self.duration)
        finally:
            call.ended = now()
        return 400 if self.fails(call) else 200, None

    def periods(self, job="load"):
        return [call.period for call in self.calls if call.job == job]

    async def add_job(self, name="load", schedule=DAILY, *, timeout=30, **fields):
        target = {"url": f"https://app.example.com/{name}", "timeout": timeout}
        job = {"name": name, "schedule": schedule, "target": target, "retry": {"max_attempts": 1}}
        return await self.api("POST", "/jobs", job | fields)

    async def backfill(self, body=WEEK, job="load", **options):
        return await self.api("POST", f"/jobs/{job}/backfills", body, **options)

    async def preview(self, body=WEEK, job="load", **options):
        return await self.api("POST", f"/jobs/{job}/backfills:preview", body, **options)

    async def progress(self, job="load"):
        return (await self.api("GET", f"/jobs/{job}/backfills"))["items"][0]

    async def finish(self, job="load", within=600):
        async with asyncio.timeout(within):
            while (found := await self.progress(job))["state"] == "running":
                await asyncio.sleep(2)
        return found

    async def down(self):
        """The names of the subjects that are down, for each open incident."""
        return sorted(
            [one["name"] for one in incident["subjects"] if not one["recovered_at"]]
            for incident in await self.incidents()
            if not incident["closed_at"]
        )


def simulate(story, store="sqlite", **settings):
    installation.simulate(story, store, site=Site(store), **settings)
