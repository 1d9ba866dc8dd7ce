"""Limits on how many executions a node may claim: in total, per lane and per job."""

import asyncio
import math
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import islice

from tocsin.domain.jobs.model import Job
from tocsin.engine.buffer import BufferedClaim, ClaimBuffer
from tocsin.engine.buffered_payloads import BufferedPayloads
from tocsin.engine.lanes import LaneScheduler
from tocsin.engine.reserve import RESERVE
from tocsin.engine.result_queue import ResultQueue

CHECK_INTERVAL = 0.01
"""Seconds between capacity checks while a loop is waiting."""


MAX_BUSY_JOBS = 100
"""Maximum jobs that a claim request excludes."""


@dataclass(slots=True, eq=False)
class ClaimFetch:
    """A claim request in progress, with the job edits and cancellations that arrived meanwhile."""

    before: tuple[BufferedClaim, ...]
    """The claims that were buffered when the request began; empty without ``all_owned``."""
    seen: set[str]
    """The ids of the executions in ``before``, and of those buffered during the request."""
    jobs: list[Job] = field(default_factory=list)
    """Jobs that changed during the request."""
    aborted: list[str] = field(default_factory=list)
    """The ids of the executions that ended in the store during the request."""
    expected: int = 0
    """Capacity reserved for claims still to arrive."""


@dataclass(frozen=True, slots=True)
class CapacityWaiter:
    """The capacity limits that blocked a claim loop, used to decide when to wake the loop."""

    blocked: frozenset[int | str]
    """The lanes and jobs that were full."""
    busy_lanes: Callable[[], frozenset[int]]
    """Returns the lanes that the loop skips."""
    available: Callable[[], int]
    """Returns the free capacity; at zero the waiter is not notified."""
    by_capacity: bool
    """Whether capacity was exhausted."""


