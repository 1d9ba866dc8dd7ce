"""CPU time beside another version of Tocsin, databases included."""

import shlex
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import chain
from pathlib import Path

import orjson
from tests.support.processes.process import now_ms, wait_until

from bench import burst, create, lateness, pairs, watch
from bench.context import AnyReceiver, Bench
from bench.jobs import MIX, Steady
from bench.nodes import Cluster, sleep_until
from bench.peers.own import recurring_jobs
from bench.report import Figure, Figures

STEADY_JOBS = 500
"""Jobs of each version that fire every second."""

MONITORS = 200

IDLE_SECONDS = 60
"""The nodes start seconds apart, so a shorter time could hold only one's periodic tasks."""

_NO_BASELINE = "name the other version: --baseline COMMIT, or the path of its tocsin"


def program(version: str, home: Path) -> Path:
    """The ``tocsin`` at a path, or that of a commit, which runs with this one's packages."""
    if Path(version).is_file():
        return Path(version).absolute()
    folder = home / f"version-{version.replace('/', '-')}"
    folder.mkdir(exist_ok=True)
    git = ["git", "-C", Path(__file__).parents[1], "archive", version, "src"]
    archive = subprocess.run(git, stdout=subprocess.PIPE, check=False)
    if archive.returncode:
        raise SystemExit(f"{version} is neither a file nor a commit")
    subprocess.run(["tar", "-xC", folder], input=archive.stdout, check=True)
    subprocess.run([sys.executable, "-m", "compileall", "-q", folder], check=True)
    source, python = shlex.quote(str(folder / "src")), shlex.quote(sys.executable)
    script = folder / "tocsin"
    script.write_text(f'#!/bin/sh\nPYTHONPATH={source} exec {python} -m tocsin "$@"\n')
    script.chmod(0o755)
    return script


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Compare bursts, pings, batch creation, idle CPU and a steady load with ``--baseline``."""
    if bench.baseline is None:
        raise SystemExit(_NO_BASELINE)
    figures = Figures("beside another version" + ", PostgreSQL" * postgres)
    seconds = 5 if bench.quick else 15
    for number in range(bench.runs):
        bench.say(f"versions {number + 1}/{bench.runs}")
        with bench.receiver() as receiver, pairs.start_versions(bench, postgres=postgres) as pair:
            add = partial(pairs.add_figure, figures)
            add("CPU per fire in a burst", "µs", _burst(pair, receiver, bench.burst_size))
            paths = [pairs.add_monitors(cluster, MONITORS) for cluster in pair]
            _pings(pair, paths, 1, concurrency=MONITORS)  # The first ones fill caches.
            add("CPU per ping, one at a time", "µs", _pings(pair, paths, 10, concurrency=1))
            add("CPU per ping, many at once", "µs", _pings(pair, paths, 60, concurrency=MONITORS))
            for kind, jobs in _waiting_jobs(5 * bench.burst_size):
                add(f"CPU per {kind} job in batches", "µs", _batches(pair, jobs))
            time.sleep(3)  # Checkpoints and garbage collection follow the batches.
            add("CPU while those jobs wait", "%", pairs.idle_percent(pair, IDLE_SECONDS))
            for cluster in pair:
                cluster.create(lateness.definitions(receiver, STEADY_JOBS, now_ms()))
            steady = pairs.cpu_per_fire(pair, STEADY_JOBS, 2 * seconds)
            add("CPU per fire under a steady load", "µs", steady)
    return figures.all()


def alternate(bench: Bench) -> list[Figure]:
    """Compare the calls a second of a burst with ``--baseline``. Each has all cores in its turn."""
    if bench.baseline is None:
        raise SystemExit(_NO_BASELINE)
    figures, jobs = Figures("in turns with another version"), bench.burst_size
    for number in range(bench.runs):
        bench.say(f"versions-in-turns {number + 1}/{bench.runs}")
        bursts = []
        for version in (bench.program, bench.baseline):
            with bench.receiver() as receiver, bench.cluster(program=version) as cluster:
                bursts.append(burst.measure(cluster, receiver, jobs))
        pairs.add_figure(figures, "durable fires", "/s", [jobs / one.recorded for one in bursts])
        pairs.add_figure(figures, "CPU per fire", "µs", [1e6 * one.node_cpu for one in bursts])
    return figures.all()


def _burst(pair: Sequence[Cluster], receiver: AnyReceiver, jobs: int) -> list[float]:
    instant = now_ms() + round((burst.AHEAD + 0.5 + len(pair) * jobs / burst.CREATED) * 1_000)
    for cluster in pair:
        cluster.create(burst.definitions(receiver, jobs, instant, MIX))
    if now_ms() > instant - burst.AHEAD * 1_000:
        raise RuntimeError(f"{jobs:,} jobs were not created in time: is the machine busy?")
    sleep_until(instant - burst.AHEAD * 1_000)

    def wait() -> None:
        sleep_until(instant)
        receiver.wait_for(len(pair) * jobs, timeout=300)
        for cluster in pair:
            with cluster.anything_left(instant) as left:
                wait_until(lambda: not left(), "all fires are recorded")

    return [1e6 * one / jobs for one in pairs.cpu_during(pair, wait)]


def _pings(
    pair: Sequence[Cluster], paths: Sequence[list[str]], rounds: int, *, concurrency: int
) -> list[float]:
    def send() -> None:
        for _ in range(rounds):
            for cluster, own in zip(pair, paths, strict=True):
                watch.send(cluster, [watch.get(path) for path in own], concurrency=concurrency)

    return [1e6 * one / (rounds * MONITORS) for one in pairs.cpu_during(pair, send)]


def _waiting_jobs(count: int) -> Iterator[tuple[str, list[dict[str, object]]]]:
    """Jobs by their kind of schedule. The last are those of the sustained load."""
    for kind in ("at", "cron"):
        yield kind, create.definitions(count, kind, kind=kind)
    load = Steady(rate=count // 10, start=now_ms() + 400 * 86_400_000, seconds=10)
    yield "interval", list(chain.from_iterable(recurring_jobs(load, ["http://127.0.0.1:9"])))


def _batches(pair: Sequence[Cluster], jobs: Sequence[dict[str, object]]) -> list[float]:
    def send() -> None:
        for start in range(0, len(jobs), create.BATCH):
            body = orjson.dumps({"jobs": jobs[start : start + create.BATCH]})
            for cluster in pair:
                cluster.first.client.post(
                    "/api/v1/jobs:batch", content=body, headers={"content-type": "application/json"}
                ).raise_for_status()

    return [1e6 * one / len(jobs) for one in pairs.cpu_during(pair, send)]
