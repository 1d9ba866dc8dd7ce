"""Run seeds: ``python -m tests.simulation.jobs 123 [--count 100] [--trace]``."""

import argparse
import sys
import time
from collections import Counter, defaultdict

from tests.simulation.jobs.oracle import judge
from tests.simulation.jobs.user import User
from tests.simulation.jobs.world import World
from tests.support.stories.deployment import STORES


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.jobs")
    parser.add_argument("seed", type=int, nargs="+", help="the first seed")
    parser.add_argument("--count", type=int, default=1, help="how many seeds to run from each")
    parser.add_argument("--store", choices=STORES, default="sqlite")
    parser.add_argument("--trace", action="store_true", help="print what happened")
    options = parser.parse_args()
    seeds = [first + offset for first in options.seed for offset in range(options.count)]
    started, violated, checked = time.process_time(), defaultdict(list), Counter()
    for seed in seeds:
        world = World(seed, options.store)
        verdict = judge(world.run(User(world).run))
        if options.trace:
            print("\n".join(world.trace))
            for job in world.history.jobs.values():
                for run in job.runs:
                    print(f"{job} {run} is due at {run.due:.2f} and ends at {run.ended:.2f}")
        for kind, text in verdict.violations.items():
            print(f"seed {seed}: {kind}: {text}", flush=True)
            violated[kind].append(seed)
        checked.update(verdict.checked.keys())
    failed = len(set().union(*violated.values()))
    print(f"{len(seeds)} seeds, {failed} failed, {time.process_time() - started:.1f} s of CPU")
    for kind in sorted(checked):
        print(f"  {kind}: checked in {checked[kind]}, found in {len(violated[kind])}")
    return 1 if failed else 0


sys.exit(main())
