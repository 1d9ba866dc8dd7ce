"""Share the limit on concurrent calls fairly between target origins.

Each origin has its own queue, called a lane, so that a hanging target blocks only its own calls.
The store has only ``LANES`` lane numbers, so several origins may share one.

Slots are not shared round-robin, because a burst would then need more handshakes.
"""

from collections import Counter, deque
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice
from operator import attrgetter

from tocsin.domain.targets.base import LANES
from tocsin.engine.buffer import EXACT, FAVOURED, FAVOURED_EXACT, PREFETCHED, BufferedClaim
from tocsin.engine.lane_queue import FIRST, LONE, NEW, URGENT, LaneQueue
from tocsin.engine.reserve import QUIET, RESERVE, SlotReserve

BACKLOG = 2
FAST_BACKLOG = 10
"""How many calls a lane may have running or queued, as a multiple of its limit, before claims stop.

``FAST_BACKLOG`` applies if most slots of the lane and of the node are free, and ``BACKLOG``
otherwise. A lane with most slots free waits only for the CPU, and with the smaller backlog would
run empty during the next claim.
"""

EAGER_LIMIT = 64
"""Maximum concurrent calls per lane, not counting slow calls.

A fast target needs no more: opening a connection takes as much CPU time as two runs, and open
connections fill the CPU caches.
"""

SLOW_CALL = 0.005
"""Seconds after which a call is slow and no longer counts toward ``EAGER_LIMIT``.

A lane can thus start ``EAGER_LIMIT`` calls in this time (nearly 13,000 a second), even if none of
them gets a response.
"""


