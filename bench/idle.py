"""What a node costs while it has nothing to do but wait for many future jobs."""

import time

from tests.support.process import Tocsin

from bench import browsing
from bench.context import Bench
from bench.create import definitions
from bench.report import Figure, Figures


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
