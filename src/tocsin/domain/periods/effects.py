"""What an edit, a resume or a deletion does to a job's work, for warnings and marks."""

from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from msgspec.structs import replace

from tocsin.domain.executions.job_changes import plan_revision, revise_waiting
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.periods.held_work import select_held
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import find_unsettled, list_scheduled_keys
from tocsin.domain.periods.marking import find_next_time
from tocsin.domain.periods.marks import MarkKind
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.same_work import (
    ENDED,
    find_pending_time,
    find_repeated,
    holds_moved_run,
    list_shared_spans,
    may_hold_repeats,
)
from tocsin.domain.periods.spans import (
    MAX_RUNS,
    Span,
    find_date,
    find_moved_run,
    find_own_span,
    find_span,
)
from tocsin.domain.periods.state import Cause, Period, PeriodState, Status
from tocsin.domain.periods.switches import follows_late_run, follows_skip, is_switch
from tocsin.domain.periods.tracking import MAX_ENTRIES

_SCHEDULED = frozenset({JobStatus.ACTIVE, JobStatus.PAUSED})


class Effect(NamedTuple):
    """The work that a change repeats or loses, and the undone work that the job has."""

    span: str = ""
    """Over what the schedules were compared: "today", "this week" or "this month"."""
    repeat: tuple[Millis, Millis] | None = None
    """A time that was due, and the time at which the new schedule does its work again."""
    prevented: Sequence[Millis] = ()
    """The repeating times that do not start. See ``holds_moved_run``."""
    lost: Sequence[Millis] = ()
    """The times, already past, to which the new schedule moves runs that had not happened yet."""
    restored: Sequence[Millis] = ()
    """The times that an earlier edit made ``lost``, and whose runs are now in the future again."""
    spared: Sequence[Millis] = ()
    """The new times that a switch of the first parent skips, since they would repeat work."""
    late: Sequence[Millis] = ()
    """The new times, already past, that start late after such a switch. See ``switches``."""
    unused: Millis | None = None
    """A time of the new first parent, whose result the job's run before the switch did not have."""
    second: tuple[Period, Millis] | None = None
    """A period that was due, and a new time in its span that is no repeat of it."""
    skipped: Millis | None = None
    """The new time of a run that a user has skipped."""
    forgotten: Millis | None = None
    """The time that a user has skipped, if no run of the new schedule takes over that skip."""
    called: Millis | None = None
    """When a one-off job that is moved, cancelled or deleted may have made its call."""
    entries: int = 0
    """How many periods are on the list of undone work, if the job is resumed or deleted."""


def is_moved(old: Job, new: Job) -> bool:
    """Whether a change gives a job other times, or gives a cancelled job its times back."""
    has_new_times = old.spec.schedule != new.spec.schedule or old.status is JobStatus.CANCELLED
    return has_new_times and new.status in _SCHEDULED


def may_have_effect(old: Job, new: Job) -> bool:
    """Whether a change moves, resumes or ends a job whose work may be tracked.

    This reads nothing, so callers use it to avoid the reads of ``find_effect``.
    """
    if old.spec.schedule.is_once and not (old.spec.is_tracked_once or new.spec.is_tracked_once):
        return False
    is_called_off = old.spec.schedule.is_once and new.status in ENDED
    return is_called_off or is_moved(old, new) or _meets_entries(old, new)


def find_effect(reader: PeriodReader, old: Job, new: Job) -> Effect:
    """Return the work that is repeated, lost or left undone if ``new`` replaces ``old`` now."""
    effect, skip, skipped = Effect(), None, None
    if not may_have_effect(old, new):
        return effect
    with suppress(ValueError):  # An unknown time zone must not fail the change.
        if is_moved(old, new):
            skip = _find_lost_skip(reader, old, new)
            skipped = skip and _follow_skip(skip, old, new, reader.now)
            new = replace(new, skipped_fire_at=skipped or new.skipped_fire_at)
            effect = _compare_schedules(reader, old, new)
        if not (effect.repeat or effect.spared):
            effect = _check_next_run(reader, old, new) or effect
    entries = _count_entries(reader, old, new) if _meets_entries(old, new) else 0
    if effect.prevented or effect.spared:
        skipped = None  # A job skips one time, and these need it.
    return effect._replace(skipped=skipped, forgotten=None if skipped else skip, entries=entries)


