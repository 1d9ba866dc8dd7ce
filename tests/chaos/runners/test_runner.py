"""Commands on two runners while runners, nodes, the database, the network and disks fail.

The commands write their own ledger. It must hold each execution once, and no process may remain.
Two jobs on different hosts share a pool, and must never run at the same time.
"""

import os
import re
import signal
from collections import Counter
from contextlib import ExitStack, closing, contextmanager, suppress
from datetime import datetime
from functools import partial
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

import httpx
import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.support.postgres.postgres import PostgresServer
from tests.support.processes.network import NETWORK, hosts
from tests.support.processes.process import WAIT_TIMEOUT, Tocsin, free_port, now_ms, wait_until
from tests.support.processes.proxy import Proxy
from tests.support.processes.replicas import STEADY, Replicas
from tests.support.standalone.runner_host import (
    AWAIT_GATE,
    STUBBORN,
    Host,
    fill,
    no_space,
    small_disk,
)
from tests.support.standalone.single_file import download

pytestmark = pytest.mark.needs("linux", "python39")

SECRET = "correct-horse-battery"
FLOOD_BYTES = {"sqlite": 10**8, "postgres": 10**9, "replicated": 10**8}
"""Even the smallest is twice the memory that the supervisor may use."""
DATABASE_MB = 1_024
RAFT_PORT = 7381
COMMANDS = {
    "tick": 'echo "tick $TOCSIN_EXECUTION_ID"',
    "long": f"echo before; {AWAIT_GATE}; echo after",
    "stubborn": {"script": STUBBORN, "kill_after": "200ms"},
    "short": 'until [ -e "$HOST_FOLDER/end-$TOCSIN_JOB_NAME" ]; do sleep 0.05; done; echo ended',
    "pooled": 'mkdir "$HOST_FOLDER/../slot" && sleep 0.3 && rmdir "$HOST_FOLDER/../slot"',
    "flood": {
        "script": 'echo "first $TOKEN"; yes "a line of output" | head -c "$BYTES"\n'
        'echo; echo "last $TOKEN"; grep VmHWM /proc/$PPID/status',
        "allow_env": ["TOKEN", "BYTES"],
    },
}


