"""Run seeds: ``python -m tests.simulation.jobs.work 123 [--count 100] [--trace]``."""

import argparse
import sys
import time
from collections import defaultdict

from tests.simulation.jobs.work.oracle import CHECKS, judge
from tests.simulation.jobs.work.scenario import run_seed
from tests.support.stories.deployment import STORES


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.jobs.work")
    parser.add_argument("seed", type=int, nargs="+", help="the first seed")
    parser.add_argument("--count", type=int, default=1, help="how many seeds to run from each")
    parser.add_argument("--store", choices=STORES, default="sqlite")
    parser.add_argument("--trace", action="store_true", help="print what happened")
    options = parser.parse_args()
    seeds = [first + offset for first in options.seed for offset in range(options.count)]
    started, violated = time.process_time(), defaultdict(list)
    for seed in seeds:
        world = run_seed(seed, options.store)
        if options.trace:
            print("\n".join(world.trace))
        for broken in judge(world.records.values()):
            print(f"seed {seed}: {broken}", flush=True)
            violated[broken.kind].append(seed)
    failed = len(set().union(*violated.values()))
    print(f"{len(seeds)} seeds, {failed} failed, {time.process_time() - started:.1f} s of CPU")
    for kind in CHECKS:
        print(f"  {kind}: {len(violated[kind])} in {len(set(violated[kind]))} seeds")
    return 1 if failed else 0


sys.exit(main())
