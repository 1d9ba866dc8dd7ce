"""Command jobs, whose runners go offline or fall silent; see docs/commands/jobs.md."""

import asyncio
import itertools
from math import inf

from tests.simulation.alerts.deferred import DeferredJob, DeferredScenario, request
from tests.support.stories.clock import now

POLL = 5
"""Seconds between two polls, which do not wait."""

PREFIX = "/api/v1/runner"


class CommandJob(DeferredJob):
    """A job with a runner of its own. ``absent`` is offline; ``mismatched`` lacks the command."""

    behaviours = ("fail", "hang", "slow", "die", "stall", "absent", "absent", "mismatched")

    def read_limits(self, target):
        """The runner stops a command at its timeout; the server waits 5 minutes longer."""
        return target | {"deadline": target["timeout"] + 300}

    @property
    def longest_attempt(self):
        return self.limits["start_timeout"] + self.limits["deadline"]

    @property
    def longest_work(self):
        return self.limits["timeout"]

    def reset(self):
        super().reset()
        self.offline_since = inf

    def deadline(self, threshold):
        """A run that nobody takes is reported after the heartbeat timeout."""
        unclaimed = inf
        if self.period and self.offline_since < inf and not self.has_workers:
            fires_at = self.due(1, max(self.offline_since, self.expected_since))
            unclaimed = fires_at + self.limits["heartbeat_timeout"]
        return min(super().deadline(threshold), unclaimed)

    async def run_runner(self, world, key):
        claims = itertools.count()
        while not self.deleted:
            await asyncio.sleep(POLL)
            available = self.behaviour not in {"absent", "mismatched"}
            if available:
                self.offline_since = inf
            else:
                self.misbehaved(POLL)
                self.offline_since = min(self.offline_since, now())
                world.oracle.checked["no matching runner"] += 1
            if self.behaviour != "absent":
                poll = {"commands": ["work"] * available, "capacity": 256, "wait": 0}
                found = await request(world, self, f"{PREFIX}/poll", poll, key=key)
                for offer in found["offers"]:
                    await self._take(world, key, offer, f"claim-{next(claims):016}")

    async def _take(self, world, key, offer, claim):
        async def send(what, body=None):
            url, body = f"{PREFIX}/runs/{offer}/{what}", {"claim": claim, **(body or {})}
            return await request(world, self, url, body, key=key, accepted=(200, 409))

        async def report(what, result=None):
            if result is None:
                return await send(what)
            status = result["status"]
            stopped = "cancel" if status == "cancelled" else None
            await send(what, {"exit_code": int(status != "succeeded"), "stopped": stopped})
            url = f"/api/v1/executions/{taken['execution_id']}"
            return await request(world, self, url, method="GET")

        taken = await send("take")
        if "execution_id" in taken:
            world.spawn(self.work(world, report, taken["attempt"]))


class RunnerScenario(DeferredScenario):
    """Every job but those of storms runs a command."""

    async def add_deferred(self, namespace, definition, period):
        definition["target"] = {
            "command": "work",
            "runner": [definition["name"]],
            "timeout": self.pick(100, 400),
            "start_timeout": self.pick(45, 300),
            "heartbeat_timeout": self.pick(30, 60),
            "on_silence": self.pick("wait", "wait", "retry"),
        }
        return await self.add_command(CommandJob(namespace, definition, period))

    async def add_command(self, job):
        runner = await self.world.api(job.namespace, "POST", "/api/v1/runners", {"name": job.name})
        self.world.spawn(job.run_runner(self.world, runner["key"]))
        return await self.create_job(job)