class Installation:
    """Nodes on fixed ports, and two hosts. Host ``a`` reaches the nodes through proxies."""

    def __init__(self, store, home, stack):
        self.store = store
        self.host_disk = stack.enter_context(small_disk(home / "host-disk"))
        # Outside of `home`, which PostgreSQL's user may not enter.
        outside = Path(stack.enter_context(TemporaryDirectory(prefix="tocsin-disk-")))
        outside.chmod(0o711)
        self.database_disk = disk = stack.enter_context(small_disk(outside / "disk", DATABASE_MB))
        env = {"TOCSIN_SECRET_KEY": "ab" * 32, "TOCSIN_LEASE_TTL": "6s"}
        env["TOCSIN_HEARTBEAT_INTERVAL"] = "500ms"
        if store == "replicated":
            self.network = stack.enter_context(hosts(3))
            without_tls = STEADY | {"TOCSIN_CLUSTER_TLS": "off"}
            self.nodes = stack.enter_context(Replicas(home, env=without_tls, network=NETWORK)).nodes
            for node in self.nodes:
                node.host, node.network = node.address, self.network[node.address].file
            for node in self.nodes if disk else ():
                (disk / node.name).mkdir()
                node.database = disk / node.name / "t.db"
        elif store == "postgres":
            self.postgres = PostgresServer(durable=True).start()
            stack.callback(self.postgres.remove)
            database = self.postgres.create(disk=disk).rpartition("/")[2]
            self.nodes = [Tocsin(home, env=env, name=f"n{n}") for n in (1, 2)]
            self.links = {}
            for node in self.nodes:
                link = self.links[node] = stack.enter_context(closing(Proxy(self.postgres.port)))
                node.options = ("--database", self.postgres.url(database, port=link.port))
        else:
            self.nodes = [Tocsin(home, env=env, database=(disk or home) / "t.db")]
        for node in self.nodes:
            node.options += ("--host", node.host, "--port", str(free_port()))
            stack.callback(node.close)
        self.start_nodes()
        self.api = self.nodes[0]
        self.proxies = [
            stack.enter_context(closing(Proxy(node.port, host=node.host))) for node in self.nodes
        ]
        self.a = stack.enter_context(closing(Host(home / "a", state=self.host_disk)))
        self.b = stack.enter_context(closing(Host(home / "b", download=download())))
        proxied = [f"http://127.0.0.1:{proxy.port}" for proxy in self.proxies]
        for name, host, urls in ("a", self.a, proxied), ("b", self.b, map(url_of, self.nodes)):
            host.define(**COMMANDS)
            self.request("POST", "/runners", {"name": name, "labels": ["any"]})
            key = self.request("POST", f"/runners/{name}/rotate")["key"]
            host.start(urls, key, "--allow-http")
            host.wait_for_log("runner.connected")

    def start_nodes(self):
        for node in self.nodes:
            if not node.alive:
                node.start(ready=False)
        for node in self.nodes:
            node.wait_listening()
            wait_until(node.is_ready, "the node is ready", poll=0.1)

    def request(self, method, path, body=None):
        """Repeat a request while the installation recovers.

        A try that failed may have had its effect, so a later one may get a conflict.
        """
        url, headers = f"/api/v1{path}", {"Idempotency-Key": path} if "/trigger" in path else {}
        tries = count()

        def attempt():
            repeated = next(tries) > 0
            try:
                response = self.api.client.request(method, url, json=body, headers=headers)
            except httpx.TransportError:
                return None
            if repeated and response.status_code == 409:
                return [None]
            assert response.is_success or response.status_code in {503, 507}, response.text
            return response.is_success and [response.json()]

        return wait_until(attempt, f"{method} {path} succeeds", poll=0.2)[0]

    def create(self, name, command, runner, *, job=None, **target):
        target |= {"command": command, "runner": [runner], "start_timeout": "1h"}
        job = job or {"schedule": {"at": "2100-01-01T00:00:00Z"}}
        # A killed node costs an attempt before any runner has seen it.
        body = {"name": name, "target": target, "retry": {"max_attempts": 10}, **job}
        self.request("PUT", f"/jobs/{name}", body)

    def refuses_large_write(self):
        """Files have room within them, so a full disk is not noticed at once."""
        target = {"command": "tick", "runner": ["none"], "stdin": os.urandom(32_000).hex()}
        body = {"schedule": {"at": "2100-01-01T00:00:00Z"}, "target": target}
        try:
            response = self.api.client.post("/api/v1/jobs", json=body)
        except httpx.TransportError:
            return False
        assert response.status_code in {201, 503, 507}, response.text
        return not response.is_success

    def executions(self, job=None):
        path = "/executions?limit=1000" + (f"&job={job}" if job else "")
        pages = [self.request("GET", path)]
        while cursor := pages[-1]["next_cursor"]:
            pages.append(self.request("GET", f"{path}&cursor={cursor}"))
        return [one for page in pages for one in page["items"]]

    def start(self, name, command, runner, **target):
        """Create a job that runs once, and wait until its command has started."""
        self.create(name, command, runner, **target)
        self.request("POST", f"/jobs/{name}/trigger")
        return self.wait_for_start(name)

    def wait_for_start(self, job):
        def started():
            return {one["id"] for one in self.executions(job)} & self.ledger().keys()

        return wait_until(started, f"{job} has started", poll=0.2).pop()

    def wait_for_end(self, execution, timeout=WAIT_TIMEOUT):
        def ended():
            found = self.request("GET", f"/executions/{execution}")
            return found["finished_at"] and found

        return wait_until(ended, "the execution has ended", timeout=timeout, poll=0.2)

    def output(self, execution):
        text, page = "", {"next_offset": 0, "more": True}
        while page["more"]:
            page = self.request(
                "GET", f"/executions/{execution}/output?offset={page['next_offset']}"
            )
            text += "".join(chunk["text"] for chunk in page["items"])
        return text

    def ledger(self):
        return Counter(execution for execution, _ in self.a.ledger() + self.b.ledger())

    @contextmanager
    def command_ends_during(self, name):
        """Run a command on ``a`` that ends during the fault; its result must count afterwards."""
        execution = self.start(name, "short", "a")
        self.a.wait_for_log(f'run.started run="{execution}')

        def end():
            began = now_ms()
            (self.a.folder / f"end-{name}").touch()
            self.a.wait_for_log(f'run.ended run="{execution}')
            wait_until(lambda: now_ms() > began + 2_000, "fire times have passed")

        yield end
        assert self.wait_for_end(execution)["state"] == "succeeded", name
        assert self.output(execution) == "ended\n", name


