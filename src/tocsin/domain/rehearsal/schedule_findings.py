"""Warnings about a schedule that ends, is affected by a clock change, or lets runs overlap."""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

from tocsin.domain.instant import DAY, SECOND, Millis
from tocsin.domain.jobs.model import Overlap
from tocsin.domain.rehearsal.date_format import LocalDays, format_times
from tocsin.domain.rehearsal.finding import Finding, Kind
from tocsin.domain.rehearsal.local_time import TimeOfDay
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.describe import describe_duration
from tocsin.domain.schedule.zones import zone_offsets


def schedule_end_findings(
    jobs: Sequence[str], before: Schedule | None, after: Schedule, since: Millis, until: Millis
) -> Iterator[Finding]:
    """Yield a finding if the jobs fire for the last time in ``[since, until)``.

    A one-off job is reported only if its previous schedule had a later fire time.
    """
    last = last_fire(after, since, until)
    went_on = before is not None and last is not None and before.next_after(last) is not None
    if last is None or (after.is_once and not went_on):
        return
    when = (
        f"{LocalDays.covering(since, until, after.timezone).format_moment(last)} ({after.timezone})"
    )
    yield Finding(
        kind=Kind.NEVER,
        jobs=jobs,
        fires=0,
        singular=f"never runs after {when}",
        plural=f"never run after {when}",
        by_change=before is None or went_on,
        at=last,
    )


def last_fire(schedule: Schedule, since: Millis, until: Millis) -> Millis | None:
    """Return the schedule's final fire time if it is in ``[since, until)``."""
    if schedule.next_after(until - 1) is not None or not schedule.count(since, until):
        return None
    span = range(since, until)
    return span[bisect_left(span, True, key=lambda at: not schedule.count(at, until)) - 1]


class ClockChange(NamedTuple):
    """A clock change: its time and the UTC offsets around it, in seconds."""

    second: int
    before: int
    after: int


@lru_cache(maxsize=1_024)
def list_clock_changes(timezone: str, since: Millis, until: Millis) -> Sequence[ClockChange]:
    """List a zone's clock changes in a time range."""
    zone = zone_offsets(timezone)
    found = []
    at, last = since // SECOND, until // SECOND
    at = zone.period_at(at).end
    while at < last:
        start, end, offset, before = zone.period_at(at)
        if start == at and before != offset:
            found.append(ClockChange(at, before, offset))
        at = end
    return found


def clock_change_findings(
    jobs: Sequence[str], schedule: Schedule, since: Millis, until: Millis, *, by_change: bool
) -> Iterator[Finding]:
    """Report fires that a clock change skips or repeats, unless the job fires every hour."""
    if not schedule.uses_timezone or not (
        found := list_clock_changes(schedule.timezone, since, until)
    ):
        return
    fields = max(schedule.cron_fields(), key=lambda fields: len(fields.hour.values))
    if len(fields.hour.values) == 24:
        return
    calendar = LocalDays.covering(since, until, schedule.timezone)
    # Evaluate in UTC, where each local time occurs once.
    meant = Schedule(kind=schedule.kind, days=schedule.days)
    for change in found:
        low, high = sorted((change.second + change.before, change.second + change.after))
        walls = meant.between(low * SECOND, high * SECOND)
        at = change.second * SECOND
        if not walls or not _is_within_bounds(schedule, at):
            continue
        times = format_times([TimeOfDay(wall % DAY) for wall in walls])
        goes_forward = change.after > change.before
        if goes_forward and fields.fixed and fields.fires_skipped:
            verbs, rest = ("moves", "move"), f"from {times} to {TimeOfDay(high * SECOND % DAY)}"
        elif goes_forward:
            verbs, rest = ("does not run", "do not run"), f"at {times}"
        elif fields.fixed:
            verbs, rest = ("runs", "run"), f"once, at the first {times},"
        else:
            verbs, rest = ("runs", "run"), f"twice at {times}"
        why = f"when the clocks go {'forward' if goes_forward else 'back'} ({schedule.timezone})"
        rest = f"{rest} on {calendar.format_date(walls[0] // DAY)}, {why}"
        yield Finding(
            kind=Kind.CLOCKS,
            jobs=jobs,
            fires=len(walls) * len(jobs),
            singular=f"{verbs[0]} {rest}",
            plural=f"{verbs[1]} {rest}",
            by_change=by_change,
            at=at,
        )


def _is_within_bounds(schedule: Schedule, at: Millis) -> bool:
    starts, ends = schedule.starts_at, schedule.ends_at
    return (starts is None or starts <= at) and (ends is None or at <= ends)


_CONSEQUENCES = {
    Overlap.ALLOW: "both run at the same time",
    Overlap.SKIP: "the next run is skipped",
    Overlap.QUEUE: "the next run is queued",
    Overlap.REPLACE: "the next run replaces it",
}


def overlap_findings(
    job: str, took: Millis, policy: Overlap, before: Schedule | None, after: Schedule
) -> Iterator[Finding]:
    """Report a job whose last run took longer than its shortest interval."""
    gap = after.shortest_gap()
    if gap is None or took <= gap:
        return
    old_gap = None if before is None else before.shortest_gap()
    message = (
        f"took {describe_duration(took - took % SECOND)}, and the next run may start after "
        f"{describe_duration(gap)}: {_CONSEQUENCES[policy]}"
    )
    yield Finding(
        kind=Kind.OVERLAP,
        jobs=[job],
        fires=0,
        singular=message,
        plural=message,
        by_change=old_gap is None or took <= old_gap,
    )
