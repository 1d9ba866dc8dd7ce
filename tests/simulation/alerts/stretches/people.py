"""The people who respond to incidents. They alone look at Tocsin's state, to find one."""

from dataclasses import replace
from functools import partial

from tests.simulation.alerts.stretches.record import WAKE_UP, Action
from tests.support.stories.clock import HOUR, MINUTE

VERBS = ("acknowledge", "silence", "close", "acknowledge", "silence", "close", "retry", "pause")


class People:
    def __init__(self, world, rng):
        self._world = world
        self._rng = rng
        self._zeal = rng.choice([0, 0.2, 0.4, 0.6])
        """How often a new trouble is followed by an action."""

    def notice_trouble(self, at, *, is_new):
        """Perhaps act soon, when a gap or a second chance is likely to be under way."""
        at += self._rng.choice([2, 2, 2, 7, 22, 37]) * MINUTE
        chance = self._zeal if is_new else self._zeal / 4
        if self._rng.random() < chance and at < self._world.scenario.last_trouble:
            self._world.plan(at, self.respond)

    async def repair(self, name):
        """Mend a subject, and retry the incident that has it."""
        world = self._world
        for incident in await world.open_incidents():
            if name in self._list_down(incident):
                world.scenario.mend(world.record.subjects[name], world.time)
                await self._post("retry", incident, {})
                return

    async def acknowledge(self, name):
        for incident in await self._world.open_incidents():
            if name in self._list_down(incident):
                await self._post("acknowledge", incident, {})

    async def respond(self):
        rng, world = self._rng, self._world
        incidents = [found for found in await world.open_incidents() if self._list_down(found)]
        if not incidents:
            return
        # The largest incident is the likeliest to have a subject that no message has named.
        largest = max(incidents, key=lambda incident: len(self._list_down(incident)))
        incident = rng.choice([largest, rng.choice(incidents)])
        name = rng.choice(self._list_down(incident))
        match verb := rng.choice(VERBS):
            case "silence":
                hours = rng.choice([1, 4, 12])
                until = world.time + hours * HOUR
                await self._post(verb, incident, {"duration": f"{hours}h"}, until=until)
            case "retry" if rng.random() < 0.7:
                await self.repair(name)
            case "pause":
                await self._pause(world.record.subjects[name])
            case _:
                await self._post(verb, incident, {})

    def _list_down(self, incident):
        down = {subject["name"] for subject in incident["subjects"] if not subject["recovered_at"]}
        return sorted(down & self._world.record.subjects.keys())

    async def _post(self, verb, incident, body, **fields):
        world, number = self._world, incident["number"]
        world.record.actions.append(Action(at=world.time, verb=verb, incident=number, **fields))
        await world.api("POST", f"/incidents/{number}/{verb}", body)

    async def _pause(self, subject):
        world = self._world
        if subject.kind == "call" or world.record.is_paused(subject.name, world.time):
            return
        until = world.time + self._rng.choice([30, 60, 180]) * MINUTE
        path = f"/{'job' if subject.host else 'monitor'}s/{subject.name}"
        pause = Action(at=world.time, verb="pause", name=subject.name, until=until)
        world.record.actions.append(pause)
        await world.api("POST", f"{path}/pause", {"times": "skipped"} if subject.host else {})
        world.plan(until - WAKE_UP, partial(self._resume, path, pause))

    async def _resume(self, path, pause):
        world, actions = self._world, self._world.record.actions
        actions[actions.index(pause)] = replace(pause, until=world.time)
        await world.api("POST", f"{path}/resume")