def find_effects(reader: PeriodReader, edits: Sequence[tuple[Job, Job]]) -> list[Effect]:
    """Apply ``find_effect`` to the old and the new version of each of some jobs."""
    reader.preload([old.id for old, new in edits if may_have_effect(old, new)])
    moved, since = [old for old, new in edits if is_moved(old, new)], reader.now - DAY
    reader.preload_past_schedules([job.id for job in moved])
    reader.preload_periods(
        (job.id, key)
        for job in moved
        if reader.may_have_later_work(job, since)
        for key in list_scheduled_keys(reader, job, since, reader.now, MAX_RUNS)
    )
    return [find_effect(reader, old, new) for old, new in edits]


def apply_skip(job: Job, effect: Effect) -> Job:
    """Make an edited job skip the run that a skip has followed, or else the first prevented one."""
    skipped = (
        job.skipped_fire_at
        or effect.skipped
        or min([*effect.prevented, *effect.spared], default=None)
    )
    return job if skipped == job.skipped_fire_at else replace(job, skipped_fire_at=skipped)


def overtakes_schedule(job: Job, run: Execution) -> bool:
    """Whether a trigger does the work of a one-off job, whose own run must then be prevented."""
    is_plain = bool(run.context and run.context.extra)
    return is_plain and job.spec.schedule.is_once and may_hold_repeats(job)


def find_repeated_time(reader: PeriodReader, job: Job) -> Millis | None:
    """Return a job's next time if an edit has made it a repeat, and nobody has skipped it."""
    if job.spec.schedule.is_once or not reader.list_past_schedules(job):
        return None
    if (time := find_next_time(reader, job)) is None:
        return None
    (own,) = reader.load_periods(job, [PeriodKey(time)]).values()
    if own.is_marked or own.state is PeriodState.WAIVED:
        return None
    # Whoever triggered an extra run was asked then, and has left this time in place.
    other = find_repeated(reader, job, time, edited=job)
    return time if own.is_prevented or (other and other.key.is_regular) else None


def predict_ended(reader: PeriodReader, old: Job, new: Job) -> list[Execution]:
    """Return the waiting runs that an edit or a deletion would end, for a plan or a preview."""
    if not reader.has_unfinished_runs(old):
        return []
    periods, _ = find_unsettled(reader, old, 0, reader.now, MAX_ENTRIES)
    runs = [run for period in periods for run in period.runs]
    waiting = [run for run in runs if run.live and run.owner is None]
    if new.status is JobStatus.DELETED:
        return waiting
    changed, _ = revise_waiting(plan_revision(old.spec, new, None), new, waiting, reader.now)
    return [run for run in changed if not run.live]


def predict_all_ended(
    reader: PeriodReader, edits: Sequence[tuple[Job, Job]]
) -> dict[str, list[Execution]]:
    """Apply ``predict_ended`` to the old and the new version of each of some jobs, by id."""
    reader.preload([old.id for old, _ in edits])
    return {old.id: predict_ended(reader, old, new) for old, new in edits}


def _count_entries(reader: PeriodReader, old: Job, new: Job) -> int:
    """Count a job's entries, without those that run by themselves once it is resumed."""
    keys = reader.list_entries(old)
    if not keys or new.status is JobStatus.DELETED or not reader.list_held_pauses(old.id):
        return len(keys)
    return len(keys) - len(select_held(reader, old, reader.load_periods(old, keys).values()))


def _meets_entries(old: Job, new: Job) -> bool:
    return new.status is JobStatus.DELETED or (old.is_paused and new.status is JobStatus.ACTIVE)


def _find_lost_skip(reader: PeriodReader, old: Job, new: Job) -> Millis | None:
    """Return the time that a user has skipped, if the new schedule does not have it."""
    time = old.skipped_fire_at
    if time is None or time <= reader.now or new.skipped_fire_at or old.spec.schedule.is_once:
        return None
    mark = reader.load_marks(old.id, time, time).get(PeriodKey(time))
    # A run that is held back or marked as done is judged as a repeat instead.
    return time if mark is None or mark.kind is MarkKind.SKIPPED else None


