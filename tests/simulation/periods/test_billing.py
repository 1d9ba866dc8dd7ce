"""Random weeks of a billing chain, judged by a customer who counts successful calls per date.

The operator acts by day, and accepts what the web UI preselects. The oracle knows no periods.
"""

import asyncio
import random
import re

import pytest

from tests.simulation.periods.nights import DATED, NIGHTLY, ONCE, nights
from tests.simulation.periods.site import Site, story
from tests.simulation.periods.world import STEP, World
from tests.support.scale import scaled

JOBS = ("load", "bill", "mail")
DAYS = range(12, 18)
ZONES = ("UTC", "Pacific/Honolulu")
"""In Honolulu, the nights are at 12:00 or 13:00 UTC, and the operator acts on the day before."""
SKIP = {"overlap": "skip"}


class Operator(Site):
    def definition(self, *arguments, **fields):
        job = super().definition(*arguments, **fields)
        job["target"]["timeout"] = 10  # A slow call outlasts it, and does its work all the same.
        return job

    async def begin(self, seed):
        self.seed, self.rng, self.log = seed, random.Random(seed), []
        self.paused, self.excused, self.by_hand, self.wished = {}, set(), {}, set()
        self.deploying, self.zone = [], "UTC"
        self.ids = {
            "load": (await self.add_job("load", NIGHTLY, **DATED, **SKIP))["id"],
            "bill": (await self.add_job("bill", after=["load"], **DATED, **ONCE, **SKIP))["id"],
            "mail": (await self.add_job("mail", after=["bill"], **DATED))["id"],
        }

    def before_night(self, day):
        self.broken = {job for job in JOBS if self.rng.random() < 0.3}
        self.slow = {job for job in JOBS if self.rng.random() < 0.2}
        self.excuse_skips(day, "UTC")
        self.log.append(f"night {day}, broken {sorted(self.broken)}, slow {sorted(self.slow)}")

    def excuse_skips(self, day, zone):
        """A zone's night begins, and the operator has chosen to skip it for some jobs."""
        if zone == self.zone:
            self.excused |= {(job, day) for job, times in self.paused.items() if times == "skipped"}

    async def begin_night(self, day):
        """Just before the runs: pause a job for a deploy, or redo yesterday with a slow call."""
        job, habit = self.rng.choice(JOBS), self.rng.choice(["", "", "deploy", "overlap"])
        self.log.append(f"{habit} {job}")
        if habit == "deploy" and job not in self.paused:
            self.deploying.append(self.ids[job])
            await self.post(f"/jobs/{self.ids[job]}/pause")
        elif habit == "overlap" and day > DAYS[0]:
            self.slow.add(job)
            path, body = f"/jobs/{self.ids[job]}/trigger", {"fire_time": f"2027-01-{day - 1}"}
            status, run = await self.send("POST", path, body)
            self.wished |= {run["id"]} if status < 300 else set()

    async def end_night(self):
        self.slow.clear()
        while self.deploying:
            await self.post(f"/jobs/{self.deploying.pop()}/resume")

    async def work(self):
        for _ in range(2):
            action, job = self.rng.choice(ACTIONS), self.rng.choice(JOBS)
            self.broken = self.broken if self.rng.random() < 0.3 else set()
            self.log.append(f"{action[3:]} {job}")
            await getattr(self, action)(job, self.ids[job])

    async def do_repair(self, _job, ref):
        await self.press_repair(ref)

    async def do_plain_repair(self, _job, ref):
        await self.repair(ref)

    async def do_run(self, _job, ref):
        summary = await self.require("GET", f"/jobs/{ref}/periods:summary")
        if summary["lacks_parent"]:
            await self.press_repair(ref)
        elif summary["latest"] and summary["latest"]["status"] == "not_done":
            await self.trigger(ref, summary["latest"]["fire_time"])

    async def do_trigger(self, job, ref):
        if job != "mail":  # A blocked run that may be repeated goes on waiting.
            self.wished.add((await self.trigger(ref))["id"])

    async def do_trigger_during_repair(self, job, ref):
        """A colleague triggers the job, whose call is slow, just before or after Repair."""
        self.slow.add(job)
        repair = asyncio.create_task(self.after(self.rng.choice([0, 2]), self.press_repair(ref)))
        await self.after(1, self.do_trigger(job, ref))
        await repair

    async def after(self, seconds, action):
        await asyncio.sleep(seconds)
        await action

    async def do_repeat(self, _job, ref):
        """Run a listed date, or retry all failures, and answer the question with no."""
        path, body = "/executions:retry", {"since": "2027-01-01T00:00:00Z"}
        if self.rng.random() < 0.5 and (periods := await self.items(f"/jobs/{ref}/periods")):
            past = [period for period in periods if period["status"] != "skipped"]
            if not (past := [period for period in past if not period["trigger_id"]]):
                return
            path, body = f"/jobs/{ref}/trigger", {"fire_time": self.rng.choice(past)["fire_time"]}
        await self.send("POST", f"{path}?refuse_repeat=true", body)
        await asyncio.sleep(STEP)

    async def do_check(self, job, ref):
        """Look in the application for each period that needs a check, as Tocsin advises."""
        for entry in await self.items(f"/undone?job={ref}"):
            period = entry["period"]
            if period["status"] != "check":
                continue
            days = (
                call.query["day"] for call in self.received if call.job == job and call.succeeded
            )
            if period["fire_time"][:10] in days:
                await self.mark(ref, "done", period["id"])
            else:
                await self.send(
                    "POST", f"/jobs/{ref}/repairs", {"periods": [{"period": period["id"]}]}
                )
                await asyncio.sleep(STEP)

    async def do_move_zone(self, _job, _ref):
        """Edit the chain's time zone, and run the command that the warning recommends."""
        path, self.zone = f"/jobs/{self.ids['load']}", self.rng.choice(ZONES)
        await self.require("PATCH", path, {"schedule": {"timezone": self.zone}})
        warning = self.warning or ""
        self.log.append(f"{self.zone}: {warning}")
        if command := re.search(r"mark \S+ skipped (\S+) --downstream", warning):
            await self.mark(self.ids["load"], "skipped", command[1], downstream=True)
        if command := re.search(r"repair \S+ --period ([^`]+)", warning):
            await self.send("POST", f"{path}/repairs", {"periods": [{"period": command[1]}]})
        await asyncio.sleep(STEP)

    async def do_cancel(self, _job, ref):
        for run in await self.items(f"/jobs/{ref}/executions?state=pending"):
            await self.act(f"/executions/{run['id']}/cancel")

    async def do_mark(self, job, ref):
        if entries := await self.items(f"/undone?job={ref}"):
            period = self.rng.choice(entries)["period"]
            self.by_hand[job, int(period["fire_time"][8:10])] = self.world.now
            await self.mark(ref, self.rng.choice(["done", "skipped"]), period["id"])

    async def do_pause_or_resume(self, job, ref):
        if self.paused.pop(job, None):
            await self.keep_the_past(self.act(f"/jobs/{ref}/resume"))
        else:
            self.paused[job] = self.rng.choice(["owed", "owed", "skipped"])
            await self.keep_the_past(self.act(f"/jobs/{ref}/pause", {"times": self.paused[job]}))

    async def do_edit(self, job, ref):
        edits = [
            {"name": f"{job}-{len(self.log)}"},
            {"overlap": self.rng.choice(["skip", "queue"])},
        ]
        if job == "load":
            edits = [*edits[:1], {"schedule": {"cron": f"0 {self.rng.choice('23')} * * *"}}]
        await self.keep_the_past(self.edit(ref, **self.rng.choice(edits)))

    async def keep_the_past(self, change):
        before = await self.list_finished()
        await change
        assert before - await self.list_finished() == set(), (self.seed, self.log)

    async def list_finished(self):
        return {
            (job, period["id"], period["status"], period["state"])
            for job, ref in self.ids.items()
            for period in await self.items(f"/jobs/{ref}/periods")
            if period["status"] != "in_progress"
        }

    async def judge(self):
        settled, repeated = set(), []
        for call in (call for call in self.received if call.succeeded):
            work = call.job, int(call.query["day"][-2:])
            was_settled = work in settled or self.by_hand.get(work, call.started) < call.started
            repeated += [work] if was_settled and call.execution not in self.wished else []
            settled.add(work)
        for job, ref in self.ids.items():
            listed = [entry["period"] for entry in await self.items(f"/undone?job={ref}")]
            waiting = await self.items(f"/jobs/{ref}/executions?state=pending")
            settled |= {(job, int(item["fire_time"][8:10])) for item in (*listed, *waiting)}
        lost = (
            {(job, day) for job in JOBS for day in DAYS} - settled - self.excused - {*self.by_hand}
        )
        assert (repeated, lost) == ([], set()), (self.seed, self.log)


