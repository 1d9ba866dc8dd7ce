"""What a source's large inventory costs, and how long other requests wait meanwhile."""

import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from tests.support.processes.process import Tocsin

from bench.context import Bench
from bench.report import Figure, Figures

COUNT = 5_000


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Measure one node, with a new database for each run."""
    count = COUNT // 5 if bench.quick else COUNT
    figures = Figures(f"a source of {count:,} entries{', PostgreSQL' * postgres}")
    for _ in range(bench.runs):
        with bench.cluster(postgres=postgres) as cluster:
            for step, zone, changes in (
                ("adoption", "UTC", count),
                ("unchanged", "UTC", 0),
                ("all rescheduled", "Europe/Berlin", count),
            ):
                cpu = cluster.cpu_seconds()
                seconds, slowest = _send(cluster.first, _entries(count, zone), changes)
                figures.add(step, "s", seconds)
                figures.add(f"{step}: CPU, node", "s", cluster.cpu_seconds() - cpu)
                figures.add(f"{step}: slowest /healthz", "ms", 1_000 * slowest)
    return figures.all()


def _entries(count: int, zone: str) -> list[dict[str, Any]]:
    return [
        {
            "key": f"team-{number % 50}.job-{number}",
            "schedule": {"cron": f"{number % 60} {number // 60 % 24} * * *", "timezone": zone},
        }
        for number in range(count)
    ]


def _send(node: Tocsin, entries: list[dict[str, Any]], changes: int) -> tuple[float, float]:
    """Return the seconds that an inventory took, and those of the slowest request beside it."""
    body = {"kind": "kubernetes", "instance": "bench", "entries": entries}
    began, slowest = time.monotonic(), 0.0
    with ThreadPoolExecutor(1) as pool:
        sent = pool.submit(node.client.put, "/api/v1/sources/bench", json=body, timeout=300)
        while not sent.done():
            before = time.monotonic()
            node.client.get("/healthz").raise_for_status()
            slowest = max(slowest, time.monotonic() - before)
            time.sleep(0.01)
    seconds = time.monotonic() - began
    if (made := sum(sent.result().raise_for_status().json()["changes"].values())) != changes:
        raise RuntimeError(f"{made} monitors were changed instead of {changes}")
    return seconds, slowest
