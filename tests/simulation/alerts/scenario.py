"""Random definitions, failures and user actions."""

import asyncio
import itertools
import random
from math import inf

from tests.simulation.alerts.calendars import Calendars
from tests.simulation.alerts.receivers import Message, PagerDuty, Webhook
from tests.simulation.alerts.subjects import Job, Monitor
from tests.simulation.alerts.world import Program
from tests.support.stories.caps import STORM_SIZES
from tests.support.stories.clock import DAY, HOUR, MINUTE, now, to_rfc3339

CHANNELS = ("chat", "ops", "pager")
TAGS = ("billing", "reports")


class Scenario:
    """Each seed uses a random subset of the actions, so that no action always masks another."""

    def __init__(self, world):
        self.world = world
        self.rng = random.Random(world.seed)
        self._numbers = itertools.count(1)
        self._calendars = Calendars(self)

    def pick(self, *choices):
        return self.rng.choice(choices)

    def optional(self, probability, **fields):
        return {name: value for name, value in fields.items() if self.rng.random() < probability}

    async def run(self):
        rng = self.rng
        namespaces = self.world.namespaces[: self.pick(1, 1, 1, 2)]
        if rng.random() < 0.15:
            await self.world.deployment.start("node-2")
        optional = (
            *(self.put_channel, self.delete_channel, self.rename_channel, self.break_channel),
            *(self.put_rule, self.delete_rule, self.put_silence, self.delete_silence),
            *(self.acknowledge, self.close, self.pause, self.edit, self.replace, self.restart),
        )
        actions = [action for action in optional if rng.random() < 0.4]
        actions += [self.change_behaviour] * (1 + len(actions) // 2)
        await self._calendars.start(namespaces)
        for namespace in namespaces:
            for add, counts in (
                (self.put_channel, (0, 1, 1, 2, 2, 3, 4, 5)),
                (self.put_rule, (0, 0, 1, 2)),
                (self.add_job, (0, 1, 2, 3)),
                (self.add_monitor, (1, 2, 4)),
                (self.change_behaviour, (1, 2, 3)),
            ):
                for _ in range(rng.choice(counts)):
                    await add(namespace)
        self.world.spawn(self.world.backfills.run())
        steps = rng.choices(actions, k=self.pick(8, 12, 20))
        for step in (self.storm, self.escalate, self.run_in_parallel, *[self.reschedule] * 3):
            if rng.random() < 0.3:
                steps.insert(rng.randrange(len(steps)), step)
        for step in steps:
            await asyncio.sleep(rng.uniform(0, self.pick(2, 50, 150)))
            await step(rng.choice(namespaces))
        await asyncio.sleep(rng.choices((3, 7, 26), (12, 7, 1))[0] * MINUTE)

    # Jobs and monitors

    def _schedule(self, period):
        schedule = self.pick({"every": period}, {"cron": f"*/{period // MINUTE} * * * *"})
        return self._calendars.follow(schedule)

    def _some(self, names):
        return self.rng.sample(list(names), min(len(names), self.pick(0, 1, 1, 1, 1, 2, 2)))

    def _subject(self, namespace):
        subjects = [one for one in namespace.subjects.values() if not one.deleted]
        return self.rng.choice(subjects[:10])

    async def add_job(self, namespace, prefix="job", hosts=2, **fields):
        return await self.create_job(Job(namespace, *self.define_job(prefix, hosts, **fields)))

    async def create_job(self, job):
        self.world.jobs[job.name] = job.namespace.subjects[job.name] = job
        await self.world.api(job.namespace, "POST", "/api/v1/jobs", job.definition)
        return job

    def define_job(self, prefix, hosts, **fields):
        """Return a random definition, and the seconds between its runs."""
        name = f"{prefix}-{next(self._numbers)}"
        period = None if fields else self.pick(60, 60, 120, 300, None)
        once = {"at": to_rfc3339(now() + self.rng.uniform(20, 600))}
        definition = {
            "name": name,
            "tags": self._some(TAGS),
            "schedule": self._schedule(period) if period else once,
            "target": {
                "url": f"https://app-{self.rng.randrange(hosts)}.example.com/{name}",
                "timeout": self.pick(5, 30, 90),
            },
            "retry": {"max_attempts": self.pick(1, 2, 3), "initial": self.pick(1, 1, 45)},
            "overlap": self.pick("allow", "skip", "queue", "replace"),
            "misfire": {"policy": self.pick("latest", "all", "skip"), "max": 5},
            "delivery": self.pick("at_least_once", "at_least_once", "at_most_once"),
        } | fields
        if len(name) % 2 and "target" not in fields:  # Not random, which would change every seed.
            definition["params"] = {"customer": {"default": "all"}}
            definition["target"]["body"] = [
                "{{ since }}",
                "{{ fire_date }}",
                "{{ param.customer }}",
            ]
        return definition, period

    async def add_monitor(self, namespace):
        period = self.pick(60, 60, 120, 120, 300, None)
        fields = self.optional(
            0.2,
            failures=self.pick(2, 3),
            longest_run=self.pick(30, 200, 19 * MINUTE, 22 * MINUTE),
            channels=self._some(namespace.channels),
        )
        if period:
            fields["schedule"] = self._schedule(period)
            fields |= self.optional(0.3, grace=self.pick(30, 150), misses=self.pick(2, 3))
        if parents := [
            name
            for name, one in namespace.subjects.items()
            if one.kind == "monitor" and not one.deleted
        ]:
            fields |= self.optional(0.15, parent=parents[0])
        style = self.pick("end", "start", "rid", "same-rid", "start-rid", "report", "report")
        heartbeats = style in {"start", "rid", "report"} and self.rng.random() < 0.35
        if heartbeats:
            fields |= self.optional(0.6 if style == "report" else 1, stale_after=15)
        program = await self.add_program(namespace, "monitor", period, style, fields)
        program.sends_heartbeats = heartbeats
        self.world.spawn(program.run_on_schedule())

    async def add_program(self, namespace, prefix, period, style, fields):
        definition = {"name": f"{prefix}-{next(self._numbers)}", "tags": self._some(TAGS), **fields}
        monitor = namespace.subjects[definition["name"]] = Monitor(namespace, definition, period)
        created = await self.world.api(namespace, "POST", "/api/v1/monitors", definition)
        skews = (
            self.pick((0,), (-420,), (420,), (0, -20), (90, -420)) if style == "report" else (0,)
        )
        return Program(self.world, monitor, created["ping_url"], style, skews)

    async def change_behaviour(self, namespace):
        subject = self._subject(namespace)
        recovers = subject.behaviour != "succeed" and self.rng.random() < 0.6
        stalls = ("stall", "stall once") if "stale_after" in subject.definition else ()
        subject.behaviour = "succeed" if recovers else self.pick(*subject.behaviours, *stalls)
        self.world.log(subject, "will", subject.behaviour)

    async def storm(self, namespace):
        """Many subjects fail within a short time, and then an unrelated one."""
        count = self.rng.choices(list(STORM_SIZES), STORM_SIZES.values())[0] + self.pick(
            -1, 0, 1, 7
        )
        kind, spread = self.pick("one host", "many hosts", "fail", "absent"), self.pick(0, 20, 130)
        if self.rng.random() < 0.8:
            await self.save_channel(namespace, self.pick(*CHANNELS), {"default": True})
        self.world.log("storm:", count, kind)
        for _ in range(count):
            delay = self.rng.uniform(0, spread)
            if "host" in kind:
                schedule = {"at": to_rfc3339(now() + 5 + delay)}
                hosts = 1 if kind == "one host" else count
                job = await self.add_job(namespace, "storm", hosts, schedule=schedule)
                job.behaviour = "reject"
            elif kind == "fail":
                self.world.spawn(self._fail(await self._add_idle(namespace, "storm"), delay))
            else:
                fields = {"schedule": {"every": 120}}
                program = await self.add_program(namespace, "storm", 120, "end", fields)
                program.monitor.misbehaved(inf)
                self.world.spawn(program.run())
        delay = self.rng.uniform(5, 30) + 180 * (kind == "absent")
        self.world.spawn(self._fail(await self._add_idle(namespace, "unrelated"), delay))

    async def escalate(self, namespace):
        """A subject fails under a rule that escalates to a second channel."""
        first, second = self.rng.sample(CHANNELS, 2)
        for name in (first, second):
            if name not in namespace.channels:
                await self.save_channel(namespace, name, {})
        escalation = {"after": self.pick(60, 60, 150), "channels": [second]}
        rule = {"when": {}, "channels": [first], "escalate": escalation}
        await self._put(namespace, "rules", rule)
        self._subject(namespace).behaviour = "fail"

    async def run_in_parallel(self, namespace):
        """About as many runs as are tracked start together. The oldest or the newest may die."""
        limit = self.world.caps.get("live runs", 100)
        count = self.pick(2, 11) if limit == 100 and self.rng.random() < 0.8 else limit
        count += self.pick(-1, 0, 1, 2)
        dead, style = self.pick(None, 0, count - 1), self.pick("rid", "report")
        program = await self.add_program(namespace, "parallel", None, style, {"longest_run": 30})
        for number in range(count):
            program.monitor.behaviour = "die" if number == dead else "succeed"
            self.world.spawn(program.run())
            await asyncio.sleep(0.005)
        self.world.oracle.checked["limit of live runs"] += count > limit

    async def _add_idle(self, namespace, prefix):
        return await self.add_program(namespace, prefix, None, "end", {})

    async def _fail(self, program, delay):
        await asyncio.sleep(delay)
        program.monitor.behaviour = "fail"
        await program.run()

    async def pause(self, namespace):
        paused = [one for one in namespace.subjects.values() if not one.active and not one.deleted]
        subject = paused[0] if paused else self._subject(namespace)
        url = f"{subject.url}/{'resume' if paused else 'pause'}"
        if await self.world.api(namespace, "POST", url, may_conflict=True):
            subject.active = bool(paused)
            subject.reset()

    async def edit(self, namespace):
        subject = self._subject(namespace)
        change = self.pick({"tags": self._some(TAGS)}, {"description": f"Edited at {now():.0f}"})
        if subject.kind == "monitor":
            change |= self.optional(0.5, channels=self._some(namespace.channels))
            change |= self.optional(0.2, failures=self.pick(1, 2))
        await self.world.api(namespace, "PATCH", subject.url, change)
        subject.definition |= change

    async def reschedule(self, namespace):
        subject = self._subject(namespace)
        if subject.period and not subject.name.startswith("storm"):
            period = self.pick(*(one for one in (60, 120, 300) if one != subject.period))
            schedule = self._schedule(period)
            await self.world.api(namespace, "PATCH", subject.url, {"schedule": schedule})
            subject.rescheduled(schedule, period)
            self.world.oracle.checked["schedule edits"] += 1

    async def replace(self, namespace):
        subject = self._subject(namespace)
        subject.active, subject.deleted = False, True
        await self.world.api(namespace, "DELETE", subject.url)
        await self.pick(self.add_job, self.add_monitor)(namespace)

    # Channels, rules and silences

    async def put_channel(self, namespace):
        fields = self.optional(0.4, default=self.pick(True, False), enabled=self.pick(True, False))
        await self.save_channel(namespace, self.rng.choice(CHANNELS), fields)

    async def save_channel(self, namespace, name, fields):
        channel = namespace.channels.get(name)
        if channel is None:
            kind = PagerDuty if name == "pager" else Webhook
            channel = kind(name, f"{name}-{next(self._numbers)}.example.com")
            self.world.receivers[channel.host] = namespace, channel
        body = {"kind": channel.kind, "settings": channel.settings, **fields}
        channel.limited_until = -inf
        await self.world.api(namespace, "PUT", f"/api/v1/channels/{name}", body)
        namespace.channels[name] = channel
        await self._read_channels(namespace)

    async def _read_channels(self, namespace):
        for listed in (await self.world.api(namespace, "GET", "/api/v1/channels"))["items"]:
            channel = namespace.channels[listed["name"]]
            channel.default, channel.enabled = listed["default"], listed["enabled"]

    async def _delete(self, namespace, collection, name=None):
        if documents := getattr(namespace, collection):
            name = name or self.pick(*documents)
            force = "?force=true" if collection == "channels" else ""
            await self.world.api(namespace, "DELETE", f"/api/v1/{collection}/{name}{force}")
            del documents[name]
            namespace.edited_at[collection] = now()

    async def delete_channel(self, namespace, name=None):
        await self._delete(namespace, "channels", name)
        await self._read_channels(namespace)

    async def rename_channel(self, namespace):
        """Create, then delete, as ``tocsin apply --prune`` does."""
        unused = [name for name in CHANNELS if name not in namespace.channels]
        if unused and namespace.channels:
            old = self.pick(*namespace.channels)
            await self.save_channel(namespace, self.pick(*unused), {})
            await self.delete_channel(namespace, old)

    async def break_channel(self, namespace):
        """Break a channel, or repair a broken one."""
        if not namespace.channels:
            return
        channel = self.pick(*namespace.channels.values())
        error = channel.error
        channel.error = None if error else self.pick(503, 429, 403, 410, "timeout")
        self.world.log(channel, "will respond with", channel.error or 200)
        if error:
            channel.repaired_at = now()
        if error in {403, 410}:
            fields = {"default": channel.default, "enabled": channel.enabled}
            await self.save_channel(namespace, channel.name, fields)
            channel.repaired_at = -inf

    def _when(self, namespace):
        return self.pick(
            {},
            {"kinds": [self.pick("job", "monitor")]},
            {"tags": [self.pick(*TAGS)]},
            {"names": [self._subject(namespace).name if namespace.subjects else "job-*"]},
        )

    async def _put(self, namespace, collection, fields):
        name, document = self.pick("a", "b"), {"when": self._when(namespace), **fields}
        await self.world.api(namespace, "PUT", f"/api/v1/{collection}/{name}", document)
        getattr(namespace, collection)[name] = document
        namespace.edited_at[collection] = now()

    async def put_rule(self, namespace):
        fields = self.optional(
            0.3,
            failures=self.pick(2, 3),
            channels=self._some(namespace.channels),
            severity=self.pick("warning", "critical"),
            remind=5 * MINUTE,
        )
        if names := self._some(namespace.channels):
            fields |= self.optional(0.3, escalate={"after": self.pick(60, 300), "channels": names})
        fields |= self.optional(
            0.1, recovered=False, on=[self.pick("failed", "late")], pause_after=3
        )
        namespace.wants_recoveries &= "recovered" not in fields
        await self._put(namespace, "rules", fields)

    async def delete_rule(self, namespace):
        await self._delete(namespace, "rules")

    async def put_silence(self, namespace):
        start = now() + self.pick(0, 0, 100)
        end = start + self.pick(60, 200, 400, DAY + HOUR)
        once = {"starts_at": to_rfc3339(start), "ends_at": to_rfc3339(end)}
        fields = self.pick(once, once, {"recurring": {"cron": "*/6 * * * *"}, "duration": 120})
        await self._put(namespace, "silences", fields | self.optional(0.2, passes="critical"))

    async def delete_silence(self, namespace):
        await self._delete(namespace, "silences")

    # Incidents

    async def _act_on_incident(self, namespace, verb):
        """Return the subjects that the user saw in the incident."""
        messages = [Message.of(one) for one in await self.world.open_incidents(namespace)]
        if not (listed := [message for message in messages if not message.unnamed]):
            return []
        message = self.rng.choice(listed)
        url = f"/api/v1/incidents/{message.incident}/{verb}"
        await self.world.api(namespace, "POST", url, may_conflict=True)
        self.world.log(verb, message)
        return [
            namespace.subjects[name] for name in sorted(message.down & namespace.subjects.keys())
        ]

    async def acknowledge(self, namespace):
        for subject in await self._act_on_incident(namespace, "acknowledge"):
            subject.acknowledged_until = inf

    async def close(self, namespace):
        for subject in await self._act_on_incident(namespace, "close"):
            subject.reset()
            if subject.kind == "job" and not subject.deleted:
                job = await self.world.api(namespace, "GET", subject.url)
                subject.active = job["status"] != "paused"

    # Nodes

    async def restart(self, _namespace):
        world, deployment = self.world, self.world.deployment
        process, graceful = self.rng.choice(deployment.running), self.pick(True, False, False)
        alone = len(deployment.running) == 1
        if self.pick(True, False):
            # Most calls and messages are in flight just after a full minute.
            await asyncio.sleep(MINUTE - now() % MINUTE + self.rng.uniform(0, 0.6))
        subjects = [one for space in world.namespaces for one in space.subjects.values()]
        affected = [one for one in subjects if alone or one.kind == "job"]
        known = {one for one in affected if one.notified and one.is_down(one.namespace.rule(one))}
        world.restarting = True
        for job in world.jobs.values():
            job.losing_node()
        world.log(process.name, "stops" if graceful else "is killed")
        await deployment.stop(process, graceful=graceful)
        await asyncio.sleep(self.pick(1, 5, 5, 25, 40, 40, 200, 400, DAY + HOUR) if alone else 5)
        for subject in affected:
            if subject not in known or not subject.notified:
                subject.excuse(subject.namespace.rule(subject))
        for job in world.jobs.values():
            job.losing_node()
        await deployment.start(process.name)
        world.log(process.name, "has started")
        world.oracle.restart_timers()
        world.restarting = False
