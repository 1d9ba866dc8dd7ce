"""Chains of commands on three hosts, driven by hand. The test scripts what each command does.

Every job is a command for the label ``db``. The host that asks first gets what any host may take,
and a test chooses that order, so a run that is not bound to its parent's host goes to another.
"""

import re
from collections import defaultdict
from datetime import UTC, datetime
from typing import NamedTuple

import pytest

from tests.api.dependencies.driver import instant
from tests.api.harness import EXECUTIONS, JOBS, serving
from tests.api.runners.commands import RUNNERS, CommandLab
from tests.support import build
from tests.support.store.operations import take_steps
from tests.support.store.stores import STORES, InMemory, make_store
from tocsin.domain.executions.retention import Retention
from tocsin.domain.instant import DAY, MINUTE, SECOND

NIGHTLY = {"cron": "0 1 * * *"}
ON_DEMAND = {"on_demand": True}
FILE = {"file": {"inherit": True}}
HANG = object()
"""The result of a script that goes on until the test ends it."""


class Started(NamedTuple):
    job: str
    host: str
    env: dict
    day: int


class Fleet(CommandLab):
    def __init__(self, api):
        super().__init__(api)
        self._start_command, self.hand_over = self.hand_over, self._start
        self.hosts, self.offline, self.first = {}, set(), {}
        self.scripts = {}
        """By job, a function of the `Started`: it returns output, or an exit status and output.

        What follows `NAME=` in a line of that is also written to the file of the output `NAME`.
        """
        self.started, self.hanging = [], {}

    async def add_hosts(self, *names, labels=("db",)):
        for name in names:
            self.hosts[name] = await self.runner(name, labels)

    async def add(self, name, schedule=None, *, on=None, status=201, target=(), **fields):
        """Put a job, which passes its parameters as variables. It goes to the host ``on`` first."""
        env = {key.upper(): f"{{{{ param.{key} }}}}" for key in fields.get("params", ())}
        target = {"command": "backup", "runner": ["db"], "env": env, **dict(target)}
        body = {"schedule": schedule, "target": target, "track": "every", **fields}
        body.setdefault("retry", {"max_attempts": 1})
        self.first[name] = on
        return await self.api.ask("PUT", f"{JOBS}/{name}", status=status, json=body)

    async def post(self, path, body=None, status=202, **query):
        self.api.clock.now += 1
        return await self.api.ask("POST", f"/api/v1/{path}", status=status, json=body, params=query)

    async def patch(self, name, status=200, **fields):
        return await self.api.ask("PATCH", f"{JOBS}/{name}", status=status, json=fields)

    async def remove(self, host):
        await self.api.ask("DELETE", f"{RUNNERS}/{host}", status=204)
        del self.hosts[host]

    async def go(self, time):
        """Go to a time such as ``12T01:00``, and return what then starts, as ``job@host``."""
        await self.advance(instant(time) - self.now())
        return await self.settle()

    async def wait(self, minutes):
        started = []
        for _ in range(minutes):
            await self.advance(MINUTE // 2)
            await self._send_heartbeats()
            await self.advance(MINUTE // 2)
            started += await self.settle()
        return started

    async def settle(self):
        """Let the node and the hosts work until nothing more starts; return ``job@host``."""
        before, idle = len(self.started), 0
        while idle < 3:
            count = len(self.started)
            await self._step()
            idle = idle + 1 if len(self.started) == count else 0
        return [f"{run.job}@{run.host}" for run in self.started[before:]]

    async def _step(self):
        store = self.api.store
        await self.advance(SECOND)
        await take_steps(store, self.now())
        for backfill_id in await store.list_due_backfills(self.now() + MINUTE):
            await store.advance_backfill(backfill_id, now=self.now())
        await self.fire()
        await self._send_heartbeats()
        waiting = (await self.api.get(EXECUTIONS, state="waiting"))["items"]
        favoured = {self.first.get(run["job_name"]) for run in waiting if run["state"] == "claimed"}
        for name in sorted(self.hosts, key=lambda name: name not in favoured):
            if name not in self.offline:
                await self._work(name)

    async def _start(self, claim):
        """A job that is no command succeeds at once."""
        if claim.job.spec.target.deferral is None:
            await self.api.record(build.succeed(claim, self.now()))
        else:
            await self._start_command(claim)

    async def _send_heartbeats(self):
        for (_, host), run in self.hanging.items():
            if host in self.hosts and host not in self.offline:
                await self.hosts[host].send(run, "heartbeat")

    async def _work(self, name):
        runner = self.hosts[name]
        for run in await runner.poll():
            taken = await runner.send(run, "take")
            assert taken["runner_name"] == name
            day = datetime.fromisoformat(taken["fire_time"]).astimezone(UTC).day
            self.started.append(Started(taken["job_name"], name, taken["env"], day))
            result = self.scripts.get(taken["job_name"], lambda _: "")(self.started[-1])
            self.hanging[taken["job_name"], name] = run
            if result is not HANG:
                status, text = (0, result) if isinstance(result, str) else result
                await self.end(taken["job_name"], name, status, text)

    async def end(self, job, host, status=0, text="", **report):
        run, runner = self.hanging.pop((job, host)), self.hosts[host]
        if text:
            await runner.output(run, 0, text.encode())
        files = defaultdict(lambda: {"text": ""})
        for name, value in re.findall(r"(?m)^(\w+)=(.*\n?)", text):
            files[name]["text"] += value
        await runner.send(run, "result", exit_code=status, outputs=files, **report)

    def fail(self, job, *hosts, text=""):
        """Have a job fail, on some hosts or on all."""
        self.scripts[job] = lambda run: (int(not hosts or run.host in hosts), text)

    def got(self, job, name="FILE"):
        return [run.env.get(name) for run in self.started if run.job == job]

    async def runs(self, job):
        return (await self.api.get(EXECUTIONS, job=job, sort="fire_time"))["items"]

    async def last(self, job):
        return await self.get((await self.runs(job))[-1]["id"])

    async def retry_last(self, job, body=None, status=202):
        return await self.post(f"executions/{(await self.last(job))['id']}/retry", body, status)

    async def undone(self):
        entries = (await self.api.get("/api/v1/undone"))["items"]
        return sorted((entry["job_name"], entry["period"]["status"]) for entry in entries)

    async def expire_history(self, job):
        """Let retention delete a job's successes, which its newest runs would otherwise outlive."""
        await self.patch(job, retention="1d")
        for _ in range(51):
            await self.post(f"jobs/{job}/trigger", repeat=True)
            await self.settle()
        await self.advance(3 * DAY)
        retention = Retention(executions=400 * DAY)
        await self.api.store.trim_job_histories(
            now=self.now(), default=retention, start=None, limit=500
        )


def dump_of_the_day(run):
    return f"working\nfile=/dumps/{run.day}.sql\n"


async def _serve(store):
    async with serving(store) as api:
        api.clock.now = instant("11T12:00")
        fleet = Fleet(api)
        await fleet.add_hosts("a", "b", "c")
        fleet.scripts["dump"] = dump_of_the_day
        yield fleet
    await store.close()


@pytest.fixture
async def fleet():
    async for found in _serve(InMemory()):
        yield found


@pytest.fixture(params=STORES)
async def on_each_store(request, tmp_path):
    store = InMemory() if request.param == "sqlite" else make_store(request.param, tmp_path)
    if request.param != "sqlite":
        await store.open()
    async for found in _serve(store):
        yield found
