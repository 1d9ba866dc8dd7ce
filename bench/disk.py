"""How much the database grows with each run."""

import time

from tests.support.processes.process import now_ms

from bench import lateness
from bench.context import Bench
from bench.nodes import Cluster
from bench.report import Figure, Figures

JOBS = 500
"""Jobs that fire every second."""


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Measure the growth of tables and indexes under the usual mix of jobs."""
    figures = Figures("size of the history" + ", PostgreSQL" * postgres)
    with bench.cluster(postgres=postgres) as cluster, bench.receiver() as receiver:
        cluster.create(lateness.definitions(receiver, JOBS, now_ms()))
        time.sleep(3)
        size_before, runs_before = _measure(cluster)
        time.sleep(5 if bench.quick else 60)
        size, runs = _measure(cluster)
        figures.add("per run", "bytes", (size - size_before) / (runs - runs_before))
    return figures.all()


def _measure(cluster: Cluster) -> tuple[int, ...]:
    size = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"
    if cluster.server is not None:
        size = "SELECT pg_database_size(current_database())"
    return cluster.query(f"SELECT ({size}), count(*) FROM executions")[0]
