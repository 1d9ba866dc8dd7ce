"""Nodes of the previous release are replaced one by one, as the manual describes.

The old nodes run that release's source from the Git history. Work is started before each step and
must finish after it: calls, retries, monitor runs, incidents, undelivered notifications, and
commands on that release's runner.
"""

import contextlib
import itertools
import signal
import sqlite3
import subprocess

import pytest

from tests.chaos.engine.evidence import by_execution, check_gapless
from tests.chaos.installations import NextFormatNode
from tests.chaos.replicated.scenario import check_copies, until
from tests.integration.released.releases import (
    FORMATS,
    LATEST,
    read,
    released_code,
    revision_of,
)
from tests.support import scale
from tests.support.channels.service import Answer, answering
from tests.support.processes.cluster import ClusterNode, ConnectedRows
from tests.support.processes.forks import forkable_path
from tests.support.processes.preludes import lower_constants, prelude
from tests.support.processes.process import (
    Tocsin,
    clean_environment,
    free_port,
    now_ms,
    rfc3339,
    run_tocsin,
    tocsin_command,
)
from tests.support.processes.replicas import STEADY, Replicas, command
from tests.support.standalone.runner_host import AWAIT_GATE, Host
from tocsin.domain.formats import FORMAT
from tocsin.store.migrations import HEAD

pytestmark = pytest.mark.needs("git", "linux")

# With this lease, a busy machine cannot cause a repeated call.
SETTINGS = {"TOCSIN_LEASE_TTL": "60s", "TOCSIN_SECRET_KEY": "ab" * 32}

NEW_CODE = prelude(lower_constants, {"tocsin.engine.maintenance.format_upgrade.RESTART_GRACE": 0})
"""Such a node finishes an upgrade without waiting for an old node's restart."""

RAISES_FORMAT = FORMATS[LATEST] < FORMAT
BESIDE_OLD_NODES = "attention" if RAISES_FORMAT else "ok"

REVISION = "SELECT version_num FROM tocsin_version"

LISTS = ("jobs", "executions", "monitors", "incidents", "channels", "rules", "silences")


@pytest.fixture(scope="module")
def old_code(tmp_path_factory):
    return forkable_path(released_code(LATEST, tmp_path_factory.mktemp("release"))["PYTHONPATH"])


def api(node, method, path, body=None, *, succeeds=True):
    """Send a request, and repeat it during an election."""

    def send():
        response = node.client.request(method, f"/api/v1{path}", json=body)
        return response.status_code != 503 and response

    response = until(send, f"{node.name} responds to {method} {path}")
    assert response.is_success == succeeds, f"{node.name}: {method} {path}: {response.text}"
    return response.json() if response.content else None


