"""Nodes on PostgreSQL take over each other's work: after a kill, in a restart, and on request."""

import random
import socket
import time
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress

from tests.support.cluster import Cluster, ClusterNode, Disturbance
from tests.support.process import WAIT_TIMEOUT, Receiver, now_ms, rfc3339, wait_until

from bench.context import Bench
from bench.report import Figure, Figures, percentile

FAILOVER_LIMIT_MS = 6_000
"""From a kill until all claims of the node are claimed again, with the default lease."""

RESTART_LIMIT_MS = 100
"""The p99 of the lateness during a rolling restart."""

POLL_MS = 500
"""The default poll interval."""

NOTIFIED_LIMIT_MS = 25
"""The median lateness of a job that is created 200 ms ahead. Polling alone gives 50 ms."""

FIRES = 100
"""Fires a second while nodes are killed or restarted."""

_ONE_CALL = {
    "TOCSIN_MAX_HELD": "1",
    "TOCSIN_MAX_IN_FLIGHT": "1",
    "TOCSIN_MAX_IN_FLIGHT_PER_LANE": "1",
}


@contextmanager
def _cluster(bench: Bench, env: Mapping[str, str]) -> Iterator[tuple[Cluster, Receiver]]:
    with (
        bench.slow_receiver() as receiver,
        bench.directory() as directory,
        closing(Cluster(directory, bench.server, env={**bench.env, **env})) as cluster,
    ):
        yield cluster, receiver


