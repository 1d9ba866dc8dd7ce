"""Everything around Tocsin: job targets, monitored programs, channels, and the user's requests."""

import asyncio
import json
import random
import re
import uuid
from contextlib import suppress
from urllib.parse import urlsplit

from tests.simulation.alerts.backfills import Backfills
from tests.simulation.alerts.oracle import Namespace, Oracle
from tests.support.stories import caps
from tests.support.stories.clock import MINUTE, from_rfc3339, now, to_rfc3339
from tests.support.stories.deployment import Deployment

TICK = 2.5
"""Seconds between two checks of the channels."""

HEARTBEAT = 8


class World:
    def __init__(self, seed, store="sqlite", *, lower_caps=False):
        self.seed = seed
        self.trace = []
        self.namespaces = [Namespace("default"), Namespace("shop")]
        self.caps = caps.choose(random.Random(f"{seed} caps")) if lower_caps else {}
        self.oracle = Oracle(self.namespaces, self.caps, self.log)
        self.deployment = Deployment(store, random.Random(seed), self._respond)
        self.receivers = {}
        self.jobs = {}
        self.backfills = Backfills(self)
        self.restarting = False
        self.spawn = self.deployment.spawn
        self._attempts = {}

    def log(self, *words):
        self.trace.append(f"{now():9.2f} {' '.join(map(str, words))}")

    def run(self, scenario):
        """Run a scenario and return the violations by kind."""

        async def main():
            self.log("lowered limits:", self.caps)
            await self.deployment.start("node-1")
            self.spawn(self._observe())
            await scenario()

        for error in self.deployment.run(main, self.caps):
            self.oracle.violated("exception", error)
        return self.oracle.violations

    async def api(self, namespace, method, url, body=None, *, may_conflict=False):
        """Return the response body, or ``None`` after a conflict."""
        status, response = await self.deployment.request(method, url, body, namespace.name)
        if method != "GET":
            self.log(namespace.name, method, url, json.dumps(body) if body else "", status)
        if status == 409 and may_conflict:
            return None
        assert status < 300, (method, url, body, response)
        return response

    async def open_incidents(self, namespace):
        incidents, cursor = [], ""
        while True:
            page = await self.api(
                namespace, "GET", f"/api/v1/incidents?open=true&limit=200{cursor}"
            )
            incidents += page["items"]
            if not page["next_cursor"]:
                return incidents
            cursor = f"&cursor={page['next_cursor']}"

    async def _read_metric(self, name):
        text = await self.api(self.namespaces[0], "GET", "/metrics")
        return sum(map(float, re.findall(rf"^{name}\S* (\S+)$", text, re.MULTILINE)))

    async def _observe(self):
        await asyncio.sleep(0.7)
        listed_at = {}
        while True:
            await asyncio.sleep(TICK)
            if self.restarting:
                continue
            with suppress(ConnectionError):
                await self.oracle.check_channels(self._read_metric)
                for namespace in self.namespaces:
                    last = listed_at.get(namespace.name, 0)
                    # Listing is slow, so storms are listed less often.
                    urgent = self.oracle.has_new_deadline(namespace, last)
                    pause = min(len(namespace.subjects), 120) if urgent else 240
                    if namespace.subjects and now() - last > pause:
                        listed_at[namespace.name] = now()
                        self.oracle.check_incidents(namespace, await self.open_incidents(namespace))

    async def _respond(self, url, headers, body):
        parts = urlsplit(url)
        if parts.hostname not in self.receivers:
            job = self.jobs[parts.path[1:]]
            if (
                job.name in self.backfills.failing
                and from_rfc3339(headers["tocsin-fire-time"].upper()) < 0
            ):
                return await self.backfills.respond(job), None
            if "deferred" in job.definition["target"]:
                return await job.respond(self, headers), None
            return await self._run_job(job, headers["webhook-id"]), None
        namespace, channel = self.receivers[parts.hostname]
        if now() < channel.limited_until - 1:
            self.oracle.violated("Retry-After ignored", channel)
        channel.requested_at.append(now())
        await asyncio.sleep(0.1)
        if channel.error:
            self.log(channel, "rejects a message:", channel.error)
            with self.oracle.request_in_progress():
                return await channel.reject()
        channel.accepted_at.append(now())
        channel.bodies.append(body.decode())
        known = channel.open_incidents
        messages = channel.accept(json.loads(body))
        self.log(channel, "receives", *messages[:5])
        self.oracle.check_request(namespace, channel, messages)
        self.oracle.check_delay(namespace, channel, messages, known)
        await asyncio.sleep(0.1)
        return 200, None

    async def _run_job(self, job, execution):
        started, attempt = self._attempts.get(execution, (now(), 0))
        self._attempts[execution] = started, attempt + 1
        retries_left = job.definition["retry"]["max_attempts"] - attempt - 1
        if job.definition["delivery"] == "at_most_once":
            retries_left = 0
        behaviour = job.behaviour
        self.log(job, "is called:", behaviour, "attempt", attempt + 1)
        if behaviour == "flaky":
            if not attempt and retries_left and job.definition["retry"]["initial"] < 10:
                return 503
        elif behaviour != "succeed":
            job.misbehaved(job.longest_execution)
        timeout = job.definition["target"]["timeout"]
        await asyncio.sleep({"hang": 2 * timeout, "slow": 0.9 * timeout}.get(behaviour, 0.05))
        if behaviour == "reject" or (behaviour == "fail" and retries_left <= 0):
            job.failed(started)
        if behaviour in {"fail", "reject"}:
            return 500 if behaviour == "fail" else 404
        job.succeeded(started)
        return 200


