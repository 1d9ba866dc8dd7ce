"""What an edit, a resume or a deletion does to a job's work, for warnings and marks."""

from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from tocsin.domain.executions.job_changes import plan_revision, revise_waiting
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.periods.listing import find_unsettled, list_scheduled_keys
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.spans import MAX_RUNS, Span, find_date, find_span
from tocsin.domain.periods.starts import find_timezone_of
from tocsin.domain.periods.state import Cause, Status
from tocsin.domain.periods.tracking import MAX_ENTRIES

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
    """Compare the runs that two schedules have for the same dates, each in its own time zone.

    It can be one day in the old zone and another in the new one, and both are compared.
    """
    schedules = old.spec.schedule, new.spec.schedule
    gap = min(schedule.shortest_gap() or 0 for schedule in schedules)
    days = sorted(find_date(reader.now, schedule.timezone) for schedule in schedules)
    spans = dict.fromkeys(find_span(day, gap) for day in days)
    effects = (_compare_in_span(reader, old, new, span) for span in spans)
    return next(
        (found for found in effects if found.repeat or found.lost or found.restored), Effect()
    )


def _compare_in_span(reader: PeriodReader, old: Job, new: Job, span: Span) -> Effect:
    now = reader.now
    was, becomes = (span.list_times(job.spec.schedule) for job in (old, new))
    if not 0 < len(was) == len(becomes) <= MAX_RUNS:
        return Effect()
    # Start from the stored periods, not from the old schedule alone. An earlier edit in the same
    # day, week or month may have moved a run already. It may also have changed the time zone, so
    # the search begins early enough for any zone.
    first, former = span.find_start("UTC") - DAY, reader.list_past_schedules(old)
    keys = set(list_scheduled_keys(reader, old, first, now, 4 * MAX_RUNS))
    keys.update(key for key in reader.load_marks(old.id, first, now) if key.is_regular)
    inside = [
        key for key in keys if span.includes(key.time, find_timezone_of(old, former, key.time))
    ]
    periods = reader.load_periods(old, sorted(inside)).values()
    due = [period.key.time for period in periods if period.status is not Status.SKIPPED]
    past = [time for time in becomes if time <= now]
    coming = [time for time in becomes[len(past) :] if time != new.skipped_fire_at]
    if coming and (surplus := len(due) + len(coming) - len(becomes)) > 0:
        if moved := [period.key.time for period in periods if period.reason is Cause.MOVED]:
            return Effect(span.name, restored=moved[-surplus:])
        return Effect(span.name, repeat=(due[-1], coming[0]))
    expected = sum(now < time != old.skipped_fire_at for time in was)
    missing = min(expected - len(coming), len(past) - len(due))
    return Effect(span.name, lost=past[len(past) - missing :])
