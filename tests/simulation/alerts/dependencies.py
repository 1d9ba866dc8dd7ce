"""Jobs that wait for others, and standbys; see docs/usage/dependencies.md."""

import asyncio
from math import inf

from tests.simulation.alerts.scenario import Scenario
from tests.simulation.alerts.subjects import Job
from tests.support.stories.clock import now

LONGEST_PERIOD = 300


class Child(Job):
    """It succeeds or is reported within its wait, whatever its parents do."""

    def __init__(self, namespace, definition, period, parents):
        super().__init__(namespace, definition, period)
        self.parents = parents
        self.follows = False
        self.may_be_held_up()  # A new parent may not have run yet.

    @property
    def wait(self):
        return self.definition.get("wait", self.period)

    def _allowance(self, threshold):
        return self.wait + super()._allowance(threshold)

    def may_be_held_up(self):
        self.misbehaved(2 * LONGEST_PERIOD + self.wait)

    def observe_parents(self):
        for parent in self.parents:
            if parent.acknowledged_until > now():  # It may join that incident.
                self.acknowledged_until = max(self.acknowledged_until, parent.acknowledged_until)
            is_regular = parent.kind == "job" or "cron" in parent.definition["schedule"]
            if not (is_regular and parent.active and parent.healthy_since < now()):
                self.may_be_held_up()


class Standby(Child):
    """It has to run, or be reported, only while the original does not."""

    original_ran_at = -inf

    @property
    def wait(self):
        return self.period + self.parents[0].grace

    def observe_parents(self):
        super().observe_parents()
        if self.parents[0].behaviour != "absent":
            self.original_ran_at = now()

    def deadline(self, threshold):
        since = max(self.expected_since, self.original_ran_at + self.parents[0].longest_run)
        return self.due(threshold + 1, since) + self._allowance(threshold)


class DependencyScenario(Scenario):
    """Each namespace gets children, whose parents are jobs, monitors and other children."""

    async def run(self):
        self.children = []
        self.world.spawn(self._observe_parents())
        await super().run()

    async def _observe_parents(self):
        while True:
            await asyncio.sleep(1)
            for child in self.children:
                child.observe_parents()

    async def change_behaviour(self, namespace):
        if sum(one.namespace is namespace for one in self.children) < 4:
            await self.add_child(namespace)
        await super().change_behaviour(namespace)

    async def add_child(self, namespace):
        subjects = list(namespace.subjects.values())[:10]
        candidates = [
            one for one in subjects if one.period and not one.deleted and type(one) is not Standby
        ]
        if not candidates:
            return
        parents = self.rng.sample(candidates, min(len(candidates), self.pick(1, 1, 2)))
        first, period = parents[0], self.pick(60, 120, 300)
        standby = first.kind == "monitor" and self.rng.random() < 0.4
        follows = standby or self.rng.random() < 0.5
        after = [one.name if one.kind == "job" else {"monitor": one.name} for one in parents]
        if standby:
            parents, after = [first], [after[0] | {"on": "missed"}]
            first.behaviour = self.pick("absent", first.behaviour)
        fields = {"after": after, **self.optional(0.5 * (not standby), wait=self.pick(40, 200))}
        schedule = first.definition["schedule"] if follows else self._schedule(period)
        definition, _ = self.define_job("child", 2, schedule=schedule, **fields)
        period = first.period if follows else period
        child = (Standby if standby else Child)(namespace, definition, period, parents)
        child.follows = follows
        self.children.append(child)
        self.world.jobs[child.name] = namespace.subjects[child.name] = child
        body = definition | {"schedule": None} if follows else definition
        await self.world.api(namespace, "POST", "/api/v1/jobs", body)
        self.world.oracle.checked["standbys" if standby else "children"] += 1

    async def reschedule(self, namespace):
        before = {
            one: one.definition["schedule"] for one in namespace.subjects.values() if one.period
        }
        await super().reschedule(namespace)
        edited = [one for one, schedule in before.items() if one.definition["schedule"] != schedule]
        for child in self.children:  # Parents come before their children.
            first = child.parents[0]
            if child in edited:
                child.follows = False
            elif child.follows and first in edited:
                child.rescheduled(first.definition["schedule"], first.period)
                edited.append(child)
            if child in edited or any(one in edited for one in child.parents):
                child.may_be_held_up()

    async def replace(self, namespace):
        subject = self._subject(namespace)
        used = any(subject in one.parents and not one.deleted for one in self.children)
        status, _ = await self.world.deployment.request("DELETE", subject.url, None, namespace.name)
        assert status == (409 if used else 204), subject
        if not used:
            subject.active, subject.deleted = False, True
            await self.add_monitor(namespace)
