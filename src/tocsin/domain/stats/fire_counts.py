"""Efficient counting of the fire times of many schedules per time bucket."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from itertools import pairwise

from tocsin.domain.instant import Millis
from tocsin.domain.schedule import Schedule


class FireCounter:
    """Counts the fires of many schedules per time step.

    Equal schedules, and intervals of equal length, are evaluated once.
    """

    def __init__(self, edges: Sequence[Millis]) -> None:
        self._edges = edges
        self._intervals: dict[Millis, list[Millis]] = {}
        self._others: dict[object, tuple[Schedule, int]] = {}

    def add(self, schedule: Schedule) -> None:
        """Include a schedule's fire times in the counts."""
        interval, starts, ends = schedule.interval, schedule.starts_at, schedule.ends_at
        first, last = self._edges[0], self._edges[-1]
        is_bounded = (starts is not None and starts > first) or (ends is not None and ends < last)
        if interval is not None and schedule.anchor <= first and not is_bounded:
            self._intervals.setdefault(interval, []).append(schedule.anchor % interval)
        else:
            alike = (schedule.kind, schedule.days, schedule.timezone, starts, ends)
            _, times = self._others.get(alike, (schedule, 0))
            self._others[alike] = (schedule, times + 1)

    def counts(self) -> Iterator[list[int]]:
        """Yield a list of fire counts per time step for each group of similar schedules."""
        for interval, offsets in self._intervals.items():
            yield self._count_interval(interval, sorted(offsets))
        for schedule, times in self._others.values():
            yield self._count_schedule(schedule, times)

    def _count_interval(self, interval: Millis, offsets: Sequence[Millis]) -> list[int]:
        before = []
        for edge in self._edges:
            rounds, rest = divmod(edge, interval)
            before.append(rounds * len(offsets) + bisect_left(offsets, rest))
        return [after - first for first, after in pairwise(before)]

    def _count_schedule(self, schedule: Schedule, times: int) -> list[int]:
        edges = self._edges
        found = [0] * (len(edges) - 1)
        fire_time = schedule.next_after(edges[0] - 1)
        while fire_time is not None and fire_time < edges[-1]:
            step = bisect_right(edges, fire_time)
            found[step - 1] = times * schedule.count(fire_time, edges[step])
            fire_time = schedule.next_after(edges[step] - 1)
        return found