ACTIONS = [name for name in vars(Operator) if name.startswith("do_")]


@pytest.mark.slow
@pytest.mark.parametrize("first_seed", range(0, scaled(10), 10))
def test_no_date_is_billed_twice_or_forgotten(first_seed):
    async def weeks():
        operators = [Operator(world) for _ in range(10)]
        for seed, operator in enumerate(operators, first_seed):
            await operator.begin(seed)
        for day in DAYS:
            for operator in operators:
                operator.before_night(day)
                if day == 14:
                    operator.excuse_skips(day, ZONES[1])
            if day != 14:  # Tocsin is down from then until the next morning.
                if day != 15:
                    await operators[0].go(f"01-{day}T01:59:50")
                    await asyncio.gather(*(operator.begin_night(day) for operator in operators))
                    await operators[0].visit(f"01-{day}T02:00:10", f"01-{day}T03:00")
                    await asyncio.gather(*(operator.end_night() for operator in operators))
                await operators[0].visit(f"01-{day}T09:00")
                await asyncio.gather(*(operator.work() for operator in operators))
                for operator in operators:
                    operator.excuse_skips(day, ZONES[1])
                await operators[0].visit(f"01-{day}T12:00", f"01-{day}T13:00")
        await world.review_pauses()
        for operator in operators:
            await operator.judge()

    world = World()
    world.run(weeks)
    assert not world.errors


