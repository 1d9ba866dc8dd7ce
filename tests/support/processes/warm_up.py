"""Work that a fork server does once, because each fork would repeat it with the same result."""

import asyncio
import sys
import tempfile
import threading
from functools import cache
from importlib import import_module

PRELOADED = (
    "alembic.command",
    "alembic.config",
    "httpcore",
    "tocsin.cli.host.settings",
    "tocsin.cli.remote.client",
    "tocsin.node.replication.start",
    "tocsin.services.workers.workspace",
)

READ_PATHS = (
    *("audit", "channels", "cluster", "executions", "incidents", "jobs", "jobs/daily"),
    *("jobs/daily/executions", "monitors", "monitors/backup", "monitors/backup/reports", "stats"),
    *(f"jobs/daily/{part}" for part in ("backfills", "dependencies", "periods:grid", "stats")),
    *("alerting", "calendars", "pools", "runners", "silences", "sources", "timeline", "undone"),
)


def warm_up_for_nodes() -> None:
    """Prepare ``tocsin serve``. This must also work with the source of the latest release."""
    for name in ("pydantic.v1", "tocsin.node.start", "tocsin.store.postgres"):
        import_module(name)
    serve = import_module("tocsin.cli.host.serve")
    serve.build_serve_command = cache(serve.build_serve_command)
    serve.build_serve_command().make_context("serve", [])
    _ = sys.modules["tocsin.domain.schedule.zone_rules"].local_rules().packed


def warm_up_fully() -> None:
    """Also prepare the other commands, and fill the caches of statements, routes and validators."""
    warm_up_for_nodes()
    cli = import_module("tocsin.cli.main")
    for name in PRELOADED:
        import_module(name)
    for command in cli._build_root_command().commands.values():
        list(getattr(command, "commands", {}).values())  # A command is built at its first look-up.
    with tempfile.TemporaryDirectory() as folder:
        asyncio.run(_use_a_node(folder))
    tempfile.tempdir = None  # A fork may have another TMPDIR.
    for thread in set(threading.enumerate()) - {threading.current_thread()}:
        thread.join(60)
        assert not thread.is_alive(), f"{thread.name} would be missing in the forks"


async def _use_a_node(folder: str) -> None:
    from tocsin import Node

    settings = {"bootstrap_key": "warm-up-" * 5, "secret_key": "ab" * 32, "lease_ttl": "5m"}
    async with Node(database=f"sqlite:///{folder}/tocsin.db", **settings) as node:
        request, daily = node.client.request, {"schedule": {"cron": "0 0 * * *"}}
        job = daily | {"target": {"log": "hello"}}
        await request("PUT", "/secrets/TOKEN", {"value": "warm-up"})
        await request("POST", "/jobs", job | {"name": "daily"})
        resources = {"jobs": [job | {"name": "other"}], "monitors": [daily | {"name": "backup"}]}
        await request("POST", "/apply", {"resources": resources})
        for status in ("failed", "succeeded"):
            await request("POST", "/monitors/backup/reports", {"status": status})
        execution = await request("POST", "/jobs/daily/trigger")
        while not execution["finished_at"]:
            await asyncio.sleep(0.02)
            execution = await request("GET", f"/executions/{execution['id']}")
        for path in READ_PATHS:
            await request("GET", f"/{path}")