@contextmanager
def _three_under_load(bench: Bench) -> Iterator[tuple[Cluster, Receiver]]:
    with _cluster(bench, {}) as (cluster, receiver):
        cluster.start(3)
        target, start = {"url": receiver.url()}, now_ms()
        anchors = (rfc3339(start + number * 1_000 // FIRES) for number in range(FIRES))
        cluster.any.create(
            [{"schedule": {"every": "1s", "anchor": at}, "target": target} for at in anchors]
        )
        receiver.wait_for(2 * FIRES)
        yield cluster, receiver


def failovers(bench: Bench) -> list[Figure]:
    """Kill one of three nodes; a run is one kill."""
    rounds = 2 if bench.quick else 10
    figures = Figures(f"failover on PostgreSQL under {FIRES} fires/s")
    with _three_under_load(bench) as (cluster, receiver):
        for number in range(rounds):
            bench.say(f"pg-failover {number + 1}/{rounds}")
            # A node revokes others only after one lease of its own. Kill between any heartbeats.
            time.sleep(5.5 + random.random())
            kill = cluster.kill(max(cluster.living, key=lambda node: len(node.claimed())))
            claimed, called = _takeover_ms(cluster, receiver, kill)
            figures.add("first call by another node", "ms", called)
            figures.add(
                "all claimed again",
                "ms",
                claimed,
                baseline_name="limit",
                baseline=FAILOVER_LIMIT_MS,
            )
            cluster.add()
    return figures.all()


def _takeover_ms(cluster: Cluster, receiver: Receiver, kill: Disturbance) -> tuple[float, float]:
    """Return the time from a kill until its claims are claimed again, and until the first call."""
    left = (
        "SELECT 1 FROM executions WHERE id = ANY (%s::uuid[]) "
        "AND (state = 'pending' OR (state = 'claimed' AND owner = %s))"
    )
    owner = next(iter(kill.in_hands.values())).owner
    wait_until(lambda: not cluster.rows.query(left, list(kill.in_hands), owner), "all is claimed")
    claimed_ns = time.time_ns()

    def calls() -> list[int]:
        # Earlier calls came from the killed node.
        later = (one for one in receiver.arrivals() if one.at_ns > kill.began_ns + 5e8)
        return [one.at_ns for one in later if one.execution_id in kill.in_hands]

    called_ns = min(wait_until(calls, "another node has called", poll=0.1))
    return (claimed_ns - kill.began_ns) / 1e6, (called_ns - kill.began_ns) / 1e6


def restarts(bench: Bench) -> list[Figure]:
    """Stop and start each of three nodes in turn, and measure the lateness meanwhile."""
    figures = Figures(f"rolling restart on PostgreSQL under {FIRES} fires/s")
    with _three_under_load(bench) as (cluster, receiver):
        for number in range(bench.runs):
            bench.say(f"pg-restart {number + 1}/{bench.runs}")
            since = now_ms()
            for node in cluster.nodes:
                assert node.terminate() == 0
                node.start()
            late = _lateness_ms(cluster, receiver, since, now_ms())
            figures.add("lateness p50", "ms", percentile(late, 0.5))
            p99 = percentile(late, 0.99)
            figures.add("lateness p99", "ms", p99, baseline_name="limit", baseline=RESTART_LIMIT_MS)
    return figures.all()


def _lateness_ms(cluster: Cluster, receiver: Receiver, since: int, until: int) -> list[float]:
    left = (
        "SELECT 1 FROM timers WHERE fire_at <= %s UNION ALL "
        "SELECT 1 FROM executions WHERE finished_at IS NULL AND fire_time <= %s"
    )
    wait_until(lambda: not cluster.rows.query(left, until, until), "all have ended", poll=0.1)
    calls = (one for one in receiver.arrivals() if since <= one.fire_ms <= until)
    return [one.at_ns / 1e6 - one.fire_ms for one in calls]


def notifications(bench: Bench) -> list[Figure]:
    """Create jobs and cancel calls through one node while another one makes the calls."""
    figures = Figures("changes through another node on PostgreSQL")
    for how, notify in ("notified", "true"), ("polling", "false"):
        bench.say(f"pg-notify: {how}")
        with _cluster(bench, {"TOCSIN_NOTIFY": notify}) as (cluster, receiver):
            api = cluster.add(env=_ONE_CALL)
            _call(api, receiver, "/hang")  # From now on it can make no other call.
            cluster.add()
            limit = NOTIFIED_LIMIT_MS if notify == "true" else None
            for _ in range(8 * bench.runs):
                time.sleep(random.random() * POLL_MS / 1_000)
                _call(api, receiver, "/ok", due_in_ms=200 if notify == "true" else 0)
                call = receiver.arrivals()[-1]
                late = call.at_ns / 1e6 - call.fire_ms
                name = f"{how}: lateness of a new job"
                figures.add(name, "ms", late, baseline_name="limit", baseline=limit)
            for _ in range(bench.runs):
                figures.add(f"{how}: abort of a call", "ms", _abort_ms(api))
    return figures.all()


def _call(node: ClusterNode, receiver: Receiver, path: str, *, due_in_ms: int = 0) -> None:
    """Create a job, and wait for its call."""
    before = receiver.count()
    target = {"url": receiver.url(path), "timeout": "10m"}
    node.post("/jobs", {"schedule": {"at": rfc3339(now_ms() + due_in_ms)}, "target": target})
    receiver.wait_for(before + 1)


def _abort_ms(api: ClusterNode) -> float:
    """Cancel a call that hangs, and return the time until its connection is closed."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(WAIT_TIMEOUT)
        target = {"url": f"http://127.0.0.1:{server.getsockname()[1]}/", "timeout": "10m"}
        job = api.post("/jobs", {"schedule": {"at": "2100-01-01T00:00:00Z"}, "target": target})
        execution = api.post(f"/jobs/{job['id']}/trigger", expect=202)
        with server.accept()[0] as call:
            call.settimeout(WAIT_TIMEOUT)
            call.recv(65_536)
            time.sleep(1 + random.random())  # Heartbeats check only calls that are older.
            began = time.perf_counter()
            api.client.post(f"/api/v1/executions/{execution['id']}/cancel").raise_for_status()
            with suppress(ConnectionResetError):
                while call.recv(65_536):
                    pass
            return (time.perf_counter() - began) * 1e3
