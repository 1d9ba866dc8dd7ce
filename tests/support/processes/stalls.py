"""Detects that the machine has stalled a node, which may then lose its lease like a frozen one."""

import contextlib
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

import httpx

PROBE_PATH = "/api/probe"
"""A node responds with 404, without using its database."""

PROBE_INTERVAL = 0.25
MIN_STALL_NS = 2_000_000_000
"""Half of the shortest lease of a watched node."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Stall:
    node: str
    began_ns: int
    ended_ns: int


class StallDetector:
    """Probes nodes, each from a thread, and records when one does not respond."""

    def __init__(self) -> None:
        self.stalls: list[Stall] = []
        self._closed = threading.Event()
        self._threads: list[threading.Thread] = []

    @property
    def stalled_nodes(self) -> set[str]:
        return {one.node for one in self.stalls}

    def watch(self, node: str, probe: Callable[[], object]) -> None:
        """Call ``probe`` until ``close``. It requests `PROBE_PATH` from the node."""
        self._threads.append(threading.Thread(target=self._run, args=(node, probe), daemon=True))
        self._threads[-1].start()

    def close(self) -> None:
        self._closed.set()
        for thread in self._threads:
            thread.join()

    def _run(self, node: str, probe: Callable[[], object]) -> None:
        previous = time.time_ns()
        while not self._closed.wait(PROBE_INTERVAL):
            with contextlib.suppress(httpx.TransportError):
                probe()
            now = time.time_ns()
            if now - previous > MIN_STALL_NS:
                self.stalls.append(Stall(node=node, began_ns=previous, ended_ns=now))
            previous = now
