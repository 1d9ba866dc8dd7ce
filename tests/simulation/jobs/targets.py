"""What jobs call: servers, workers that report later, and a runner."""

import asyncio
from contextlib import suppress
from itertools import count
from math import inf
from urllib.parse import urlsplit

from tests.simulation.jobs.history import Call, revision, seconds, short
from tests.support.stories.clock import from_rfc3339, now

HEARTBEAT = 12

BEHAVIOURS = {
    "succeed": ["succeed"],
    "fail": ["fail"],
    "reject": ["reject"],
    "report an error": ["error", "error", "succeed"],
    "slow": ["slow"],
    "fail slowly": ["fail slowly"],
    "busy": ["busy"],
    "throttle": ["throttle", "succeed"],
    "go silent": ["die", "stall", "succeed"],
    "hang": ["hang"],
    "flaky": ["succeed", "succeed", "fail"],
    "uneven": ["slow", "reject", "succeed", "fail slowly"],
    "unreliable": ["succeed", "succeed", "die", "stall", "busy", "throttle"],
}
"""Each call of a job takes one of the outcomes of its present behaviour."""

_STATUSES = {"fail": 500, "fail slowly": 500, "reject": 404, "die": 500}
_REFUSALS = {"busy": (503, "3600"), "throttle": (429, "100")}


def _text(outcome):
    return "error" if outcome == "error" else "done"


def _has_keywords(target):
    return bool(target.get("success_keywords") or target.get("failure_keywords"))


def _passes_keywords(outcome, target):
    return outcome != "error" or not _has_keywords(target)


class Targets:
    def __init__(self, world, rng):
        self.behaviours = {}
        """By job id."""
        self.runner_key = None
        self.runner_online = True
        self._world = world
        self._rng = rng
        self._connected = set()
        """The calls that end if the node dies."""

    def _begin(self, job_id, execution, fire_time, address):
        job = self._world.history.jobs[job_id]
        call = Call(execution, from_rfc3339(fire_time.upper()), revision(address), now())
        job.calls.append(call)
        definition = job.definition.at(now())
        outcome = self._rng.choice(BEHAVIOURS[self.behaviours.get(job_id, "succeed")])
        target = definition["target"]
        if "log" in target or (outcome == "error" and not target.keys() & {"url", "command"}):
            outcome = "succeed"
        self._world.log(job, short(execution), f"is called for {call.period:.0f}:", outcome)
        return call, outcome, definition

    def _duration(self, outcome, limit):
        if outcome == "hang":
            return inf
        return self._rng.uniform(0.4, 0.9) * limit if "slow" in outcome else 0.3

    def disconnect(self):
        for call in self._connected:
            call.ended = now()

    async def respond(self, address, headers):
        call, outcome, definition = self._begin(
            headers["tocsin-job-id"], headers["webhook-id"], headers["tocsin-fire-time"], address
        )
        target = definition["target"]
        if outcome in _REFUSALS:
            call.ended = now()
            if outcome == "throttle" and "url" in target:
                call.holds_pool_until = now() + int(_REFUSALS[outcome][1])
            return _REFUSALS[outcome]
        if url := headers.get("Tocsin-Report-Url"):
            self._world.spawn(self._work_deferred(call, outcome, target, urlsplit(url).path))
            return 202, None
        self._connected.add(call)
        try:
            await asyncio.sleep(self._duration(outcome, seconds(target.get("timeout"), 0)))
        finally:
            call.ended = min(call.ended, now())
            self._connected.discard(call)
        status = _STATUSES.get(outcome, 200)
        accepted = status == 200 or ("url" in target and str(status) in definition["success"])
        call.succeeded = accepted and _passes_keywords(outcome, target)
        return status, None, _text(outcome)

    async def _work(self, call, outcome, target, limit, heartbeat):
        """Return what the worker reports: ``succeeded``, ``failed`` or ``cancelled``."""
        if outcome in {"die", "stall"}:
            call.silent_from, limits = now(), target.get("deferred") or target
            if limits["on_silence"] != "wait":
                call.abandoned_at = now() + seconds(limits["heartbeat_timeout"], inf)
            await asyncio.sleep(inf if outcome == "die" else 100)
            call.silent_until = now()
        until, cancelled = now() + self._duration(outcome, min(limit, 200)), False
        while now() < until and not cancelled:
            await asyncio.sleep(min(HEARTBEAT, until - now()) + 0.001)
            cancelled = now() < until and await heartbeat()
        call.ended = now()
        if cancelled or outcome in {*_STATUSES, *_REFUSALS}:
            return "cancelled" if cancelled else "failed"
        call.succeeded = _passes_keywords(outcome, target)
        return "succeeded"

    async def _work_deferred(self, call, outcome, target, path):
        async def heartbeat():
            return (await self._send(f"{path}/heartbeat")).get("cancel", True)

        limit = seconds(target["deferred"]["deadline"])
        status = await self._work(call, outcome, target, limit, heartbeat)
        if _has_keywords(target):
            await self._send(f"{path}/output?offset=0", _text(outcome))
        await self._send(f"{path}/result", {"status": status, "retry": outcome != "reject"})

    async def _send(self, url, body=None, *, as_runner=False):
        """Repeat a request until a node responds."""
        while True:
            with suppress(ConnectionError):
                key = self.runner_key if as_runner else None
                status, response = await self._world.deployment.request("POST", url, body, key=key)
                assert status < 300 or status in {401, 404, 409, 503}, (url, response)
                if status != 503:
                    return response
            await asyncio.sleep(5)

    async def run_runner(self):
        poll = {"commands": ["work"], "free_form": True, "capacity": 256, "wait": 40}
        claims = count()
        while True:
            found = {}
            if self.runner_online and self.runner_key:
                found = await self._send("/api/v1/runner/poll", poll, as_runner=True)
            for offer in found.get("offers", ()) if self.runner_online else ():
                await self._take(offer, f"claim-{next(claims):016}")
            await asyncio.sleep(0.01 if "offers" in found else 5)

    async def _take(self, offer, claim):
        async def send(what, **body):
            url = f"/api/v1/runner/runs/{offer}/{what}"
            return await self._send(url, {"claim": claim, **body}, as_runner=True)

        async def heartbeat():
            return now() > call.started + limit or (await send("heartbeat")).get("cancel", True)

        async def work():
            status = await self._work(call, outcome, target, limit, heartbeat)
            if _has_keywords(target):
                url = f"/api/v1/runner/runs/{offer}/output?claim={claim}&offset=0"
                await self._send(url, _text(outcome), as_runner=True)
            stopped = "timeout" if now() > call.started + limit else "cancel"
            await send(
                "result",
                exit_code=int(status != "succeeded"),
                stopped=stopped if status == "cancelled" else None,
            )

        taken = await send("take")
        if "execution_id" in taken:
            call, outcome, definition = self._begin(
                taken["job_id"], taken["execution_id"], taken["fire_time"], taken["args"]
            )
            target, limit = definition["target"], (taken["timeout_ms"] or inf) / 1_000
            self._world.spawn(work())
