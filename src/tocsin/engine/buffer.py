"""The in-memory buffer of claimed executions, kept until their results are stored."""

from collections import deque
from collections.abc import Iterable, Iterator
from enum import Enum, auto
from heapq import heappop, heappush

from tocsin.domain.instant import Millis
from tocsin.domain.targets.base import LANES
from tocsin.store.port import Claim

READY_BATCH = 2_000
"""Due claims marked ``READY`` per batch, so that a burst blocks the event loop for under 1 ms."""

LANE_BATCH = 500
"""Claims of one lane that are made ready before those of the next lane."""


FAVOURED_EXACT, FAVOURED, EXACT, PREFETCHED = range(4)
"""Priorities within a lane, lowest value first. ``PREFETCHED`` claims were made ahead of time.

While some namespaces are behind, the claims of the other namespaces are favoured.
"""


class ClaimStage(Enum):
    """The lifecycle stage of a claimed execution on this node, from waiting to recorded."""

    WAITING = auto()
    """Not yet due."""
    READY = auto()
    """Due, but without a slot or its secrets."""
    STARTING = auto()
    """Has a slot; the last stage at which it can be cancelled without an attempt."""
    CALLING = auto()
    RECORDING = auto()
    """Its result is on the way to the store."""
    GONE = auto()
    """Removed from the buffer; only stale references remain."""


# Reading a member from its enum class is slow, so the code for every fire uses these aliases.
_WAITING = ClaimStage.WAITING
_READY = ClaimStage.READY
_GONE = ClaimStage.GONE


class BufferedClaim:
    """A claimed execution kept in memory, with its start time and lifecycle stage."""

    __slots__ = (
        "again",
        "claim",
        "lane",
        "leaves_at",
        "prepared",
        "priority",
        "set_aside",
        "since",
        "slow",
        "stage",
        "started_at",
        "waited",
    )

    def __init__(self, claim: Claim) -> None:
        self.claim = claim
        execution = claim.execution
        self.lane = execution.lane + LANES * hash(claim.job.spec.target.concurrency_key)
        """The claim's lane on this node, one per origin. Its lane number is ``lane % LANES``."""
        self.leaves_at = execution.due if execution.available_at is None else execution.available_at
        self.priority = EXACT if execution.exact else PREFETCHED
        self.stage = _WAITING
        self.prepared: object = None
        """The request that ``Caller.prepare`` has built in advance, if any."""
        self.since = 0.0
        """When its call started, on the monotonic clock."""
        self.started_at: Millis = 0
        """The call's wall clock start."""
        self.again = False
        """Whether it was claimed again (for a retry) while its result was on the way."""
        self.set_aside = False
        """Whether it has waited for a call of its job to end."""
        self.slow = False
        """Whether its call outlasted ``lanes.SLOW_CALL``."""
        self.waited = False
        """Whether it has waited for its secrets."""


