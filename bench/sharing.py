"""How four nodes on PostgreSQL share a steady load, and what that costs the database."""

import time

from bench import features
from bench.context import Bench
from bench.nodes import sleep_until
from bench.report import Figure, Figures

NODES = 4


def run(bench: Bench) -> list[Figure]:
    """Measure one node, and then four."""
    rate, seconds = bench.rate or features.RATE, 10 if bench.quick else 30
    figures = Figures(f"{rate:,} runs a second on {NODES} nodes")
    for number in range(bench.runs):
        bench.say(f"sharing {number + 1}/{bench.runs}")
        alone, _ = _measure(bench, 1, rate, seconds)
        cost, shares = _measure(bench, NODES, rate, seconds)
        figures.add("smallest share of the calls (limit 15)", "%", min(shares))
        figures.add("largest share (limit 35)", "%", max(shares))
        figures.add(
            "database CPU per call", "µs", cost, baseline_name="one node, limit 1.2", baseline=alone
        )
    return figures.all()


def _measure(bench: Bench, nodes: int, rate: int, seconds: int) -> tuple[float, list[float]]:
    """Return the database's microseconds of CPU per call, and each node's percentage of calls."""
    with bench.receiver() as receiver, bench.cluster(postgres=True, nodes=nodes) as cluster:
        load = features.create(cluster, receiver, features.PLAIN, rate, seconds)
        sleep_until(load.start)
        before = cluster.database_cpu_seconds()
        sleep_until(load.end)
        cpu = cluster.database_cpu_seconds() - before
        time.sleep(3)
        rows = cluster.query(
            "SELECT count(*) FROM executions WHERE state = 'succeeded' "
            "AND fire_time >= %s AND fire_time < %s GROUP BY owner",
            load.start,
            load.end,
        )
    calls = [count for (count,) in rows] + [0] * (nodes - len(rows))
    if sum(calls) != load.calls:
        raise RuntimeError(f"{sum(calls):,} of {load.calls:,} runs have succeeded")
    return 1e6 * cpu / load.calls, [100 * count / load.calls for count in calls]
