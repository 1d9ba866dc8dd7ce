"""Run seeds: ``python -m tests.simulation.alerts 123 [--count 100] [--trace]``."""

import argparse
import sys
import time
from collections import Counter

from tests.simulation.alerts.deferred import DeferredScenario
from tests.simulation.alerts.dependencies import DependencyScenario
from tests.simulation.alerts.runners import RunnerScenario
from tests.simulation.alerts.scenario import Scenario
from tests.simulation.alerts.stretches.oracle import Oracle
from tests.simulation.alerts.stretches.trace import list_lines
from tests.simulation.alerts.stretches.world import simulate
from tests.simulation.alerts.world import World
from tests.support.stories.deployment import STORES

SCENARIOS = {
    "plain": Scenario,
    "deferred": DeferredScenario,
    "runners": RunnerScenario,
    "dependencies": DependencyScenario,
}


def run_world(seed, options):
    """Return the violations of a seed, what was checked, and the trace."""
    world = World(seed, options.store, lower_caps=True)
    try:
        violations = world.run(SCENARIOS[options.scenario](world).run)
    except AssertionError as error:
        violations = {"request rejected": error}
    return violations, world.oracle.checked, world.trace


def run_stretches(seed, options):
    try:
        record = simulate(seed, options.store)
    except AssertionError as error:
        return {"request rejected": error}, Counter(), []
    oracle = Oracle(record)
    return oracle.violations, oracle.checked, list_lines(record)


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.alerts")
    parser.add_argument("seed", type=int, nargs="+", help="the first seed")
    parser.add_argument("--count", type=int, default=1, help="how many seeds to run from each")
    parser.add_argument("--store", choices=STORES, default="sqlite")
    parser.add_argument("--scenario", choices=[*SCENARIOS, "stretches"], default="plain")
    parser.add_argument("--trace", action="store_true", help="print what happened")
    options = parser.parse_args()
    run = run_stretches if options.scenario == "stretches" else run_world
    seeds = [first + offset for first in options.seed for offset in range(options.count)]
    started, failed, violated, checked = time.process_time(), 0, Counter(), Counter()
    for seed in seeds:
        violations, checks, trace = run(seed, options)
        if options.trace:
            print("\n".join(trace))
        for kind, text in violations.items():
            print(f"seed {seed}: {kind}: {text}", flush=True)
        failed += bool(violations)
        violated.update(violations.keys())
        checked.update((+checks).keys())
    print(f"{len(seeds)} seeds, {failed} failed, {time.process_time() - started:.1f} s of CPU")
    for kind in sorted(checked | violated):
        print(f"  {kind}: checked in {checked[kind] or len(seeds)}, found in {violated[kind]}")
    return 1 if failed else 0


sys.exit(main())
