"""What an edit, a resume or a deletion does to a job's work, for warnings and marks."""

from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from msgspec.structs import replace

from tocsin.domain.executions.after_attempt import was_rescheduled
from tocsin.domain.executions.job_changes import plan_revision, revise_waiting
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import DeliveryMode, Job, JobStatus, Track
from tocsin.domain.periods.doubts import can_have_worked
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import find_unsettled, list_scheduled_keys
from tocsin.domain.periods.marking import find_next_time
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.spans import MAX_RUNS, Span, find_date, find_span, list_counterparts
from tocsin.domain.periods.starts import find_timezone_of, was_scheduled
from tocsin.domain.periods.state import Cause, DoubtKind, Period, PeriodState, Status
from tocsin.domain.periods.tracking import MAX_ENTRIES

_SCHEDULED = frozenset({JobStatus.ACTIVE, JobStatus.PAUSED})


class Effect(NamedTuple):
    """The work that a change repeats or loses, and the undone work that the job has."""

    span: str = ""
    """Over what the schedules were compared: "today", "this week" or "this month"."""
    repeat: tuple[Millis, Millis] | None = None
    """A time that was due, and the time at which the new schedule does its work again."""
    held: Sequence[Millis] = ()
    """The repeating times that do not start, because the job must never repeat a call."""
    lost: Sequence[Millis] = ()
    """The times, already past, to which the new schedule moves runs that had not happened yet."""
    restored: Sequence[Millis] = ()
    """The times that an earlier edit made ``lost``, and whose runs are now in the future again."""
    entries: int = 0
    """How many periods are on the list of undone work, if the job is resumed or deleted."""


def may_have_effect(old: Job, new: Job) -> bool:
    """Whether a change moves a recurring job, or resumes or deletes one that may be tracked.

    This reads nothing, so callers use it to avoid the reads of ``find_effect``.
    """
    spec = old.spec
    if spec.schedule.is_once:
        may_be_tracked = spec.track is Track.EVERY or spec.delivery is DeliveryMode.AT_MOST_ONCE
        return may_be_tracked and _meets_entries(old, new)
    return spec.schedule != new.spec.schedule or _meets_entries(old, new)


def find_effect(reader: PeriodReader, old: Job, new: Job) -> Effect:
    """Return the work that is repeated, lost or left undone if ``new`` replaces ``old`` now."""
    effect = Effect()
    is_moved = old.spec.schedule != new.spec.schedule and not old.spec.schedule.is_once
    if is_moved and {old.status, new.status} <= _SCHEDULED:
        with suppress(ValueError):  # An unknown time zone must not fail the change.
            effect = _compare_schedules(reader, old, new)
    return effect._replace(entries=len(reader.list_entries(old)) if _meets_entries(old, new) else 0)


def may_hold_repeats(job: Job) -> bool:
    """Whether an edit must not give a job's day, week or month a second run that starts.

    The windows of a job with ``{{ since }}`` do not overlap, so it repeats nothing.
    """
    return job.spec.delivery is DeliveryMode.AT_MOST_ONCE and not job.spec.target.uses_since


def skip_first_held(job: Job, effect: Effect) -> Job:
    """Make an edited job skip the first time that is held, unless it already skips another."""
    if effect.held and job.skipped_fire_at is None:
        return replace(job, skipped_fire_at=effect.held[0])
    return job


def overtakes_schedule(job: Job, run: Execution) -> bool:
    """Whether a trigger does the work of a one-off job, whose own run must then be held back."""
    is_plain = bool(run.context and run.context.extra)
    return is_plain and job.spec.schedule.is_once and may_hold_repeats(job)


def find_pending_time(reader: PeriodReader, job: Job) -> Millis | None:
    """Return a one-off job's time if its run has yet to be created, and is not skipped."""
    time = reader.first_unplanned(job)
    if job.is_paused:  # It has no timer.
        with suppress(ValueError):  # An unknown time zone must not fail the request.
            time = job.spec.schedule.next_after(reader.now)
    return None if time == job.skipped_fire_at else time


def find_next_repeat(reader: PeriodReader, job: Job) -> Millis | None:
    """Return a job's next time if an edit has made it a repeat, and nobody has skipped it."""
    past = reader.list_past_schedules(job)
    if not past or (time := find_next_time(reader, job)) is None:
        return None
    keys = [PeriodKey(time)]
    with suppress(ValueError):  # An unknown time zone must not fail the request.
        keys += (
            PeriodKey(counterpart)
            for counterpart in list_counterparts(job, past, time)
            if counterpart <= reader.now and was_scheduled(job, past, counterpart)
        )
    own, *counterparts = reader.load_periods(job, keys).values()
    has_counterpart = own.is_held or any(
        counterpart.status is not Status.SKIPPED for counterpart in counterparts
    )
    return (
        time
        if has_counterpart and not own.is_marked and own.state is not PeriodState.WAIVED
        else None
    )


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
    found = reader.load_periods(old, sorted(inside)).values()
    periods = [period for period in found if not period.is_held]
    due = [period.key.time for period in periods if period.status is not Status.SKIPPED]
    past = [time for time in becomes if time <= now]
    coming = [time for time in becomes[len(past) :] if time != new.skipped_fire_at]
    if coming and (surplus := len(due) + len(coming) - len(becomes)) > 0:
        if moved := [period.key.time for period in periods if period.reason is Cause.MOVED]:
            return Effect(span.name, restored=moved[-surplus:])
        effect = Effect(span.name, repeat=(due[-1], coming[0]))
        if was == becomes or not may_hold_repeats(new):
            return effect
        worked = sum(_may_do_work(period, new) for period in periods)
        return effect._replace(held=coming[: max(0, worked + len(coming) - len(becomes))])
    expected = sum(now < time != old.skipped_fire_at for time in was)
    missing = min(expected - len(coming), len(past) - len(due))
    return Effect(span.name, lost=past[len(past) - missing :])


def _may_do_work(period: Period, edited: Job) -> bool:
    """Whether a period may have done its work, or has a run that goes on after an edit."""
    if period.state in {PeriodState.DONE, PeriodState.UNCERTAIN, PeriodState.UNKNOWN}:
        return True
    if period.doubt is not None and period.doubt.kind is not DoubtKind.COUNTERPART:
        return True
    return any(
        can_have_worked(run) or (run.live and (run.owner or not was_rescheduled(run, edited)))
        for run in period.runs
    )
