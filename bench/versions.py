"""CPU time beside another version of Tocsin.

The speed of a virtual machine varies by a third within a minute, which hides a difference of a few
percent between two runs. So both versions do the same work at the same time, on one core.
"""

import contextlib
import os
import time
from collections.abc import Callable, Sequence

import orjson
from tests.support.process import now_ms, wait_until

from bench import burst, create, lateness
from bench.context import AnyReceiver, Bench
from bench.jobs import MIX
from bench.nodes import Cluster, sleep_until
from bench.report import Figure, Figures

STEADY_JOBS = 500
"""Jobs of each version that fire every second."""


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Compare bursts, batch creation, idle CPU and a steady load with ``--baseline``."""
    if bench.baseline is None:
        raise SystemExit("name the other version's program: --baseline /path/to/bin/tocsin")
    figures = Figures("beside another version" + ", PostgreSQL" * postgres)
    seconds = 5 if bench.quick else 15
    prefix = ("taskset", "--cpu-list", str(max(os.sched_getaffinity(0))))
    for number in range(bench.runs):
        bench.say(f"versions {number + 1}/{bench.runs}")
        with contextlib.ExitStack() as stack:
            receiver = stack.enter_context(bench.receiver())
            pair = [
                stack.enter_context(bench.cluster(postgres=postgres, prefix=prefix, program=one))
                for one in (None, bench.baseline)
            ]

            def add(measure: str, unit: str, values: Sequence[float]) -> None:
                figures.add(measure, unit, values[0], baseline_name="other", baseline=values[1])

            add("CPU per fire in a burst", "µs", _burst(pair, receiver, bench.burst_size))
            for kind in ("at", "cron"):
                add(f"CPU per {kind} job in batches", "µs", _batches(pair, kind, bench.burst_size))
            time.sleep(3)  # Checkpoints and garbage collection follow the batches.
            idle = _cpu_during(pair, lambda: time.sleep(seconds))
            add("CPU while those jobs wait", "%", [100 * one / seconds for one in idle])
            add("CPU per fire under a steady load", "µs", _steady(pair, receiver, seconds))
    return figures.all()


def _burst(pair: Sequence[Cluster], receiver: AnyReceiver, jobs: int) -> list[float]:
    instant = now_ms() + round((burst.AHEAD + 0.5 + len(pair) * jobs / burst.CREATED) * 1_000)
    for cluster in pair:
        cluster.create(burst.definitions(receiver, jobs, instant, MIX))
    if now_ms() > instant - burst.AHEAD * 1_000:
        raise RuntimeError(f"{jobs:,} jobs were not created in time: is the machine busy?")
    sleep_until(instant - burst.AHEAD * 1_000)

    def wait() -> None:
        sleep_until(instant)
        receiver.wait_for(len(pair) * jobs, timeout=300)
        for cluster in pair:
            with cluster.anything_left(instant) as left:
                wait_until(lambda: not left(), "all fires are recorded")

    return [1e6 * one / jobs for one in _cpu_during(pair, wait)]


def _batches(pair: Sequence[Cluster], kind: str, burst_size: int) -> list[float]:
    jobs = create.definitions(5 * burst_size, kind, kind=kind)

    def send() -> None:
        for start in range(0, len(jobs), create.BATCH):
            body = orjson.dumps({"jobs": jobs[start : start + create.BATCH]})
            for cluster in pair:
                cluster.first.client.post(
                    "/api/v1/jobs:batch", content=body, headers={"content-type": "application/json"}
                ).raise_for_status()

    return [1e6 * one / len(jobs) for one in _cpu_during(pair, send)]


def _steady(pair: Sequence[Cluster], receiver: AnyReceiver, seconds: int) -> list[float]:
    for cluster in pair:
        cluster.create(lateness.definitions(receiver, STEADY_JOBS, now_ms()))
    time.sleep(3)
    used = _cpu_during(pair, lambda: time.sleep(seconds))
    return [1e6 * one / (STEADY_JOBS * seconds) for one in used]


def _cpu_during(pair: Sequence[Cluster], work: Callable[[], None]) -> list[float]:
    """The CPU seconds that each node uses during ``work``."""
    before = [_cpu_seconds(cluster.first.pid) for cluster in pair]
    work()
    return [_cpu_seconds(one.first.pid) - cpu for one, cpu in zip(pair, before, strict=True)]


def _cpu_seconds(pid: int) -> float:
    """A process's CPU time in nanosecond steps; ``/proc/PID/stat`` counts in steps of 10 ms."""
    return time.clock_gettime((~pid << 3) | 2)  # As clock_getcpuclockid(3) makes the id.
