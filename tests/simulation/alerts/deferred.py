"""Jobs whose work continues after the call, and what docs/calls/deferred.md promises for them."""

import asyncio
from contextlib import suppress
from math import inf
from urllib.parse import urlsplit

from tests.simulation.alerts.scenario import Scenario
from tests.simulation.alerts.subjects import Job
from tests.support.stories.clock import now

HEARTBEAT = 10
BEHAVIOURS = ("fail", "reject", "hang", "slow", "flaky", "die", "die", "stall", "stall", "early")


class DeferredJob(Job):
    """A target that responds with 202, and reports from a worker."""

    behaviours = BEHAVIOURS

    def __init__(self, namespace, definition, period):
        super().__init__(namespace, definition, period)
        self.limits = self.read_limits(definition["target"])
        self._working = {}
        """When each worker that has not reported its result started."""

    def read_limits(self, target):
        return target["deferred"]

    def reset(self):
        super().reset()
        self.silent_at = inf

    @property
    def longest_attempt(self):
        return self.limits["deadline"]

    @property
    def longest_work(self):
        """How long healthy work may take."""
        return self.limits["deadline"]

    @property
    def has_workers(self):
        return bool(self._working)

    @property
    def waits(self):
        return self.limits["on_silence"] == "wait"

    def deadline(self, threshold):
        return min(super().deadline(threshold), self.silent_at)

    async def respond(self, world, headers):
        path = urlsplit(headers["Tocsin-Report-Url"]).path

        async def send(what, body=None):
            return await request(world, self, f"{path}/{what}", body)

        work = self.work(world, send, int(headers["tocsin-attempt"]))
        if self.behaviour == "early":
            await work
        else:
            world.spawn(work)
        await asyncio.sleep(0.05)
        return 202

    async def work(self, world, send, attempt):
        behaviour, started, worker = self.behaviour, now(), object()
        world.log(self, "starts work:", behaviour, "attempt", attempt)
        self._check_alone(world)
        retry = self.definition["retry"]
        may_retry = attempt < retry["max_attempts"] and "most" not in self.definition["delivery"]
        if behaviour == "flaky":
            behaviour = (
                "fail" if attempt == 1 and may_retry and retry["initial"] < 10 else "succeed"
            )
        elif behaviour not in {"succeed", "early"}:
            self.misbehaved(self.longest_execution)
        self._working[worker] = started
        await asyncio.sleep(0.1)
        timeout = self.limits["heartbeat_timeout"]
        if behaviour in {"die", "stall"}:
            self._go_silent(world, started, timeout)
            await asyncio.sleep(inf if behaviour == "die" else (timeout or 0) + 25)
        duration = {"hang": inf, "slow": 0.8 * self.longest_work}.get(behaviour, 2)
        stopped = behaviour != "early" and await self._send_heartbeats(send, started + duration)
        if behaviour == "slow" and self.definition["overlap"] != "replace":
            world.oracle.checked["healthy run declared dead"] += 1
            if stopped and now() < started + self.longest_work - 1:
                world.oracle.violated("healthy run declared dead", self)
        del self._working[worker]
        status = "failed" if behaviour in {"fail", "reject"} else "succeeded"
        result = {"status": "cancelled" if stopped else status, "retry": behaviour != "reject"}
        state = (await send("result", result)).get("state")
        world.log(self, "reported", result["status"], "and is", state)
        if state == "succeeded" == result["status"]:
            self.succeeded(started)
        elif result["status"] == "failed" and state == "failed":
            self.failed(started)

    def _go_silent(self, world, started, timeout):
        if self.waits and timeout and started >= self.expected_since:
            self.silent_at = min(self.silent_at, now() + timeout)
            world.oracle.checked["silent runs"] += 1

    async def _send_heartbeats(self, send, until):
        """Work until an instant; return whether Tocsin asked to stop."""
        while now() < until:
            await asyncio.sleep(min(HEARTBEAT, until - now()) + 0.001)
            if now() < until and (await send("heartbeat")).get("cancel"):
                return True
        return False

    def _check_alone(self, world):
        if self.waits and self.definition["overlap"] != "allow":
            world.oracle.checked["second run"] += 1
            if any(now() < at + self.limits["deadline"] - 1 for at in self._working.values()):
                world.oracle.violated("second run", self)


async def request(world, job, url, body=None, *, method="POST", key=None, accepted=(200,)):
    """Repeat a request until a node responds."""
    while True:
        with suppress(ConnectionError):
            status, response = await world.deployment.request(
                method, url, body, job.namespace.name, key
            )
            if status != 503:  # A node that is stopping.
                assert status in accepted or job.deleted, (url, response)
                return response
        job.misbehaved(job.longest_execution)
        await asyncio.sleep(HEARTBEAT)


class DeferredScenario(Scenario):
    """Every job but those of storms is deferred, and there are at least two."""

    async def run(self):
        for _ in range(2):
            await self.add_job(self.world.namespaces[0])
        await super().run()

    async def add_job(self, namespace, prefix="job", hosts=2, **fields):
        if fields:
            return await super().add_job(namespace, prefix, hosts, **fields)
        definition, period = self.define_job(prefix, hosts)
        job = await self.add_deferred(namespace, definition, period)
        if self.rng.random() < 0.5:
            job.behaviour = self.pick(*job.behaviours)
        return job

    async def add_deferred(self, namespace, definition, period):
        definition["target"]["deferred"] = {
            "deadline": self.pick(100, 400),
            "heartbeat_timeout": self.pick(30, 30, 60, None),
            "on_silence": self.pick("fail", "wait"),
        }
        return await self.create_job(DeferredJob(namespace, definition, period))
