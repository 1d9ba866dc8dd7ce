"""Fires per second: one-shot jobs that are all due at one instant."""

import time
from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass

from tests.support.processes.process import now_ms, rfc3339, wait_until

from bench import baselines
from bench.context import AnyReceiver, Bench
from bench.jobs import MIX, Extra, target
from bench.nodes import Cluster, sleep_until
from bench.report import Figure, Figures

AHEAD = 1.5
"""Seconds before the instant by which all jobs must be there, and CPU time is counted from."""

RESTART = 5.0
"""Seconds that a restart may take."""

CREATED = 2_500
"""Jobs in a second that are created at least; creating more slowly fails the run."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Burst:
    """What one burst came to; times in seconds, CPU time per fire."""

    recorded: float
    """From the instant until the last result was committed."""
    last: float
    first: float
    node_cpu: float
    database_cpu: float
    receiver_cpu: float


def run(bench: Bench) -> list[Figure]:
    """Create the jobs, wait for the instant, measure until the last result is durable."""
    jobs = bench.burst_size
    figures = Figures(f"burst of {jobs:,}")
    for number in range(bench.runs):
        bench.say(f"burst {number + 1}/{bench.runs}: {jobs:,} jobs due at one instant")
        with bench.receiver() as receiver:
            ceiling = baselines.raw_calls(receiver, jobs)
            client = baselines.client_calls(receiver, jobs)
        with bench.directory() as directory:
            rows = baselines.sqlite_executions(directory, jobs)
        with bench.receiver() as receiver, bench.cluster() as cluster:
            burst = measure(cluster, receiver, jobs)
        rate = jobs / burst.recorded
        figures.add("durable fires", "/s", rate, baseline_name="raw sockets", baseline=ceiling)
        figures.add(
            "durable fires, against the client",
            "/s",
            rate,
            baseline_name="own HTTP client alone",
            baseline=client,
        )
        figures.add(
            "durable fires, against the store",
            "/s",
            rate,
            baseline_name="raw sqlite3 rows",
            baseline=rows,
        )
        figures.add("calls until the last arrival", "/s", jobs / burst.last)
        figures.add("CPU per fire, node", "µs", burst.node_cpu * 1e6)
        figures.add("CPU per arrival, receiver", "µs", burst.receiver_cpu * 1e6)
        figures.add("first call after the instant", "ms", burst.first * 1e3)
    return figures.all()


def measure(
    cluster: Cluster,
    receiver: AnyReceiver,
    jobs: int,
    *,
    mix: Sequence[Extra] = MIX,
    restart: bool = False,
    watch: AbstractContextManager[object] | None = None,
) -> Burst:
    """One burst, watched by ``watch``; fails where a call is missing or double.

    After a ``restart`` the node has to read each job from the store.
    """
    instant = now_ms() + round((AHEAD + 0.5 + jobs / CREATED + RESTART * restart) * 1_000)
    cluster.create(definitions(receiver, jobs, instant, mix))
    if restart:
        cluster.first.terminate()
        cluster.first.start()
    if now_ms() > instant - AHEAD * 1_000:
        raise RuntimeError(f"{jobs:,} jobs were not created in time: is the machine busy?")
    sleep_until(instant - AHEAD * 1_000)
    seen = receiver.count()
    cpu = cluster.cpu_seconds()
    database_cpu = cluster.database_cpu_seconds()
    receiver_cpu = receiver.cpu_seconds()
    with watch or nullcontext(), cluster.anything_left(instant) as left:
        left()  # The first question pays for the connection.
        sleep_until(instant)
        receiver.wait_for(seen + jobs, timeout=300)  # To ask the store meanwhile would cost it.
        wait_until(lambda: not left(), "all fires are recorded", timeout=300, poll=0.003)
        recorded = time.time()
    cpu = cluster.cpu_seconds() - cpu
    database_cpu = cluster.database_cpu_seconds() - database_cpu
    arrivals = receiver.arrivals()[seen:]
    receiver_cpu = receiver.cpu_seconds() - receiver_cpu
    ids = {arrival.execution_id for arrival in arrivals}
    if not len(ids) == len(arrivals) == jobs:
        raise RuntimeError(f"{jobs} jobs, {len(arrivals)} arrivals, {len(ids)} of them distinct")
    return Burst(
        recorded=recorded - instant / 1_000,
        last=max(arrival.at_ns for arrival in arrivals) / 1e9 - instant / 1_000,
        first=min(arrival.at_ns for arrival in arrivals) / 1e9 - instant / 1_000,
        node_cpu=cpu / jobs,
        database_cpu=database_cpu / jobs,
        receiver_cpu=receiver_cpu / jobs,
    )


def definitions(
    receiver: AnyReceiver, jobs: int, instant: int, mix: Sequence[Extra]
) -> list[dict[str, object]]:
    """One-shot jobs with one fire time."""
    at = rfc3339(instant)
    return [
        {
            "name": f"burst-{instant}-{number}",
            "schedule": {"at": at},
            "target": target(receiver.url(""), number, mix),
        }
        for number in range(jobs)
    ]
