"""A real node whose clock skips idle time, and namespaces with jobs whose targets can fail."""

import asyncio
import json
import random
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from math import inf
from urllib.parse import parse_qsl, urlsplit

from tests.support.stories.clock import EPOCH, from_rfc3339
from tests.support.stories.deployment import SLOW_POLLING, Deployment

POLL = 16
"""Seconds in which a node notices that its clock was set forward."""
STEP = 20
"""Seconds in which the consequences of a request or a scheduled time have ended."""
CALL = 0.5
SLOW_CALL = 30
"""Such a call is still in progress at the next step, and has ended at the one after."""
RECOVERY = 70
"""Seconds until a restarted node has taken over the calls of the killed one."""


def at(text):
    """Return the simulated time of a UTC time in 2027, such as ``01-13T06:00``."""
    return from_rfc3339(f"2027-{text}Z")


def utc(seconds):
    return datetime.fromtimestamp(EPOCH + seconds, UTC)


def rfc3339(seconds):
    return utc(seconds).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def short(seconds):
    """The reverse of `at`."""
    return rfc3339(seconds)[5:-1].removesuffix(".000").removesuffix(":00")


@dataclass
class Received:
    job: str
    fire_time: float
    execution: str
    query: dict[str, str]
    started: float
    ended: float = inf
    succeeded: bool = False
    responded: bool = True
    period_key: str | None = None


class World:
    def __init__(self, store="sqlite"):
        self.deployment = Deployment(store, random.Random(0), self._respond)
        self.deployment.polling = SLOW_POLLING | {
            "retention": "400d",
            "retention_interval": "1h",
            "connect_ahead": "0s",  # After each skip, the forecast would be read every second.
        }
        self.namespaces = {}
        self.errors = []
        """Exceptions in the node."""

    def run(self, story):
        async def main():
            await self.deployment.start("node-1")
            await story()

        self.errors += self.deployment.run(main)

    @property
    def now(self):
        return self.deployment.time

    async def go(self, time):
        """Go to a time. Scheduled times on the way are noticed late, as after an outage."""
        if (idle := time - POLL - self.now) > 0:
            await self.deployment.skip(idle)
        await asyncio.sleep(max(0, time - self.now))

    async def visit(self, *times):
        """Let the runs of some scheduled times happen."""
        for time in times:
            await self.go(time)
            await asyncio.sleep(STEP)

    async def review_pauses(self):
        """Do now what this node does only hourly, and not at all in the time that it skips."""
        await self.deployment._stores[-1].review_undone(now=self.deployment.clock.now())

    async def kill(self):
        await self.deployment.stop(self.deployment.running[0], graceful=False)
        for namespace in self.namespaces.values():
            namespace.disconnect()

    async def restart(self):
        await self.deployment.start("node-1")
        await asyncio.sleep(RECOVERY)

    async def _respond(self, url, headers, body):
        address = urlsplit(url)
        _, namespace, job = address.path.split("/")
        if job == "alerts":
            self.namespaces[namespace].messages.append(json.loads(bytes(body)))
            return 200, None
        query = dict(parse_qsl(address.query))
        return await self.namespaces[namespace].respond(job, query, headers), None


class Namespace:
    """Jobs, their targets and the API. Namespaces share no incidents, so a node can run many."""

    def __init__(self, world):
        self.world = world
        self.name = f"copy-{len(world.namespaces)}"
        world.namespaces[self.name] = self
        self.received = []
        self.messages = []
        """What a webhook channel has sent to the path ``alerts``."""
        self.warning = ""
        """That of the last response."""
        self.broken = set()
        """The jobs whose targets fail."""
        self.unreachable = set()
        """The jobs whose targets refuse the connection."""
        self.error_status = 500
        self.failures = Counter()
        """How many of each job's next calls fail."""
        self.slow = set()
        """The jobs whose next call is slow."""
        self.hurry = asyncio.Event()
        """Ends the slow calls."""
        self.completes_alone = True
        """Whether a target completes its work when the node dies during the call."""

    async def respond(self, job, query, headers):
        if job in self.unreachable:
            raise ConnectionRefusedError
        fire_time = from_rfc3339(headers["tocsin-fire-time"].upper())
        call = Received(job, fire_time, headers["webhook-id"], query, self.world.now)
        call.period_key = headers.get("tocsin-period-key")
        self.received.append(call)
        fails = job in self.broken or self.failures[job] > 0
        self.failures -= Counter([job])
        try:
            if job in self.slow:
                self.slow.remove(job)
                with suppress(TimeoutError):
                    await asyncio.wait_for(self.hurry.wait(), SLOW_CALL)
            else:
                await asyncio.sleep(CALL)
            call.succeeded = not fails
        except asyncio.CancelledError:
            if call.ended == inf:  # A cancellation does not stop the target.
                call.succeeded, call.responded = not fails, False
            raise
        finally:
            call.ended = min(call.ended, self.world.now)
        return self.error_status if fails else 200

    @property
    def in_call(self):
        return any(call.ended == inf for call in self.received)

    def disconnect(self):
        for call in self.received:
            if call.ended == inf:
                call.ended, call.responded = self.world.now, False
                call.succeeded = self.completes_alone and call.job not in self.broken

    async def send(self, method, path, body=None, headers=None):
        """Return the status and the response."""
        url = path if path.startswith("/hooks/") else f"/api/v1{path}"
        result = await self.world.deployment.request(method, url, body, self.name, headers=headers)
        self.warning = self.world.deployment.warning
        return result

    async def require(self, method, path, body=None):
        status, response = await self.send(method, path, body)
        assert status < 300, (method, path, status, response)
        return response

    async def post(self, path, body=None):
        return await self.require("POST", path, body)

    async def items(self, path):
        page = await self.require("GET", path)
        items, joint = page["items"], "&" if "?" in path else "?"
        while cursor := page.get("next_cursor"):
            page = await self.require("GET", f"{path}{joint}cursor={cursor}")
            items += page["items"]
        return items

    def definition(self, name, cron=None, *, query="", **fields):
        target = {"url": f"https://app.example.com/{self.name}/{name}{query}", "timeout": 60}
        schedule = {"schedule": {"cron": cron}} if cron else {}
        return {"name": name, "target": target, "retry": {"max_attempts": 1}, **schedule, **fields}

    async def add_job(self, name, cron=None, **fields):
        return await self.post("/jobs", self.definition(name, cron, **fields))

    async def executions(self, job=None):
        """Return the history, oldest first."""
        path = f"/jobs/{job}/executions" if job else "/executions"
        return await self.items(f"{path}?sort=fire_time&limit=1000")

    async def incidents(self):
        return await self.items("/incidents?limit=200")
