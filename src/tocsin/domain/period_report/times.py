"""The scheduled times of a job or monitor in a range, as stretches that need not be listed."""

from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import pairwise
from typing import NamedTuple

from tocsin.domain.instant import Millis
from tocsin.domain.periods.starts import PastSchedule
from tocsin.domain.schedule import Schedule


class Stretch(NamedTuple):
    """The times of one schedule in ``[since, until)``."""

    schedule: Schedule
    since: Millis
    until: Millis

    @property
    def size(self) -> int:
        """How many times it has."""
        return _count(self)

    def has(self, time: Millis) -> bool:
        """Whether an instant is one of its times."""
        return self.since <= time < self.until and self.schedule.fires_at(time)

    def within(self, since: Millis, until: Millis) -> Stretch:
        """Return its part in another range."""
        return Stretch(self.schedule, max(self.since, since), min(self.until, until))

    def cut(self, edges: Iterable[Millis]) -> Iterator[Stretch]:
        """Yield its parts that have times, each of which lies between two neighbouring edges."""
        inner = sorted({edge for edge in edges if self.since < edge < self.until})
        parts = (self.within(*pair) for pair in pairwise([self.since, *inner, self.until]))
        return (part for part in parts if part.size)


@lru_cache(maxsize=4_096)  # Many jobs share a schedule.
def _count(stretch: Stretch) -> int:
    schedule, since, until = stretch
    return schedule.count(since, until) if since < until else 0


def list_stretches(
    present: Schedule, past: Sequence[PastSchedule], since: Millis, until: Millis
) -> list[Stretch]:
    """Return a range's times by the schedules of that time; ``past`` is in ascending order."""
    found = []
    for last, schedule in (*past, (until, present)):
        if since < (end := min(until, last + 1)) and not schedule.is_on_demand:
            found.append(Stretch(schedule, since, end))
        since = max(since, last + 1)
    return found


def merge_ranges(ranges: Iterable[tuple[Millis, Millis]]) -> list[tuple[Millis, Millis]]:
    """Return ranges in order, with those joined that overlap or touch."""
    merged: list[tuple[Millis, Millis]] = []
    for since, until in sorted(ranges):
        if merged and since <= merged[-1][1]:
            merged[-1] = merged[-1][0], max(merged[-1][1], until)
        elif since < until:
            merged.append((since, until))
    return merged
