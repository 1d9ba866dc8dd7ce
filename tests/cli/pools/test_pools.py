"""Pools in the CLI, in ``apply`` and ``export``, and in the client library."""

import json
from datetime import timedelta

import pytest
import yaml

from tests.support.processes.process import KEY, wait_until
from tocsin.client import Client, Conflict

POOL = "pools:\n  - {name: db, concurrency: 0}\n"
FILE = f"""\
owner: shop
{POOL}jobs:
  - {{name: backup, schedule: {{every: 30d}}, target: {{log: hi}}, pool: db}}
"""


def test_set_changes_only_the_given_limits(shell):
    def put(*options, status=0):
        return shell.run("pools", "set", "api", *options, status=status)

    assert put("--rate", "5/second", "--burst", "2") == "created api: 5/second, burst 2\n"
    assert put("--concurrency", "0") == "updated api: paused, 5/second, burst 2\n"
    assert put("--concurrency", "3", "--rate", "none") == "updated api: 3 at a time\n"
    assert "concurrency" in put("--concurrency", "none", status=2)
    assert "concurrency" in put("--concurrency", "many", status=2)
    assert "3 at a time" in shell.run("pools", "list")
    assert shell.run("pools", "delete", "api") == "deleted api\n"


@pytest.mark.slow
def test_a_file_creates_a_pool_with_its_jobs_and_prune_keeps_it_while_in_use(shell):
    shell.write(FILE)
    assert shell.apply().endswith("2 created\n")
    shell.run("jobs", "create", "manual", "--every", "30d", "--log", "hi", "--pool", "db")
    exported = shell.run("export", "--owner", "shop")
    shell.write(exported)
    assert shell.apply("--check").endswith("Plan: 2 unchanged\n")

    shell.write(FILE.replace(POOL, "").replace(", pool: db", ""))
    assert "used by job manual (pool)" in shell.apply("--prune", "--yes", status=5)
    shell.run("jobs", "update", "manual", "--pool", "")
    assert "1 deleted" in shell.apply("--prune", "--yes")
    shell.write(FILE.replace(POOL, ""))
    assert "there is no pool db" in shell.apply(status=2)


def test_a_waiting_execution_is_explained_and_starts_after_an_edit(shell):
    shell.write(FILE)
    shell.apply()
    execution = json.loads(shell.run("jobs", "trigger", "backup", "--json"))["id"]
    wait_until(lambda: execution in shell.run("pools", "show", "db"), "it waits")
    shown = " ".join(shell.run("runs", "show", execution).split())
    assert "Waiting for the pool db: it is paused number 1 in the queue" in shown
    shell.run("pools", "set", "db", "--concurrency", "1")
    wait_until(lambda: "succeeded" in shell.run("runs", "show", execution), "it ran")


def test_apply_and_export_leave_a_pause_alone(shell):
    shell.write(FILE.replace("concurrency: 0", "concurrency: 1, expire_after: 1h"))
    shell.apply()
    assert shell.run("pools", "pause", "db") == "paused db: 0 running, 0 waiting\n"
    execution = json.loads(shell.run("jobs", "trigger", "backup", "--json"))["id"]
    wait_until(lambda: execution in shell.run("pools", "show", "db"), "it waits")
    exported = shell.run("export", "--owner", "shop")
    (pool,) = yaml.safe_load(exported)["pools"]
    assert (pool["expire_after"], "paused" in pool) == ("1h", False)
    assert shell.apply("--check").endswith("Plan: 2 unchanged\n")
    shell.write(exported.replace("concurrency: 1", "concurrency: 2"))
    shell.apply()
    shown = " ".join(shell.run("pools", "show", "db").split())
    assert "State paused Paused by first-admin" in shown
    assert "Limits 2 at a time" in shown
    assert shell.run("pools", "purge", "db") == "purged db: 1 cancelled\n"
    assert shell.run("pools", "resume", "db") == "resumed db: 2 at a time\n"


def test_the_client_library_manages_pools(server):
    with Client(f"127.0.0.1:{server.port}", key=KEY, namespace="library") as client:
        pool = client.pools.put("db", concurrency=0, max_wait=timedelta(hours=1))
        assert (pool.concurrency, pool.rate, pool.data["max_wait"]) == (0, None, "1h")
        assert list(client.pools.list()) == [client.pools.get("db")] == [pool]
        assert client.pools.pause("db").paused
        assert client.pools.put("db", concurrency=0, expire_after="1h").paused
        assert (client.pools.purge("db"), client.pools.resume("db").paused) == (0, False)
        client.jobs.create("backup", every="30d", log="hi", pool="db")
        with pytest.raises(Conflict):
            client.pools.delete("db")
        client.jobs.update("backup", pool=None)
        client.pools.delete("db")
