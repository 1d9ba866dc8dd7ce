"""Two installations that do the same work at the same time, and the CPU time of each.

The speed of a virtual machine varies by a third within a minute, which hides a difference of a few
percent between two runs. So both nodes run together, on one core.
"""

import contextlib
import dataclasses
import os
import time
from collections.abc import Callable, Iterator, Sequence
from urllib.parse import urlsplit

from bench.context import Bench
from bench.nodes import Cluster
from bench.report import Figures

ONE_CORE = ("taskset", "--cpu-list", str(max(os.sched_getaffinity(0))))
"""The prefix of both nodes' commands."""


@contextlib.contextmanager
def with_own_server(bench: Bench) -> Iterator[Bench]:
    """The same run with another PostgreSQL server, whose CPU time can be told apart."""
    other = dataclasses.replace(bench)
    try:
        yield other
    finally:
        if "server" in vars(other):
            other.server.remove()


@contextlib.contextmanager
def start_versions(bench: Bench, *, postgres: bool) -> Iterator[list[Cluster]]:
    """A node of this version, and one of ``--baseline`` if that is given."""
    with contextlib.ExitStack() as stack:
        versions = [(bench, bench.program)]
        if bench.baseline is not None:
            versions.append((stack.enter_context(with_own_server(bench)), bench.baseline))
        yield [
            stack.enter_context(run.cluster(postgres=postgres, prefix=ONE_CORE, program=program))
            for run, program in versions
        ]


def add_figure(figures: Figures, measure: str, unit: str, values: Sequence[float]) -> None:
    """Add the values of ``start_versions``'s nodes."""
    if len(values) == 1:
        figures.add(measure, unit, values[0])
    else:
        figures.add(measure, unit, values[0], baseline_name="other", baseline=values[1])


def add_monitors(cluster: Cluster, count: int) -> list[str]:
    """Create daily monitors through the API, which every version has; return their ping paths."""
    definition = {"schedule": {"every": "1d"}}
    put = cluster.first.client.put
    created = (put(f"/api/v1/monitors/daily-{number}", json=definition) for number in range(count))
    return [urlsplit(response.raise_for_status().json()["ping_url"]).path for response in created]


def cpu_during(pair: Sequence[Cluster], work: Callable[[], object]) -> list[float]:
    """The CPU seconds that each installation uses during ``work``, its database included."""

    def used() -> list[float]:
        return [one.cpu_seconds() + one.database_cpu_seconds() for one in pair]

    before = used()
    work()
    return [now - then for now, then in zip(used(), before, strict=True)]


def idle_percent(pair: Sequence[Cluster], seconds: int) -> list[float]:
    """The share of a core that each uses while nothing is due."""
    return [100 * one / seconds for one in cpu_during(pair, lambda: time.sleep(seconds))]


def cpu_per_fire(pair: Sequence[Cluster], rate: int, seconds: int) -> list[float]:
    """Microseconds per fire of each, while both have jobs that fire ``rate`` times a second."""
    time.sleep(3)
    return [1e6 * one / (rate * seconds) for one in cpu_during(pair, lambda: time.sleep(seconds))]
