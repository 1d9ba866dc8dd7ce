"""Runners that only speak HTTP, beside the manual clock and the engine steps of ``Lab``."""

import secrets

import pytest

from tests.api.executions.deferred import Lab
from tests.api.harness import serving
from tests.support.store.stores import make_store

RUNNERS = "/api/v1/runners"
RUNNING = ("claimed", None, [])


class FakeRunner:
    def __init__(self, api, key, **host):
        self.api, self.key = api, key
        self.host = {"hostname": "h", "version": "1", "commands": ["backup"], **host}
        self.claim = secrets.token_urlsafe(16)

    async def post(self, path, status=200, **options):
        headers = {"Authorization": f"Bearer {self.key}"}
        path = f"/api/v1/runner/{path}"
        if status is None:
            return (await self.api.client.post(path, headers=headers, **options)).json()
        return (await self.api.ask("POST", path, status=status, headers=headers, **options)).json()

    async def poll(self, capacity=8, wait=0):
        body = {**self.host, "capacity": capacity, "wait": wait}
        return (await self.post("poll", json=body))["offers"]

    async def upcoming(self, limit=4):
        body = {**self.host, "capacity": 8, "max_upcoming": limit, "wait": 0}
        return (await self.post("poll", json=body))["upcoming"]

    async def unconfirmed(self):
        body = {**self.host, "capacity": 0, "wait": 0}
        return (await self.post("poll", json=body))["unconfirmed"]

    async def send(self, run, what, status=200, **fields):
        return await self.post(f"runs/{run}/{what}", status, json={"claim": self.claim, **fields})

    async def output(self, run, offset, data, status=200):
        query = {"claim": self.claim, "offset": offset}
        return await self.post(f"runs/{run}/output", status, params=query, content=data)

    async def start(self):
        (run,) = await self.poll()
        await self.send(run, "take")
        return run


class CommandLab(Lab):
    async def runner(self, name, labels=("db",), namespace="default", **host):
        body, where = {"name": name, "labels": list(labels)}, {"namespace": namespace}
        made = await self.api.ask("POST", RUNNERS, status=201, json=body, params=where)
        runner = FakeRunner(self.api, made.json()["key"], **host)
        await runner.poll(capacity=0)
        return runner

    async def job(self, target=(), **fields):
        target = {"command": "backup", "runner": ["db"], **dict(target)}
        fields = {"name": "export", "schedule": {"cron": "0 0 1 1 *"}, "overlap": "allow", **fields}
        return await self.api.create(target=target, **fields)


@pytest.fixture(params=["sqlite", "postgres", "replicated"])
async def lab(request, tmp_path):
    store = make_store(request.param, tmp_path)
    await store.open()
    try:
        async with serving(store) as api:
            yield CommandLab(api)
    finally:
        await store.close()


@pytest.fixture
async def quick(api):
    return CommandLab(api)
