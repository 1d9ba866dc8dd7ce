"""A user who makes random requests, and the mishaps in between."""

import asyncio
import random
import re
from itertools import count

from tests.simulation.jobs.exemptions import is_exempt
from tests.simulation.jobs.generator import POOLS, Generator
from tests.simulation.jobs.targets import BEHAVIOURS
from tests.simulation.jobs.world import LIST_CHANGES
from tests.support.stories.clock import MINUTE, now

WEIGHTS = {
    "PATCH /jobs/{ref}": 8,
    "POST /jobs/{ref}/pause": 4,
    "POST /jobs/{ref}/resume": 5,
    "POST /jobs/{ref}/trigger": 3,
    "POST /executions/{ref}/retry": 4,
    "POST /executions/{ref}/cancel": 3,
    "POST /executions:retry": 4,
    "POST /incidents/{ref}/retry": 4,
    "POST /jobs/{ref}/backfills": 6,
    "POST /jobs/{ref}/backfills:cancel": 2,
    "POST /jobs/{ref}/skip": 2,
    "POST /pools/{name}/pause": 2,
    "POST /pools/{name}/resume": 2,
    "PUT /calendars/{name}": 4,
    "PUT /pools/{name}": 3,
    "PUT /rules/{name}": 2,
}
"""Other operations have the weight 1."""

THEMES = (
    {"JobIn.pool"},
    {"JobIn.pool", "RuleIn.on"},
    {"JobIn.overlap=replace"},
    {"JobIn.overlap=queue"},
    {"JobIn.overlap=allow", "JobPatch.overlap"},
    {"RetryIn.initial", "JobPatch.retry"},
    {"RuleIn.pause_after"},
    {"RuleIn.longest_run", "RuleIn.late"},
    {"RuleIn.skipped_percent", "JobIn.overlap=skip"},
    {"TargetIn.deferred", "DeferredIn.deadline"},
    {"TargetIn.command", "JobPatch.target"},
    {"AtIn", "JobPatch.schedule"},
    {"JobIn.after", "JobPatch.after", "JobPatch.wait"},
    {"CronIn.calendar", "CalendarIn.closed"},
    {"OnDemandIn", "JobIn.params", "TriggerIn.params", "TriggerIn.fire_time"},
)
"""A seed favours two of these, because faults lie where features meet."""

_CREDENTIAL = {
    "type": "aws",
    "origins": ["https://sqs.eu-west-1.amazonaws.com"],
    "region": "eu-west-1",
    "access_key_id": "AKIAIOSFODNN7EXAMPLE",
    "secret_access_key": "{{ secret.TOKEN }}",
}