class Program:
    """A cron job that reports to a monitor.

    ``style`` is ``end`` (pings only its result), ``start`` (also pings its start), ``rid`` (both
    with a run id), ``same-rid`` (one id for all runs), ``start-rid`` (an id only at the start) or
    ``report`` (JSON reports, with times from hosts whose clocks are off by ``skews``).
    """

    def __init__(self, world, monitor, ping_url, style, skews=(0,)):
        self.monitor = monitor
        self.sends_heartbeats = False
        self._world = world
        self._ping_path = urlsplit(ping_url).path
        self._style = style
        self._skews = skews
        self._rng = random.Random(f"{world.seed} {monitor.name}")

    async def run_on_schedule(self):
        while not self.monitor.deleted:
            await asyncio.sleep(MINUTE - now() % MINUTE + self._rng.uniform(0.1, 3))
            if now() % (self.monitor.period or 180) < MINUTE:
                self._world.spawn(self.run())

    async def run(self):
        monitor, behaviour, started = self.monitor, self.monitor.behaviour, now()
        run = uuid.UUID(int=1 if self._style == "same-rid" else self._rng.getrandbits(128))
        skew = self._rng.choice(self._skews)
        was_healthy = monitor.healthy_since < now()
        if behaviour.endswith(" once"):
            behaviour, monitor.behaviour = behaviour.removesuffix(" once"), "succeed"
        if behaviour != "succeed":
            monitor.misbehaved(monitor.longest_run if behaviour == "die" else 0)
        if behaviour == "absent":
            monitor.may_have_missed = True
            return
        if self._style != "end" and await self._report("started", run, skew):
            monitor.started()
            monitor.seen(run, started, heartbeat=False)
            separable = self._style in {"rid", "report"} or (
                self._style == "start"
                and monitor.period
                and "longest_run" not in monitor.definition
            )
            if behaviour == "die" and was_healthy and separable:
                monitor.dead_run_limit = now() + monitor.longest_run
        if self.sends_heartbeats:
            await self._send_heartbeats(behaviour, run, skew)
        if behaviour == "die":
            monitor.died(run)
            return
        await asyncio.sleep(self._rng.uniform(1, 9))
        monitor.stale_at.pop(run, None)
        if behaviour == "fail":
            if await self._report("failed", run, skew):
                monitor.failed(started)
        elif await self._report("succeeded", run, skew):
            monitor.succeeded(started)

    async def _send_heartbeats(self, behaviour, run, skew):
        """A healthy run outlasts ``stale_after``; a dying one may outlast ``longest_run``."""
        started = now()
        pauses = [HEARTBEAT] * (self._rng.choice((0, 1, 5)) if behaviour == "die" else 2)
        if behaviour == "stall":
            pauses[-1] += 30
        status = "heartbeat" if self._style == "report" else "started"
        for pause in pauses:
            await asyncio.sleep(pause)
            self.monitor.stale_at.pop(run, None)
            if await self._report(status, run, skew):
                self.monitor.seen(run, started, heartbeat=True)
                self._world.oracle.checked["heartbeats"] += 1

    async def _report(self, status, run, skew):
        """Return whether the report was accepted."""
        monitor, style, body = self.monitor, self._style, None
        if style == "report":
            url = f"{monitor.url}/reports"
            body = {"status": status, "run": str(run), "at": to_rfc3339(now() + skew)}
        else:
            url = self._ping_path + {"started": "/start", "failed": "/fail"}.get(status, "")
            if style in {"rid", "same-rid"} or (style, status) == ("start-rid", "started"):
                url += f"?rid={run}"
        try:
            code, response = await self._world.deployment.request(
                "POST", url, body, monitor.namespace.name
            )
        except ConnectionError:
            code = response = None
        if code is None or (code == 429 and "reports per minute" in self._world.caps):
            self._world.log(monitor, status, f"(lost: {code})")
            monitor.may_have_missed = True
            monitor.misbehaved(monitor.longest_run)
            return False
        assert code < 300 or monitor.deleted, response
        self._world.log(monitor, status, f"({style}, clock {skew:+} s)")
        return True