def _follow_skip(time: Millis, old: Job, new: Job, now: Millis) -> Millis | None:
    """Return the new time of a skipped run, if it keeps its date. People move it to postpone it."""
    before, after = old.spec.schedule, new.spec.schedule
    moved = None if after.is_once else find_moved_run(time, before, after)
    if moved is None or moved <= now:
        return None
    return moved if find_date(moved, after.timezone) == find_date(time, before.timezone) else None


def _compare_schedules(reader: PeriodReader, old: Job, new: Job) -> Effect:
    shared = list_shared_spans(reader, old, new)
    effects = (_compare_in_span(reader, old, new, span, periods) for span, periods in shared)
    return next((own for own in effects if any(own._replace(span=""))), Effect())


def _compare_in_span(
    reader: PeriodReader, old: Job, new: Job, span: Span, periods: Sequence[Period]
) -> Effect:
    now, becomes = reader.now, span.list_times(new.spec.schedule)
    was = span.list_times(old.spec.schedule) if old.status in _SCHEDULED else []
    due = [period for period in periods if period.status is not Status.SKIPPED]
    past = [time for time in becomes if time <= now]
    coming = [time for time in becomes[len(past) :] if time != new.skipped_fire_at]
    moved = [period.key.time for period in periods if period.reason is Cause.MOVED]
    surplus = len(due) + len(coming) - len(becomes) if coming else 0
    if moved and surplus > 0:
        return Effect(span.name, restored=moved[-surplus:])
    others = {time: find_repeated(reader, old, time, edited=new) for time in coming}
    repeats = [
        (done.key.time, time) for time, done in others.items() if done and done.key.is_regular
    ]
    switches = is_switch(reader, old, new)
    if repeats and (switches or follows_skip(reader, old, new, repeats[0][1])):
        return Effect(span.name, spared=[time for _, time in repeats], unused=repeats[0][1])
    if repeats:
        holds = was != becomes and holds_moved_run(old, new)
        return Effect(span.name, repeats[0], prevented=[time for _, time in repeats if holds])
    if surplus > 0:
        return Effect(span.name, second=(due[-1], coming[0]))
    if len(was) != len(becomes):
        return Effect()
    expected = sum(now < time != old.skipped_fire_at for time in was)
    missing = min(expected - len(coming), len(past) - len(due))
    lost = past[len(past) - missing :]
    if lost and (switches or follows_late_run(reader, old, new, lost[0])):
        return Effect(span.name, late=[time for time in lost if time > new.created_at])
    is_unused = switches and due and past and due[-1].key.time < past[-1]
    return Effect(span.name, lost=lost, unused=past[-1] if is_unused else None)


def _check_next_run(reader: PeriodReader, old: Job, new: Job) -> Effect | None:
    """Find a repeat outside the shared spans, or that of a one-off call or an extra run."""
    schedule = new.spec.schedule
    time = schedule.at or schedule.next_after(reader.now)
    will_run = is_moved(old, new) and time != new.skipped_fire_at
    if time is None or not (will_run or (schedule.is_once and new.status in ENDED)):
        return None
    if not (schedule.is_once or may_hold_repeats(new)):
        return None
    if (other := find_repeated(reader, old, time, edited=new)) is None:
        return None
    if schedule.is_once:
        return Effect(called=other.key.time)
    span = find_own_span(schedule, time) or find_span(find_date(time, schedule.timezone), 0)
    # If the span's run was still to come, somebody has chosen that repeat before this edit.
    pending = find_pending_time(reader, old)
    was_chosen = pending and span.includes(pending, old.spec.schedule.timezone)
    if was_chosen and len({find_date(at, schedule.timezone) for at in (time, other.key.time)}) > 1:
        return None  # A test run must not bring advice to skip the month at each later edit.
    return Effect(span.name, (other.key.time, time), prevented=[] if was_chosen else [time])