class User:
    """Uses every declared operation that is not exempt, on whatever its path refers to."""

    def __init__(self, world):
        self.world = world
        self.rng = random.Random(f"{world.seed} user")
        self._numbers = count(1)
        self._job = None
        self._behaviours = [one for one in BEHAVIOURS if one != "succeed"]

    async def prepare(self):
        world = self.world
        self.declarations = await world.declarations()
        self.generator = Generator(self.declarations, self.rng)
        self.operations = [one for one in self.declarations.operations if not is_exempt(one)]
        await world.put("/secrets/TOKEN", {"value": "0123456789"})
        await world.put("/secrets/SIGNING", {"value": "whsec_" + "QUJD" * 8})
        await world.put("/credentials/aws", _CREDENTIAL)
        await self.act("POST /runners", labels=["db"])
        await world.send("PUT /calendars/{name}", "office", {})
        for name in POOLS:
            await world.send("PUT /pools/{name}", name, {"concurrency": 1, "max_wait": 60})

    async def run(self):
        """Each seed uses a random subset of the operations, so that none always masks another."""
        rng = self.rng
        await self.prepare()
        favourites = self.generator.favourites = set().union(*rng.sample(THEMES, 2))
        self._behaviours = rng.sample(self._behaviours, 2)
        if rng.random() < 0.5:
            await self.act("PUT /pools/{name}")
        if rng.random() < 0.3 or any(item.startswith("RuleIn") for item in favourites):
            await self.act("PUT /rules/{name}", when=None, enabled=None)
        for _ in range(rng.choice((2, 3))):
            await self.act("POST /jobs")
        chosen = [one for one in self.operations if rng.random() < 0.2 + 0.4 * (one in WEIGHTS)]
        chosen.append("PATCH /jobs/{ref}")
        chosen += ["PUT /calendars/{name}"] * ("CalendarIn.closed" in favourites)
        steps = rng.choices(
            chosen, [WEIGHTS.get(one, 1) for one in chosen], k=rng.choice((6, 20, 20))
        )
        restart = rng.randrange(5 * len(steps))
        for number, operation in enumerate(steps):
            await asyncio.sleep(rng.uniform(1, rng.choice((5, 40, 90))))
            if number == restart:
                await self.world.restart(rng.choice((5, 40, 200)))
                await asyncio.sleep(0.5)
            if rng.random() < 0.3:
                self._change_behaviour(await self._pick_job(""))
            if rng.random() < 0.3 and "TargetIn.command" in favourites:
                self.world.targets.runner_online = rng.random() < 0.5
                self.world.log("the runner is online:", self.world.targets.runner_online)
            await self.act(operation)
        await asyncio.sleep((2 if len(steps) > 6 else 11) * MINUTE)

    def _change_behaviour(self, job_id, succeed=0.4):
        if job_id:
            behaviour = "succeed" if self.rng.random() < succeed else self._pick(self._behaviours)
            self.world.targets.behaviours[job_id] = behaviour
            self.world.log(self.world.history.jobs[job_id], "will", behaviour)

    def _pick(self, choices):
        return self.rng.choice(list(choices)) if choices else None

    async def act(self, operation, **given):
        """Make a request. What Tocsin rejects as invalid is left out of the next try."""
        world, (method, path) = self.world, operation.split()
        collection, verb = path.split("/")[1], path.rpartition("/")[2]
        ref = None
        if "{" in path and not (ref := await self._pick_ref(method, collection, verb)):
            return
        schema = self.declarations.body(operation)
        body = schema and await self._make_body(operation, schema, ref, given)
        parameters = self.declarations.parameters(operation)
        favoured = [one for one in parameters if self.generator.favoured(f"{operation}?{one}")]
        query = self._pick(favoured or [None, None, None, *parameters])
        known = set(world.history.jobs)
        for _ in range(4):
            status, response = await world.send(operation, ref, body, query)
            if status != 422 or not _remove_fields(body, response["errors"]):
                break
        if status >= 300:
            return
        world.used[f"{operation}?{query}"] += 1
        if query == "dry_run":
            return
        world.used[operation] += 1
        world.used.update(self.declarations.used(schema, body) if body else ())
        if collection == "runners" and "key" in response:
            world.targets.runner_key = response["key"]
        for job_id in world.history.jobs:
            if job_id not in known:
                self._change_behaviour(job_id, succeed=0.1)

    # What to act on

    async def _pick_ref(self, method, collection, verb):
        if collection == "jobs":
            return await self._pick_job(verb)
        if collection == "executions":
            return await self._pick_execution(verb)
        if collection == "incidents":
            incidents = await self.world.incidents()
            still_open = [one for one in incidents if not one["closed_at"]]
            chosen = incidents if verb == "retry" and self.rng.random() < 0.5 else still_open
            return self._pick([one["id"] for one in chosen])
        if method == "DELETE" or verb == "end":
            listed = (await self.world.get(f"/{collection}"))["items"]
            return self._pick([one["name"] for one in listed])
        return self._pick_name(collection)

    def _pick_name(self, collection):
        return self._pick(
            {
                "calendars": ("office", "office", "spare"),
                "pools": ("db", *POOLS),
                "runners": ["host"],
            }.get(collection, "ab")
        )

    async def _pick_job(self, verb):
        """The user tends to stay with a job, as during an incident."""
        jobs = (await self.world.get("/jobs"))["items"]
        paused = [one for one in jobs if one["status"] == "paused" and verb == "resume"]
        ids = [one["id"] for one in paused or jobs]
        if verb == "backfills:cancel":
            started = self.world.history.done("POST /jobs/{ref}/backfills")
            ids = [one.ref for one in started[-1:]] or ids
        if self._job not in ids or self.rng.random() < 0.4:
            self._job = self._pick(ids)
        return self._job

    async def _pick_execution(self, verb):
        states = ["pending", "claimed"]
        if verb == "retry":
            states = ["failed", "skipped", "cancelled", *["succeeded"] * (self.rng.random() < 0.1)]
        query = "".join(f"&state={state}" for state in states)
        listed = (await self.world.get(f"/executions?limit=6{query}"))["items"]
        return self._pick([one["id"] for one in listed])

    # What to send

    async def _make_body(self, operation, schema, ref, given):
        make, (method, path) = self.generator.object, operation.split()
        if schema == "JobPatch":
            return self._make_patch(ref)
        if path in {"/jobs", "/jobs/{ref}", "/jobs:batch"}:
            ref = ref or (await self._pick_job("") if method == "PUT" else None)
            name = self.world.history.jobs[ref].name if ref else f"job-{next(self._numbers)}"
            job = make("JobIn", name=name, schedule=self.generator.value("JobIn", "schedule"))
            return {"jobs": [job]} if path == "/jobs:batch" else job
        fields = self.declarations.fields(schema)
        if operation in LIST_CHANGES:
            picked = [await self._pick_job(LIST_CHANGES[operation]) for _ in range(3)]
            given["jobs"] = list(dict.fromkeys(filter(None, picked)))
            if "patch" in fields and given["jobs"]:
                given["patch"] = self._make_patch(given["jobs"][0])
                given["patch"].pop("name", None)
        if "name" in fields:
            name = ref or self._pick_name(path[1:])
            if not ref and path != "/runners":
                name = self._pick([name, f"new-{next(self._numbers)}"])
            given["name"] = name
        if "job" in fields and self.rng.random() < 0.5:
            given["job"] = await self._pick_job("")
        return make(schema, **given)

    def _pick_parents(self):
        """Older jobs are more likely, so that few edits form a cycle."""
        jobs = self.world.history.jobs.values()
        names = [one.name for one in jobs if one.state.at(now()) != "deleted"]
        return self.rng.sample(names[:2], min(len(names), self.rng.choice((0, 1, 1, 1, 2))))

    def _make_patch(self, ref):
        fields = list(self.declarations.fields("JobPatch"))
        favoured = [one for one in fields if self.generator.has_favourite(f"JobPatch.{one}")]
        favoured = self.rng.sample(favoured, self.rng.randint(0, len(favoured)))
        often = ["schedule", "schedule", "overlap", "pool", "retry", "target"] * 3
        chosen = [*favoured, *self.rng.sample(fields + often, 1)]
        patch = {field: self.generator.value("JobPatch", field) for field in chosen}
        job = self.world.history.jobs[ref]
        if "schedule" in patch and "at" in job.definition.at(now())["schedule"]:
            patch["schedule"] = self._pick([patch["schedule"], self.generator.object("AtIn")])
        if patch.keys() & {"after", "wait"}:
            patch["after"] = self._pick_parents()
        if "pool" in patch and self.rng.random() < 0.3:
            patch["pool"] = None
        return patch | ({"name": job.name} if "name" in patch else {})


def _remove_fields(body, errors):
    """Remove the fields that errors name; return whether there were any."""
    removed = False
    for error in errors:
        holder, (*parents, field) = (
            body,
            re.sub(r"after\.\d+.*", "after", error["field"]).split("."),
        )
        for parent in parents:
            holder = holder[int(parent)] if isinstance(holder, list) else holder.get(parent) or {}
        if field == "schedule" and field in holder:
            removed |= holder[field].pop("ends_at", holder[field].pop("starts_at", 0)) != 0
        elif isinstance(holder, dict) and field in holder:
            del holder[field]
            removed = True
    return removed
