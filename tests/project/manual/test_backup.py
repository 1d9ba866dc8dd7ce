"""Somebody who follows "Monitor a backup" with a real ``pg_dump`` hears of an empty dump."""

import os
import re
from contextlib import ExitStack

import pytest

from tests.project.manual.pages import ROOT, blocks, commands
from tests.project.manual.sandbox import Sandbox
from tests.support.postgres.postgres import shared_server
from tests.support.processes.process import wait_until

pytestmark = [pytest.mark.needs("linux", "postgres"), pytest.mark.slow]

FILL = "CREATE TABLE orders AS SELECT md5(n::text) FROM generate_series(1, 100000) AS n"


def test_an_empty_dump_alerts_and_keeps_old_backups_from_being_pruned(tmp_path):
    guide = (ROOT / "docs/guides/backup.md").read_text()
    (script,) = (text for language, text in blocks(guide) if language == "sh")
    create, good, empty, prune = (
        list(commands(*block)) for block in blocks(guide) if block[0] == "console"
    )
    with ExitStack() as stack:
        server, sandbox = shared_server(), Sandbox(tmp_path, stack)
        server.execute("CREATE DATABASE shop")
        stack.callback(server.execute, "DROP DATABASE shop WITH (FORCE)")
        server.execute(FILL, "shop")
        (tmp_path / "backup.sh").write_text(script)
        sandbox.request("PUT", "/channels/ops", sandbox.slack_channel("ops") | {"default": True})
        sandbox.env |= {
            "PATH": os.pathsep.join([sandbox.env["PATH"], str(server.binaries), os.defpath]),
            "PGHOST": "127.0.0.1",
            "PGPORT": str(server.port),
            "PGUSER": re.findall(r"//(\w+)", server.url())[0],
        }

        def follow(step):
            return "".join(sandbox.run("/bin/sh", "-c", sandbox.rewrite(line)) for line in step)

        def prunes():
            return sandbox.node.get("/jobs/prune/executions?state=succeeded")["items"]

        follow([*create, *prune])
        # Without a schedule, each success starts the child, so the test need not wait for 02:00.
        sandbox.request("PATCH", "/monitors/backup", {"schedule": None})
        listed = follow(empty)
        (small,) = tmp_path.glob("backup-postgres-*")
        cause = f"bytes is {small.stat().st_size:,}, expected at least 1,000,000"
        assert cause in listed
        (post,) = wait_until(lambda: sandbox.slack.ops.posts, "the alert")
        assert cause in post.seen
        assert prunes() == []

        shown = follow(good)
        (dump,) = tmp_path.glob("backup-shop-*")
        assert f"bytes: {dump.stat().st_size:,}, still learning" in shown
        wait_until(prunes, "the run of prune")

        # A dump that breaks off after its data has the right size.
        (stub := tmp_path / "stub" / "pg_dump").parent.mkdir()
        stub.write_text(f'#!/bin/sh\n{server.binaries}/pg_dump "$1"\nexit 1\n')
        stub.chmod(0o755)
        sandbox.env["PATH"] = f"{stub.parent}{os.pathsep}{sandbox.env['PATH']}"
        follow([f"{good[0]} || true"])
        assert sandbox.node.get("/monitors/backup")["health"] == "down"
