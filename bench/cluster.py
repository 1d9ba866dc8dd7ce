"""The replicated cluster: three nodes and their members of etcd, all on this machine."""

import contextlib
import random
import signal
import time
from collections.abc import Iterator
from itertools import pairwise

import orjson
from tests.support.processes.process import Tocsin, cpu_seconds, now_ms, wait_until
from tests.support.processes.replicas import Member, Replicas

from bench import baselines, burst, create, lateness, load
from bench.context import AnyReceiver, Bench
from bench.jobs import SECRETS
from bench.nodes import Cluster
from bench.report import Figure, Figures
from tocsin.cluster.subscribers import SUBSCRIPTION_TTL

STEADY = 500
"""Fires a second while lateness is measured."""

MANY = 128
"""Clients at once that fill the groups of a commit."""

BESIDE = 100
"""Fires a second while leaders end."""


class Replicated(Cluster):
    """The first of its nodes leads."""

    def __init__(self, replicas: Replicas) -> None:
        self.replicas = replicas
        self.members = [replicas.leader(), *replicas.followers()]
        self._etcd = [one.etcd_pid for one in self.members]
        self._readings: list[dict[str, float]] = []
        super().__init__(self.members)

    def cpu_seconds(self) -> float:
        """What nodes and members have used, once the copies have caught up."""
        leader, *followers = self.members
        position = _position(leader)
        wait_until(lambda: min(map(_position, followers)) >= position, "the copies catch up")
        self._readings.append(
            {
                "leader": leader.cpu_seconds(),
                "two followers": sum(one.cpu_seconds() for one in followers),
                "three members": sum(cpu_seconds(pid) for pid in self._etcd),
            }
        )
        return sum(self._readings[-1].values())

    def add_costs(self, figures: Figures, what: str, count: int) -> None:
        """Note who used the CPU between the last two readings."""
        before, after = self._readings[-2:]
        for part in after:
            figures.add(f"CPU per {what}, {part}", "µs", (after[part] - before[part]) / count * 1e6)


def _position(node: Member) -> int:
    return int(node.rows().query("SELECT position FROM replica")[0][0])


@contextlib.contextmanager
def _three(bench: Bench) -> Iterator[Replicated]:
    with bench.directory() as directory, Replicas(directory, env=bench.env) as replicas:
        replicas.start().wait_healthy()
        cluster = Replicated(replicas)
        cluster.set_secrets(SECRETS)
        # A node that has just started tells the others of everything, in case they have readers.
        time.sleep(SUBSCRIPTION_TTL)
        yield cluster


def bursts(bench: Bench) -> list[Figure]:
    """Until the leader has committed the last result, which a majority then has on disk."""
    jobs = bench.burst_size
    figures = Figures(f"burst of {jobs:,}, three replicated nodes")
    for number in range(bench.runs):
        bench.say(f"cluster-burst {number + 1}/{bench.runs}: {jobs:,} jobs due at one instant")
        with bench.receiver() as receiver, bench.cluster() as single:
            alone = jobs / burst.measure(single, receiver, jobs).recorded
        with bench.receiver() as receiver, _three(bench) as cluster:
            rate = jobs / burst.measure(cluster, receiver, jobs).recorded
        figures.add("durable fires", "/s", rate, baseline_name="one node", baseline=alone)
        cluster.add_costs(figures, "fire", jobs)
    return figures.all()


def steady(bench: Bench) -> list[Figure]:
    """Lateness of jobs that fire every second."""
    seconds = 5 if bench.quick else 20
    figures = Figures(f"{STEADY} per-second jobs, three replicated nodes")
    for number in range(bench.runs):
        bench.say(f"cluster-lateness {number + 1}/{bench.runs}: {STEADY} fires/s for {seconds} s")
        with bench.receiver() as receiver:
            bare = baselines.timer_lateness(receiver, jobs=STEADY, seconds=2)
        with bench.receiver() as receiver, _three(bench) as cluster:
            lateness.measure(figures, cluster, receiver, STEADY, seconds, bare)
        cluster.add_costs(figures, "fire", STEADY * seconds)
    return figures.all()


