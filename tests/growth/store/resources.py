"""An installation with a resource for every route, and rows in every table that grows."""

from tests.api.harness import JOBS, KEYS
from tests.api.runners.commands import CommandLab
from tests.growth.store.history import Installation
from tests.support.build import DAY, HOUR, MINUTE, NOW
from tocsin.domain.instant import format_instant
from tocsin.domain.monitors.state import ReportStatus
from tocsin.store.sql.monitors.tables import outages

# Most are named "busy", a value that the tests give to every filter.
_DEFINITIONS = {
    "secrets/TOKEN": {"value": "not-a-real-token"},
    "channels/chat": {
        "kind": "slack",
        "default": False,
        "settings": {"token": "xoxb-1", "channel": "#ops"},
    },
    "boards/busy": {"channel": "chat"},
    "calendars/busy": {},
    "silences/busy": {"when": {"names": ["kept"]}},
    "credentials/busy": {
        "type": "oauth2",
        "origins": ["https://example.com"],
        "token_url": "https://example.com/token",
        "client_id": "tocsin",
        "client_secret": "{{ secret.TOKEN }}",
    },
    "digests/busy": {"channel": "ops"},
    "limits/default": {"max_jobs": 100},
    "owners/busy": {"owns": {}},
    "pools/busy": {"concurrency": 1},
    "rules/busy": {"when": {"names": ["pooled"]}, "late": "1h"},
}
_INVENTORY = {"kind": "celery", "instance": "a", "entries": [{"key": "load"}]}
_SCHEDULER = {"scheduler_id": "busy", "service_name": "billing", "job_name": "invoices"}


class FullInstallation(Installation):
    """Adds a pool with a queue, a dependency, a command, a backfill and daily counts."""

    async def add_history(self):
        await self.api.store.begin_rollups(now=NOW)
        await self._add_archives()
        await super().add_history()
        for path, body in _DEFINITIONS.items():
            await self.api.ask("PUT", f"/api/v1/{path}", status=201, json=body)
        await self.api.ask("PUT", "/api/v1/sources/busy", json=_INVENTORY)
        self.keys = [
            await self._post(KEYS, name=tag, role="viewer", tags=[tag]) for tag in ("busy", "idle")
        ]
        await self._post("/api/v1/people", email="ops@example.com", role="viewer")
        await self._post(f"{JOBS}/busy/hook")
        await self._add_reports()
        await self._add_command()
        await self._add_backfill()
        await self.api.create(name="pooled", schedule={"every": "1m"}, pool="busy")
        await self.api.create(name="child", schedule=None, after=["busy"], pool="busy")
        self.api.clock.now += MINUTE
        await self.run_all()
        await self.api.store.roll_up_results(before=NOW + DAY)
        await self.api.store.roll_up_uptime(now=self.api.clock.now, keep=DAY)

    async def run_all(self):
        """Let the due runs succeed, and then those that waited for the pool or a parent."""
        names = set()
        while ended := await self.api.run():
            names.update(one.job_name for one in ended)
        assert names >= {"busy", "pooled", "child"}

    async def add_waiting_runs(self):
        """Leave a run in the pool's queue, and another waiting for its parent."""
        await self._post("/api/v1/pools/busy/pause")
        self.api.clock.now += MINUTE
        await self.api.claim()
        assert (await self.api.get("/api/v1/pools/busy/queue"))["waiting"]

    async def paths(self, template):
        """Fill a path with each of the resources that have history after or below them."""
        if "{" not in template:
            return [template]
        start, _, rest = template.partition("/{")
        collection, end = start.rpartition("/")[2], rest.partition("}")[2]
        end = end.replace("{report}", await self.oldest("report_bodies"))
        names = {
            "jobs": ["busy", "child"],
            "monitors": ["watched"],
            "channels": ["ops"],
            "secrets": ["TOKEN"],
            "limits": ["default"],
            "people": ["ops@example.com"],
            "keys": [self.keys[0]["id"]],
        }.get(collection, ["busy"])
        if collection in ("executions", "incidents"):
            names = [await self.oldest(collection)]
        if collection == "executions":
            names.append(await self.oldest("output_chunks"))
        return [f"{start}/{name}{end}" for name in names]

    async def _add_archives(self):
        await self.desk.fail("deleted")
        await self.desk.delete("deleted")
        assert await self.api.store.purge_incidents(before=NOW + DAY)
        # Deadline checks read the last 100 outages, so 40 days must have more.
        starts = [NOW - hours * HOUR for hours in (1, 2, 3)]
        rows = [{"started_at": at, "ended_at": at + MINUTE} for at in starts]
        await self._run(lambda conn: conn.execute(outages.insert(), rows))

    async def _add_reports(self):
        await self.desk.wait(self.api.clock.now - self.desk.clock.now())
        await self.desk.fail("watched")
        await self.desk.say(ReportStatus.SUCCEEDED, "watched", body=b"done")
        await self._post("/api/v1/schedulers/register", **_SCHEDULER)
        report = _SCHEDULER | {"status": "completed"}
        await self.api.ask("PUT", "/api/v1/schedulers/busy/status", json=report)

    async def _add_command(self):
        lab = CommandLab(self.api)
        runner = await lab.runner("busy")
        await lab.job()
        await lab.trigger()
        run = await runner.start()
        await runner.output(run, 0, b"done\n")
        await runner.send(run, "result", exit_code=0)

    async def _add_backfill(self):
        period = {"from": format_instant(NOW), "to": format_instant(self.api.clock.now)}
        await self._post(f"{JOBS}/busy/backfills", **period, all=True)
        await self._post(f"{JOBS}/busy/backfills:cancel")

    async def _post(self, path, **body):
        response = await self.api.client.post(path, json=body or None)
        assert response.is_success, response.text
        return response.json()
