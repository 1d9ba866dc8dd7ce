"""What a node costs while it has nothing to do but wait for future jobs."""

import time
from pathlib import Path

from tests.support.processes.process import Tocsin

from bench import browsing, pairs
from bench.context import Bench
from bench.create import definitions
from bench.nodes import Cluster
from bench.report import Figure, Figures

SUBJECTS = 50
"""The jobs of a small installation, and as many monitors."""

SETTLING = 20
"""Seconds for the work that follows a start."""

DAY = 86_400


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Measure a small installation with nothing due for ``--seconds``, beside ``--baseline``."""
    figures = Figures(f"idle, {SUBJECTS} jobs and {SUBJECTS} monitors" + ", PostgreSQL" * postgres)
    seconds = 5 if bench.quick else bench.seconds
    count = _count_transactions if postgres else _count_written_megabytes
    with pairs.start_versions(bench, postgres=postgres) as clusters:
        for cluster in clusters:
            cluster.create(definitions(SUBJECTS, "idle", kind="cron"))
            for path in pairs.add_monitors(cluster, SUBJECTS):
                cluster.first.client.get(path).raise_for_status()
            cluster.first.client.close()
        time.sleep(1 if bench.quick else SETTLING)
        before = [count(cluster) for cluster in clusters]
        pairs.add_figure(figures, "CPU", "%", pairs.idle_percent(clusters, seconds))
        daily = [
            (count(cluster) - first) * DAY / seconds
            for cluster, first in zip(clusters, before, strict=True)
        ]
        measure = ("transactions", "/day") if postgres else ("written in a day", "MB")
        pairs.add_figure(figures, *measure, daily)
    return figures.all()


def _count_written_megabytes(cluster: Cluster) -> float:
    """What the node has made the kernel write to any file, mapped ones included."""
    counters = Path(f"/proc/{cluster.first.pid}/io").read_text().split()
    return int(counters[counters.index("write_bytes:") + 1]) / 1e6


def _count_transactions(cluster: Cluster) -> float:
    query = "SELECT xact_commit + xact_rollback FROM pg_stat_database"
    return float(cluster.query(f"{query} WHERE datname = current_database()")[0][0])


def footprint(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Measure the memory of a node after its first start, with jobs, and after some use."""
    figures = Figures("resident memory of an idle node" + ", PostgreSQL" * postgres)
    with bench.cluster(postgres=postgres) as cluster:
        node = cluster.first

        def add(when: str) -> None:
            _settle(bench, node)
            figures.add(when, "MB", node.memory_bytes() / 1e6)

        add("first start")
        cluster.create(definitions(1_000, "idle"))
        node.terminate()
        node.start()
        add("restarted with 1,000 jobs")
        for path in browsing.requests(node.get("/jobs", limit=1)["items"][0]["id"]).values():
            browsing.get(node, path)
        add("after the UI's requests")
    return figures.all()


def idle_percent(bench: Bench, tocsin: Tocsin, seconds: int) -> float:
    """CPU of one core, in percent, once it has settled."""
    _settle(bench, tocsin)
    return 100 * _cpu_over(tocsin, float(seconds))


def _settle(bench: Bench, tocsin: Tocsin) -> None:
    previous = 1.0
    for _ in range(30):
        used = _cpu_over(tocsin, 1.0)
        if used < 0.05 and abs(used - previous) <= 0.02:
            break
        previous = used
    else:
        bench.say("idle: it has not settled within 30 s; measuring all the same")


def _cpu_over(tocsin: Tocsin, seconds: float) -> float:
    """CPU seconds per second."""
    cpu, began = tocsin.cpu_seconds(), time.monotonic()
    time.sleep(seconds)
    return (tocsin.cpu_seconds() - cpu) / (time.monotonic() - began)
