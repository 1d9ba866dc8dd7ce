"""Walking the links between jobs, and between their periods."""

from bisect import bisect_right
from collections import deque
from collections.abc import Sequence
from graphlib import TopologicalSorter

from tocsin.domain.instant import DAY, MAX_INSTANT, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.nominal_times import nominal_time, paired_time, pairs_by_nominal_time

MAX_MOVE: Millis = 31 * DAY
"""How far from a parent's period a child's is searched for, if calendars move their runs."""

Span = tuple[Millis, Millis]
"""A range ``[start, end)`` of a child's times that all need the same period of a parent.

Unless a calendar moves runs, it reaches from that period's time to the parent's next.
"""


def find_descendants(
    reader: PeriodReader, root: Job, limit: int
) -> list[tuple[Job, list[str]]] | None:
    """Return a job and its descendants, parents first, each with its parents among them.

    Jobs that no longer run are left out. Returns ``None`` if there are more than ``limit``.
    """
    jobs, unvisited = {root.id: root}, deque([root])
    parents: dict[str, list[str]] = {root.id: []}
    while unvisited:
        parent = unvisited.popleft()
        for child in reader.list_children(parent.id, limit + 1):
            if child.status in {JobStatus.CANCELLED, JobStatus.RETIRED}:
                continue
            if child.id not in jobs:
                jobs[child.id] = child
                unvisited.append(child)
            parents.setdefault(child.id, []).append(parent.id)
        if len(jobs) > limit + 1:
            return None
    order = TopologicalSorter(parents).static_order()
    return [(jobs[job_id], parents[job_id]) for job_id in order]


def list_spans(child: Schedule, parent: Schedule, times: Sequence[Millis]) -> list[Span]:
    """Return, for each of a parent's ascending ``times``, the span of child times that need it."""
    spans = [(time, parent.next_after(time) or MAX_INSTANT) for time in times]
    has_same_days = bool(times) and pairs_by_nominal_time(child, parent, times[0])
    return [
        _find_moved_span(child, parent, span)
        if has_same_days or any(nominal_time(parent, at) < at for at in span if at < MAX_INSTANT)
        else span
        for span in spans
    ]


def _find_moved_span(child: Schedule, parent: Schedule, span: Span) -> Span:
    """Return the child's span for a parent's, pairing runs by their times before calendar moves."""
    start, end = span

    def first_pairing_with(period: Millis) -> Millis:
        low, high = max(0, period - MAX_MOVE), period + MAX_MOVE
        while low < high:
            middle = (low + high) // 2
            time = child.next_after(middle - 1)
            if time is not None and (paired_time(child, parent, time) or 0) < period:
                low = time + 1
            else:
                high = middle
        return low

    return first_pairing_with(start), end if end == MAX_INSTANT else first_pairing_with(end)


def is_within(spans: Sequence[Span], time: Millis) -> bool:
    """Whether a child's period lies in one of a parent's ascending spans."""
    position = bisect_right(spans, (time, MAX_INSTANT))
    return position > 0 and time < spans[position - 1][1]