class Workload:
    """Jobs, monitors and alerts, observed by a receiver, a webhook and a runner's host."""

    def __init__(self, receiver, host):
        self.receiver = receiver
        self.host = host
        self.commands = []
        self.nodes = []
        self.notified = set()
        self.webhook_is_up = True
        self._rejected = False
        self._steps = itertools.count()

    def webhook(self, received):
        if not self.webhook_is_up:
            self._rejected = True
            return Answer(503, headers={"Retry-After": "1"})
        data = received.body["data"]
        for incident in data.get("digest") or [data["incident"]]:
            state = "closed" if incident["closed_at"] else "open"
            self.notified |= {(state, subject["name"]) for subject in incident["subjects"]}
        return Answer(200)

    def start(self, nodes, webhook_url):
        self.nodes = nodes
        self._channel = {"kind": "webhook", "settings": {"url": webhook_url}}
        for delivery in ("at_least_once", "at_most_once"):
            self._put_job(nodes[0], delivery, "/slow?ms=1200", {"every": "1s"}, delivery=delivery)
        self.host.define(gated=f"echo before; {AWAIT_GATE}; echo after")
        key = api(nodes[0], "POST", "/runners", {"name": "old"})["key"]
        self.host.start([f"http://127.0.0.1:{node.port}" for node in nodes], key)
        api(nodes[0], "PUT", "/pools/commands", {"concurrency": 1})
        target = {"command": "gated", "runner": ["old"]}
        job = {"schedule": {"at": "2099-01-01T00:00:00Z"}, "target": target, "pool": "commands"}
        api(nodes[0], "PUT", "/jobs/command", job)
        self.host.wait_for_log("runner.connected")

    @contextlib.contextmanager
    def in_flight(self, incidents=1):
        """Start work through the first running node, and finish it through the last one."""
        step = next(self._steps)
        retry, failing, run = (f"{name}-{step}" for name in ("retry", "job", "run"))
        undone = f"job-{step}-tracked"
        down = [f"down-{step}-{number}" for number in range(incidents)]
        node, now = self._running()[0], {"at": rfc3339(now_ms())}
        # A channel for each step: a single one would reach its rate limit, and wait a minute.
        if step:
            api(node, "DELETE", f"/channels/ops-{step - 1}")
        api(node, "PUT", f"/channels/ops-{step}", self._channel)
        self.webhook_is_up = self._rejected = False
        api(node, "PUT", f"/rules/rule-{step}", {"when": {"names": down}, "remind": "1h"})
        self._put_job(node, retry, "/fail?n=1", now, retry={"initial": "2s"})
        self._put_job(node, failing, f"/status?code={400 + step}", {"every": "1d"})
        self._put_job(node, undone, "/status?code=422", {"on_demand": True}, track="every")
        api(node, "POST", f"/jobs/{failing}/trigger")
        for name in (run, *down):
            api(node, "PUT", f"/monitors/{name}", {"schedule": {"every": "1h"}})
            report = {
                "status": "started" if name == run else "failed",
                "message": "ERROR" * (name != run),
            }
            api(node, "POST", f"/monitors/{name}/reports", {**report, "run": "first"})
        with self._command_in_flight():
            until(lambda: self._rejected, "a notification is waiting for its retry")
            yield
            self.webhook_is_up = True
        self._wait_notified("open", failing, *down)
        self._fail_and_mark(undone)
        self._read_everything()
        node = self._running()[-1]
        api(node, "POST", f"/monitors/{run}/reports", {"status": "succeeded", "run": "first"})
        for name in down:
            api(node, "POST", f"/monitors/{name}/reports", {"status": "succeeded"})
        api(node, "PATCH", f"/jobs/{failing}", {"target": {"url": self.receiver.url()}})
        api(node, "POST", f"/jobs/{failing}/trigger")
        self._wait_notified("closed", failing, *down)
        assert api(node, "GET", f"/monitors/{run}")["health"] == "up"

    def _fail_and_mark(self, job):
        """A failed run is on each node's list of undone work, until a mark removes it."""

        def listed(node):
            return api(node, "GET", f"/undone?job={job}")["items"]

        first, *_ = nodes = self._running()
        api(first, "POST", f"/jobs/{job}/trigger")
        until(lambda: all(map(listed, nodes)), "the failure is listed")
        mark = {"status": "done", "periods": [entry["period"]["id"] for entry in listed(first)]}
        api(first, "POST", f"/jobs/{job}/marks", mark)
        until(lambda: not any(map(listed, nodes)), "the mark has removed it")

    @contextlib.contextmanager
    def _command_in_flight(self):
        (self.host.folder / "gate").unlink(missing_ok=True)
        execution = api(self._running()[0], "POST", "/jobs/command/trigger")["id"]
        self.commands.append((execution, 1))
        until(lambda: (execution, 1) in self.host.ledger(), "the command has started")
        yield
        self.host.open_gate()
        node, path = self._running()[-1], f"/executions/{execution}"
        until(lambda: api(node, "GET", path)["finished_at"], "the command has ended")
        assert api(node, "GET", path)["state"] == "succeeded"
        output = api(node, "GET", f"{path}/output")["items"]
        assert "".join(chunk["text"] for chunk in output) == "before\nafter\n"

    def check(self, rows):
        """Every fire time ran, no call was repeated, and no node met data it could not read."""
        end = now_ms()
        until(lambda: not rows.query(f"SELECT 1 FROM timers WHERE fire_at <= {end}"), "all planned")
        until(lambda: not rows.executions(f"finished_at IS NULL AND fire_time <= {end}"), "all ran")
        executions = rows.executions(f"fire_time <= {end}")
        executions = [row for row in executions if row.job_name != "command"]
        assert self.host.ledger() == self.commands
        calls = by_execution(self.receiver.arrivals())
        for name in ("at_least_once", "at_most_once"):
            check_gapless(
                [row for row in executions if row.job_name == name], step=1_000, until=end
            )
        for row in executions:
            expected = 0 if row.state == "skipped" else 1 + row.job_name.startswith("retry")
            assert len(calls.get(row.id, ())) == len(row.attempts) == expected, row
            assert row.state in {"succeeded", "skipped"} or row.job_name.startswith("job"), row
        assert {name.partition("-")[0] for _, name in self.notified} == {"job", "down"}
        until(lambda: upgrade_status(self._running()[0]) == "ok", "the upgrade has finished")
        assert rows.query(REVISION) == [(HEAD,)]
        for node in self.nodes:
            for line in node.whole_log().splitlines():
                for sign in ("Traceback", "unreadable", "store_corrupt", "copy.unusable"):
                    assert sign not in line, f"{node.name}: {line}"

    def _running(self):
        return [node for node in self.nodes if node.alive]

    def _put_job(self, node, name, path, schedule, **fields):
        job = {"schedule": schedule, "target": {"url": self.receiver.url(path)}, **fields}
        api(node, "PUT", f"/jobs/{name}", job)

    def _wait_notified(self, event, *names):
        until(lambda: {(event, name) for name in names} <= self.notified, f"{event} for {names}")

    def _read_everything(self):
        for node in self._running():
            for path in ("/stats", "/cluster", "/audit"):
                api(node, "GET", path)
            for kind in LISTS:
                for item in api(node, "GET", f"/{kind}")["items"][:10]:
                    api(node, "GET", f"/{kind}/{item.get('id') or item['name']}")
                    if kind == "monitors":
                        api(node, "GET", f"/monitors/{item['id']}/reports")