@pytest.fixture
def site(request, tmp_path):
    with ExitStack() as stack:
        site = Installation(request.param, tmp_path, stack)
        request.node.tocsin_nodes = site.nodes
        stack.callback(lambda: print(site.a.log()[-3_000:], site.b.log()[-3_000:], sep="\n"))
        yield site
    for node in site.nodes:
        assert "Traceback" not in node.whole_log()


def kill_runner(site):
    with site.command_ends_during("runner-killed") as end:
        site.a.kill()
        end()
        site.a.restart()


def stop_host(site):
    """The run goes silent, which opens an incident but starts no second run."""
    with stopped([site.a.process.pid]), stopped(site.a.supervisor_pids()):
        wait_until(
            lambda: "'long'" in str(site.request("GET", "/incidents")["items"]),
            "the silence opens an incident",
            poll=0.3,
        )


def stop_nodes(site):
    with (
        site.command_ends_during("nodes-stopped") as end,
        stopped([node.pid for node in site.nodes]),
    ):
        end()


def cut_network(site):
    with site.command_ends_during("network-cut") as end:
        for proxy in site.proxies:
            proxy.hold()
        end()
        for proxy in site.proxies:
            proxy.reset()
            proxy.release()


def kill_nodes(site):
    with site.command_ends_during("nodes-killed") as end:
        for node in site.nodes:
            node.kill()
        end()
        site.start_nodes()


def stop_database(site):
    if site.store == "postgres":
        with (
            site.command_ends_during("database-stopped") as end,
            stopped([site.postgres.pid]),
            stopped(site.postgres.children()),
        ):
            end()
    else:
        with (
            site.command_ends_during("database-stopped") as end,
            stopped([node.etcd_pid for node in site.nodes]),
        ):
            end()


def kill_database(site):
    if site.store == "postgres":
        with site.command_ends_during("database-killed") as end:
            site.postgres.kill()
            try:
                end()
            finally:
                site.postgres.start()
    else:
        with site.command_ends_during("database-killed") as end:
            for node in site.nodes:
                os.kill(node.etcd_pid, signal.SIGKILL)
            end()


def cut_off_database(site):
    """The node that serves host ``b`` loses PostgreSQL, or the leader loses its etcd peers.

    Both hosts must get new commands from the other nodes before the network is mended.
    """
    if site.store == "postgres":
        url = re.findall(r'runner.connected server="(.*?)"', site.b.log())[-1]
        (node,) = [one for one in site.nodes if url_of(one) == url]
        cut, mend = site.links[node].hold, site.links[node].release
    else:
        leader = wait_until(
            lambda: site.request("GET", "/cluster")["replication"]["leader"], "a node leads"
        )
        (node,) = [one for one in site.nodes if one.name == leader]
        mend = site.network[node.address].drop
        cut = partial(mend, f"tcp sport {RAFT_PORT}", f"tcp dport {RAFT_PORT}")
    site.api = next(one for one in site.nodes if one is not node)
    with site.command_ends_during("database-cut-off") as end:
        cut()
        end()
        for host in "ab":
            site.start(f"cut-off-{host}", "tick", host)
        mend()


def fill_disks(site):
    if site.host_disk:
        fill(site.host_disk)
        with site.command_ends_during("host-disk-full") as end:
            end()
        (site.host_disk / "filler").unlink()
    if site.database_disk:
        with site.command_ends_during("database-disk-full") as end, no_space(site.database_disk):
            wait_until(site.refuses_large_write, "the database has run out of space")
            end()


def cancel_stubborn_command(site):
    execution = site.start("stubborn", "stubborn", "b")
    wait_until(lambda: len(site.b.sleepers()) == 3, "it has forked")
    site.request("POST", f"/executions/{execution}/cancel")
    assert site.wait_for_end(execution)["state"] == "cancelled"
    assert site.b.sleepers() == []


def flood(site):
    site.request("PUT", "/secrets/TOKEN", {"value": SECRET})
    env = {"TOKEN": "{{ secret.TOKEN }}", "BYTES": str(FLOOD_BYTES[site.store])}
    execution = site.start("flood", "flood", "b", env=env)
    # The time for a gigabyte depends on the machine.
    assert site.wait_for_end(execution, timeout=5 * WAIT_TIMEOUT)["state"] == "succeeded"
    output = site.output(execution)
    assert output.startswith("first ***\n")
    assert "\nlast ***\n" in output
    assert len(output) < 1_500_000
    assert int(re.search(r"VmHWM:\s*(\d+) kB", output)[1]) < 50_000


