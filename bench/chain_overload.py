"""What a node still gets done under an overload of chains, and how soon it recovers.

Jobs run every ten seconds, and each second job is the child of the one before. The node's capacity
is the highest rate at which it starts them punctually, or ``--rate``. It is offered ``FACTOR``
times that. Then most schedules end, which leaves half of the capacity.
"""

import contextlib
from collections import Counter
from collections.abc import Iterator
from functools import partial

from tests.support.processes.process import now_ms, rfc3339

from bench import features, sustained
from bench.context import Bench
from bench.jobs import Steady, target
from bench.nginx import Nginx
from bench.nodes import sleep_until
from bench.report import Figure, Figures

KIND = "half are children"

FACTOR = 3
KEPT_ONE_IN = 2 * FACTOR
"""One in so many chains goes on after the overload."""

FIRST_RATE = 1_000

ONSET = 20
"""Seconds of overload that do not count: a child gives up only when its next run is due."""

MAX_RECOVERY = 300
"""Seconds after which the benchmark stops waiting for the node to recover."""

CREATED = 500
"""Jobs in a second that are created at least; creating more slowly fails the run."""


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Measure the calls during the overload against the capacity, and the time to recover."""
    capacity = bench.rate or _find_capacity(bench, postgres=postgres)
    rate, seconds = FACTOR * capacity, 60 if bench.quick else 120
    figures = Figures(f"chains at {rate:,} calls a second" + ", PostgreSQL" * postgres)
    for number in range(bench.runs):
        bench.say(f"overload of chains {number + 1}/{bench.runs}: {rate:,} a second")
        with _offer(bench, rate, seconds, postgres=postgres) as (receiver, load):
            recovery = _wait_for_recovery(receiver, load)
            _add_rates(figures, receiver, load, capacity)
        name = "time to recover" if recovery < MAX_RECOVERY else "NOT recovered after"
        figures.add(name, "s", recovery, baseline_name="the overload", baseline=seconds)
    return figures.all()


def _find_capacity(bench: Bench, *, postgres: bool) -> int:
    def probe(rate: int, seconds: int) -> sustained.Trial:
        with _offer(bench, rate, seconds, postgres=postgres) as (receiver, load):
            sleep_until(load.end + 2 * sustained.LIMIT)
            failure, _ = sustained.judge(load, receiver.calls(), warm_up=0)
        bench.say(f"chains at {rate:,} a second: {failure or 'sustained'}")
        # An overloaded node's calls say little about its capacity, so step down by a fixed part.
        return sustained.Trial(failure=failure, achieved=rate * 0.8, values={"rate": rate})

    first, seconds = bench.first_rate or FIRST_RATE, sustained.PROBE
    best = sustained.highest(probe, probe=seconds, seconds=seconds, first=first)
    return round(best.values["rate"])


@contextlib.contextmanager
def _offer(
    bench: Bench, rate: int, seconds: int, *, postgres: bool
) -> Iterator[tuple[Nginx, Steady]]:
    """Start a node with chains that make ``rate`` calls a second, and fewer after ``seconds``."""
    with bench.fast_receiver() as receiver, bench.cluster(postgres=postgres) as cluster:
        count = Steady(rate=rate, start=0, seconds=seconds).recurring_jobs
        load = Steady(rate=rate, start=now_ms() + 1_000 * (3 + count // CREATED), seconds=seconds)
        jobs = [_define_job(receiver, load, number) for number in range(count)]
        cluster.create(sorted(jobs, key=lambda job: "after" in job))
        if now_ms() > load.start:
            raise RuntimeError(f"{count:,} jobs were not created in time")
        yield receiver, load


def _define_job(receiver: Nginx, load: Steady, number: int) -> features.Definition:
    first = rfc3339(load.due(number))
    schedule = {"every": f"{load.period}s", "anchor": first, "starts_at": first}
    if not _is_kept(number):
        schedule["ends_at"] = rfc3339(load.end)
    job = {"name": f"job-{number}", "target": target(receiver.url(""), number)}
    return features.KINDS[KIND].change(number, job | {"schedule": schedule})


def _is_kept(job: int) -> bool:
    return job // 2 % KEPT_ONE_IN == 0


def _wait_for_recovery(receiver: Nginx, load: Steady) -> int:
    """Return the seconds from the overload's end to the first period with 99 % punctual runs."""
    expected = sum(map(_is_kept, range(load.recurring_jobs)))
    for seconds in range(0, MAX_RECOVERY, load.period):
        start = load.end + 1_000 * seconds
        end = start + 1_000 * load.period
        sleep_until(end + sustained.LIMIT)
        delays = (at - fire for _, at, fire in receiver.calls() if start <= fire < end)
        if sum(delay < sustained.LIMIT for delay in delays) >= 0.99 * expected:
            return seconds
    return MAX_RECOVERY


def _add_rates(figures: Figures, receiver: Nginx, load: Steady, capacity: int) -> None:
    calls = list(receiver.calls())
    if len({(job, fire) for job, _, fire in calls}) < len(calls):
        raise RuntimeError("a job was called twice for one scheduled time")
    start, seconds = load.start + 1_000 * ONSET, load.seconds - ONSET
    counted = [(job, at) for job, at, _ in calls if start <= at < load.end]
    children = sum(job % 2 for job, _ in counted)
    by_period = Counter((at - start) // (1_000 * load.period) for _, at in counted)
    fewest = min(by_period[period] for period in range(seconds // load.period))
    add = partial(figures.add, baseline_name="capacity")
    add("calls", "/s", len(counted) / seconds, baseline=capacity)
    add(f"calls in the worst {load.period} s", "/s", fewest / load.period, baseline=capacity)
    add("calls of parents", "/s", (len(counted) - children) / seconds, baseline=capacity / 2)
    add("calls of children", "/s", children / seconds, baseline=capacity / 2)
