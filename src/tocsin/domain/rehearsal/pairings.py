"""Warnings about clock changes and moves after which a job waits for another run of its parent."""

from collections import Counter
from collections.abc import Iterator
from functools import lru_cache
from typing import NamedTuple

from tocsin.domain.instant import DAY, HOUR, SECOND, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.rehearsal.date_format import LocalDays
from tocsin.domain.rehearsal.finding import Finding, Kind
from tocsin.domain.rehearsal.schedule_findings import list_clock_changes
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.describe import describe_duration
from tocsin.domain.schedule.nominal_times import (
    moved_time,
    nominal_schedule,
    nominal_time,
    paired_time,
)
from tocsin.domain.schedule.previous_time import newest_at_or_before

EXAMINED_RUNS = 50
"""How many runs are compared after each clock change, and for moves."""


class _ChangedPairing(NamedTuple):
    run: Millis
    lag: Millis
    former_lag: Millis
    """How much earlier the parent's run is, with and without the change."""


def pairing_findings(
    child: Job, parent: Job, since: Millis, until: Millis, *, by_change: bool
) -> Iterator[Finding]:
    """Report the clock changes and calendar moves that pair a child with another parent's run."""
    own, theirs = child.spec.schedule, parent.spec.schedule
    if (theirs.shortest_gap() or 0) <= HOUR:  # The newest run is as recent as before.
        return
    changes = [
        (Kind.CLOCKS, "the clocks change", change)
        for change in _clock_changes(own, theirs, since, until)
    ]
    if move := _first_move(own, theirs, since, until):
        changes.append((Kind.MOVED, "a calendar moves one of the runs", move))
    for kind, cause, (run, lag, former_lag) in changes:
        when = LocalDays.covering(since, until, own.timezone).format_moment(run)
        rest = (
            f"for the run of {parent.name} {_describe_lag(lag)} instead of that "
            f"{_describe_lag(former_lag)}, {'from' if kind is Kind.CLOCKS else 'at'} {when} "
            f"({own.timezone}), because {cause}"
        )
        yield Finding(
            kind=kind,
            jobs=[child.name],
            fires=1,
            singular=f"waits {rest}",
            plural=f"wait {rest}",
            by_change=by_change,
            at=run,
        )


def _clock_changes(
    own: Schedule, theirs: Schedule, since: Millis, until: Millis
) -> Iterator[_ChangedPairing]:
    """Yield a run for each change that puts a run of the parent on its other side."""
    shifts: Counter[Millis] = Counter()
    for schedule, sign in ((own, 1), (theirs, -1)):
        if schedule.uses_timezone:
            for change in list_clock_changes(schedule.timezone, since, until):
                shifts[change.second * SECOND] += sign * (change.after - change.before) * SECOND
    changes = sorted(at for at, shift in shifts.items() if shift)
    for at, end in zip(changes, [*changes[1:], until], strict=False):
        for run in own.between(at, min(end, at + 32 * DAY))[:EXAMINED_RUNS]:
            # Without the change, the run would lie this much later among the parent's.
            unshifted = run + shifts[at]
            period, former = (newest_at_or_before(theirs, instant) for instant in (run, unshifted))
            if period is not None and former is not None and period != former:
                yield _ChangedPairing(run, run - period, unshifted - former)
                break


@lru_cache(maxsize=256)  # Many children share their schedules.
def _first_move(
    own: Schedule, theirs: Schedule, since: Millis, until: Millis
) -> _ChangedPairing | None:
    """Find a run that needs another period than it would if no run were moved."""
    if not any(schedule.days and schedule.days.has_moves for schedule in (own, theirs)):
        return None
    unmoved = nominal_schedule(theirs) if theirs.days and theirs.days.has_moves else theirs
    # The first runs of a frequent child would not reach a move of its parent.
    following = (own.next_after(at - 1) for at in unmoved.preview(since - 1, EXAMINED_RUNS))
    runs = {*own.preview(since - 1, EXAMINED_RUNS), *filter(None, following)}
    for run in sorted(at for at in runs if at < until):
        nominal = nominal_time(own, run)
        period, former = paired_time(own, theirs, run), newest_at_or_before(unmoved, nominal)
        if period is None or former is None or period == moved_time(theirs, former):
            continue
        if run - period != nominal - former:  # Otherwise both runs are from the same other day.
            return _ChangedPairing(run, run - period, nominal - former)
    return None


def _describe_lag(lag: Millis) -> str:
    return f"{describe_duration(lag)} earlier" if lag else "at the same time"