class ClaimBuffer:
    """Buffered claims, indexed by id, job and due time."""

    def __init__(self, *, many_of_job: int) -> None:
        self._many_of_job = many_of_job
        self._by_id: dict[str, BufferedClaim] = {}
        self._by_job: dict[str, list[BufferedClaim]] = {}
        self._by_lane: dict[int, int] = {}
        # Claims due in the same millisecond share one heap entry, with a list per lane, so that a
        # burst of any size is cheap to pop.
        self._instants: list[Millis] = []
        self._leaving: dict[Millis, dict[int, list[BufferedClaim]]] = {}
        self._due: deque[tuple[int, list[BufferedClaim]]] = deque()
        """Due claims that are not yet ready, by lane."""
        self.due = 0
        """Claims in ``_due``."""
        self.jobs_at_limit: dict[str, None] = {}
        """The ids of the jobs with at least ``many_of_job`` buffered claims, as an ordered set."""

    def __len__(self) -> int:
        return len(self._by_id)

    def __contains__(self, execution_id: str) -> bool:
        return execution_id in self._by_id

    def get(self, execution_id: str) -> BufferedClaim | None:
        """Return the buffered claim of an execution, if there is one."""
        return self._by_id.get(execution_id)

    def find(self, execution_ids: Iterable[str]) -> Iterator[BufferedClaim]:
        """Yield the buffered claims of these executions, omitting any dropped while iterating."""
        return filter(None, map(self._by_id.get, execution_ids))

    def all(self) -> Iterable[BufferedClaim]:
        """Return all claims."""
        return self._by_id.values()

    def claims_of_job(self, job_id: str) -> Iterator[BufferedClaim]:
        """Yield a job's claims."""
        yield from tuple(self._by_job.get(job_id, ()))

    def add(self, claim: Claim) -> BufferedClaim | None:
        """Buffer a claim; return ``None`` for a duplicate."""
        execution = claim.execution
        if execution.id in self._by_id:
            return None
        buffered = BufferedClaim(claim)
        self._by_id[execution.id] = buffered
        of_job = self._by_job.setdefault(execution.job_id, [])
        of_job.append(buffered)
        if len(of_job) == self._many_of_job:
            self.jobs_at_limit[execution.job_id] = None
        self._by_lane[execution.lane] = self._by_lane.get(execution.lane, 0) + 1
        lane = buffered.lane
        sharing = self._leaving.get(buffered.leaves_at)
        if sharing is None:
            self._leaving[buffered.leaves_at] = {lane: [buffered]}
            heappush(self._instants, buffered.leaves_at)
        elif (waiting := sharing.get(lane)) is None:
            sharing[lane] = [buffered]
        else:
            waiting.append(buffered)
        return buffered

    def drop(self, execution_id: str) -> BufferedClaim | None:
        """Remove and return a claim by execution id; the due-time heap is cleaned up lazily."""
        buffered = self._by_id.pop(execution_id, None)
        if buffered is None:
            return None
        buffered.stage = _GONE
        execution = buffered.claim.execution
        of_job = self._by_job[execution.job_id]
        of_job.remove(buffered)
        if len(of_job) == self._many_of_job - 1:
            self.jobs_at_limit.pop(execution.job_id, None)
        if not of_job:
            del self._by_job[execution.job_id]
        self._by_lane[execution.lane] -= 1
        if not self._by_lane[execution.lane]:
            del self._by_lane[execution.lane]
        return buffered

    def lanes_at_limit(self, limit: int) -> frozenset[int]:
        """Return the lane numbers that have at least ``limit`` buffered claims."""
        if len(self._by_id) < limit:
            return frozenset()
        return frozenset(lane for lane, count in self._by_lane.items() if count >= limit)

    def clear(self) -> None:
        """Remove all claims."""
        self._by_id.clear()
        self._by_job.clear()
        self.jobs_at_limit.clear()
        self._by_lane.clear()
        self._instants.clear()
        self._leaving.clear()
        self._due.clear()
        self.due = 0

    def next_due_time(self) -> Millis | None:
        """Return the earliest due time of any waiting claim, or ``None`` if there is none."""
        return self._instants[0] if self._instants else None

    def pop_single_due(self, now: Millis) -> BufferedClaim | None:
        """Pop the next due claim if no other has the same due time; otherwise return ``None``."""
        instants = self._instants
        if self.due or not instants or instants[0] > now:
            return None
        sharing = self._leaving[instants[0]]
        for waiting in sharing.values():
            buffered = waiting[0]
            if len(sharing) > 1 or len(waiting) > 1 or buffered.stage is not _WAITING:
                break
            del self._leaving[heappop(instants)]
            buffered.stage = _READY
            return buffered
        return None

    def pop_due(self, now: Millis) -> Iterator[tuple[int, list[BufferedClaim]]]:
        """Mark a batch of due claims as ready, and yield them in groups, each with its lane."""
        while self._instants and self._instants[0] <= now:
            for lane, waiting in self._leaving.pop(heappop(self._instants)).items():
                self._due.append((lane, waiting))
                self.due += len(waiting)
        remaining = READY_BATCH
        while remaining > 0 and self._due:
            lane, waiting = self._due.popleft()
            part = waiting[:LANE_BATCH]
            if len(waiting) > LANE_BATCH:
                del waiting[:LANE_BATCH]
                self._due.append((lane, waiting))
            remaining -= len(part)
            self.due -= len(part)
            # Dropped claims are skipped here, which is cheaper than removing them.
            ready = [buffered for buffered in part if buffered.stage is _WAITING]
            for buffered in ready:
                buffered.stage = _READY
            if ready:
                yield lane, ready
