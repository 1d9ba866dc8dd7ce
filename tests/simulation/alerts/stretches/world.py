"""Plays a scenario against a real node, and records what the application and the people saw."""

import heapq
import itertools
import json
import random
from asyncio import sleep
from functools import partial

from tests.simulation.alerts.announcements.pager import add_pager
from tests.simulation.alerts.stretches.host import Host
from tests.simulation.alerts.stretches.messages import read_email, read_pager_event
from tests.simulation.alerts.stretches.people import People
from tests.simulation.alerts.stretches.record import (
    GRACE,
    HOST,
    HOST_WAIT,
    WAKE_UP,
    Record,
    Result,
    Run,
)
from tests.simulation.alerts.stretches.scenario import Scenario
from tests.support.stories.clock import MINUTE, from_rfc3339, to_rfc3339
from tests.support.stories.installation import Installation, simulate_with_email


class World(Installation):
    def __init__(self, seed, store):
        super().__init__(store)
        self.scenario = Scenario(random.Random(f"scenario {seed}"))
        self.record = Record(subjects=self.scenario.subjects, end=self.scenario.end)
        self._people = People(self, random.Random(f"people {seed}"))
        self._host = Host(self)
        self._agenda = []
        self._order = itertools.count()

    def plan(self, at, act=None):
        """Let the node see a time. ``act`` is awaited once the node has caught up with it."""
        heapq.heappush(self._agenda, (at, next(self._order), act))

    async def play(self):
        await self._define()
        for subject in self.record.subjects.values():
            for at in subject.list_times(self.record.end):
                self.plan(at)
                if subject.takes:
                    self.plan(at + 12 * MINUTE)
                    self.plan(at + subject.takes)
                if subject.kind == "script":
                    for delay in (6 * MINUTE, HOST_WAIT, HOST_WAIT + 6 * MINUTE):
                        self.plan(at + delay)
        for at in filter(None, self.scenario.host_outage):
            self.plan(at)
        for at, name in self.scenario.repairs:
            self.plan(at, partial(self._people.repair, name))
        for at, name in self.scenario.acknowledgements:
            self.plan(at, partial(self._people.acknowledge, name))
        for at in self.scenario.responses:
            self.plan(at, self._people.respond)
        self.plan(self.record.end - MINUTE)
        while self._agenda and self._agenda[0][0] < self.record.end:
            await self._visit(self._agenda[0][0])
        for channel, inbox in self.inboxes.items():
            self.record.messages += [read_email(channel, *email) for email in inbox]
        self.record.messages.sort(key=lambda message: message.at)

    async def _visit(self, at):
        acts = []
        while self._agenda and self._agenda[0][0] == at:
            acts.append(heapq.heappop(self._agenda)[2])
        if at - self.time > 3:
            self.record.jumps.append((self.time, at - 2))
        seen = len(self.record.runs)
        if at - self.time > 3:
            await self.deployment.skip(at - self.time - 2)
            await self._host.check_in()
        await self.until(at)
        for subject in self.record.subjects.values():
            times = subject.list_times(self.record.end) if subject.kind == "monitor" else ()
            if subject.takes and at in times and not self.record.is_paused(subject.name, at):
                await self.report(subject.name, "started", run=str(at))
            elif at - subject.takes in times:
                await self._run_program(subject, at - subject.takes)
        await self.until(at + 3)
        await self._host.check_in()
        await self.until(at + WAKE_UP)
        for act in filter(None, acts):
            await act()
            await sleep(1)
            await self._host.check_in()
            await sleep(MINUTE + WAKE_UP + 4)
            self.plan(at + 7 * MINUTE)
        before = {run.name: run.result for run in self.record.runs[:seen]}
        if bad := [run.name for run in self.record.runs[seen:] if run.result != Result.SUCCEEDED]:
            self.plan(at + GRACE + MINUTE)
            self.plan(at + 2 * (GRACE + MINUTE))
            if at % (5 * MINUTE) == 0:
                is_new = any(before.get(name) in (None, Result.SUCCEEDED) for name in bad)
                self._people.notice_trouble(at, is_new=is_new)

    async def _define(self):
        if self.scenario.pager:
            await add_pager(self)
        for name in ("ops", "ops-lead", "team-lead"):
            await self.add_inbox(name)
        subjects = self.record.subjects.values()
        for name, team in self.scenario.teams.items():
            if routed := [found.name for found in subjects if name in found.channels]:
                await self.api("PUT", f"/rules/{name}", _describe_rule(routed, **team))
        if any(subject.kind == "script" for subject in subjects):
            await self._host.add()
        for subject in subjects:
            if subject.kind == "monitor":
                limit = {"longest_run": "10m"} if subject.takes else {}
                await self.add_monitor(subject.name, subject.cron, grace=f"{GRACE}s", **limit)
            else:
                await self.api("PUT", f"/jobs/{subject.name}", _describe_job(subject))

    async def _run_program(self, monitor, at):
        if self.record.find_next_pause(monitor.name, at) <= at + monitor.takes:
            return
        fault = self.scenario.find_fault(monitor, at)
        result = fault.result if fault else Result.SUCCEEDED
        self.record.runs.append(Run(name=monitor.name, at=self.time, scheduled=at, result=result))
        if result == Result.LOST:
            await self.report(monitor.name, "started", run=str(at))
        elif result == Result.FAILED:
            await self.report(monitor.name, "failed", run=str(at), error="disk full")
        elif result == Result.SUCCEEDED:
            await self.report(monitor.name, "succeeded", run=str(at))

    async def _receive(self, url, headers, body):
        name = url.rpartition("/")[2]
        if name == "enqueue":
            event = read_pager_event(self.time, json.loads(body))
            self.record.messages.append(event)
            return 202, None
        fault = self.scenario.find_fault(self.record.subjects[name], self.time)
        scheduled = from_rfc3339(headers["tocsin-fire-time"].upper())
        result = Result.FAILED if fault else Result.SUCCEEDED
        self.record.runs.append(Run(name=name, at=self.time, scheduled=scheduled, result=result))
        return fault.status if fault else 200, None


def _describe_rule(names, channels, rule):
    escalation = {"after": f"{rule.escalate_after}s", "channels": [rule.escalate_to]}
    return {
        "when": {"names": names},
        "channels": channels,
        "escalate": rule.escalate_after and escalation,
        "remind": rule.remind and f"{rule.remind}s",
        "severity": rule.severity,
    }


def _describe_job(job):
    body = {
        "schedule": {"at": to_rfc3339(job.first)} if job.kind == "call" else {"cron": job.cron},
        "target": {"url": f"https://{job.host}.example.com/{job.name}"},
        "retry": {"max_attempts": 1},
    }
    if job.kind == "script":
        body["target"] = {"command": "backup", "runner": [HOST]}
    if job.is_latest:
        body["track"] = "latest"
    if job.never_repeats:
        body["delivery"] = "at_most_once"
    if job.parent:
        body["after"] = [job.parent]
    return body


def simulate(seed, store="sqlite"):
    """Play the world of a seed, and return its record."""
    world = World(seed, store)
    simulate_with_email(World.play, site=world)
    return world.record
