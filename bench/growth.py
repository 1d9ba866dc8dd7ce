"""Whether costs grow with the age of the database, or with the number of active jobs."""

import contextlib
import time
from collections.abc import Sequence
from functools import partial

from tests.support.processes.process import now_ms

from bench import aged, browsing, lateness, pairs
from bench.context import Bench
from bench.jobs import Steady
from bench.nodes import Cluster
from bench.peers.own import recurring_jobs
from bench.report import Figure, Figures

RATE = 500
"""Fires a second of each of two installations."""

VISITED = 6_500
"""Jobs a second that retention visits, a minute after a start and then hourly; left out."""

REPEATS = 20
"""How often a request is timed."""


def age(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Compare 400 days of history with one day: idle CPU, the UI's requests, CPU per fire."""
    figures = Figures(f"{aged.DAYS} days of history" + ", PostgreSQL" * postgres)
    seconds = 5 if bench.quick else 60  # Retention runs once a minute.
    # Nothing expires: a day has less to delete than 400.
    start = partial(aged.cluster, postgres=postgres, prefix=pairs.ONE_CORE, deleting=False)

    def add(measure: str, unit: str, values: Sequence[float]) -> None:
        figures.add(measure, unit, values[0], baseline_name="1 day", baseline=values[1])

    with pairs.with_own_server(bench) as other:
        for number in range(bench.runs):
            bench.say(f"age {number + 1}/{bench.runs}")
            with bench.receiver() as receiver, start(bench) as old, start(other, days=1) as young:
                pair = (old, young)
                time.sleep(seconds / 4)
                add("idle CPU", "%", pairs.idle_percent(pair, seconds))
                paths = [browsing.requests(one.first.get("/jobs/past-2")["id"]) for one in pair]
                for name in paths[0]:
                    repeats = 3 if bench.quick else REPEATS
                    add(
                        f"CPU, {name}", "ms", _request_ms(pair, [of[name] for of in paths], repeats)
                    )
                for one in pair:
                    one.create(lateness.definitions(receiver, RATE, now_ms()))
                add("CPU per fire", "µs", pairs.cpu_per_fire(pair, RATE, seconds))
    return figures.all()


def _request_ms(pair: Sequence[Cluster], paths: Sequence[str], repeats: int) -> list[float]:
    def request() -> None:
        for _ in range(repeats):
            for cluster, path in zip(pair, paths, strict=True):
                browsing.get(cluster.first, path)

    request()  # Each connection prepares its statements.
    return [1_000 * used / repeats for used in pairs.cpu_during(pair, request)]


def active_jobs(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Compare the same rate of fires from a million recurring jobs and from a thousand."""
    sizes = (max(bench.sizes, default=10_000 if bench.quick else 1_000_000), 1_000)
    figures = Figures(f"{sizes[0]:,} active jobs" + ", PostgreSQL" * postgres)
    with contextlib.ExitStack() as stack:
        receiver = stack.enter_context(bench.receiver())
        pair = [
            stack.enter_context(one.cluster(postgres=postgres, prefix=pairs.ONE_CORE))
            for one in (bench, stack.enter_context(pairs.with_own_server(bench)))
        ]
        for cluster, size in zip(pair, sizes, strict=True):
            bench.say(f"creating {size:,} jobs")
            load = Steady(rate=RATE, start=0, seconds=0, period=size // RATE)
            for jobs in recurring_jobs(load, [receiver.url("")]):
                cluster.create(jobs)
        for cluster in pair:
            cluster.settle()
            # A node remembers the jobs that it has created.
            cluster.first.terminate()
            cluster.first.start()
        time.sleep(2 if bench.quick else 65 + sizes[0] / VISITED)
        for _ in range(bench.runs):
            many, few = pairs.cpu_per_fire(pair, RATE, 5 if bench.quick else 60)
            figures.add("CPU per fire", "µs", many, baseline_name="1,000 jobs", baseline=few)
    return figures.all()
