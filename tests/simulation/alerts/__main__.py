"""Run seeds: ``python -m tests.simulation.alerts 123 [--count 100] [--trace]``."""

import argparse
import sys
import time
from collections import Counter

from tests.simulation.alerts.deferred import DeferredScenario
from tests.simulation.alerts.dependencies import DependencyScenario
from tests.simulation.alerts.deployment import STORES
from tests.simulation.alerts.runners import RunnerScenario
from tests.simulation.alerts.scenario import Scenario
from tests.simulation.alerts.world import World

SCENARIOS = {
    "plain": Scenario,
    "deferred": DeferredScenario,
    "runners": RunnerScenario,
    "dependencies": DependencyScenario,
}


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.alerts")
    parser.add_argument("seed", type=int, nargs="+", help="the first seed")
    parser.add_argument("--count", type=int, default=1, help="how many seeds to run from each")
    parser.add_argument("--store", choices=STORES, default="sqlite")
    parser.add_argument("--scenario", choices=SCENARIOS, default="plain")
    parser.add_argument("--trace", action="store_true", help="print what happened")
    options = parser.parse_args()
    seeds = [first + offset for first in options.seed for offset in range(options.count)]
    started, failed, violated, checked = time.process_time(), 0, Counter(), Counter()
    for seed in seeds:
        world = World(seed, options.store, lower_caps=True)
        try:
            violations = world.run(SCENARIOS[options.scenario](world).run)
        except AssertionError as error:
            violations = {"request rejected": error}
        if options.trace:
            print("\n".join(world.trace))
        for kind, text in violations.items():
            print(f"seed {seed}: {kind}: {text}", flush=True)
        failed += bool(violations)
        violated.update(violations.keys())
        checked.update((+world.oracle.checked).keys())
    print(f"{len(seeds)} seeds, {failed} failed, {time.process_time() - started:.1f} s of CPU")
    for kind in sorted(checked | violated):
        print(f"  {kind}: checked in {checked[kind] or len(seeds)}, found in {violated[kind]}")
    return 1 if failed else 0


sys.exit(main())
