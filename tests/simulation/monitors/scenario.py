"""A program that runs, retries and stays away, and deployments that change its schedule."""

import random
from math import inf

from tests.simulation.monitors.oracle import EARLY, GRACE, Oracle, Schedule
from tests.simulation.monitors.world import format_time

STEPS = 14
INVALID = {"cron": "0 0 * * saturday"}


def format_schedule(schedule):
    if schedule.period == inf:
        return None
    if schedule.offset is None:
        return {"every": schedule.period, "jitter": schedule.jitter}
    minutes = range(schedule.offset // 60, 60, schedule.period // 60)
    return {"cron": f"{','.join(map(str, minutes))} * * * *", "jitter": schedule.jitter}


class Scenario:
    def __init__(self, world, seed):
        self._world, self._rng = world, random.Random(seed)
        self._thresholds = {name: self._pick(1, 1, 2, 3) for name in ("failures", "misses")}
        self._reuses_id = self._rng.random() < 0.3

    def _pick(self, *choices):
        return self._rng.choice(choices)

    def _pick_schedule(self):
        if self._rng.random() < 0.1:
            return Schedule()
        return Schedule(self._pick(600, 1200, 3600), self._pick(None, 0, 300), self._pick(0, 0, 1))

    def _define(self, schedule):
        return {"schedule": schedule, "early": EARLY, "grace": GRACE, **self._thresholds}

    async def run(self):
        await self._create()
        edits = (self._edit, self._edit, self._edit, self._spool_across_edits)
        actions = (self._run, self._run, *edits, self._pause, None)
        for _ in range(STEPS):
            await self._wait(self._pick(7, 70, 70, 290, 590, 1300, 4000))
            if action := self._pick(*actions):
                await action()
                await self._check()

    async def _create(self):
        """By a person, or by a report. That may be the first of a backlog of old runs."""
        world, schedule = self._world, self._pick_schedule()
        world.now = self._rng.randrange(3600)
        definition = self._define(format_schedule(schedule))
        if by_person := self._rng.random() < 0.4:
            await world.request("PUT", "", definition)
        elif self._rng.random() < 0.2:
            schedule, definition = Schedule(), self._define(INVALID)
        self._oracle = Oracle(world.now, schedule, **self._thresholds)
        ages = self._pick([0], [200], [900], [5000], [5000, 400], *([[]] * 4 if by_person else []))
        for age in ages:
            await self._report(f"old-{age}", age=age, succeeded=True, monitor=definition)

    async def _wait(self, seconds):
        self._world.now += seconds
        await self._check()

    async def _run(self):
        run = "same" if self._reuses_id else f"run-{self._world.now}"
        definition = self._pick(None, None, self._define(INVALID), {"failures": 0})
        for _ in range(self._pick(0, 0, 1, 3)):
            await self._report(run, succeeded=False, monitor=definition)
            await self._wait(self._pick(3, 40))
        await self._report(run, succeeded=self._pick(True, False), monitor=definition)

    async def _spool_across_edits(self):
        """A run's report arrives only after the schedule has changed."""
        world, oracle = self._world, self._oracle
        await self._report(f"before-{world.now}", succeeded=True, monitor=None)
        await self._wait(self._pick(70, 590, 1300))
        ran_at = world.now
        for _ in range(self._pick(1, 1, 2)):
            await self._wait(self._pick(70, 290, 1300))
            await self._edit()
        was_alerting = oracle.is_alerting(world.now)
        await self._report(f"late-{ran_at}", age=world.now - ran_at, succeeded=True, monitor=None)
        if was_alerting and oracle.due(world.now) + GRACE <= world.now:
            # A further miss keeps an open alert, even below the threshold.
            await self._report(f"after-{world.now}", succeeded=True, monitor=None)

    async def _report(self, run, *, succeeded, monitor, age=0):
        world, status = self._world, "succeeded" if succeeded else "failed"
        report = {"status": status, "run": run, "at": format_time(world.now - age)}
        response = await world.request("POST", "/reports", report | {"monitor": monitor})
        assert response.status_code == 202, "a run was discarded"
        self._oracle.ran(world.now, world.now - age, run, succeeded=succeeded)

    async def _edit(self):
        schedule = self._pick_schedule()
        response = await self._world.request("PATCH", "", {"schedule": format_schedule(schedule)})
        assert response.status_code == 200
        self._oracle.edited(self._world.now, schedule)

    async def _pause(self):
        await self._world.request("POST", "/pause")
        self._world.now += self._pick(70, 4000)
        await self._world.request("POST", "/resume")
        self._oracle.resumed(self._world.now)

    async def _check(self):
        now, oracle = self._world.now, self._oracle
        alerting, due = await self._world.observe()
        if now > oracle.uncertain_until:
            assert alerting == oracle.is_alerting(now), "a false alert" if alerting else "no alert"
        expected = oracle.due(now)
        if now < expected + GRACE:  # Later, it moves on with each miss.
            assert (inf if due is None else due) == expected, f"due {due}, not {expected}"