HOST_FAULTS = (stop_host, kill_runner, cut_network, stop_nodes, kill_nodes)
DATABASE_FAULTS = (stop_database, kill_database, cut_off_database)
OTHER_FAULTS = (fill_disks, cancel_stubborn_command, flood)
ALL_FAULTS = HOST_FAULTS + DATABASE_FAULTS + OTHER_FAULTS


@pytest.mark.parametrize(
    ("site", "faults"),
    [
        pytest.param("sqlite", HOST_FAULTS + OTHER_FAULTS, id="sqlite"),
        pytest.param(
            "postgres",
            ALL_FAULTS,
            id="postgres",
            marks=[pytest.mark.alone, pytest.mark.exhaustive],
        ),
        pytest.param(
            "replicated",
            ALL_FAULTS,
            id="replicated",
            marks=[*ON_REPLICAS, pytest.mark.needs("root", "nftables"), pytest.mark.exhaustive],
        ),
    ],
    indirect=["site"],
)
def test_no_start_is_missing_or_doubled_and_no_process_remains(site, faults, record_property):
    ticking = {"schedule": {"every": "1s"}, "misfire": {"policy": "all", "max": 500}}
    site.create("tick", "tick", "any", job=ticking)
    exclusive = {"schedule": {"every": "2s"}, "overlap": "skip"}
    site.create("long", "long", "a", job=exclusive, heartbeat_timeout="5s")
    long = site.wait_for_start("long")
    site.request("PUT", "/pools/one", {"concurrency": 1})
    pooled = {"schedule": {"cron": "*/4 * * * * *"}, "overlap": "skip", "pool": "one"}
    for host in "ab":
        site.create(f"pooled-{host}", "pooled", host, job=pooled)
    for host in "ab":
        site.wait_for_start(f"pooled-{host}")

    for fault in faults:
        fault(site)

    recovered = now_ms()

    def caught_up():
        found = site.executions("tick")
        due = [one for one, at in zip(found, fire_times(found), strict=True) if at <= recovered]
        return len(due) < len(found) and all(one["finished_at"] for one in due) and due

    ticks = wait_until(caught_up, "the ticks until now have ended", poll=0.3)
    for job in "tick", "long", "pooled-a", "pooled-b":
        site.request("POST", f"/jobs/{job}/pause")
    assert {one["id"] for one in site.executions("long")} & site.ledger().keys() == {long}
    site.a.open_gate()
    assert site.wait_for_end(long)["state"] == "succeeded"
    assert site.output(long) == "before\nafter\n"

    def settled():
        found = site.executions()
        return all(one["finished_at"] for one in found) and found

    executions = wait_until(settled, "all executions have ended", poll=0.3)
    times = sorted(fire_times(ticks))
    assert times == list(range(times[0], recovered + 1, 1_000))
    assert [one for one in ticks if one["state"] != "succeeded"] == []
    assert [site.output(one["id"]) for one in ticks] == [f"tick {one['id']}\n" for one in ticks]
    failed = {one["job_name"] for one in executions if one["state"] == "failed"}
    assert not failed & {"pooled-a", "pooled-b"}, "the pool's two jobs ran at the same time"
    ran = [
        one for one in executions if one["state"] == "succeeded" or one["job_name"] == "stubborn"
    ]
    assert site.ledger() == Counter(one["id"] for one in ran)
    for host in site.a, site.b:
        wait_until(lambda host=host: not host.supervisor_pids(), "the supervisors have ended")
        assert host.command_pids() == set()
    starts = f"{len(site.a.ledger())} + {len(site.b.ledger())}"
    record_property("counts", f"fire times {len(times)}, starts {starts}, none missing or doubled")


def url_of(node):
    return f"http://{node.host}:{node.port}"


def fire_times(executions):
    return [round(datetime.fromisoformat(one["fire_time"]).timestamp() * 1e3) for one in executions]


@contextmanager
def stopped(pids):
    def send(number):
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, number)

    send(signal.SIGSTOP)
    try:
        yield
    finally:
        send(signal.SIGCONT)
