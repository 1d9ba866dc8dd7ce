"""What overlap policies, pools, parents and failures cost under a steady load.

A second node runs plain jobs at the same time, so that a change in the machine's speed affects
both. They need a core each: a saturated node works in larger, cheaper steps.
"""

import contextlib
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from itertools import product
from typing import Any

from tests.support.processes.process import now_ms, rfc3339

from bench import pairs
from bench.context import AnyReceiver, Bench
from bench.jobs import Steady, target
from bench.nginx import FAILING_PATH
from bench.nodes import Cluster, sleep_until
from bench.report import Figure, Figures, percentile

RATE = 1_500
POOLS = 10
DOWN_ONE_IN = 50
WARM_UP = 10
"""Seconds until each job has run once, and those that fail are down."""

Definition = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Kind:
    """A change to the definition of each job, by its number."""

    change: Callable[[int, Definition], Definition]
    limit: float | None = None
    """The most that a run should cost, as a multiple of a plain one."""


def _child(number: int, job: Definition) -> Definition:
    if number % 2 == 0:
        return job
    return {key: job[key] for key in job if key != "schedule"} | {"after": [f"job-{number - 1}"]}


def _down(one_in: int) -> Callable[[int, Definition], Definition]:
    def change(number: int, job: Definition) -> Definition:
        if number % one_in:
            return job
        origin = "/".join(job["target"]["url"].split("/")[:3])
        return job | {"target": job["target"] | {"url": f"{origin}{FAILING_PATH}?job={number}"}}

    return change


PLAIN = Kind(lambda _, job: job)

KINDS = {
    "overlap: skip": Kind(lambda _, job: job | {"overlap": "skip"}, 1.15),
    "overlap: queue": Kind(lambda _, job: job | {"overlap": "queue"}, 1.15),
    "in a pool": Kind(lambda number, job: job | {"pool": f"pool-{number // 10 % POOLS}"}, 1.5),
    "half are children": Kind(_child, 1.5),
    "2 % of jobs down": Kind(_down(DOWN_ONE_IN), 1.2),
    "half down": Kind(_down(2)),
}


def _mix(number: int, job: Definition) -> Definition:
    name = {0: "2 % of jobs down", 2: "overlap: skip", 3: "in a pool", 5: "half are children"}
    return KINDS[name[number % 10]].change(number, job) if number % 10 in name else job


MIXED = Kind(_mix)
"""A tenth each has an overlap policy, a pool or a parent, and 2 % are down."""


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Measure each kind's CPU per run, database included, and start delay beside plain jobs."""
    rate, seconds = bench.rate or RATE, 10 if bench.quick else 20
    figures = Figures(f"{rate:,} runs a second" + ", PostgreSQL" * postgres)
    with pairs.with_own_server(bench) as other:
        for number, name in product(range(bench.runs), [bench.kind] if bench.kind else KINDS):
            kind = KINDS[name]
            bench.say(f"features {number + 1}/{bench.runs}: {name}")
            with contextlib.ExitStack() as stack:
                receivers = [stack.enter_context(bench.receiver()) for _ in range(2)]
                pair = [stack.enter_context(of.cluster(postgres=postgres)) for of in (bench, other)]
                for cluster, receiver, jobs in zip(pair, receivers, (kind, PLAIN), strict=True):
                    load = create(cluster, receiver, jobs, rate, seconds)
                sleep_until(load.start)
                cpu = pairs.cpu_during(pair, partial(sleep_until, load.end))
                time.sleep(3)
                delay, plain_delay = (_measure_delay(receiver, load) for receiver in receivers)
            cost, plain_cost = (1e6 * one / load.calls for one in cpu)
            against = "plain" + (f", limit {kind.limit}" if kind.limit else "")
            figures.add(
                f"{name}: CPU per run", "µs", cost, baseline_name=against, baseline=plain_cost
            )
            for label, own, plain in zip(("p50", "p99"), delay, plain_delay, strict=True):
                measure = f"{name}: start delay {label}"
                figures.add(measure, "ms", own, baseline_name="plain", baseline=plain)
    return figures.all()


def create(cluster: Cluster, receiver: AnyReceiver, kind: Kind, rate: int, seconds: int) -> Steady:
    """Create the jobs of a kind, and return their load after the warm-up."""
    create_jobs(cluster, receiver, kind, Steady(rate=rate, start=now_ms(), seconds=seconds))
    return Steady(rate=rate, start=now_ms() + 1_000 * WARM_UP, seconds=seconds)


def create_jobs(cluster: Cluster, receiver: AnyReceiver, kind: Kind, load: Steady) -> None:
    """Create the jobs of a kind that make a load, and their pools."""
    for number in range(POOLS):
        pool = cluster.first.client.put(f"/api/v1/pools/pool-{number}", json={"concurrency": 100})
        pool.raise_for_status()
    jobs = [
        {
            "name": f"job-{number}",
            "schedule": {"every": f"{load.period}s", "anchor": rfc3339(load.due(number))},
            "target": target(receiver.url(""), number),
            "overlap": "allow",
        }
        for number in range(load.recurring_jobs)
    ]
    changed = [kind.change(number, job) for number, job in enumerate(jobs)]
    cluster.create(sorted(changed, key=lambda job: "after" in job))


def _measure_delay(receiver: AnyReceiver, load: Steady) -> tuple[float, float]:
    """Return the median and the p99 of the first attempts' delay."""
    delays = [
        arrival.at_ns / 1e6 - arrival.fire_ms
        for arrival in receiver.arrivals()
        if arrival.attempt == 1 and load.start <= arrival.fire_ms < load.end
    ]
    if len(delays) != load.calls:
        raise RuntimeError(f"{len(delays):,} of {load.calls:,} runs have started")
    return percentile(delays, 0.5), percentile(delays, 0.99)
