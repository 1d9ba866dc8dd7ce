"""The order in which lanes (per-origin queues of calls) get free concurrency slots."""

from collections import OrderedDict

FIRST = -4
"""The rank of a lane whose next call is favoured. A lower rank gets a free slot first."""

URGENT = -3
"""The rank of a lane whose next call is an exact claim."""

LONE = -2
"""The rank of an idle lane that gets a single call, which must not wait for a burst to start."""

NEW = -1
"""The rank of an idle lane that gets several calls, so that its first goes before busy lanes'."""


class LaneQueue:
    """A priority queue of lanes: the lowest rank goes first, and equal ranks go in queue order."""

    __slots__ = ("_by_rank", "_lowest", "ranks")

    def __init__(self) -> None:
        self.ranks: dict[int, int] = {}
        """The queued lanes with their ranks; read only."""
        self._by_rank: dict[int, OrderedDict[int, None]] = {}
        self._lowest = 0

    def first(self) -> int:
        """Return the lane that gets the next free slot; the queue must not be empty."""
        lanes = self._by_rank.get(self._lowest)
        if lanes is None:
            self._lowest = min(self._by_rank)
            lanes = self._by_rank[self._lowest]
        return next(iter(lanes))

    def add(self, lane: int, rank: int, *, front: bool) -> None:
        """Queue a lane, either before or after the other lanes that have the same priority."""
        if rank < self._lowest or not self.ranks:
            self._lowest = rank
        self.ranks[lane] = rank
        lanes = self._by_rank.get(rank)
        if lanes is None:
            lanes = self._by_rank[rank] = OrderedDict()
        lanes[lane] = None
        if front:
            lanes.move_to_end(lane, last=False)

    def discard(self, lane: int) -> None:
        """Remove a lane if it is queued."""
        rank = self.ranks.pop(lane, None)
        if rank is not None:
            lanes = self._by_rank[rank]
            del lanes[lane]
            if not lanes:
                del self._by_rank[rank]

    def clear(self) -> None:
        """Remove all lanes."""
        self.ranks.clear()
        self._by_rank.clear()
