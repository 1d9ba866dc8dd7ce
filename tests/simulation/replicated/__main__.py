"""Run seeds: ``python -m tests.simulation.replicated 123 [--count 100] [--trace]``."""

import argparse
import sys
import time
from collections import Counter

from tests.simulation.replicated.chance import build, story


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.replicated")
    parser.add_argument("seed", type=int, help="the (first) seed")
    parser.add_argument("--count", type=int, default=1, help="how many seeds from there")
    parser.add_argument("--trace", action="store_true", help="print what happened")
    options = parser.parse_args()
    began, failed = time.process_time(), 0
    seen: Counter[str] = Counter()
    for seed in range(options.seed, options.seed + options.count):
        cluster = build(seed)
        try:
            cluster.run(story)
        except Exception as error:
            failed += 1
            print(f"seed {seed}: {error!r}", flush=True)
        seen += cluster.seen
        for line in cluster.trace if options.trace else ():
            print(*line)
    print(", ".join(f"{what}: {count}" for what, count in seen.most_common()))
    print(f"{options.count} seeds, {failed} failed, {time.process_time() - began:.1f} s of CPU")
    return 1 if failed else 0


sys.exit(main())