class ClaimCapacity:
    """Tracks how many more executions may be claimed, and wakes loops when capacity frees up."""

    def __init__(
        self,
        claims: ClaimBuffer,
        lanes: LaneScheduler,
        results: ResultQueue,
        *,
        max_claimed: int,
        max_in_flight: int,
    ) -> None:
        self._claims = claims
        self._lanes = lanes
        self._results = results
        self._max_claimed = max_claimed
        self._max_in_flight = max_in_flight
        # One lane may fill half of the buffer, so that a burst to one target can be claimed ahead.
        # `saturated_lanes` stops the claims for a hanging target long before that.
        self._max_claimed_per_lane = max(1, max_claimed // 2)
        # The number of places in the buffer that are kept for exact runs (those claimed only when
        # they can start), so that a burst of other runs cannot block them.
        self._reserve = min(math.ceil(max_in_flight / RESERVE), max_claimed // 2)
        self._waiters: dict[Callable[[], None], CapacityWaiter] = {}
        """The claim loops that wait for capacity, by the callback that wakes each."""
        self._check_timer: asyncio.TimerHandle | None = None
        self.payloads = BufferedPayloads(claims)
        self.fetches: list[ClaimFetch] = []
        self._unconfirmed = 0
        self.children_behind = False
        """Whether more jobs with parents were due than the last claim could plan."""

    @property
    def remaining(self) -> int:
        """How many more claims fit in the buffer.

        While other namespaces are favoured over those that are behind, an eighth of the buffer is
        kept for the favoured claims, and is not counted.

        While children are behind, there is no room until the backlog of results is stored. A child
        could otherwise give up waiting for a parent that has long succeeded.
        """
        if self.children_behind and self._results.is_behind():
            return 0
        return max(0, self._room - self._max_claimed // 8) if self._lanes.yielding else self._room

    @property
    def _room(self) -> int:
        promised = sum(fetch.expected for fetch in self.fetches)
        return max(0, self._max_claimed - len(self._claims) - promised - self._unconfirmed)

    @property
    def ahead_limit(self) -> int:
        """The most executions that one request may claim in advance: up to 1/8 of the buffer."""
        return min(max(0, self.remaining - self._reserve), max(1, self._max_claimed // 8))

    @property
    def free_slots(self) -> int:
        """The number of additional calls that could start immediately."""
        return min(self._lanes.free_slots(self._claims.due), self.remaining)

    def favoured_limits(self, batch: int) -> tuple[int, int]:
        """Return how many favoured runs a request may claim: ahead, and of exact jobs."""
        room = self._room
        exact = min(batch, self._max_in_flight - self._lanes.in_flight, (room + 1) // 2)
        return min(batch, room - exact), exact

    def closed_lanes(self) -> frozenset[int]:
        """Return the lane numbers that have no slot even for a favoured claim."""
        return self._lanes.closed_lanes()

    def full_lanes(self) -> frozenset[int]:
        """Return the lane numbers whose running and queued calls reach the limit per lane."""
        return self._lanes.full_lanes()

    def saturated_lanes(self) -> frozenset[int]:
        """Return the lane numbers that hold so many claims that no more should be made for them.

        This keeps a hanging target from starving the others.
        """
        backlogged = self._lanes.saturated_lanes(has_room=2 * len(self._claims) < self._max_claimed)
        return backlogged | self._claims.lanes_at_limit(self._max_claimed_per_lane)

    def busy_jobs(self) -> frozenset[str]:
        """Return up to ``MAX_BUSY_JOBS`` jobs that the next claim request should skip.

        Each already has as many buffered claims as it may have concurrent calls.
        """
        return frozenset(islice(self._claims.jobs_at_limit, MAX_BUSY_JOBS))

    def notify_when_free(
        self,
        callback: Callable[[], None],
        *,
        available: Callable[[], int],
        by_capacity: bool,
        busy_lanes: Callable[[], frozenset[int]],
        skipped: frozenset[int | str] = frozenset(),
    ) -> None:
        """Register a one-time callback for when a full lane or job has capacity again.

        If ``by_capacity`` is true, the callback runs as soon as ``available()`` is positive.
        ``skipped`` are the lanes and jobs that the last claim left out, which may be free by now.
        """
        blocked = skipped | busy_lanes() | self.busy_jobs()
        self._waiters[callback] = CapacityWaiter(blocked, busy_lanes, available, by_capacity)
        self.schedule_check()

    @contextmanager
    def track_fetch(self, *, all_owned: bool = False, expected: int = 0) -> Iterator[ClaimFetch]:
        """Reserve buffer space for ``expected`` claims while they are fetched from the store.

        Job edits and cancellations that arrive before the response are collected, and applied to
        the fetched claims. ``all_owned`` also takes a snapshot of the buffer, for reconciliation.
        """
        before = tuple(self._claims.all()) if all_owned else ()
        fetch = ClaimFetch(
            before, {buffered.claim.execution.id for buffered in before}, expected=expected
        )
        self.fetches.append(fetch)
        try:
            yield fetch
        finally:
            self.fetches.remove(fetch)
            self.schedule_check()

    @property
    def unconfirmed(self) -> int:
        """How many executions this node may own unknowingly, because a store request failed."""
        return self._unconfirmed

    def reserve_unconfirmed(self, count: int) -> None:
        """Reserve buffer space for executions that a failed request may have claimed anyway."""
        self._unconfirmed += count

    def release_unconfirmed(self, count: int) -> None:
        """Free the buffer space reserved for failed claim requests, once their result is known."""
        self._unconfirmed = max(0, self._unconfirmed - count)
        self.schedule_check()

    def schedule_check(self) -> None:
        """Schedule a check of whether waiting claim loops have capacity again."""
        if self._waiters and self._check_timer is None:
            self._check_timer = asyncio.get_running_loop().call_later(
                CHECK_INTERVAL, self._notify_waiters
            )

    def _notify_waiters(self) -> None:
        self._check_timer = None
        for callback, waiter in tuple(self._waiters.items()):
            freed = waiter.blocked - waiter.busy_lanes() - self.busy_jobs()
            if waiter.available() and (waiter.by_capacity or freed):
                del self._waiters[callback]
                callback()

    def clear(self) -> None:
        """Free the buffer space reserved for failed claim requests, after the lease is revoked."""
        self._unconfirmed = 0