@pytest.fixture
def workload(receiver, tmp_path):
    with contextlib.closing(Host(tmp_path / "host", download=read(LATEST, "tocsin.pyz"))) as host:
        yield Workload(receiver, host)


@pytest.fixture
def webhook_url(workload):
    with answering(workload.webhook) as service:
        yield service.url


def upgrade(node):
    assert not node.alive or node.terminate() == 0
    node.env.pop("PYTHONPATH", None)
    node.env.update(NEW_CODE)
    node.start()


def pin_ports(nodes):
    """Keep each node's address over restarts, because the runner has a fixed list of servers."""
    for node in nodes:
        node.options += ("--port", str(free_port()))


def formats(node):
    return {one["name"]: one["format"] for one in api(node, "GET", "/cluster")["nodes"]}


def upgrade_status(node):
    checks = api(node, "POST", "/doctor", {})["checks"]
    return next(check["status"] for check in checks if check["name"] == "upgrade")


def roll(workload):
    first, *others = workload.nodes
    with workload.in_flight():
        upgrade(first)
    expected = {first.name: FORMAT} | {node.name: FORMATS[LATEST] for node in others}
    assert formats(first) == expected
    # In a replicated cluster the leader runs the checks, and an old one knows of no upgrade.
    if api(first, "POST", "/doctor", {})["node"] == first.name:
        assert upgrade_status(first) == BESIDE_OLD_NODES
    with workload.in_flight(incidents=12 if scale.exhaustive else 1):
        # The old nodes alone must finish what the new one has stored. Twelve incidents make a
        # digest, which takes a minute.
        assert first.terminate() == 0
    with workload.in_flight():
        for node in (first, *others):
            upgrade(node)


