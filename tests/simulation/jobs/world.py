"""Runs a scenario against a real node, and records its history."""

import asyncio
import json
import random
from collections import Counter
from contextlib import suppress

from tests.simulation.jobs.declarations import Declarations
from tests.simulation.jobs.history import Action, History, Job, Run, instant
from tests.simulation.jobs.targets import Targets
from tests.support.stories.clock import now
from tests.support.stories.deployment import SLOW_POLLING, TARGET_FIELDS, Deployment

LISTING_INTERVAL = 15

CHANNEL = "https://ops.example.com/"

LIST_CHANGES = {f"POST /jobs:{verb}": verb for verb in ("pause", "resume", "update", "delete")}

_STATES = {"pause": "paused", "resume": "active", "cancel": "cancelled"}


class World:
    def __init__(self, seed=0, store="sqlite"):
        self.seed = seed
        self.trace = []
        self.history = History(claim_horizon=30 if seed % 3 == 2 else 0)
        self.targets = Targets(self, random.Random(f"{seed} targets"))
        self.deployment = Deployment(store, random.Random(seed), self._respond)
        self.deployment.polling = SLOW_POLLING | {"claim_horizon": f"{self.history.claim_horizon}s"}
        self.deployment.replaced_targets = sorted(TARGET_FIELDS.keys() - {"url", "command"})
        self.used = Counter()
        """The declared items that accepted requests have contained."""
        self._calendars = {}
        self.spawn = self.deployment.spawn

    def log(self, *words):
        self.trace.append(f"{now():8.2f} {' '.join(map(str, words))}")

    def run(self, scenario):
        """Run a scenario and return its history."""

        async def main():
            await self.deployment.start("node-1")
            await self.put("/channels/ops", {"kind": "webhook", "settings": {"url": CHANNEL}})
            self.spawn(self._observe())
            self.spawn(self.targets.run_runner())
            await scenario()
            await self._read_results()

        self.history.errors += self.deployment.run(main)
        return self.history

    async def restart(self, downtime):
        self.log("the node is killed")
        killed_at = now()
        await self.deployment.stop(self.deployment.running[0], graceful=False)
        self.targets.disconnect()
        await asyncio.sleep(downtime)
        await self.deployment.start("node-1")
        self.history.outages.append((killed_at, now()))

    # Requests

    async def declarations(self):
        return Declarations(await self.get("/api/openapi.json"))

    async def _request(self, method, path, body=None):
        url = path if path.startswith("/api/") else f"/api/v1{path}"
        return await self.deployment.request(method, url, body)

    async def get(self, path):
        return await self.deployment.call("GET", path)

    async def put(self, path, body):
        return await self.deployment.call("PUT", path, body)

    async def send(self, operation, ref=None, body=None, query=None):
        """Make a user's request and record its effect; return the status and the response."""
        method, path = operation.split()
        before, _, rest = path.partition("{")
        path = before + (ref + rest.partition("}")[2] if rest else "")
        path += f"?{query}=true" if query else ""
        status, response = await self._request(method, path, body)
        shown = json.dumps(response) if "retry" in path and "found" in response else ""
        self.log(method, self._name(path), json.dumps(body) if body else "", status, shown)
        assert status < 500, (operation, body, response)
        if status < 300 and query != "dry_run":
            action = Action(now(), operation, ref, body or {}, response)
            self.history.actions.append(action)
            await self._record(action)
        return status, response

    async def add_job(self, behaviour, **fields):
        """Create a job for a scripted scenario."""
        target = {"url": "https://app.example.com/rev-0", "timeout": 100} | fields.pop("target", {})
        name = f"scripted-{len(self.history.jobs)}"
        definition = {"name": name, "schedule": {"every": 60}, "target": target, **fields}
        status, created = await self.send("POST /jobs", body=definition)
        assert status == 201, created
        self.targets.behaviours[created["id"]] = behaviour
        await asyncio.sleep(0.1)
        return self.history.jobs[created["id"]]

    def _name(self, path):
        for job in self.history.jobs.values():
            path = path.replace(job.id, job.name)
        return path

    async def _record(self, action):
        history, (method, path) = self.history, action.operation.split()
        verb = path.rpartition("/")[2]
        if path.startswith("/rules"):
            history.rules.set(now(), (await self.get("/rules"))["items"])
        elif path.startswith("/calendars") and method != "DELETE":
            self._record_calendar(action.response["name"], action.body)
        elif path.startswith("/pools"):
            pools = {one["name"]: one for one in (await self.get("/pools"))["items"]}
            for name in {*pools, *history.pools}:
                history.pools[name].set(now(), pools.get(name))
        elif path.startswith("/incidents") and verb == "close":
            for subject in action.response["subjects"]:
                if subject["kind"] == "job":
                    history.jobs[subject["id"]].closed_at.append(now())
        elif action.operation == "DELETE /jobs/{ref}" or (
            path.startswith("/jobs/") and verb in _STATES
        ):
            self._record_state(action.ref, verb, action.body)
        elif action.operation in LIST_CHANGES:
            await self._record_list(LIST_CHANGES[action.operation], action)
        elif path in {"/jobs", "/jobs/{ref}"}:
            self._record_definition(action.response)
            await self._record_followers()
        elif path == "/jobs:batch":
            for listed in (await self.get("/jobs"))["items"]:
                self._record_definition(listed)

    def _record_state(self, ref, verb, body):
        job = self.history.jobs[ref]
        job.change_state(now(), _STATES.get(verb, "deleted"))
        if until := body.get("until"):
            job.state.set(instant(until), "active")

    async def _record_list(self, verb, action):
        """A job changes as it does alone. One that is refused or left out stays as it was."""
        for entry in action.response["items"]:
            assert entry["status"] < 500, entry
            if entry.get("changed") and verb == "update":
                self._record_definition(entry["job"])
            elif entry.get("changed"):
                self._record_state(entry["ref"], verb, action.body)
        if verb == "update":
            await self._record_followers()

    def _record_calendar(self, name, body):
        days = {"weekend": None, "closed": [], "open": []}
        self._calendars[name] = {field: body.get(field, days[field]) for field in days}
        for job in self.history.jobs.values():
            listed = job.definition.at(now())
            if listed["schedule"].get("calendar") == name:
                job.definition.set(now(), self._with_calendar(listed))

    def _with_calendar(self, listed):
        schedule = listed["schedule"]
        if "calendar" not in schedule:
            return listed
        return listed | {"schedule": schedule | {"days": self._calendars[schedule["calendar"]]}}

    async def _record_followers(self):
        """An edit of a job changes the schedule of those that inherit it."""
        for listed in (await self.get("/jobs"))["items"]:
            known = self.history.jobs[listed["id"]].definition.at(now())
            if listed.get("inherited_schedule") != known.get("inherited_schedule"):
                self._record_definition(listed)

    def _record_definition(self, listed):
        listed = listed | {"schedule": listed.get("inherited_schedule", listed["schedule"])}
        job = self.history.jobs.setdefault(listed["id"], Job(listed))
        job.definition.set(now(), self._with_calendar(listed))
        if job.state.at(now()) in {None, "cancelled"} and listed["status"] != "cancelled":
            job.state.set(now(), "active")

    # Observations

    async def _respond(self, address, headers, body):
        if address != CHANNEL:
            return await self.targets.respond(address, headers)
        message = json.loads(body)
        for incident in message["data"].get("digest") or [message["data"]["incident"]]:
            self.history.messages.append((now(), message["type"], incident))
            subjects = [
                (one["name"], "up" if one["recovered_at"] else one["trouble"], one["error"])
                for one in incident["subjects"]
            ]
            self.log("message:", message["type"], incident["number"], *subjects)
        return 200, None

    async def incidents(self):
        incidents = (await self.get("/incidents?limit=200"))["items"]
        self.history.listings.append((now(), incidents))
        return incidents

    async def _observe(self):
        await asyncio.sleep(3.7)
        while True:
            await asyncio.sleep(LISTING_INTERVAL)
            with suppress(ConnectionError):
                await self.incidents()

    async def _read_results(self):
        history = self.history
        history.end = now()
        await self.incidents()
        history.report = await self.get("/reliability?by=job")
        for entry in (await self.get("/audit?action=job.pause&limit=1000"))["items"]:
            if entry["actor"]["type"] == "system":
                job = history.jobs[entry["subject"]["id"]]
                job.state.set(instant(entry["at"]) + 0.001, "paused by rule")  # It is rounded down.
        for job in (await self.get("/jobs"))["items"]:
            listed = (await self.get(f"/jobs/{job['id']}/backfills"))["items"]
            history.backfills |= {one["id"]: one for one in listed}
        listing = await self.get("/executions?sort=fire_time&limit=1000")
        assert not listing["next_cursor"]
        runs = {}
        for listed in listing["items"]:
            job = history.jobs[listed["job_id"]]
            calls = [call for call in job.calls if call.execution == listed["id"]]
            job.runs.append(runs.setdefault(listed["id"], Run(listed, calls)))
        for run in runs.values():
            if run.retry_of and not run.calls:
                run.period = run.last_period = runs[run.retry_of].period
