"""An hour of mixed jobs at half their sustainable rate, while retention deletes what they store.

A call that is missing or doubled fails the run. CPU per call and memory should stay flat.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from statistics import median

from tests.support.processes.process import now_ms

from bench import features, pairs, sustained
from bench.context import Bench
from bench.jobs import Steady
from bench.nginx import Nginx
from bench.nodes import Cluster, sleep_until
from bench.peers.program import memory_mb
from bench.report import Figure, Figures

PARTS = 12
"""The run is measured in so many parts. History expires after two of them."""

SETTLED = 3
"""The parts that pass before retention has reached its pace."""


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Find the mix's highest rate with short probes unless ``--rate`` is given, then hold half."""
    attempt = partial(_hold, bench, postgres=postgres)
    rate = bench.rate
    if rate is None:
        highest = sustained.highest(
            attempt, probe=sustained.PROBE, seconds=sustained.PROBE, first=bench.first_rate
        )
        rate = round(highest.values["rate"] / 2)
    seconds = PARTS * bench.seconds
    trial = attempt(rate, seconds)
    if trial.failure:
        raise RuntimeError(trial.failure)
    values = trial.values
    figures = Figures(f"{rate:,} mixed runs a second for {seconds} s" + ", PostgreSQL" * postgres)
    figures.add("start delay p99", "ms", values["p99"])
    for name, unit in (("CPU per run", "µs"), ("memory", "MB"), ("history", "runs")):
        parts = [values[f"{name} {part}"] for part in range(SETTLED, PARTS)]
        first, last = median(parts[:3]), median(parts[-3:])
        figures.add(f"{name}, last quarter", unit, last, baseline_name="second", baseline=first)
    return figures.all()


def _hold(bench: Bench, rate: int, seconds: int, *, postgres: bool) -> sustained.Trial:
    env = {"TOCSIN_RETENTION": f"{max(60, 2 * seconds // PARTS)}s"}
    with bench.fast_receiver() as receiver, bench.cluster(postgres=postgres, env=env) as cluster:
        load = Steady(rate=rate, start=0, seconds=sustained.WARM_UP + seconds)
        load = replace(load, start=now_ms() + 5_000 + 3 * load.recurring_jobs)
        features.create_jobs(cluster, receiver, features.MIXED, load)
        if now_ms() > load.start:
            raise RuntimeError("the jobs were not created in time: is the machine busy?")
        values = {"rate": float(rate), **dict(_watch(bench, cluster, receiver, load, seconds))}
        sleep_until(load.end + 3_000)
        failure, delays = sustained.judge(load, _omit_retries(receiver))
        achieved = receiver.logged() / (load.seconds + 3)
    bench.say(f"{rate:,}/s for {seconds} s: {failure or 'sustained'}, p99 {delays['p99']:,.0f} ms")
    return sustained.Trial(failure=failure, achieved=achieved, values=values | delays)


def _omit_retries(receiver: Nginx) -> Iterator[tuple[int, int, int]]:
    failed = set()
    for job, arrived, fire in receiver.calls():
        if (job, fire) not in failed:
            yield job, arrived, fire
        if job % features.DOWN_ONE_IN == 0:
            failed.add((job, fire))


def _watch(
    bench: Bench, cluster: Cluster, receiver: Nginx, load: Steady, seconds: int
) -> Iterator[tuple[str, float]]:
    """Yield the figures of each part."""
    begin = load.end - 1_000 * seconds
    sleep_until(begin)
    for part in range(PARTS):
        end = begin + 1_000 * seconds * (part + 1) // PARTS
        before = receiver.logged()
        (cpu,) = pairs.cpu_during([cluster], partial(sleep_until, end))
        figures = {
            "calls": receiver.logged() - before,
            "CPU per run": 1e6 * cpu * PARTS / (load.rate * seconds),
            "memory": memory_mb(cluster.first.pid),
            "history": cluster.query("SELECT count(*) FROM executions")[0][0],
        }
        if seconds > sustained.PROBE:
            bench.say(", ".join(f"{name} {value:,.0f}" for name, value in figures.items()))
        yield from ((f"{name} {part}", value) for name, value in figures.items())
