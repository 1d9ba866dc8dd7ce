"""The database forgets results, or a host is rebuilt or copied. No job stays blocked."""

import shutil
from contextlib import ExitStack, closing

import httpx
import pytest

from tests.support.delivery.listener import listening
from tests.support.postgres.postgres import PostgresServer
from tests.support.processes.process import Tocsin, free_port, wait_until
from tests.support.processes.proxy import Proxy
from tests.support.standalone.runner_host import AWAIT_GATE, Host

pytestmark = [pytest.mark.needs("linux", "python39"), pytest.mark.exhaustive]

NEVER = {"at": "2100-01-01T00:00:00Z"}


class Backup:
    """A SQLite file that is backed up while the node runs, and restored as the manual says."""

    def __init__(self, home, _stack):
        self.node = Tocsin(home, options=["--port", str(free_port())])
        self._copy = home / "backup.db"

    def remember(self):
        with self.node.rows().connection() as conn:
            conn.execute("VACUUM INTO ?", [str(self._copy)])

    def forget(self):
        self.node.kill()
        for suffix in "-wal", "-shm":
            self.node.database.with_name(self.node.database.name + suffix).unlink(missing_ok=True)
        shutil.copyfile(self._copy, self.node.database)
        self.node.start()


class LaggingReplica:
    """A streaming replica that falls behind and is promoted. The node keeps running."""

    def __init__(self, home, stack):
        self._primary = PostgresServer().start()
        stack.callback(self._primary.remove)
        self._link = stack.enter_context(closing(Proxy(self._primary.port)))
        self._replica = PostgresServer(standby_of=self._link.port).start()
        stack.callback(self._replica.remove)
        hosts = ",".join(f"127.0.0.1:{one.port}" for one in (self._primary, self._replica))
        url = f"postgresql://postgres@{hosts}/postgres?target_session_attrs=read-write"
        self.node = Tocsin(home, options=["--database", url])

    def remember(self):
        ((position,),) = self._primary.execute("SELECT pg_current_wal_lsn()::text")
        replayed = f"SELECT pg_last_wal_replay_lsn() >= '{position}'"
        wait_until(lambda: self._replica.execute(replayed)[0][0], "the replica has caught up")
        self._link.hold()

    def forget(self):
        self._primary.kill()
        self._replica.execute("SELECT pg_promote()")


def start(node, name, target):
    job = {"schedule": NEVER, "overlap": "skip", "retry": {"max_attempts": 1}}
    node.post("/jobs", {"name": name, "target": target, **job})
    return trigger(node, name)


def trigger(node, name):
    execution = node.post(f"/jobs/{name}/trigger", expect=202)["id"]
    wait_until(lambda: read(node, execution).get("open_attempt", {}).get("heartbeat_at"), "it runs")
    return execution


def read(node, execution):
    response = node.client.get(f"/api/v1/executions/{execution}")
    return response.json() if response.is_success else {}


def outcome(node, execution):
    wait_until(lambda: read(node, execution).get("finished_at"), "it has ended", poll=0.3)
    found = read(node, execution)
    return found["state"], found["attempts"][-1]["error_kind"]


def start_runner(host, node):
    host.define(gated=f"{AWAIT_GATE}; exit 7")
    key = node.post("/runners", {"name": "db"})["key"]
    host.start([f"http://127.0.0.1:{node.port}"], key).wait_for_log("runner.connected")
    return key


@pytest.mark.parametrize(
    "database", [Backup, pytest.param(LaggingReplica, marks=pytest.mark.needs("postgres"))]
)
def test_results_that_the_database_forgot_are_repeated_or_time_out(database, tmp_path):
    with ExitStack() as stack:
        database = database(tmp_path, stack)
        node = stack.enter_context(closing(database.node)).start()
        host = stack.enter_context(closing(Host(tmp_path / "host")))
        target = stack.enter_context(listening())
        start_runner(host, node)
        call = {"url": target.url("/accept")}
        command = start(node, "command", {"command": "gated", "runner": ["db"]})
        repeated = start(node, "repeated", call | {"deferred": {}})
        silent = start(node, "silent", call | {"deferred": {"deadline": "20s"}})

        def report(number):
            url = f"{target.seen[number].headers['tocsin-report-url']}/result"
            return httpx.post(url, json={"status": "succeeded"}).status_code

        database.remember()
        forgotten = start(node, "forgotten", call | {"deferred": {}})
        host.open_gate()
        assert (report(0), report(1)) == (200, 200)
        assert outcome(node, command) == ("failed", "exit")
        wait_until(lambda: not host.supervisor_pids(), "the runner is done with it")
        database.forget()

        wait_until(lambda: read(node, repeated).get("state") == "claimed", "the result is gone")
        wait_until(lambda: report(0) == 200, "the worker repeats its result")
        assert outcome(node, repeated) == ("succeeded", None)
        assert (report(2), read(node, forgotten)) == (404, {})
        assert outcome(node, silent) == ("failed", "timeout")
        assert outcome(node, command) == ("failed", "exit")
        assert "run.result_repeated" in host.log()
        again = node.post("/jobs/command/trigger", expect=202)["id"]
        assert outcome(node, again) == ("failed", "exit")
        assert host.ledger() == [(command, 1), (again, 1)]
        trigger(node, "silent")


def test_the_run_of_a_rebuilt_host_ends_as_lost(tmp_path):
    with closing(Tocsin(tmp_path)) as node:
        node.start()
        with closing(Host(tmp_path / "host")) as host:
            start_runner(host, node)
            lost = start(node, "command", {"command": "gated", "runner": ["db"]})
        with closing(Host(tmp_path / "rebuilt")) as host:
            host.define(gated="true")
            key = node.post("/runners/db/rotate", expect=200)["key"]
            host.start([f"http://127.0.0.1:{node.port}"], key)
            assert outcome(node, lost) == ("failed", "runner_lost")
            again = node.post("/jobs/command/trigger", expect=202)["id"]
            assert outcome(node, again) == ("succeeded", None)


def test_a_copy_of_a_busy_host_gets_no_run_and_ends_none(tmp_path):
    with ExitStack() as stack:
        node = stack.enter_context(closing(Tocsin(tmp_path))).start()
        host, clone = (stack.enter_context(closing(Host(tmp_path / one))) for one in "ab")
        key = start_runner(host, node)
        running = start(node, "command", {"command": "gated", "runner": ["db"]})
        shutil.copytree(host.state, clone.state)
        clone.define(gated="true")
        clone.start([f"http://127.0.0.1:{node.port}"], key).wait_for_log("another instance")
        host.open_gate()
        assert outcome(node, running) == ("failed", "exit")
        for _ in range(3):
            again = node.post("/jobs/command/trigger", expect=202)["id"]
            assert outcome(node, again) == ("failed", "exit")
        assert (len(host.ledger()), clone.ledger()) == (4, [])
