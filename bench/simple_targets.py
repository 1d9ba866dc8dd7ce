"""How long connecting ahead keeps another client of a simple HTTPS server waiting."""

import time
from contextlib import closing

from tests.support.process import Tocsin, now_ms
from tests.support.simple_targets import CASES, Case, create_jobs, lost_attempts, serve

from bench.context import Bench
from bench.report import Figure, Figures

PERIOD = 4_000
"""Milliseconds between fires; more than an unused connection lasts."""

LIMIT = 300
"""Milliseconds that another client should wait at most after the first fire."""


def run(bench: Bench) -> list[Figure]:
    """Measure each case."""
    found = []
    for case in CASES.values():
        figures = Figures(case.title)
        for number in range(bench.runs):
            bench.say(f"{case.title} {number + 1}/{bench.runs}")
            _measure(bench, case, figures)
        found += figures.all()
    return found


def _measure(bench: Bench, case: Case, figures: Figures) -> None:
    fires = 2 if bench.quick else 5
    options = ("--processes", str(case.processes))
    with (
        bench.directory() as home,
        serve(home, case.workers) as target,
        closing(Tocsin(home, env={**target.env, **bench.env}, options=options)) as node,
    ):
        node.start()
        first = now_ms() + PERIOD
        create_jobs(node, target, case, first=first, every=f"{PERIOD}ms", timeout="1500ms")
        waits = []
        while (began := now_ms()) < first + (fires - 0.5) * PERIOD:
            if not target.visit():
                raise RuntimeError("the target has stopped")
            waits.append((began, now_ms() - began))
            time.sleep(0.05)
        node.terminate()
        lost = lost_attempts(node)
        calls = [one for one in target.seen("request") if one.fire_time]
    if not case.paused and len(calls) < fires * case.jobs - len(lost):
        raise RuntimeError(f"{len(calls)} of {fires * case.jobs} calls have arrived")
    split = first + PERIOD // 2
    at_first = max(wait for began, wait in waits if began < split)
    later = max(wait for began, wait in waits if began >= split)
    figures.add("worst wait, first fire", "ms", at_first)
    figures.add("worst wait, later", "ms", later, baseline_name="limit", baseline=LIMIT)
    figures.add("lost attempts", "", len(lost))
