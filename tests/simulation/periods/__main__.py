"""Run sequences: ``python -m tests.simulation.periods [SHAPE ...] [--depth 2 | --seeds 100]``."""

import argparse
import sys
import time

from tests.simulation.periods import sequences
from tests.simulation.periods.shapes import SHAPES
from tests.support.stories.deployment import STORES


def _parse():
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.periods")
    parser.add_argument("shapes", nargs="*", metavar="SHAPE", help=f"of {', '.join(SHAPES)}")
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--remedies", type=int, default=1, help="after each typical failure")
    which.add_argument("--depth", type=int, help="run all sequences up to this length")
    which.add_argument("--seeds", type=int, help="run this many long sequences")
    which.add_argument("--steps", help="run and print one sequence, such as fail:dump,bulk")
    parser.add_argument("--first-seed", type=int, default=0)
    parser.add_argument("--store", choices=STORES, default="sqlite")
    parser.add_argument("--no-repair", action="store_true", help="check only promises 1 to 3")
    parser.add_argument("--list", action="store_true", help="name all failed sequences, untraced")
    options = parser.parse_args()
    if unknown := set(options.shapes) - set(SHAPES):
        parser.error(f"{', '.join(unknown)} is not one of {', '.join(SHAPES)}")
    return options


def _select(shape, options):
    if options.steps:
        return [tuple(options.steps.split(","))]
    if options.seeds:
        return [sequences.seeded(shape, options.first_seed + seed) for seed in range(options.seeds)]
    if options.depth:
        return sequences.every_sequence(shape, options.depth)
    return sequences.after_openings(shape, options.remedies)


def main():
    options, summaries, status = _parse(), [], 0
    store, repair = options.store, not options.no_repair
    for shape in options.shapes or SHAPES:
        started = time.process_time()
        results = sequences.run(shape, _select(shape, options), store, repair=repair)
        seconds, groups = time.process_time() - started, sequences.by_kind(results)
        if options.steps and not groups:
            print("\n".join(results[0].trace))
        for kind, failed in groups.items():
            status, shortest = 1, failed[0]
            if options.list:
                print(shape, *kind, *(f"\n  {','.join(result.steps)}" for result in failed))
                continue
            if options.seeds:
                shortest = sequences.shorten(shortest, kind, store, repair=repair)
            print(sequences.describe(kind, shortest, len(failed), store), end="\n\n", flush=True)
        promises = [{found.promise for found in result.violations} for result in results]
        counts = (sum(promise in broken for broken in promises) for promise in range(1, 4 + repair))
        summaries.append(
            f"{shape}: {len(results)} sequences in {seconds:.1f} s of CPU;"
            f" {sum(map(bool, promises))} failed, by promise {', '.join(map(str, counts))}"
        )
    print("\n".join(summaries))
    return status


sys.exit(main())
