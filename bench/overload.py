"""What one namespace's overload does to another namespace.

``--rate`` is the sustainable rate, and the busy namespace brings ``FACTOR`` times that. The quiet
one calls the same origin. Its delays at the onset, until the node has noticed the overload, are
reported apart. A call that is missing at the end is late by the time for which it was waited.
"""

import time
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from tests.support.processes.process import now_ms, rfc3339

from bench import chain_overload
from bench.context import AnyReceiver, Bench
from bench.jobs import Steady, target
from bench.nodes import Cluster, sleep_until
from bench.report import Figure, Figures, percentile

FACTOR = 1.5
SUSTAINABLE = 7_000
"""Calls a second, unless ``--rate`` is given."""

ONSET = 3_000
"""Milliseconds in which the fires that were claimed ahead run out, and a backlog begins."""

JOBS = 10
"""Quiet jobs of each kind. Each fires every second."""

CREATED = 3
"""Jobs in a millisecond that are created at least; creating more slowly fails the run."""

QUIET = {"Tocsin-Namespace": "quiet"}

KINDS: dict[str, dict[str, Any]] = {
    "plain": {},
    "overlap: skip": {"overlap": "skip"},
    "in a pool": {"pool": "pool"},
}


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Measure an overload of plain jobs and one of chains, which ``--kind`` can select alone."""
    if bench.kind == chain_overload.KIND:
        return chain_overload.run(bench, postgres=postgres)
    figures = _run_beside_quiet_namespace(bench, postgres=postgres)
    # `--rate` is the capacity for plain jobs here, so that for chains has to be measured.
    return figures + chain_overload.run(replace(bench, rate=None), postgres=postgres)


def _run_beside_quiet_namespace(bench: Bench, *, postgres: bool) -> list[Figure]:
    """Measure the quiet namespace's start delays, and the busy one's rate."""
    rate, seconds = round(FACTOR * (bench.rate or SUSTAINABLE)), 15 if bench.quick else 60
    figures = Figures(f"beside {rate:,} calls a second" + ", PostgreSQL" * postgres)
    for number in range(bench.runs):
        bench.say(f"overload {number + 1}/{bench.runs}: {rate:,} a second")
        with bench.receiver() as receiver, bench.cluster(postgres=postgres) as cluster:
            _one_run(figures, cluster, receiver, rate, seconds)
    return figures.all()


on_postgres = partial(run, postgres=True)


def _one_run(
    figures: Figures, cluster: Cluster, receiver: AnyReceiver, rate: int, seconds: int
) -> None:
    start = (now_ms() + 10 * rate // CREATED) // 1_000 * 1_000 + 3_000
    load = Steady(rate=rate, start=start, seconds=seconds)
    cluster.create(
        [
            _job(f"busy-{number}", receiver, number, f"{load.period}s", load.due(number))
            for number in range(load.recurring_jobs)
        ]
    )
    quiet = _create_quiet_jobs(cluster, receiver, start)
    if now_ms() > start:
        raise RuntimeError(f"{load.recurring_jobs:,} jobs were not created in time")
    sleep_until(start)
    triggered = []
    while now_ms() < load.end:
        answer = cluster.first.client.post("/api/v1/jobs/manual/trigger", headers=QUIET)
        triggered.append(answer.raise_for_status().json()["job_id"])
        time.sleep(0.2)
    sleep_until(load.end + 2_000)
    now, busy = now_ms(), list[float]()
    arrived: dict[str, dict[int, float]] = defaultdict(dict)
    for arrival in receiver.arrivals():
        at = arrival.at_ns / 1e6
        if arrival.job_id in quiet or arrival.job_id == triggered[0]:
            arrived[arrival.job_id][arrival.fire_ms] = at
        elif at < load.end:
            busy.append(at - arrival.fire_ms)
    delays: dict[str, list[tuple[int, float]]] = defaultdict(list)
    for job_id, (kind, first) in quiet.items():
        fires = range(first, load.end, 1_000)
        delays[kind] += [(fire, arrived[job_id].get(fire, now) - fire) for fire in fires]
    delays["trigger"] = [(fire, at - fire) for fire, at in arrived[triggered[0]].items()]
    delays["trigger"] += [(load.end, now - load.end)] * (len(triggered) - len(delays["trigger"]))
    for kind, values in delays.items():
        later = [delay for fire, delay in values if fire >= start + ONSET]
        _add_delays(figures, f"quiet, {kind}", later)
        onset = max(delay for fire, delay in values if fire < start + ONSET)
        figures.add(f"quiet, {kind}: longest at the onset", "ms", onset)
    figures.add("busy: calls", "/s", len(busy) / seconds)
    _add_delays(figures, "busy", busy)


def _add_delays(figures: Figures, name: str, delays: Sequence[float]) -> None:
    for part, label in ((0.5, "p50"), (0.99, "p99")):
        figures.add(f"{name}: start delay {label}", "ms", percentile(delays, part))


def _job(name: str, receiver: AnyReceiver, number: int, every: str, first: int) -> dict[str, Any]:
    schedule = {"every": every, "anchor": rfc3339(first), "starts_at": rfc3339(first)}
    return {"name": name, "schedule": schedule, "target": target(receiver.url(""), number)}


def _create_quiet_jobs(
    cluster: Cluster, receiver: AnyReceiver, start: int
) -> dict[str, tuple[str, int]]:
    """Return the kind and the first fire time of each recurring job, by id."""

    def put(path: str, body: dict[str, Any]) -> Any:
        answer = cluster.first.client.put(f"/api/v1/{path}", json=body, headers=QUIET)
        return answer.raise_for_status().json()

    put("pools/pool", {"concurrency": 100})
    put("jobs/manual", {"schedule": {"cron": "0 0 1 1 *"}, "target": target(receiver.url(""), 0)})
    jobs = {}
    for index, (kind, fields) in enumerate(KINDS.items()):
        for number in range(JOBS):
            first = start + (number * len(KINDS) + index) * 1_000 // (JOBS * len(KINDS))
            job = _job(f"quiet-{index}-{number}", receiver, 0, "1s", first) | fields
            jobs[put(f"jobs/{job['name']}", job)["id"]] = kind, first
    job = {"target": target(receiver.url(""), 0)}
    for number in range(JOBS):
        # A child's fire time is its parent's, so its delay includes the parent's run.
        child = put(f"jobs/child-{number}", job | {"after": [f"quiet-0-{number}"]})
        jobs[child["id"]] = "child, since its parent was due", start + number * 1_000 // JOBS
    return jobs