class LaneScheduler:
    """Decides which due execution starts next, within concurrency limits per origin and per job.

    Each origin has a queue (lane). A free slot goes to the lane with the fewest running calls. In a
    tie, a lane whose call has just ended wins, because it has an idle connection. Of the lanes with
    no running call, newly active ones go first and the rest take turns.

    A lane is skipped while it is at its limit or has ``eager`` recently started calls. A job at its
    limit waits. Executions that could not be claimed in advance (``exact``) go first.

    The namespaces in ``yielding`` are behind. They go after all others, and leave a sixteenth of
    each lane's slots to those.
    """

    def __init__(
        self, *, max_in_flight: int, max_per_lane: int, max_per_job: int, eager: int = EAGER_LIMIT
    ) -> None:
        self._max_in_flight = max_in_flight
        self._reserve = SlotReserve(max_in_flight)
        self._max_ahead = self._reserve.ahead
        self._max_per_lane = max_per_lane
        self._max_per_job = max_per_job
        self._lane_limit = max_per_lane
        """The limit per lane for calls that are not favoured."""
        self._max_eager = eager
        self._eager = min(eager, max_per_lane)
        self.yielding: frozenset[str] = frozenset()
        self._slow: dict[int, int] = {}
        """The number of slow calls per lane."""
        self._throttled: set[int] = set()
        """Lanes that wait because they have ``eager`` recently started calls; some may be empty."""
        self._ready: dict[int, deque[BufferedClaim]] = {}
        self._calling: dict[int, int] = {}
        self._calling_of_job: dict[str, int] = {}
        self._deferred: dict[str, dict[int, deque[BufferedClaim]]] = {}
        """Claims that wait for their job's concurrency limit, by job and lane; not deferred runs.

        A job has claims in several lanes only after an edit has changed its target.
        """
        self._queue = LaneQueue()
        self._ranks = self._queue.ranks
        self.in_flight = 0

    def add(self, lane: int, claims: Iterable[BufferedClaim]) -> None:
        """Queue due executions for one origin; those that were claimed in advance go last."""
        waiting = self._ready.get(lane)
        new = waiting is None and lane not in self._calling
        if waiting is None:
            waiting = self._ready[lane] = deque()
        first = []
        for buffered in claims:
            if self.yielding or buffered.priority < EXACT:
                self._prioritize(buffered)
            if buffered.priority == PREFETCHED:
                waiting.append(buffered)
            else:
                first.append(buffered)
        if first:
            earlier = []
            while waiting and waiting[0].priority != PREFETCHED:
                earlier.append(waiting.popleft())
            waiting.extendleft(sorted(earlier + first, key=_priority)[::-1])
            # Remove the lane from the queue, so that it is added again below with the higher
            # priority of its new first claim.
            self._queue.discard(lane)
        self._schedule_lane(lane, new=new)

    def set_yielding(self, namespaces: frozenset[str]) -> None:
        """Make these namespaces go last, including their queued claims; an empty set ends that."""
        self.yielding = namespaces
        self._lane_limit = self._max_per_lane - (self._max_per_lane // RESERVE if namespaces else 0)
        self._eager = min(self._max_eager, self._lane_limit)
        for lane, waiting in self._ready.items():
            for buffered in waiting:
                self._prioritize(buffered)
            self._ready[lane] = deque(sorted(waiting, key=_priority))
            self._queue.discard(lane)
            self._schedule_lane(lane)

    def _prioritize(self, buffered: BufferedClaim) -> None:
        execution = buffered.claim.execution
        if self.yielding and execution.namespace not in self.yielding:
            buffered.priority = FAVOURED_EXACT if execution.exact else FAVOURED
        else:
            buffered.priority = EXACT if execution.exact else PREFETCHED

    def _limit_for(self, buffered: BufferedClaim) -> int:
        return self._max_per_lane if buffered.priority < EXACT else self._lane_limit

    @property
    def has_queued(self) -> bool:
        """Whether any due claim waits in a lane."""
        return bool(self._ready)

    def sample_queued(self, size: int) -> tuple[int, list[BufferedClaim]]:
        """Return n and every n-th queued claim, with n chosen to give at most ``size`` claims."""
        step = 1 + sum(map(len, self._ready.values())) // size
        return step, list(islice(chain.from_iterable(self._ready.values()), 0, None, step))

    @property
    def can_start(self) -> bool:
        """Whether a queued claim may be able to start within the concurrency limits."""
        return bool(self._ranks) and self.in_flight < self._in_flight_limit(self._queue.first())

    @property
    def is_throttled(self) -> bool:
        """Whether any origin's calls are waiting because too many of them started recently."""
        if not self._throttled:
            return False
        self._throttled.intersection_update(self._ready)
        return bool(self._throttled)

    def mark_slow(self, buffered: BufferedClaim) -> None:
        """Mark a call as slow, which exempts it from the limit on recently started calls."""
        if not buffered.slow:
            buffered.slow = True
            lane = buffered.lane
            self._slow[lane] = self._slow.get(lane, 0) + 1
            self._schedule_lane(lane)

    def try_acquire_slot(self, buffered: BufferedClaim) -> bool:
        """Take a concurrency slot if no other call needs it; else queue the claim, return false."""
        execution = buffered.claim.execution
        lane, job_id = buffered.lane, execution.job_id
        calling = self._calling.get(lane, 0)
        if (
            self._ready
            or self._deferred
            or self.in_flight >= self._max_ahead
            or calling >= self._eager
            or job_id in self._calling_of_job
        ):
            self.add(lane, (buffered,))
            return False
        self.in_flight += 1
        self._calling[lane] = calling + 1
        self._calling_of_job[job_id] = 1
        return True

    def take_startable(self) -> Iterator[BufferedClaim]:
        """Yield the queued claims that may start now; each holds a slot until it is released."""
        ranks = self._ranks
        while ranks:
            lane = self._queue.first()
            if self.in_flight >= self._max_ahead and self.in_flight >= self._in_flight_limit(lane):
                break
            waiting = self._ready[lane]
            buffered = waiting.popleft()
            calling = self._calling.get(lane, 0) + 1
            if not waiting:
                del self._ready[lane]
            # If this is the only lane with waiting calls and it is far from its limit, leave it in
            # the queue. Its rank decides nothing then, and updating that for every call is costly.
            # It must not keep the rank of a quiet lane, or it could block those from the reserve.
            stays = waiting and len(ranks) == 1 and ranks[lane] >= QUIET and calling < self._eager
            if not stays:
                self._queue.discard(lane)
            job_id = buffered.claim.execution.job_id
            of_job = self._calling_of_job.get(job_id, 0)
            if of_job >= self._max_per_job:
                aside = self._deferred.setdefault(job_id, {}).setdefault(lane, deque())
                # This claim had already waited for its job's limit, and another lane took the free
                # slot first. It keeps its place at the front.
                if buffered.set_aside:
                    aside.appendleft(buffered)
                else:
                    buffered.set_aside = True
                    aside.append(buffered)
                self._schedule_lane(lane)
                continue
            self.in_flight += 1
            self._calling[lane] = calling
            self._calling_of_job[job_id] = of_job + 1
            if not stays:
                self._schedule_lane(lane)
            yield buffered

    def release_slot(self, buffered: BufferedClaim) -> None:
        """Release a finished call's concurrency slot, so that a queued claim can start."""
        execution = buffered.claim.execution
        lane, job_id = buffered.lane, execution.job_id
        self.in_flight -= 1
        _decrement_count(self._calling, lane)
        _decrement_count(self._calling_of_job, job_id)
        if buffered.slow:
            buffered.slow = False
            _decrement_count(self._slow, lane)
        rank = self._ranks.get(lane)
        # The lane now has one call less, which improves its rank. Skip the update if it is the only
        # queued lane, or already goes first.
        if self._ready and (rank is None or (rank > URGENT and len(self._ranks) > 1)):
            self._queue.discard(lane)
            self._schedule_lane(lane, warm=True)
        if self._deferred and job_id in self._deferred:
            self._resume_deferred_claims(job_id)

    def remove(self, buffered: BufferedClaim) -> None:
        """Remove a claim whose call has not started from its queue."""
        execution = buffered.claim.execution
        aside = self._deferred.get(execution.job_id)
        if aside is not None and buffered in aside.get(buffered.lane, ()):
            aside[buffered.lane].remove(buffered)
            self._drop_empty_deferred_queue(execution.job_id, buffered.lane)
            return
        waiting = self._ready.get(buffered.lane)
        if waiting is None or buffered not in waiting:
            return
        waiting.remove(buffered)
        if not waiting:
            del self._ready[buffered.lane]
            self._queue.discard(buffered.lane)
        elif buffered.priority < waiting[0].priority:
            # The lane was ranked by the removed claim, which had a higher priority than the others.
            # Rank it again.
            self._queue.discard(buffered.lane)
            self._schedule_lane(buffered.lane)
        if aside is not None and buffered.set_aside:
            # The removed claim had waited for its job's limit of concurrent calls, and was resumed
            # when a call ended. Resume the job's next waiting claim in its place.
            self._resume_deferred_claims(execution.job_id)

    def clear(self) -> None:
        """Drop queued claims; running calls still release their slots."""
        self._ready.clear()
        self._deferred.clear()
        self._queue.clear()
        self._throttled.clear()

    def drop_excess(self, claims: Sequence[BufferedClaim]) -> list[BufferedClaim]:
        """Remove the given claims that exceed a concurrency limit; return them in reverse order."""
        dropped = []
        free = self._max_in_flight - self.in_flight
        lanes, jobs = Counter(self._calling), Counter(self._calling_of_job)
        for buffered in claims:
            execution = buffered.claim.execution
            lane, job_id = buffered.lane, execution.job_id
            if (
                free
                and lanes[lane] < self._limit_for(buffered)
                and jobs[job_id] < self._max_per_job
            ):
                free -= 1
                lanes[lane] += 1
                jobs[job_id] += 1
            else:
                self.remove(buffered)
                dropped.append(buffered)
        return dropped[::-1]

    def free_slots(self, due: int = 0) -> int:
        """Return the number of concurrency slots for executions that must start immediately.

        Queued claims and ``due`` (a count of claims about to be queued) reduce the result, but
        never use the reserved slots. Claims queued in a full lane are not counted.
        """
        ready = sum(
            min(len(waiting), max(0, self._lane_limit - self._calling.get(lane, 0)))
            for lane, waiting in self._ready.items()
        )
        ahead = min(ready + due, max(0, self._max_ahead - self.in_flight))
        limit = self._reserve.ahead_limit(0) if self.yielding else self._max_in_flight
        used = self.in_flight + ahead
        # Only quiet origins may have the last slots. These are given out one at a time, so that
        # `full_lanes` is asked before each.
        return max(0, self._reserve.exact_limit(QUIET) - used, min(1, limit - used))

    def full_lanes(self) -> frozenset[int]:
        """Return the lane numbers of the origins for which no exact run should be claimed."""
        exact_limit, in_flight = self._reserve.exact_limit, self.in_flight
        is_crowded = in_flight >= exact_limit(QUIET)
        return frozenset(
            lane % LANES
            for lane in self._ready.keys() | self._calling.keys()
            if self._count_running_and_queued(lane) >= self._lane_limit
            or (is_crowded and in_flight >= exact_limit(self._calling.get(lane, 0)))
        )

    def closed_lanes(self) -> frozenset[int]:
        """Return the lane numbers of the origins for which not even a favoured call can start."""
        return self._lanes_calling(self._max_per_lane)

    def slow_lanes(self) -> frozenset[int]:
        """Return the lane numbers of the origins whose running calls fill 75% of their limit."""
        return self._lanes_calling(0.75 * min(self._max_per_lane, self._max_in_flight))

    def _lanes_calling(self, count: float) -> frozenset[int]:
        return frozenset(lane % LANES for lane, calls in self._calling.items() if calls >= count)

    def saturated_lanes(self, *, has_room: bool = True) -> frozenset[int]:
        """Return the lane numbers of origins with so long a backlog that no more is claimed.

        ``has_room`` is whether most of the node's buffer is free.
        """
        has_room = has_room and 2 * self.in_flight < self._max_in_flight

        def limit(lane: int) -> int:
            is_fast = has_room and 2 * self._calling.get(lane, 0) < self._max_per_lane
            return self._max_per_lane * (FAST_BACKLOG if is_fast else BACKLOG)

        return frozenset(
            lane % LANES
            for lane in self._ready
            if self._count_running_and_queued(lane) >= limit(lane)
        )

    def _count_running_and_queued(self, lane: int) -> int:
        return self._calling.get(lane, 0) + len(self._ready.get(lane, ()))

    def _in_flight_limit(self, lane: int) -> int:
        """Return the node-wide concurrency limit that applies to the next call in a lane."""
        if self._ready[lane][0].priority != PREFETCHED:
            return self._max_in_flight
        return self._reserve.ahead_limit(self._calling.get(lane, 0))

    def _resume_deferred_claims(self, job_id: str) -> None:
        """Requeue executions that waited for their job's concurrency limit, if it now has room.

        One is requeued per lane, as any lane may get the next slot. The others then wait again.
        """
        if self._calling_of_job.get(job_id, 0) >= self._max_per_job:
            return
        for lane, aside in list(self._deferred[job_id].items()):
            buffered = aside.popleft()
            self._drop_empty_deferred_queue(job_id, lane)
            self._requeue_claim(lane, buffered)

    def _drop_empty_deferred_queue(self, job_id: str, lane: int) -> None:
        aside = self._deferred[job_id]
        if not aside[lane]:
            del aside[lane]
        if not aside:
            del self._deferred[job_id]

    def _requeue_claim(self, lane: int, buffered: BufferedClaim) -> None:
        self._prioritize(buffered)
        waiting = self._ready.setdefault(lane, deque())
        index = 0
        for other in waiting:
            # Insert after earlier resumed claims, before all others of its priority.
            if (other.priority, not other.set_aside) > (buffered.priority, False):
                break
            index += 1
        waiting.insert(index, buffered)
        if buffered.priority != PREFETCHED:
            # Remove the lane from the queue, so that it is added again below with the higher
            # priority of its new first claim.
            self._queue.discard(lane)
        self._schedule_lane(lane)

    def _schedule_lane(self, lane: int, *, warm: bool = False, new: bool = False) -> None:
        if lane in self._ranks or not (waiting := self._ready.get(lane)):
            return
        calling = self._calling.get(lane, 0)
        if calling >= self._lane_limit and calling >= self._limit_for(waiting[0]):
            return
        if (priority := waiting[0].priority) < EXACT:
            self._queue.add(lane, FIRST, front=False)
        elif priority == EXACT:
            # An exact claim was made for a free slot, and its checks, such as that for overlap,
            # hold only if it starts now. It goes ahead of the runs that were claimed in advance.
            self._queue.add(lane, URGENT, front=True)
        elif calling < self._eager or calling - self._slow.get(lane, 0) < self._eager:
            rank = calling if not new else LONE if len(waiting) == 1 else NEW
            self._queue.add(lane, rank, front=warm and calling > 0)
        else:
            self._throttled.add(lane)
            return
        if self._throttled:
            self._throttled.discard(lane)


_priority = attrgetter("priority")


def _decrement_count[Key: (int, str)](counts: dict[Key, int], key: Key) -> None:
    left = counts[key] - 1
    if left:
        counts[key] = left
    else:
        del counts[key]
