"""Which later success of a parent counts for a time that it has not done, and need not do.

A poll's runs are interchangeable, so its next success makes up for a time at which it failed,
skipped or was paused. If the child inherits the poll's output, they are not: each result then
belongs to one of the child's runs.
"""

from typing import NamedTuple

from tocsin.domain.alerts.detection.safety_net import UNPROVEN_TIMES
from tocsin.domain.executions.model import Reason, TriggerKind
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import list_scheduled_keys
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Period, PeriodState, Status, is_frequent
from tocsin.domain.periods.tracking import tracks_schedule
from tocsin.domain.schedule.nominal_times import paired_time

ROUTINE_SKIPS = frozenset({Reason.MISFIRE, Reason.OVERLAP, Reason.PARENT_SKIPPED})
"""The reasons for which a job leaves out a time although no run of it has gone wrong."""

MAX_SKIPS = 50
"""After this many skipped times in a row, a child stops counting on its poll's next run.

The poll hangs, and its child's waiting runs would otherwise pile up without a limit.
"""


class LaterResult(NamedTuple):
    """What has come of the times after one that a parent has not done."""

    period: Period | None
    """The first of them that is done, or else that of the next run, if it is under way."""
    is_coming: bool = False
    """Whether the parent's next run has yet to end."""


def find_later_result(
    reader: PeriodReader, child: Job, time: Millis, parent: Job, undone: Period
) -> LaterResult | None:
    """Look for a success that makes up for ``undone`` for a child's ``time``; ``None`` if none can.

    Raises ``ValueError`` if this node does not know a schedule's time zone.
    """
    if not _is_replaceable(reader, parent, undone):
        return None
    first, end = undone.key.time + 1, _find_end(reader, child, time, parent)
    times = reader.find_next_runs(parent, first, min(end - 1, reader.now))
    found = reader.load_periods(parent, [PeriodKey(later) for later in times])
    periods = [found[key] for key in sorted(found)]
    if done := next((period for period in periods if period.state is PeriodState.DONE), None):
        return LaterResult(done)
    if periods and periods[0].state is PeriodState.IN_PROGRESS:
        return LaterResult(periods[0], is_coming=True)
    schedule = parent.spec.schedule
    planned = reader.first_unplanned(parent)
    if (planned or schedule.next_after(reader.now) or end) >= end and not periods:
        return None
    is_next = planned is not None and not (periods or parent.is_paused)
    may_hang = is_next and schedule.count(first, reader.now) >= MAX_SKIPS
    return LaterResult(None, is_next and not (may_hang or is_crowded_out(reader, parent)))


def is_crowded_out(reader: PeriodReader, poll: Job) -> bool:
    """Whether triggers have kept a poll from its last few times.

    Their successes keep the poll healthy, but start no child. So the child itself has to alert.
    """
    keys = list_scheduled_keys(reader, poll, poll.created_at, reader.now, UNPROVEN_TIMES)
    if poll.is_paused or len(times := [key.time for key in keys]) < UNPROVEN_TIMES:
        return False
    triggers = reader.list_triggered_runs(poll, min(times), reader.now)
    has_several = sum(not run.queued for run in triggers) > 1
    return has_several and not reader.find_next_runs(poll, min(times), reader.now)


def _is_replaceable(reader: PeriodReader, parent: Job, undone: Period) -> bool:
    """Whether a period is one of the parent's own scheduled times, and nobody needs it done."""
    key, run = undone.key, undone.decided_by
    if not key.is_regular or key.time <= parent.created_at:
        return False
    if run is not None and run.trigger is TriggerKind.BACKFILL and not run.is_repair:
        return False  # Somebody has asked for this very period, together with what follows it.
    if not (is_frequent(parent.spec.schedule) or undone.reason in ROUTINE_SKIPS):
        return False  # Its next run is too far away for the child to wait in silence.
    had_no_input = undone.reason is Reason.PARENT_SKIPPED and undone.status is Status.SKIPPED
    return had_no_input or not tracks_schedule(reader, parent)


def _find_end(reader: PeriodReader, child: Job, time: Millis, parent: Job) -> Millis:
    """Return the first of the parent's times whose result is kept for the child's next run."""
    own, theirs = child.spec.schedule, parent.spec.schedule
    is_poll = is_frequent(theirs) and not tracks_schedule(reader, parent)
    is_shared = is_poll and not child.spec.inherits_any(parent.spec.outputs)
    if is_shared or (following := own.next_after(time)) is None:
        return MAX_INSTANT
    return paired_time(own, theirs, following) or following
