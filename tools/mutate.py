"""Measure how many small faults in the rules the fast unit tests of their subject notice.

Cosmic Ray makes the faults, one at a time and in a copy of the source. This program draws a seeded
sample of them: first a place inside a function, then one of the changes that fit there.
"""

import argparse
import difflib
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter, defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from queue import SimpleQueue
from typing import Any, NamedTuple

from cosmic_ray import plugins
from cosmic_ray.ast import ast_nodes, get_ast
from cosmic_ray.mutating import mutate_code

ROOT = Path(__file__).resolve().parents[1]
DOMAIN = ROOT / "src/tocsin/domain"
SUBJECTS = ("alerts", "monitors", "periods")

TIMEOUT = 120
"""Seconds after which the tests count as failed, since a fault can cause an endless loop."""

_ORDER = "(Eq|NotEq|Lt|LtE|Gt|GtE)"
OPERATORS = re.compile(
    rf"core/(ReplaceComparisonOperator_({_ORDER}_{_ORDER}|Is_IsNot|IsNot_Is)"
    r"|ReplaceBinaryOperator_(Add_Sub|Sub_Add|Mul_Add|FloorDiv_Mul|Div_Mul|BitOr_BitAnd|BitAnd_BitOr)"
    r"|ReplaceUnaryOperator_Delete_\w+|AddNot|NumberReplacer|ZeroIterationForLoop"
    r"|Replace(True|False|And|Or|Break|Continue)With\w+)"
)
"""The slips that people make. Most other operators raise a ``TypeError``, which any test sees."""


class Change(NamedTuple):
    """One fault, as Cosmic Ray identifies it."""

    path: Path
    line: int
    operator: str
    occurrence: int


def is_in_function_body(node: Any) -> bool:
    """Whether a node of the syntax tree is code that a function runs, and not an annotation."""
    while (parent := node.parent) is not None:
        if parent.type == "annassign" and node is parent.children[1]:
            return False
        if parent.type == "funcdef":
            return node is parent.children[-1]
        node = parent
    return False


def list_places(path: Path) -> Iterator[list[Change]]:
    """Yield the possible changes for each place in a file."""
    nodes, places = list(ast_nodes(get_ast(path.read_text()))), defaultdict(list)
    for name in sorted(filter(OPERATORS.fullmatch, plugins.operator_names())):
        operator = plugins.get_operator(name)()
        found = ((node, span) for node in nodes for span in operator.mutation_positions(node))
        for occurrence, (node, span) in enumerate(found):
            if is_in_function_body(node):
                places[span].append(Change(path, span[0][0], name, occurrence))
    return (places[span] for span in sorted(places))


def run_tests(subject: str, source: Path, selection: str) -> bool:
    """Return whether a subject's fast unit tests pass on a copy of the source."""
    command = [sys.executable, "-m", "pytest", "-qx", "--tier=fast"]
    command += ["--tb=no", selection or f"tests/unit/{subject}"]
    env = os.environ | {"PYTHONPATH": str(source), "PYTHONDONTWRITEBYTECODE": "1"}
    try:
        done = subprocess.run(
            command, cwd=ROOT, env=env, capture_output=True, timeout=TIMEOUT, check=False
        )
    except subprocess.TimeoutExpired:
        return False
    return done.returncode == 0


def find_subject(path: Path) -> str:
    """Return the name of the folder in ``domain`` that holds a file."""
    return path.relative_to(DOMAIN).parts[0]


def try_change(change: Change, copies: SimpleQueue[Path], selection: str) -> bool:
    """Return whether the tests notice a change, and print it if they do not."""
    original, source = change.path.read_text(), copies.get()
    changed = mutate_code(original, plugins.get_operator(change.operator)(), change.occurrence)
    copy = source / change.path.relative_to(ROOT / "src")
    copy.write_text(changed)
    survives = run_tests(find_subject(change.path), source, selection)
    copy.write_text(original)
    copies.put(source)
    if survives:
        lines = difflib.unified_diff(original.splitlines(), changed.splitlines(), n=0, lineterm="")
        shown = [f"{line[0]} {line[1:].strip()}" for line in list(lines)[3:]]
        print(f"{change.path.relative_to(ROOT)}:{change.line}", *shown, sep="\n  ", flush=True)
    return not survives


def main() -> None:
    """Print the changes that survive, and the share that the tests notice."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("paths", nargs="*", type=Path, help="files or folders of the domain")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=150, help="the size of the sample")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--tests", default="", help="a test file, instead of the subject's folder")
    options = parser.parse_args()
    roots = [path.resolve() for path in options.paths] or [DOMAIN / name for name in SUBJECTS]
    files = sorted(
        {file for root in roots for file in (*root.rglob("*.py"), root) if file.is_file()}
    )
    places = [place for file in files for place in list_places(file)]
    dice = random.Random(options.seed)  # noqa: S311
    sample = sorted(map(dice.choice, dice.sample(places, min(options.count, len(places)))))
    tried = Counter(find_subject(change.path) for change in sample)
    copies = SimpleQueue[Path]()
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(options.jobs) as pool:
        for number in range(options.jobs):
            copies.put(shutil.copytree(ROOT / "src", Path(folder, str(number))))
        if not all(run_tests(subject, ROOT / "src", options.tests) for subject in tried):
            sys.exit("The tests fail without a change.")
        results = list(pool.map(lambda change: try_change(change, copies, options.tests), sample))
    caught = Counter(
        find_subject(change.path)
        for change, is_caught in zip(sample, results, strict=True)
        if is_caught
    )
    for subject in tried:
        print(f"{subject}: {caught[subject]} of {tried[subject]} caught")
    print(f"in all: {caught.total()} of {len(sample)}, from {len(places):,} places")


if __name__ == "__main__":
    main()
