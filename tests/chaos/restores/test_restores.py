"""An installation with a payroll moves to a new host, by the commands of the manual.

The original goes on paying after the backup. A receiver counts the calls of both.
"""

import re
import shutil
import subprocess
from collections import Counter
from contextlib import ExitStack, closing
from datetime import datetime

import httpx
import pytest

from tests.integration.released.releases import ENVIRONMENT, MASTER_KEY, read, read_json
from tests.support.postgres.postgres import shared_server
from tests.support.processes.process import (
    KEY,
    Tocsin,
    clean_environment,
    now_ms,
    rfc3339,
    run_tocsin,
    wait_until,
)
from tests.support.processes.replicas import STEADY, Replicas

ENV = {"TOCSIN_EGRESS_ALLOW": "127.0.0.0/8", "TOCSIN_SECRET_KEY": "ab" * 32}


def database(*words, node=None, code=0, env=ENV, key=KEY):
    server = {"TOCSIN_SERVER": f"http://127.0.0.1:{node.port}", "TOCSIN_KEY": key} if node else {}
    ended = run_tocsin("database", *map(str, words), env=clean_environment(env | server))
    assert ended.returncode == code, ended.stdout
    return " ".join(ended.stdout.split())


def add_payroll(node, receiver):
    def job(name, schedule):
        target = {"url": receiver.url("/ok")}
        return {"name": name, "schedule": schedule, "target": target, "delivery": "at_most_once"}

    node.create([job("pay", {"every": "1s"}), job("refund", {"at": "2100-01-01T00:00:00Z"})])
    wait_until(lambda: payments(receiver), "a payment is made")


def payments(receiver, job="pay"):
    """Count the calls for each scheduled time."""
    times = (call.fire_time for call in receiver.arrivals() if call.job_name == job)
    return Counter(round(datetime.fromisoformat(time).timestamp() * 1_000) for time in times)


def go_on_paying(receiver):
    before = len(payments(receiver))
    wait_until(lambda: len(payments(receiver)) >= before + 2, "two more payments are made")


def check_payments(node, receiver):
    """Each time up to the last payment is paid once, or is listed."""
    go_on_paying(receiver)
    paid = payments(receiver)
    entries = node.get("/undone", job="pay", limit=1000)["items"]
    listed = {int(entry["period"]["id"][1:]) for entry in entries}
    assert set(paid.values()) == {1}
    assert {entry["period"]["status"] for entry in entries} == {"check"}
    assert listed & paid.keys(), "the original paid after the backup"
    assert set(range(min(paid), max(paid) + 1, 1_000)) <= listed | paid.keys()


class Sqlite:
    def __init__(self, home):
        self.backup = home / "backup.db"
        self.old, self.new = (f"sqlite:///{home}/{host}/tocsin.db" for host in ("old", "new"))

    def back_up(self):
        database("backup", self.backup, "--database", self.old)

    def restore(self, *options, **expected):
        return database("restore", self.backup, "--database", self.new, *options, **expected)


class Postgres:
    def __init__(self, home):
        self.server, self.backup = shared_server(), home / "tocsin.dump"
        self.old, self.new = self.server.create(), self.server.create()
        self._is_restored = False

    def back_up(self):
        self._run("pg_dump", "--format=custom", f"--file={self.backup}", self.old)

    def restore(self, *options, **expected):
        if not self._is_restored:
            assert "restore it first" in database("hold", "--database", self.new, code=4)
            self._run("pg_restore", "--no-owner", f"--dbname={self.new}", self.backup)
            self._is_restored = True
        return database("hold", "--database", self.new, *options, **expected)

    def _run(self, program, *words):
        subprocess.run([self.server.binaries / program, *words], check=True)


KINDS = [Sqlite, pytest.param(Postgres, marks=pytest.mark.needs("postgres"))]


@pytest.fixture
def host(tmp_path):
    with ExitStack() as stack:

        def make(name, url, env=None):
            (tmp_path / name).mkdir(exist_ok=True)
            node = Tocsin(tmp_path / name, env=ENV | (env or {}), options=["--database", url])
            return stack.enter_context(closing(node))

        yield make


