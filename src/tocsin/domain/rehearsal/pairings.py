"""Warnings about a clock change after which a job waits for another run of its parent."""

from collections import Counter
from collections.abc import Iterator

from tocsin.domain.instant import DAY, HOUR, SECOND, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.rehearsal.date_format import LocalDays
from tocsin.domain.rehearsal.finding import Finding, Kind
from tocsin.domain.rehearsal.schedule_findings import list_clock_changes
from tocsin.domain.schedule.describe import describe_duration
from tocsin.domain.schedule.previous_time import newest_at_or_before

EXAMINED_RUNS = 50
"""How many runs after each clock change are compared."""


def pairing_findings(
    child: Job, parent: Job, since: Millis, until: Millis, *, by_change: bool
) -> Iterator[Finding]:
    """Report each clock change that moves a run of the parent to the other side of the child's."""
    own, theirs = child.spec.schedule, parent.spec.schedule
    shifts: Counter[Millis] = Counter()
    for schedule, sign in ((own, 1), (theirs, -1)):
        if schedule.uses_timezone:
            for change in list_clock_changes(schedule.timezone, since, until):
                shifts[change.second * SECOND] += sign * (change.after - change.before) * SECOND
    if (theirs.shortest_gap() or 0) <= HOUR:  # The newest run is as recent as before.
        return
    changes = sorted(at for at, shift in shifts.items() if shift)
    for at, end in zip(changes, [*changes[1:], until], strict=False):
        for run in own.between(at, min(end, at + 32 * DAY))[:EXAMINED_RUNS]:
            # Without the change, the run would lie this much later among the parent's.
            unshifted = run + shifts[at]
            period, former = (newest_at_or_before(theirs, one) for one in (run, unshifted))
            if period is None or former is None or period == former:
                continue
            when = LocalDays.covering(since, until, own.timezone).format_moment(run)
            rest = (
                f"for the run of {parent.name} {_describe_lag(run - period)} instead of that "
                f"{_describe_lag(unshifted - former)}, from {when} ({own.timezone}), "
                "because the clocks change"
            )
            yield Finding(
                kind=Kind.CLOCKS,
                jobs=[child.name],
                fires=1,
                one=f"waits {rest}",
                many=f"wait {rest}",
                by_change=by_change,
                at=run,
            )
            break


def _describe_lag(lag: Millis) -> str:
    return f"{describe_duration(lag)} earlier" if lag else "at the same time"
