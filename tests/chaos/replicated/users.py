"""Clients that create jobs through every node, whatever happens to it, and note the answers.

Each job fires within a second. A fifth are slow, a tenth fail once, and a tenth are delivered at
most once.
"""

import random
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import pairwise

import httpx

from tests.chaos.engine.evidence import OneShot, soon
from tests.support.processes.process import AUTHORIZED
from tests.support.processes.replicas import Member
from tests.support.scale import SCALE

PORT = 7383
"""Of the API of each node, at its own address."""

PAUSE = 0.2
BATCH = max(1, round(4 * SCALE))
MOST_REQUESTS = 3_000


class Users:
    """One for each node. Their jobs call ``origin`` within a second."""

    def __init__(self, nodes: Sequence[Member], origin: str, stem: str) -> None:
        self._origin = origin
        self._stem = stem
        self._over = threading.Event()
        self._answered_at: list[float] = []
        self.sent = dict.fromkeys(nodes, 0)
        """How many jobs; the name of each ends with its number."""
        self.acknowledged: dict[Member, list[OneShot]] = {node: [] for node in nodes}
        self.in_doubt: list[list[OneShot]] = []
        """Batches that may have been stored. No others may exist."""
        self._threads = ThreadPoolExecutor(len(nodes))
        self._running = [self._threads.submit(self._use, node) for node in nodes]

    def stop(self) -> None:
        """Wait for the last answers; raises where one was not as documented."""
        self._over.set()
        self._threads.shutdown()
        self.require_running()

    def require_running(self) -> None:
        """Raise what has ended one of them."""
        for one in self._running:
            if one.done():
                one.result()

    @property
    def longest_gap(self) -> float:
        """Seconds in which no node acknowledged a write."""
        return max(later - earlier for earlier, later in pairwise(sorted(self._answered_at)))

    def _use(self, node: Member) -> None:
        dice = random.Random(node.name)
        url = f"http://{node.address}:{PORT}/api/v1/jobs:batch"
        with httpx.Client(headers=AUTHORIZED, timeout=120, trust_env=False, verify=False) as client:
            for number in range(MOST_REQUESTS):
                if self._over.wait(dice.uniform(0, 2 * PAUSE)):
                    return
                jobs = [self._shot(dice, node, BATCH * number + at) for at in range(BATCH)]
                self.sent[node] += BATCH
                try:
                    answer = client.post(url, json={"jobs": [job.definition() for job in jobs]})
                except httpx.NetworkError, httpx.RemoteProtocolError:
                    self.in_doubt.append(jobs)
                    continue
                assert answer.status_code in {201, 503, 507}, answer.text
                if answer.status_code == 201:
                    self.acknowledged[node] += jobs
                    self._answered_at.append(time.monotonic())
                elif "nothing was changed" not in answer.text:
                    self.in_doubt.append(jobs)

    def _shot(self, dice: random.Random, node: Member, number: int) -> OneShot:
        kind = number % 10
        path = {0: "/slow?ms=600", 1: "/slow?ms=300", 2: "/fail?n=1"}.get(kind, "/ok")
        return OneShot(
            name=f"{self._stem}-{node.name}-{number}",
            fire_time=soon(float(node.env.get("SKEWED_CLOCK_BY", 0)) + dice.uniform(0, 0.6)),
            url=self._origin + path,
            at_most_once=kind == 1,
            failures=int(kind == 2),
            overlap="skip" if kind == 3 else "allow",
        )