@pytest.mark.parametrize("kind", KINDS)
def test_no_payment_is_repeated_or_forgotten(kind, host, receiver, tmp_path):
    data = kind(tmp_path)
    old, new = host("old", data.old).start(), host("new", data.new)
    add_payroll(old, receiver)
    old.client.patch("/api/v1/jobs/refund", json={"schedule": {"at": rfc3339(now_ms() + 8_000)}})
    cookies = old.client.post("/api/v1/session", json={"key": KEY}).cookies
    data.back_up()
    go_on_paying(receiver)
    wait_until(lambda: payments(receiver, "refund"), "the refund is paid")
    old.kill()

    assert "master key" in data.restore(code=1, env={"TOCSIN_SECRET_KEY": "cd" * 32})
    (key,) = re.findall(r"sign-in#key=(\S+)", data.restore())
    new.start()
    assert "stop" in data.restore(code=5)
    session = httpx.get(f"http://127.0.0.1:{new.port}/api/v1/session", cookies=cookies)
    assert session.status_code == 401
    assert list(new.events("restore.held"))
    status = run_tocsin(
        "status",
        env=clean_environment({"TOCSIN_SERVER": f"http://127.0.0.1:{new.port}", "TOCSIN_KEY": key}),
    )
    assert (status.returncode, "tocsin database release" in status.stdout) == (0, True)
    assert "listed as Check: pay (" in database("release", node=new, key=key, code=2)
    assert new.get("/restore")["held"]
    assert '"code":"held"' in new.client.post("/api/v1/doctor").text

    if kind is Sqlite:
        database("release", "--yes", node=new, key=key)
    else:
        database("release", "--yes", "--database", data.new)
    check_payments(new, receiver)
    assert list(payments(receiver, "refund").values()) == [1]
    # Unless a slow machine paid it before the backup.
    is_done = new.get("/jobs/refund")["last_execution"]["state"] == "succeeded"
    assert new.get("/undone", job="refund")["total"] == (not is_done)


def test_a_backup_that_is_copied_in_place_repeats_no_payment(host, receiver, tmp_path):
    data = Sqlite(tmp_path)
    old, new = host("old", data.old).start(), host("new", data.new)
    add_payroll(old, receiver)
    cookies = old.client.post("/api/v1/session", json={"key": KEY}).cookies
    data.back_up()
    go_on_paying(receiver)
    old.kill()
    shutil.copyfile(data.backup, new.database)
    new.start()
    session = httpx.get(f"http://127.0.0.1:{new.port}/api/v1/session", cookies=cookies)
    assert session.status_code == 401
    assert new.get("/restore")["held"]
    database("release", "--yes", node=new)
    check_payments(new, receiver)


@pytest.mark.needs("etcd")
def test_a_replicated_cluster_is_rebuilt_held(receiver, tmp_path):
    backup = tmp_path / "backup.db"
    for name in ("old", "new"):
        (tmp_path / name).mkdir()
    with Replicas(tmp_path / "old", 1, env=ENV | STEADY) as old:
        (node,) = old.start().nodes
        add_payroll(node, receiver)
        database("backup", backup, "--database", node.database_url())
        go_on_paying(receiver)
        refusal = database("restore", backup, "--database", node.database_url(), code=5)
        assert "remove the folder" in refusal
    with Replicas(tmp_path / "new", 2, env=ENV | STEADY) as new:
        # As in Kubernetes, where the command runs in a pod that waits for its peers.
        first = new.nodes[0].start(ready=False)
        wait_until((first.home / "tocsin.db.cluster/lock").exists, "the node waits")
        database("restore", backup, "--database", first.database_url())
        first.kill()
        (follower,) = new.start().followers()
        assert "tocsin_restore_held 1" in follower.client.get("/metrics").text
        database("release", "--yes", "--database", follower.database_url())
        check_payments(follower, receiver)
        wait_until(
            lambda: "tocsin_restore_held 0" in follower.client.get("/metrics").text,
            "the follower knows of the release",
        )


@pytest.mark.needs("etcd")
def test_a_replicated_cluster_skips_versions_by_a_rebuild_from_a_backup(tmp_path):
    (backup := tmp_path / "backup.db").write_bytes(read("0032", "sqlite.db"))
    names = {job["name"] for job in read_json("0032", "sqlite")["jobs"]}
    env = {"TOCSIN_EGRESS_ALLOW": "", "TOCSIN_SECRET_KEY": MASTER_KEY}
    with Replicas(tmp_path, 2, env=env | STEADY) as cluster:
        database("restore", backup, "--database", cluster.nodes[0].database_url(), env=env)
        for node in cluster.start().nodes:
            node.client.headers["Authorization"] = f"Bearer {ENVIRONMENT['TOCSIN_BOOTSTRAP_KEY']}"
            assert {node.get(f"/jobs/{name}")["name"] for name in names} == names
            assert node.get("/restore")["held"]
