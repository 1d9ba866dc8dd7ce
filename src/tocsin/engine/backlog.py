"""Measures how far the node is behind, and because of which namespaces.

It samples only while something is overdue, so a node that keeps up does nothing here.
"""

import asyncio
import math
from collections import defaultdict
from collections.abc import Hashable, Sequence
from typing import NamedTuple

from tocsin.domain.claims.overload import MIN_BACKLOG, find_causes, find_heavy_namespaces
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.jobs.model import Job
from tocsin.engine.buffer import ClaimBuffer
from tocsin.engine.clock import Clock
from tocsin.engine.lanes import LaneScheduler
from tocsin.engine.lease import Lease
from tocsin.listeners import Listeners
from tocsin.store.port import OVERDUE_AFTER, ClaimResult

INTERVAL = 0.05
"""Seconds between two checks."""

SOLE_NAMESPACE_INTERVAL = 0.5
"""Seconds between two checks if there is only one namespace, so that only saturation matters."""

SAMPLE_SIZE = 100

SAMPLE_LIFETIME = 1.0
"""Seconds after which a sample of overdue runs or of unstored results is discarded."""

BEHIND_FOR = 2.0
"""Seconds for which a namespace stays behind after it last had a backlog."""

SATURATED_LAG: Millis = SECOND
SATURATED_AFTER: Millis = MINUTE
"""A node is saturated once runs have waited ``SATURATED_LAG`` or more for it, for this long."""

SATURATION_MARGIN: Millis = 10 * SECOND
"""For how long a saturated node may seem to keep up, and still count as saturated."""


class Saturation(NamedTuple):
    """A lasting backlog for which the node itself is the bottleneck."""

    lag: Millis
    """The age of the oldest overdue work, at its highest."""
    namespaces: frozenset[str]
    """The namespaces that cause the backlog."""


class _Run(NamedTuple):
    """An overdue run. If only its result is waiting to be stored, only ``namespace`` is set."""

    namespace: str
    late: Millis = 0
    job_id: str = ""
    lane: int | None = None


class _Sample(NamedTuple):
    """Overdue work, of which each item stands for ``weight`` runs."""

    at: float
    weight: int
    items: Sequence[_Run]


