"""Downstream backfills, which run a job's children again for the periods that it backfills."""

from bisect import bisect_right
from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from tocsin.domain.backfills.model import Backfill, end_if_done, pack_periods, unpack_periods
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.schedule import Schedule

MAX_DOWNSTREAM = 50
"""The maximum number of jobs that follow one backfill."""

Span = tuple[Millis, Millis]
"""From a parent's scheduled time to its next: the child's periods in it need that parent's run."""


class Upstream(NamedTuple):
    """The backfill of a parent, with the parent's schedule."""

    backfill: Backfill
    schedule: Schedule


def list_spans(schedule: Schedule, periods: Sequence[Millis]) -> list[Span]:
    """Return the span of each of a parent's ascending periods."""
    return [(one, schedule.next_after(one) or MAX_INSTANT) for one in periods]


def is_within(spans: Sequence[Span], fire_time: Millis) -> bool:
    """Whether a child's period lies in one of a parent's ascending spans."""
    position = bisect_right(spans, (fire_time, MAX_INSTANT))
    return position > 0 and fire_time < spans[position - 1][1]


def is_ahead(period: Millis, parents: Sequence[Upstream]) -> bool:
    """Whether the backfill of a parent has yet to run what a child's period needs."""
    return any(one.running and (one.next_period or 0) <= period for one, _ in parents)


def is_blocked(period: Millis, parents: Sequence[Upstream]) -> bool:
    """Whether the backfill of a parent has passed what a child's period needs without a success."""
    for parent, schedule in parents:
        undone = (
            *(one.fire_time for one in parent.failures),
            *unpack_periods(parent.blocked),
            *(() if parent.running else unpack_periods(parent.periods)),
        )
        newest = max((one for one in undone if one <= period), default=None)
        if newest is not None and is_within(list_spans(schedule, [newest]), period):
            return True
    return False


def block_next_period(backfill: Backfill, now: Millis) -> Backfill:
    """Give up a backfill's next period. The parent's incident reports the cause."""
    period, *rest = unpack_periods(backfill.periods)
    blocked = pack_periods([*unpack_periods(backfill.blocked), period])
    changed = replace(backfill, periods=pack_periods(rest), blocked=blocked)
    return end_if_done(replace(changed, progress_at=now, check_at=now), now)