def creations(bench: Bench) -> list[Figure]:
    """``POST /api/v1/jobs`` to the leader and through a follower."""
    count = 1_000 if bench.quick else 5_000
    figures = Figures(f"create, three replicated nodes, {create.CONCURRENCY} at once")
    with bench.node() as single, _three(bench) as cluster:
        _create(single, 200, "warm")
        leader, follower, _ = cluster.members
        _create(follower, 200, "warm")
        for number in range(bench.runs):
            bench.say(f"cluster-create {number + 1}/{bench.runs}: {count:,} single POSTs")
            alone = _create(single, count, f"alone-{number}")
            cluster.cpu_seconds()
            rate = _create(leader, count, f"direct-{number}")
            figures.add("jobs created", "/s", rate, baseline_name="one node", baseline=alone)
            cluster.cpu_seconds()
            cluster.add_costs(figures, "job", count)
            figures.add("through a follower", "/s", _create(follower, count, f"passed-{number}"))
            rate = _create(leader, count, f"many-{number}", at_once=MANY)
            figures.add(f"{MANY} at once", "/s", rate)
            rate = _create(leader, count // 25, f"lone-{number}", at_once=1)
            figures.add("one at a time", "ms", 1_000 / rate)
    return figures.all()


def _create(node: Tocsin, count: int, prefix: str, *, at_once: int = create.CONCURRENCY) -> float:
    requests = [
        load.request("POST", "/api/v1/jobs", node.port, orjson.dumps(job))
        for job in create.definitions(count, prefix)
    ]
    result = load.run(lambda: load.send(node.port, requests, concurrency=at_once))
    result.check(201)
    return result.rate


def failovers(bench: Bench) -> list[Figure]:
    """End the leader with its member while a client writes through a follower; a run is one end."""
    rounds = 2 if bench.quick else 10
    figures = Figures(f"failover under {BESIDE} fires/s, {rounds} times")
    with bench.receiver() as receiver, _three(bench) as cluster:
        replicas = cluster.replicas
        cluster.create(lateness.definitions(receiver, BESIDE, now_ms()))
        time.sleep(1)  # until each has begun
        for how in (signal.SIGTERM, signal.SIGKILL):
            for number in range(rounds):
                bench.say(f"cluster-failover {number + 1}/{rounds}: {how.name} for the leader")
                leader, began = replicas.leader(), now_ms()
                _lead_etcd(leader, replicas)
                gap = _gap_in_writes(random.choice(replicas.followers()), leader, how)
                figures.add(f"{how.name}: longest gap between writes", "ms", 1_000 * gap)
                ended = now_ms()
                leader.wait()
                replicas.start().wait_healthy()
                figures.add(f"{how.name}: latest call", "ms", _latest(receiver, began, ended))
    return figures.all()


def _lead_etcd(node: Member, replicas: Replicas) -> None:
    """The worst case: etcd loses its leader too."""
    member = node.etcdctl("endpoint", "status").split(", ")[1]
    for one in replicas.nodes:
        if one is not node and one.leads_etcd():
            one.etcdctl("move-leader", member)
    wait_until(node.leads_etcd, f"the member of {node.name} leads")


def _gap_in_writes(through: Member, leader: Member, how: signal.Signals) -> float:
    """Write from before a signal until after the process has ended; the longest wait in seconds."""
    acknowledged: list[float] = []
    jobs = iter(create.definitions(5_000, f"gap-{now_ms()}"))

    def write_for(seconds: float) -> None:
        end = time.monotonic() + seconds
        while not acknowledged or acknowledged[-1] < end:
            answer = through.client.post("/api/v1/jobs", json=next(jobs))
            if answer.status_code != 503:
                answer.raise_for_status()
                acknowledged.append(time.monotonic())
            time.sleep(0.005)

    write_for(random.uniform(0.3, 0.8))
    leader.send(how)
    while leader.alive:
        write_for(0.1)
    write_for(0.2)
    return max(later - earlier for earlier, later in pairwise(acknowledged))


def _latest(receiver: AnyReceiver, began: int, ended: int) -> float:
    """Wait for each fire of the whole seconds that cover a time; the greatest lateness in ms."""
    seconds = (ended - began) // 1_000 + 1
    late: dict[str, float] = {}

    def complete() -> bool:
        for one in receiver.arrivals():
            if began <= one.fire_ms < began + 1_000 * seconds:
                late.setdefault(one.execution_id, one.at_ns / 1e6 - one.fire_ms)
        return len(late) == BESIDE * seconds

    wait_until(complete, "each fire has arrived", poll=0.5)
    return max(late.values())
