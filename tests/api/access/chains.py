"""Jobs and monitors with the tag ``etl``, which an admin's untagged command jobs follow."""

import pytest

from tests.api.access.callers import AUDIT, guarded
from tests.api.harness import JOBS
from tests.api.routes import COMPAT
from tests.api.runners.commands import CommandLab
from tests.api.runners.schedules import NIGHTLY, allowed, send
from tests.support import build
from tests.support.scale import sampled
from tests.support.store.stores import InMemory, make_store

API = "/api/v1"
ETL = {"tags": ["etl"]}
LOG = {"target": {"log": "text"}, "retry": {"max_attempts": 1}}
COMMAND = {"target": {"command": "backup", "runner": ["db"]}}
OFTEN = {"schedule": {"every": "2s"}}
DAYS = {"from": "2025-01-06", "to": "2025-01-07"}
PROGRAM = {"scheduler_id": "program", "service_name": "shop", "job_name": "sync"}

URL = "https://example.com/"
COMPAT_JOBS = [
    {"name": "legacy", "cronExpression": "* * * * *", "agentId": "a", "agentUrl": URL},
    {"schedule": "* * * * * *", "api": URL, "type": "ATLEAST_ONCE"},
    {"id": "scheduled-db", "type": "recurrente", "cron_expression": "* * * * *"},
    {"description": "text", "time": "2030-01-01T00:00:00Z", "recurring": True},
]
"""A job of each emulated scheduler."""

LOAD = {"schedule": {"cron": "0 2 * * *", "calendar": "days"}, "pool": "db", **ETL, **LOG}
CHILDREN = {
    "hidden-grandchild": {"after": ["middle"], "pool": "db"},
    "hidden-with-schedule": {"after": ["load"], **NIGHTLY},
    "hidden-on-demand": {"after": ["build"]},
    "hidden-standby": {"after": [{"monitor": "feed", "on": "missed"}]},
    "hidden-after-program": {"after": [{"monitor": "program"}]},
    "hidden-after-runner": {"after": ["db-1.backup"]},
}


class Chains:
    def __init__(self, server):
        self.server, self.api = server, server.api
        self._changes = None

    async def open(self):
        self.runner = await allowed(CommandLab(self.api))
        await send(self.runner, backup=NIGHTLY)
        await self.put("calendars/days", {"weekend": ["sat", "sun"]})
        await self.put("pools/db", {"concurrency": 5})
        await self.put("jobs/load", LOAD)
        await self.put("jobs/middle", {"after": ["load"], **ETL, **LOG})
        await self.put("jobs/build", {**ETL, **LOG, "params": {"branch": {"default": "main"}}})
        self.pinger = await self.server.of(name="pinger", role="operator", actions=["ping"])
        report = {"status": "log", "monitor": NIGHTLY | ETL}
        for path, body in (
            ("monitors/feed/reports", report),
            ("schedulers/register", PROGRAM | NIGHTLY),
        ):
            (await self.pinger.post(f"{API}/{path}", json=body)).raise_for_status()
        for name, fields in CHILDREN.items():
            await self.put(f"jobs/{name}", fields | COMMAND)
        await self.api.ask("POST", f"{JOBS}/build/trigger", status=202)
        (self.failed_run,) = await self.api.run(ok=False)
        return self

    async def has_changed(self):
        """Whether any row may have been written since the last call. Only SQLite counts them."""
        if not isinstance(self.api.store, InMemory):
            return True
        before = self._changes
        self._changes = await self.api.store._db.read(
            lambda conn: conn.connection.driver_connection.total_changes
        )
        return self._changes != before

    async def put(self, path, body):
        response = await self.api.client.put(f"{API}/{path}", json=body)
        assert response.is_success, response.text

    async def run_everything(self):
        """Let all runs succeed that are due, or that these start."""
        store, now = self.api.store, self.api.clock.now
        while True:
            await store.check_dependencies(now=now)
            for key in await store.list_due_backfills(now):
                await store.advance_backfill(key, now=now)
            if not await self.api.run():
                return

    async def audited(self, action):
        """Return what each subject's newest entry with an action came through, by name."""
        entries = (await self.api.get(AUDIT, action=action))["items"]
        return {
            entry["subject"]["name"]: (entry["after"] or {}).get("via") for entry in entries[::-1]
        }


@pytest.fixture(params=sampled(["sqlite", "postgres"], "sqlite"))
async def chains(request, tmp_path):
    store = InMemory() if request.param == "sqlite" else make_store(request.param, tmp_path)
    if request.param != "sqlite":
        await store.open()
    async with guarded(store, attempt=build.attempt(1), compat=COMPAT) as server:
        yield await Chains(server).open()
    await store.close()