class Backlog:
    """Finds the namespaces that are behind, from overdue runs and from results that pile up."""

    def __init__(
        self, claims: ClaimBuffer, lanes: LaneScheduler, *, lease: Lease, clock: Clock
    ) -> None:
        self._claims = claims
        self._lanes = lanes
        self._lease = lease
        self._clock = clock
        self._timer: asyncio.TimerHandle | None = None
        self._checked_at = 0.0
        self._in_store: dict[Hashable, _Sample] = {}
        self._behind_at: dict[str, float] = {}
        self._saturating_at: dict[str, float] = {}
        self._saturated_for = 0.0
        """Milliseconds in which the node was the bottleneck, minus those in which it was not."""
        self._lag: Millis = 0
        self.is_shared = True
        self.behind: frozenset[str] = frozenset()
        """The namespaces that cause a backlog, whether the node or a target is the bottleneck."""
        self.lanes_of: dict[str, set[int]] = {}
        """For each namespace that is behind, the lane numbers in which it last had overdue work."""
        self.rates: defaultdict[str, float] = defaultdict(float)
        """Runs claimed or skipped per second, by namespace; measured only during a backlog."""
        self.changed = Listeners[[]]()
        """Notified when ``behind`` has changed."""

    @property
    def is_lagging(self) -> bool:
        """Whether the node is saturated, or will be if its backlog lasts."""
        return self._saturated_for > 0

    @property
    def saturation(self) -> Saturation | None:
        """The node's lasting backlog, unless it is due to a slow target or a job at its limit."""
        if self._saturated_for < SATURATED_AFTER:
            return None
        return Saturation(self._lag, frozenset(self._saturating_at))

    def note_claim(self, source: Hashable, result: ClaimResult, now: Millis) -> None:
        """Sample the overdue work that a claim request has found.

        ``source`` identifies the kind of request. The sample replaces the last one of that kind.
        """
        if overdue := result.overdue:
            weight = math.ceil(len(overdue) / SAMPLE_SIZE)
            items = [_describe(job, now - due) for due, job in overdue[::weight]]
            if result.more and items[0].late >= SATURATED_LAG:
                # A claim for a few free slots reads too little to show how long the backlog is.
                weight = max(weight, math.ceil(MIN_BACKLOG / len(items)))
            self._in_store[source] = _Sample(self._clock.monotonic(), weight, items)
            self.watch()
        if self.behind:
            rates = self.rates
            for skipped in result.closed:
                rates[skipped.namespace] += 1
            for claim in result.claims:
                rates[claim.job.namespace] += 1

    def note_results(self, waiting: Sequence[Execution]) -> None:
        """Sample the unstored results, which pile up if claims keep the store busy."""
        weight = math.ceil(len(waiting) / SAMPLE_SIZE)
        items = [_Run(result.namespace) for result in waiting[::weight]]
        self._in_store["results"] = _Sample(self._clock.monotonic(), weight, items)
        self.watch()

    def watch(self) -> None:
        """Schedule a check of the backlog, unless one is scheduled. Call this when work waits."""
        if self._timer is None:
            self._checked_at = self._clock.monotonic()
            interval = INTERVAL if self.is_shared else SOLE_NAMESPACE_INTERVAL
            self._timer = asyncio.get_running_loop().call_later(interval, self._check)

    def _check(self) -> None:
        self._timer = None
        at = self._clock.monotonic()
        elapsed = min(at - self._checked_at, SAMPLE_LIFETIME)
        for namespace in self.rates:
            self.rates[namespace] *= math.exp(-elapsed)
        self._in_store = {
            source: sample
            for source, sample in self._in_store.items()
            if at - sample.at < SAMPLE_LIFETIME
        }
        # A node without a lease starts nothing, whatever its load, so overdue work is then no sign
        # of a backlog.
        samples = [*self._in_store.values(), self._sample_lanes(at)] if self._lease.is_valid else []
        lag = self._find_causes(samples, at)
        change = 1_000 * (elapsed if lag >= SATURATED_LAG else -elapsed)
        most = SATURATED_AFTER + SATURATION_MARGIN if self._saturating_at else 0
        self._saturated_for = max(0, min(most, self._saturated_for + change))
        self._lag = max(self._lag, lag) if self._saturated_for else 0
        if self._behind_at.keys() != self.behind:
            self.behind = frozenset(self._behind_at)
            if not self.behind:
                self.rates.clear()
            self.changed.notify()
        if self.behind or (samples and self._lanes.has_queued):
            self.watch()

    def _sample_lanes(self, at: float) -> _Sample:
        now = self._clock.now()
        weight, queued = self._lanes.sample_queued(SAMPLE_SIZE)
        items = [
            _describe(buffered.claim.job, late)
            for buffered in queued
            if (late := now - buffered.leaves_at) >= OVERDUE_AFTER
        ]
        return _Sample(at, weight, items)

    def _find_causes(self, samples: Sequence[_Sample], at: float) -> Millis:
        """Update who is behind; return the age of the oldest work that waits for the node."""
        slow_lanes, busy_jobs = self._lanes.slow_lanes(), self._claims.jobs_at_limit
        lanes_of: defaultdict[str, set[int]] = defaultdict(set)
        behind: set[str] = set()
        saturating: set[str] = set()
        lag = 0
        for sample in samples:
            for_target: defaultdict[str, int] = defaultdict(int)
            for_node: defaultdict[str, int] = defaultdict(int)
            oldest = 0
            for namespace, late, job_id, lane in sample.items:
                if job_id in busy_jobs:
                    # This job is at its own limit of concurrent calls, which delays no other job.
                    continue
                if lane is not None:
                    lanes_of[namespace].add(lane)
                if lane in slow_lanes:
                    for_target[namespace] += sample.weight
                else:
                    for_node[namespace] += sample.weight
                    oldest = max(oldest, late)
            behind |= find_causes(for_target)
            if causes := find_causes(for_node):
                saturating |= causes
                lag = max(lag, oldest)
        if saturating:
            behind |= saturating | find_heavy_namespaces(self.rates, saturating)
        self._behind_at = _renew(self._behind_at, behind, at)
        self._saturating_at = _renew(self._saturating_at, saturating, at)
        known = self.lanes_of | lanes_of
        self.lanes_of = {name: known[name] for name in self._behind_at if name in known}
        return lag


def _describe(job: Job, late: Millis) -> _Run:
    return _Run(job.namespace, late, job.id, job.spec.lane)


def _renew(seen_at: dict[str, float], namespaces: set[str], at: float) -> dict[str, float]:
    recent = {namespace: seen for namespace, seen in seen_at.items() if at - seen < BEHIND_FOR}
    return recent | dict.fromkeys(namespaces, at)
