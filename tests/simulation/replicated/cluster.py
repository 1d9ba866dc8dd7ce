"""Nodes around one log, and what is seen of them from outside."""

import asyncio
import inspect
import itertools
import logging
import random
import sqlite3
import sys
from collections import Counter
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import closing
from pathlib import Path
from typing import Any

import structlog

from tests.simulation.replicated.node import Node
from tests.support.store.consensus import MemoryConsensus
from tests.support.store.copies import Rows, entries, first_copy, found, quick_folder
from tests.support.stories.virtual_loop import PROCESS, Process, VirtualLoop

STRAY = ("stray", "a row that no leader wrote")


class Cluster:
    """The whole of a simulation. ``run`` it once; nothing goes wrong unless it is asked for."""

    folder: Path

    def __init__(self, seed: int = 0, *, shuffled: bool = False, fires: bool = False) -> None:
        self.rng = random.Random(seed)
        self.loop = VirtualLoop(self.rng if shuffled else None)
        self.fires = fires
        """Whether the nodes have engines."""
        self.outside = Process(self.loop, "outside")
        self.etcd = MemoryConsensus()
        self.members: dict[str, MemoryConsensus] = {}
        """The etcd of each node whose history differs from ``etcd``."""
        self.options: dict[str, Any] = {}
        self.nodes: dict[str, Node] = {}
        self.skews: Counter[str] = Counter()
        self.odds: dict[str, float] = {}
        """The probability of each fault."""
        self.planned: list[tuple[str, str, str]] = []
        """Faults that come at the next occasion: which, to whom, with which key or question."""
        self.cuts: set[tuple[str, type]] = set()
        self.seen: Counter[str] = Counter()
        """Faults, and events that were logged."""
        self.taken_out: list[tuple[str, str]] = []
        self.calls: list[tuple[str, int]] = []
        self.trace: list[tuple[object, ...]] = []
        self.violations: list[str] = []
        self._processes = [self.outside]
        self._states: dict[int, Rows] = {}
        self._numbers = itertools.count(1)

    def new_id(self) -> str:
        return f"019b0000-0000-7000-8000-{next(self._numbers):012x}"

    def path(self, name: str) -> Path:
        return self.folder / f"{name}.db"

    def note(self, *what: object) -> None:
        self.trace.append((round(self.loop.time(), 4), *what))

    def befalls(self, fault: str, name: str, what: str = "") -> bool:
        if (fault, name, what) in self.planned:
            self.planned.remove((fault, name, what))
        elif fault not in self.odds or self.rng.random() >= self.odds[fault]:
            return False
        self.seen[fault] += 1
        self.note(name, fault, what)
        return True

    def start(self, name: str, **options: Any) -> Node:
        """Start a node, in the place of that with its name."""
        if name in self.nodes:
            self.nodes[name].kill()
        self.note(name, "starts")
        node = self.nodes[name] = Node(self, name, **self.options | options)
        self._processes.append(node)
        return node

    async def gather(self, count: int = 3, file: bytes = b"", **options: Any) -> list[Node]:
        """Start nodes that have the first copy; the first of them leads."""
        await found(self.etcd)
        for number in range(1, count + 1):
            self.path(f"n{number}").write_bytes(file or first_copy())
            await self.start(f"n{number}", **options).opened
            await self.leader()
        await asyncio.sleep(0.02)
        return self.living

    def tamper(self, name: str, statement: str, *values: object) -> None:
        """Change a copy behind the back of its node."""
        with closing(sqlite3.connect(self.path(name), isolation_level=None, timeout=0)) as driver:
            driver.execute(statement, values)

    def wipe(self, name: str) -> None:
        for path in self.folder.glob(f"{name}.db*"):
            path.unlink()

    @property
    def living(self) -> list[Node]:
        return [node for node in self.nodes.values() if node.alive and not node.paused]

    @property
    def leaders(self) -> list[Node]:
        """Those that believe that they lead."""
        return [node for node in self.living if node.status.is_leader]

    async def until(self, condition: Callable[[], object], within: float = 30) -> None:
        began = self.loop.time()
        while not condition():
            waited = self.loop.time() - began
            states = [node.status.state for node in self.living if waited > within]
            assert waited <= within, f"not within {within} s: {condition.__name__}; {states}"
            await asyncio.sleep(min(0.1, 0.002 + waited / 4))

    async def leader(self) -> Node:
        await self.until(lambda: len(self.leaders) == 1)
        return self.leaders[0]

    async def agreed(self) -> Rows:
        """Wait until all that live know one leader, and have the whole log and the same rows."""

        def converges() -> bool:
            if len(self.leaders) != 1:
                return False
            leader, last = self.leaders[0], entries(self.etcd)[-1:]
            wanted = (leader.name, last[0].revision if last else 0, "")
            return (
                all(
                    (one.replica.roster.leader.name, one.copy.position, one.status.unusable)
                    == wanted
                    for one in self.living
                )
                and len({frozenset(one.rows.items()) for one in self.living}) == 1
            )

        await self.until(converges)
        return self.living[0].rows

    def compare(self, name: str, position: int, rows: Rows) -> None:
        rows["facts"] = rows.get("facts", frozenset()) - {STRAY}
        if self._states.setdefault(position, rows) != rows:
            self.violations.append(f"{name} differs from another copy at position {position}")

    def run(self, story: Callable[[Cluster], Awaitable[None]]) -> None:
        """Raises ``AssertionError`` where a promise was broken."""

        async def main() -> None:
            try:
                await story(self)
            finally:
                # What happens while everything is torn down says nothing.
                broken = [*self.violations, *map(repr, self.loop.errors)]
                self.note("the end")
                assert not broken, "\n".join(broken[:5])

        before = structlog.get_config()
        structlog.configure(
            processors=[self._logged],
            wrapper_class=structlog.make_filtering_bound_logger(logging.INFO),
            cache_logger_on_first_use=False,
        )
        with quick_folder() as self.folder:
            try:
                self.loop.run(main(), lambda: self._processes)
            finally:
                structlog.configure(**before)
                for process in self._processes:
                    process.kill()

    def _logged(self, _logger: Any, _method: str, fields: Any) -> Any:
        event, process = fields.get("event"), PROCESS.get()
        name = process.name if process else ""
        self.seen[event] += 1
        self.note(name, event, fields.get("reason") or fields.get("error") or "")
        if event == "copy.unusable":
            self.taken_out.append((name, fields["reason"]))
        if fields.get("exc_info"):
            self.violations.append(f"a bug was logged: {fields} {sys.exception()!r}")
        raise structlog.DropEvent


def scenario(story: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., None]:
    """Make a test of a story, whose first argument is the cluster."""

    def test(**fixtures: Any) -> None:
        Cluster().run(lambda cluster: story(cluster, **fixtures))

    others = list(inspect.signature(story).parameters.values())[1:]
    test.__signature__ = inspect.Signature(others)  # type: ignore[attr-defined]
    return test
