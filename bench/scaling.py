"""Whether processes add up on PostgreSQL, where the CPU of each is the limit.

Two unrestricted nodes and their database fill a small machine. So the nodes share one core with
busy loops, which leaves each about a quarter of it, however many nodes there are.
"""

import contextlib
import subprocess
from collections.abc import Iterator

from tests.support.processes.process import die_together

from bench import pairs, sharing, sustained
from bench.context import Bench
from bench.nodes import sleep_until
from bench.report import Figure, Figures

NODES = (1, 2, 4)

RATE = 3_200
"""Runs due each second, which should be more than the nodes can make."""

SECONDS = 15

PREFIX = ("setsid", *pairs.ONE_CORE)
"""Linux may divide a core among sessions, so each node and loop has its own."""


def run(bench: Bench) -> list[Figure]:
    """Count the calls that each number of nodes makes under an overload."""
    rate = bench.rate or RATE
    figures = Figures(f"{rate:,} runs due a second, PostgreSQL")
    for number in range(bench.runs):
        bench.say(f"scaling {number + 1}/{bench.runs}")
        found = {nodes: _measure(bench, nodes, rate) for nodes in NODES}
        alone, _ = found[1]
        for nodes, (calls, cpu) in found.items():
            figures.add(f"nodes: {nodes}", "calls/s", calls, baseline_name="one", baseline=alone)
            figures.add(f"nodes: {nodes}, CPU of each", "%", 100 * cpu / nodes)
    return figures.all()


def _measure(bench: Bench, nodes: int, rate: int) -> tuple[float, float]:
    """Return the calls and the nodes' CPU seconds, both per second."""
    with (
        bench.fast_receiver() as receiver,
        bench.cluster(postgres=True, nodes=nodes, prefix=PREFIX) as cluster,
    ):
        load = sharing.create_load(cluster, receiver, rate, SECONDS)
        with _busy_loops(max(NODES) - nodes):
            sleep_until(load.end - 1_000 * SECONDS)
            calls, cpu = receiver.logged(), cluster.cpu_seconds()
            sleep_until(load.end)
            calls, cpu = receiver.logged() - calls, cluster.cpu_seconds() - cpu
        sustained.judge(load, receiver.calls())  # Calls are late, but none may be doubled.
    return calls / SECONDS, cpu / SECONDS


@contextlib.contextmanager
def _busy_loops(count: int) -> Iterator[None]:
    command = [*die_together(), *PREFIX, "sh", "-c", "while :; do :; done"]
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            loop = stack.enter_context(subprocess.Popen(command))
            stack.callback(loop.kill)
        yield
