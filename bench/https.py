"""Bursts over HTTPS to hosts that take time to respond, with no connection open beforehand.

``python -m bench`` runs them with Tocsin, and ``python -m bench.peers`` with any scheduler.
"""

import contextlib
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from tests.support.processes.process import now_ms, wait_until

from bench import hosts
from bench.context import Bench
from bench.hosts import Hosts, Request
from bench.nodes import sleep_until
from bench.peers.peer import Peer, Running, Setup
from bench.peers.program import PeerError, peak_memory_mb, reset_peak_memory
from bench.report import percentile

HOSTS = 500

AHEAD = 9.0
"""Seconds before the instant by which all jobs exist, and from which CPU time is counted."""

TIMEOUT = 15.0
"""Seconds without a response after which no more is expected."""

LONGEST = 60.0
"""Seconds after which calls that still trickle in count as missing."""

LONE = 100
LONE_OFFSETS = range(-500, 2_500, 30)
"""Milliseconds from the instant of a burst to each lone job, which has a cold host of its own."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Workload:
    """Jobs that are due at one instant."""

    title: str
    hosts: int
    one_per_host: bool = False
    lone: bool = False
    """Whether 5 % of the hosts hang, and lone jobs fire beside the burst."""


WORKLOADS = {
    "https-cold": Workload(title="one job for each of 500 hosts", hosts=HOSTS, one_per_host=True),
    "https-burst": Workload(title="a burst to 500 hosts", hosts=HOSTS),
    "https-one-host": Workload(title="a burst to one host", hosts=1),
    "https-lone": Workload(title="lone jobs beside a burst, 5 % hang", hosts=HOSTS, lone=True),
}

MEASURES = {
    "p50": ("arrival p50", "ms"),
    "p99": ("arrival p99", "ms"),
    "rate": ("responses", "/s"),
    "cpu_us": ("CPU per call", "µs"),
    "handshakes": ("handshakes", "per call"),
    "memory_mb": ("peak memory", "MB"),
    "lone_p50": ("lone jobs p50", "ms"),
    "lone_p99": ("lone jobs p99", "ms"),
}


def measure(
    peer: Peer, bench: Bench, options: Mapping[str, Any], workload: Workload
) -> dict[str, float]:
    """Run a workload once; the keys are those of ``MEASURES``, ``missing`` and ``double``."""
    jobs = workload.hosts if workload.one_per_host else bench.burst_size
    hanging = range(10, workload.hosts, 20) if workload.lone else range(0)
    answering = [host for host in range(workload.hosts) if host not in hanging]
    expected = {job for job in range(jobs) if job % workload.hosts not in hanging}
    with contextlib.ExitStack() as stack:
        home = stack.enter_context(bench.directory())
        receiver = stack.enter_context(bench.fast_receiver())
        crowd = stack.enter_context(hosts.serve(home / "crowd", answering, hanging))
        # A server of their own: their lateness must be the scheduler's, not that of a busy nginx.
        lone_hosts = range(HOSTS, HOSTS + LONE * workload.lone)
        quiet = stack.enter_context(hosts.serve(home / "quiet", lone_hosts))
        setup = Setup(
            bench=bench,
            home=home,
            receiver=receiver,
            options=dict(options),
            network=hosts.network(home, HOSTS + LONE),
        )
        running = stack.enter_context(peer.open(setup))
        how = "batch" if peer.batches else "single"
        creation = 1 + 2 * jobs / peer.creation_rate + len(lone_hosts) / 50
        instant = now_ms() + round(1_000 * (AHEAD + creation))
        origins = [crowd.origin(host) for host in range(workload.hosts)]
        running.create(jobs, at=instant, how=how, origins=origins)
        due = {}
        for job, (host, offset) in enumerate(zip(lone_hosts, LONE_OFFSETS, strict=False), jobs):
            due[job] = instant + offset
            running.create(1, at=due[job], how="single", first=job, origins=[quiet.origin(host)])
        if now_ms() > instant - AHEAD * 1_000:
            raise PeerError(f"{jobs:,} jobs were not created in time: is the machine busy?")
        # Calls to hanging hosts are never recorded in time.
        recorded = peer.waits_for_store and not hanging
        values, requests = _burst(running, crowd, instant, len(expected), recorded=recorded)
        _wait_for(quiet, len(due))
        lone = quiet.requests()
    bench.say(f"key exchange: {requests[0].key_exchange}")
    called = [one.job for one in (*requests, *lone)]
    values["missing"] = len((expected | due.keys()) - set(called))
    values["double"] = len(called) - len(set(called))
    if lone:
        late = [one.arrived - due[one.job] for one in lone]
        values |= {"lone_p50": percentile(late, 0.5), "lone_p99": percentile(late, 0.99)}
    return values


def _burst(
    running: Running, crowd: Hosts, instant: int, count: int, *, recorded: bool
) -> tuple[dict[str, float], Sequence[Request]]:
    if recorded:
        running.anything_left()  # The first question pays for a connection.
    sleep_until(instant - AHEAD * 1_000)
    reset_peak_memory(running.scheduler_pids())
    cpu, connections = running.cpu_seconds(), crowd.connections()
    sleep_until(instant + 1_000 * hosts.RESPONSE_SECONDS)
    _wait_for(crowd, count)
    if recorded:
        wait_until(lambda: not running.anything_left(), "all is recorded", timeout=60, poll=0.01)
    cpu = running.cpu_seconds() - cpu
    running.assert_alive()
    requests = crowd.requests()
    if not requests:
        raise PeerError("no call has arrived")
    late = [one.arrived - instant for one in requests]
    if min(late) < -2:  # nginx rounds down, and a timer may be 1 ms early.
        raise PeerError(f"a request arrived {-min(late)} ms early")
    return {
        "p50": percentile(late, 0.5),
        "p99": percentile(late, 0.99),
        "rate": 1_000 * len(requests) / (max(one.responded for one in requests) - instant),
        "cpu_us": 1e6 * cpu / len(requests),
        "handshakes": (crowd.connections() - connections - 1) / len(requests),
        "memory_mb": peak_memory_mb(running.scheduler_pids()),
    }, requests


def _wait_for(served: Hosts, count: int) -> None:
    seen, changed = 0, time.monotonic()
    give_up = changed + LONGEST
    while seen < count and time.monotonic() < min(changed + TIMEOUT, give_up):
        time.sleep(0.02)
        if (now := served.logged()) != seen:
            seen, changed = now, time.monotonic()