def migrate_behind_dump(workload, url, postgres, log):
    """Fires and alerts continue during a migration and a dump whose output nobody reads.

    The migration waits for the dump only if this version alters a table.
    """
    with contextlib.ExitStack() as stack:

        def start(*words, **streams):
            process = stack.enter_context(subprocess.Popen(words, **streams))
            stack.callback(process.kill)
            return process

        dump = start(postgres.binaries / "pg_dump", url, stdout=subprocess.PIPE)
        dump.stdout.read(1)
        errors = stack.enter_context(log.open("w"))
        migration = start(*tocsin_command(), "migrate", "--database", url, stderr=errors)
        until(
            lambda: "(pg_dump," in log.read_text() or migration.poll() is not None,
            "the migration has printed its blocker, or has ended",
        )
        with workload.in_flight():
            assert migration.poll() == (None if "(pg_dump," in log.read_text() else 0)


@pytest.mark.alone
@pytest.mark.needs("postgres", "python39")
def test_postgres(old_code, workload, webhook_url, postgres, tmp_path, request):
    url = postgres.create()
    rows = ConnectedRows(url)
    request.addfinalizer(rows.close)
    with contextlib.ExitStack() as stack:
        nodes = request.node.tocsin_nodes = [
            ClusterNode(tmp_path, url=url, rows=rows, env=SETTINGS | old_code, name=name)
            for name in ("n1", "n2")
        ]
        pin_ports(nodes)
        for node in nodes:
            stack.callback(node.close)
            node.start()
        assert rows.query(REVISION) == [(revision_of(LATEST),)]
        workload.start(nodes, webhook_url)
        if scale.exhaustive:
            migrate_behind_dump(workload, url, postgres, tmp_path / "migrate.log")
        with workload.in_flight():
            result = command(nodes[0], "migrate", "--database", url)
            assert result.returncode == 0, result.stdout
        assert nodes[1].terminate() == 0
        nodes[1].start()  # Still the old release.
        roll(workload)
        workload.check(rows)


@pytest.mark.alone
@pytest.mark.exhaustive
@pytest.mark.needs("etcd", "python39")
def test_replicated(old_code, workload, webhook_url, tmp_path, request):
    with Replicas(tmp_path, env=STEADY | SETTINGS | old_code) as cluster:
        nodes = request.node.tocsin_nodes = cluster.nodes
        pin_ports(nodes)
        cluster.start()
        assert nodes[0].rows().query(REVISION) == [(revision_of(LATEST),)]
        workload.start(nodes, webhook_url)
        roll(workload)
        cluster.wait_healthy()
        workload.check(nodes[0].rows())
        check_copies([node.rows() for node in nodes])


@pytest.mark.exhaustive
@pytest.mark.alone
@pytest.mark.needs("postgres", "python39")
def test_the_charts_order_finishes_an_upgrade(
    old_code, workload, webhook_url, postgres, tmp_path, request
):
    """The new node starts before the old one stops, and nothing is restarted afterwards."""
    url = postgres.create()
    rows = ConnectedRows(url)
    request.addfinalizer(rows.close)
    old, new = nodes = request.node.tocsin_nodes = [
        ClusterNode(tmp_path, url=url, rows=rows, env=SETTINGS | code, name=name)
        for name, code in (("old", old_code), ("new", NEW_CODE))
    ]
    pin_ports(nodes)
    new.port = int(new.options[-1])
    with contextlib.closing(old), contextlib.closing(new):
        old.start()
        workload.start(nodes, webhook_url)
        with workload.in_flight():
            new.start()
            assert upgrade_status(new) == BESIDE_OLD_NODES
            assert old.terminate() == 0
        workload.check(rows)
        if RAISES_FORMAT:
            assert_refused(old_code, url)
        else:
            with workload.in_flight():  # Going back needs no restore.
                old.start()
                assert new.terminate() == 0
            workload.check(rows)


def assert_refused(old_code, url):
    env = clean_environment(old_code)
    refusal = run_tocsin("migrate", "--database", url, env=env, stderr=subprocess.PIPE)
    assert "a newer Tocsin has written it" in " ".join(refusal.stderr.split())


