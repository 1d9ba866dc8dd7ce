"""What an edit, a resume or a deletion does to a job's work, for warnings and marks."""

from calendar import monthrange
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from tocsin.domain.executions.job_changes import plan_revision, revise_waiting
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import DAY, HOUR, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.periods.listing import find_unsettled, list_scheduled_keys
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Cause, Status
from tocsin.domain.periods.tracking import MAX_ENTRIES
from tocsin.domain.schedule.zones import local_day, to_local_datetime

MAX_RUNS = 3
"""The most runs in a day, week or month for which two schedules are compared.

They are compared only if both have the same number of runs in it.
"""

_SCHEDULED = frozenset({JobStatus.ACTIVE, JobStatus.PAUSED})


class Effect(NamedTuple):
    """The work that a change repeats or loses, and the undone work that the job has."""

    span: str = ""
    """Over what the schedules were compared: "today", "this week" or "this month"."""
    repeat: tuple[Millis, Millis] | None = None
    """A time that was due, and the time at which the new schedule does its work again."""
    lost: Sequence[Millis] = ()
    """The times, already past, to which the new schedule moves runs that had not happened yet."""
    restored: Sequence[Millis] = ()
    """The times that an earlier edit made ``lost``, and whose runs are now in the future again."""
    entries: int = 0
    """How many periods are on the list of undone work, if the job is resumed or deleted."""


def may_have_effect(old: Job, new: Job) -> bool:
    """Whether a change reschedules, resumes or deletes a job, and the job was not a one-off.

    This reads nothing, so callers use it to avoid the reads of ``find_effect``.
    """
    is_rescheduled = old.spec.schedule != new.spec.schedule
    return not old.spec.schedule.is_once and (is_rescheduled or _meets_entries(old, new))


def find_effect(reader: PeriodReader, old: Job, new: Job) -> Effect:
    """Return the work that is repeated, lost or left undone if ``new`` replaces ``old`` now."""
    effect = Effect()
    if old.spec.schedule != new.spec.schedule and {old.status, new.status} <= _SCHEDULED:
        with suppress(ValueError):  # An unknown time zone must not fail the change.
            effect = _compare_schedules(reader, old, new)
    return effect._replace(entries=len(reader.list_entries(old)) if _meets_entries(old, new) else 0)


def predict_ended(reader: PeriodReader, old: Job, new: Job) -> list[Execution]:
    """Return the waiting runs that an edit or a deletion would end, for a plan or a preview."""
    periods, _ = find_unsettled(reader, old, 0, reader.now, MAX_ENTRIES)
    runs = [run for period in periods for run in period.runs]
    waiting = [run for run in runs if run.live and run.owner is None]
    if new.status is JobStatus.DELETED:
        return waiting
    changed, _ = revise_waiting(plan_revision(old.spec, new, None), new, waiting, reader.now)
    return [run for run in changed if not run.live]


def _meets_entries(old: Job, new: Job) -> bool:
    return new.status is JobStatus.DELETED or (old.is_paused and new.status is JobStatus.ACTIVE)


def _compare_schedules(reader: PeriodReader, old: Job, new: Job) -> Effect:
    now, schedules = reader.now, (old.spec.schedule, new.spec.schedule)
    gap = min(schedule.shortest_gap() or 0 for schedule in schedules)
    span, first, last = _find_span(now, gap, new.spec.schedule.timezone)
    was, becomes = (
        [time for time in schedule.preview(first - 1, MAX_RUNS + 1) if time <= last]
        for schedule in schedules
    )
    if not 0 < len(was) == len(becomes) <= MAX_RUNS:
        return Effect()
    # Start from the stored periods, not from the old schedule alone. An earlier edit in the same
    # day, week or month may have moved a run already.
    keys = set(list_scheduled_keys(reader, old, first, now, MAX_RUNS))
    keys.update(key for key in reader.load_marks(old.id, first, now) if key.is_regular)
    periods = reader.load_periods(old, sorted(keys)).values()
    due = [period.key.time for period in periods if period.status is not Status.SKIPPED]
    past = [time for time in becomes if time <= now]
    coming = [time for time in becomes[len(past) :] if time != new.skipped_fire_at]
    if coming and (surplus := len(due) + len(coming) - len(becomes)) > 0:
        if moved := [period.key.time for period in periods if period.reason is Cause.MOVED]:
            return Effect(span, restored=moved[-surplus:])
        return Effect(span, repeat=(due[-1], coming[0]))
    expected = sum(now < time != old.skipped_fire_at for time in was)
    missing = min(expected - len(coming), len(past) - len(due))
    return Effect(span, lost=past[len(past) - missing :])


def _find_span(now: Millis, gap: Millis, timezone: str) -> tuple[str, Millis, Millis]:
    """Return the current day, week or month, whichever suits the shortest gap between runs."""
    today, noon = to_local_datetime(now, timezone), local_day(now, timezone)[0] + DAY // 2
    span, passed, days = "today", 0, 1
    if gap > 8 * DAY:
        span, passed, days = "this month", today.day - 1, monthrange(today.year, today.month)[1]
    elif gap > 36 * HOUR:
        span, passed, days = "this week", today.weekday(), 7
    start = noon - passed * DAY
    return span, local_day(start, timezone)[0], local_day(start + (days - 1) * DAY, timezone)[1]
