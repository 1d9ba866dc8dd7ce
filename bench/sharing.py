"""How several nodes on PostgreSQL share a steady load, and what that costs.

The receiver counts the calls, and one that is missing or doubled fails the run.
"""

from itertools import product

from tests.support.processes.process import now_ms

from bench import features, sustained
from bench.context import AnyReceiver, Bench
from bench.jobs import Steady
from bench.nodes import Cluster, sleep_until
from bench.report import Figure, Figures

NODES = (1, 4, 10)


def run(bench: Bench) -> list[Figure]:
    """Measure the same load on each number of nodes."""
    rate = bench.rate or features.RATE
    figures = {nodes: Figures(f"{rate:,} runs a second, nodes: {nodes}") for nodes in NODES}
    for number, nodes in product(range(bench.runs), NODES):
        bench.say(f"sharing {number + 1}/{bench.runs}, nodes: {nodes}")
        _measure(bench, figures[nodes], nodes, rate)
    return [figure for table in figures.values() for figure in table.all()]


def create_load(cluster: Cluster, receiver: AnyReceiver, rate: int, seconds: int) -> Steady:
    """Create plain jobs that start once all exist, and return their load with its warm-up."""
    start = now_ms() + 3_000 + 4 * rate
    load = Steady(rate=rate, start=start, seconds=sustained.WARM_UP + seconds)
    features.create_jobs(cluster, receiver, features.PLAIN, load)
    return load


def _measure(bench: Bench, figures: Figures, nodes: int, rate: int) -> None:
    seconds = 10 if bench.quick else 30
    with bench.fast_receiver() as receiver, bench.cluster(postgres=True, nodes=nodes) as cluster:
        load = create_load(cluster, receiver, rate, seconds)
        sleep_until(load.end - 1_000 * seconds)
        own, server = cluster.cpu_seconds(), cluster.database_cpu_seconds()
        sleep_until(load.end)
        own, server = cluster.cpu_seconds() - own, cluster.database_cpu_seconds() - server
        sleep_until(load.end + 3_000)
        rows = cluster.query(
            "SELECT count(*) FROM executions WHERE fire_time < %s GROUP BY owner", load.end
        )
        failure, delays = sustained.judge(load, receiver.calls())
    if failure:
        raise RuntimeError(failure)
    shares = [100 * count / load.calls for (count,) in rows] + [0] * (nodes - len(rows))
    figures.add("calls, each made once", "", load.calls)
    figures.add("smallest share", "%", min(shares))
    figures.add("largest share", "%", max(shares))
    figures.add("CPU per call, nodes", "µs", 1e6 * own / (rate * seconds))
    figures.add("CPU per call, database", "µs", 1e6 * server / (rate * seconds))
    figures.add("start delay p99", "ms", delays["p99"])
