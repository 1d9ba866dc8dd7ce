"""The list of jobs as the web UI reads it: unhealthy first, and with the counts by health."""

import statistics
import time

from tests.support.processes.process import now_ms, rfc3339, wait_until

from bench import browsing
from bench.context import Bench
from bench.jobs import target
from bench.report import Figure, Figures

FAILING_EACH = 250
REQUESTS = 15
LIMIT = 200
"""Milliseconds."""

FIRST_PAGE = "/jobs?sort=health&include=health&limit=100"


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Time the list of recurring jobs that have all run. No job is new, which is the worst case."""
    figures = Figures("lists" + ", PostgreSQL" * postgres)
    count = 1_000 if bench.quick else 10_000
    with bench.cluster(postgres=postgres) as cluster, bench.slow_receiver() as receiver:
        node = cluster.first
        # The jobs are first due when all of them have been created.
        schedule = {"every": "1d", "anchor": rfc3339(now_ms() + count * 2)}
        jobs = [
            {"name": f"job-{number}", "target": target(receiver.url(""), number)}
            for number in range(count)
        ]
        for job in jobs[::FAILING_EACH]:
            job |= {"target": {"url": receiver.url("/status?code=503")}}
        cluster.create([job | {"schedule": schedule, "retry": {"max_attempts": 1}} for job in jobs])
        wait_until(lambda: not node.get("/jobs:count")["new"], "all have run", timeout=300, poll=2)
        down = len(jobs[::FAILING_EACH])
        page = node.client.get(f"/api/v1{FIRST_PAGE}").json()["items"]
        if [job["health"]["state"] for job in page] != ["down"] * down + ["up"] * (100 - down):
            raise RuntimeError("the page does not begin with the failing jobs")
        for _ in range(bench.runs):
            for measure, path in (("first page", FIRST_PAGE), ("counts", "/jobs:count")):
                times = []
                for _ in range(REQUESTS):
                    began = time.perf_counter()
                    browsing.get(node, path)
                    times.append(1_000 * (time.perf_counter() - began))
                name, took = f"{measure} of {count:,} jobs", statistics.median(times)
                figures.add(name, "ms", took, baseline_name="limit", baseline=LIMIT)
    return figures.all()