@pytest.mark.slow
def test_a_new_feature_waits_for_the_old_node_which_then_cannot_return(old_code, tmp_path):
    old = Tocsin(tmp_path, env=SETTINGS | old_code, name="old", options=("--node-name", "old"))
    new = NextFormatNode(tmp_path, env=SETTINGS, name="new", options=("--node-name", "new"))
    old.name, new.name = "old", "new"
    job = {"schedule": {"at": "2099-01-01T00:00:00Z"}, "target": {"printer": "lobby"}}
    with contextlib.closing(old), contextlib.closing(new):
        old.start()
        new.start()
        assert formats(new) == {"old": FORMATS[LATEST], "new": FORMAT + 1}
        (error,) = api(new, "PUT", "/jobs/print", job, succeeds=False)["errors"]
        assert (error["field"], error["code"]) == ("target.printer", "upgrade_in_progress")
        assert f"first upgrade or stop old (format {FORMATS[LATEST]}, " in error["message"]

        # The old node stalls until its lease is revoked. It must not hold the file's lock.
        with contextlib.closing(sqlite3.connect(old.database, timeout=60)) as conn, conn:
            conn.execute("DELETE FROM nodes WHERE name = 'old'")
            old.send(signal.SIGSTOP)
        try:
            until(
                lambda: new.client.put("/api/v1/jobs/print", json=job).is_success, "it is accepted"
            )
        finally:
            old.send(signal.SIGCONT)
        until(lambda: "a newer Tocsin has upgraded it" in old.log(), "the old node is refused")
        assert formats(new) == {"new": FORMAT + 1}
        assert old.client.get("/readyz").status_code == 503
        assert_refused(old_code, f"sqlite:///{old.database}")


@pytest.fixture(scope="module")
def code_of_0_9_0(tmp_path_factory):
    return forkable_path(released_code("0045", tmp_path_factory.mktemp("release"))["PYTHONPATH"])


def wait_for_leases_in(node):
    ((end,),) = node.rows().query("SELECT max(lease_until) FROM nodes")
    until(lambda: now_ms() > end, f"the leases in the copy of {node.name} have ended")


def assert_too_new_for(old_name, node):
    node.env.pop("PYTHONPATH", None)
    node.start(ready=False)
    assert node.wait() == 1
    (failure,) = node.events("start.failed")
    assert "too old to run beside this version" in failure["error"]
    assert f" {old_name} (" in failure["error"]


@pytest.mark.slow
def test_a_node_does_not_start_beside_0_9_0(code_of_0_9_0, tmp_path):
    env = SETTINGS | code_of_0_9_0
    old = Tocsin(tmp_path, env=env, name="old", options=("--node-name", "old"))
    new = Tocsin(tmp_path, env=SETTINGS, name="new", options=("--node-name", "new"))
    with contextlib.closing(old), contextlib.closing(new):
        old.start()
        assert_too_new_for("old", new)
        assert old.terminate() == 0
        assert new.start().is_ready()
        assert_refused(code_of_0_9_0, f"sqlite:///{old.database}")


@pytest.mark.alone
@pytest.mark.exhaustive
@pytest.mark.needs("etcd")
def test_a_replica_does_not_start_beside_0_9_0(code_of_0_9_0, tmp_path):
    with Replicas(tmp_path, env=SETTINGS | STEADY | code_of_0_9_0) as cluster:
        cluster.start().wait_healthy()
        leader, follower = cluster.leader(), cluster.followers()[0]
        assert follower.terminate() == 0
        wait_for_leases_in(follower)  # Only the leader's copy shows that the others still run.
        assert_too_new_for(leader.name, follower)

        for node in cluster.nodes:
            node.env.pop("PYTHONPATH", None)
        for node in cluster.living:
            node.kill()
        for node in cluster.nodes:
            wait_for_leases_in(node)
        cluster.start().wait_healthy()