@pytest.mark.slow(except_for=["edit0"])
@pytest.mark.parametrize(
    "edit",
    [
        {"schedule": {"cron": "0 1 * * *"}},
        {"schedule": {"cron": NIGHTLY, "timezone": "Asia/Tokyo"}},
        {"name": "new"},
    ],
)
@story
async def test_no_edit_or_pause_changes_a_monitors_finished_period(site, edit):
    async def statuses():
        periods = [f"2027-{night}:00Z" for night in nights(12, 13, 14, 15)]
        shown = await site.post(f"{path}/marks:preview", {"status": "done", "periods": periods})
        return [period["status"] for period in shown["periods"]]

    monitor = await site.post(
        "/monitors", {"name": "feed", "schedule": {"cron": NIGHTLY}, "grace": "5m"}
    )
    path = f"/monitors/{monitor['id']}"
    for day, status in ((12, "succeeded"), (13, "failed")):
        await site.visit(*nights(day))
        await site.post(f"{path}/reports", {"status": status})
    await site.go("01-14T09:00")
    await site.post(f"{path}/pause")
    await site.go("01-15T09:00")
    for method, action, body in (("GET", "", None), ("POST", "/resume", None), ("PATCH", "", edit)):
        await site.require(method, path + action, body)
        assert await statuses() == ["done", "not_done", "not_done", "skipped"]
