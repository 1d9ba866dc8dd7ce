"""Whether a start would repeat work that may have been done, or that another run is about to do.

``find_repeated`` is the one rule for that, for edits, triggers, retries, backfills and repairs. It
reads the job's runs, marks and past schedules, so it does not matter by which requests they arose.
"""

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import takewhile

from tocsin.domain.executions.after_attempt import cancellation_reason
from tocsin.domain.executions.model import State, TriggerKind
from tocsin.domain.instant import DAY, MAX_INSTANT, Millis
from tocsin.domain.jobs.model import DeliveryMode, Job, JobStatus, Track
from tocsin.domain.periods.catching_up import find_carried_over
from tocsin.domain.periods.doubts import can_have_worked
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import list_scheduled_keys
from tocsin.domain.periods.marks import MarkKind
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.spans import (
    LONGEST_SPAN,
    MAX_RUNS,
    Span,
    find_date,
    find_own_span,
    find_span,
)
from tocsin.domain.periods.starts import find_schedule_at, find_schedule_of
from tocsin.domain.periods.state import Cause, DoubtKind, Period, PeriodState, Status, apply_mark
from tocsin.domain.periods.tracking import (
    find_recorded_extra,
    find_track,
    is_extra,
    runs_monthly,
    tracks_schedule,
)
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.nominal_times import moved_time, nominal_schedule

ENDED = frozenset({JobStatus.CANCELLED, JobStatus.DELETED})

_RUNS_READ = 50
_MAY_BE_DONE = frozenset({PeriodState.DONE, PeriodState.UNCERTAIN, PeriodState.UNKNOWN})


def find_repeated(
    reader: PeriodReader,
    job: Job,
    start: Period | Millis,
    *,
    edited: Job | None = None,
    starting: Collection[PeriodKey] = (),
) -> Period | None:
    """Return a period that may have done the work of a start, or whose run is about to do it.

    ``start`` is a period that is to run again, together with those in ``starting``. Or it is the
    time of a new run: one that an edit gives to the ``edited`` job, or else a plain trigger's.
    """
    period, time = (start, start.key.time) if isinstance(start, Period) else (None, start)
    if period and (
        period.state is PeriodState.DONE or period.may_be_done or period.reason is Cause.RUNNING
    ):
        return period
    if period and job.spec.schedule.is_once and any(map(can_have_worked, period.runs)):
        return period  # An untracked one-off call has no doubts.
    after = edited or job
    if after.spec.target.uses_since or (period and not period.is_usual):
        return None
    others: list[Period] = []
    with suppress(ValueError):  # An unknown time zone must not fail the request.
        if edited:
            others += _list_moved(reader, job, edited, time)
        if may_hold_repeats(after) or (
            edited and (edited.spec.is_tracked_once or job.spec.is_tracked_once)
        ):
            others += _list_same_work(reader, job, time, again=period, edited=edited)
    for other in others:
        is_other = period is None or other.key != period.key
        if is_other and (other.key in starting or _may_do_work(other, after)):
            return other
    return None if period or edited else _find_waiting(reader, job)


def is_done_by_later_run(reader: PeriodReader, job: Job, period: Period) -> bool:
    """Whether a trigger or a moved run of a tracked job has done a period's work since its time."""
    if not reader.may_have_later_work(job, period.key.time):
        return False
    is_strict = may_hold_repeats(job) or find_track(reader, job) is Track.EVERY
    if not (is_strict and period.is_usual) or job.spec.target.uses_since:
        return False
    # An extra run releases no child, so the period must still run if its job allows a repeat.
    extras_count = may_hold_repeats(job) or not reader.list_children(job.id, 1)
    with suppress(ValueError):  # An unknown time zone must not fail the request.
        return any(
            other.state is PeriodState.DONE and other.key.time > period.key.time
            for other in _list_same_work(reader, job, period.key.time, again=period)
            if other.key.is_regular or extras_count
        )
    return False


def may_hold_repeats(job: Job) -> bool:
    """Whether a job's day, week or month must not get a second run that starts by itself.

    The windows of a job with ``{{ since }}`` do not overlap, so it repeats nothing.
    """
    return job.spec.delivery is DeliveryMode.AT_MOST_ONCE and not job.spec.target.uses_since


def holds_moved_run(old: Job, new: Job) -> bool:
    """Whether an edit must not start a second run in the day, week or month whose run it moves.

    A monthly run is often a payment, even if its job does not say so. More frequent jobs are
    moved to try them, or to get today's report later, so their second run starts.
    """
    is_monthly = runs_monthly(old.spec.schedule) and runs_monthly(new.spec.schedule)
    matters = new.spec.track is not Track.LATEST and not new.spec.target.uses_since
    return may_hold_repeats(new) or (is_monthly and matters)


def find_pending_time(reader: PeriodReader, job: Job) -> Millis | None:
    """Return a job's next time if its run has yet to be created, and is not skipped."""
    time = reader.first_unplanned(job)
    if job.is_paused:  # It has no timer.
        with suppress(ValueError):  # An unknown time zone must not fail the request.
            time = job.spec.schedule.next_after(reader.now)
    return None if time == job.skipped_fire_at else time


def list_shared_spans(
    reader: PeriodReader, job: Job, edited: Job
) -> Iterator[tuple[Span, list[Period]]]:
    """Yield the present days, weeks and months whose runs an edit moves, with their periods.

    The new schedule must have as many runs there as the present one, or as an earlier one that has
    been due there. It can be one day in the old time zone and another in the new one.
    """
    now, new, past = reader.now, edited.spec.schedule, reader.list_past_schedules(job)
    formers = [] if job.spec.schedule.is_once else [job.spec.schedule]
    for until, schedule in reversed(past):
        if until > now - LONGEST_SPAN and schedule not in formers:
            formers.append(schedule)
    for former in formers:
        gap = min(schedule.shortest_gap() or 0 for schedule in (former, new))
        days = sorted(find_date(now, schedule.timezone) for schedule in (former, new))
        for span in dict.fromkeys(find_span(day, gap) for day in days):
            if not 0 < len(span.list_times(former)) == len(span.list_times(new)) <= MAX_RUNS:
                continue
            periods = _list_periods_in(reader, job, span, extras=False)
            due = (period for period in periods if period.status is not Status.SKIPPED)
            if former == job.spec.schedule or any(
                find_schedule_of(job, past, period.key.time) == former for period in due
            ):
                yield span, periods


def _list_moved(reader: PeriodReader, job: Job, edited: Job, time: Millis) -> Iterator[Period]:
    """Yield the periods because of which a new schedule's ``time`` is one run too many."""
    for span, periods in list_shared_spans(reader, job, edited):
        times = span.list_times(edited.spec.schedule)
        worked = [period for period in periods if _may_do_work(period, edited)]
        coming = sum(time <= later != edited.skipped_fire_at for later in times)
        if time in times and len(worked) + coming > len(times):
            yield worked[-1]


def _list_same_work(
    reader: PeriodReader,
    job: Job,
    time: Millis,
    *,
    again: Period | None = None,
    edited: Job | None = None,
) -> list[Period]:
    """List the periods of a one-off job, or those of a span in which a job has one run."""
    past = reader.list_past_schedules(job)
    schedule = edited.spec.schedule if edited else find_schedule_at(job, past, time)
    coming = None if edited else find_pending_time(reader, job)
    if schedule.is_once or (schedule.is_on_demand and again and _was_one_off(again)):
        periods = _list_calls(reader, job)
        if not edited or edited.status in ENDED:
            # People reuse names, so a call for an earlier time is other work unless it is moved.
            since = min(time, schedule.at or 0)
            periods = list(
                takewhile(lambda p: not p.key.is_regular or p.key.time >= since, periods)
            )
        else:
            periods = list(takewhile(lambda p: not _is_former_call(p, job, time), periods))
        coming = coming if again else None  # A trigger holds that run back.
    elif (span := find_own_span(schedule, time)) and time > job.created_at - DAY:
        periods = _list_in_own_span(reader, job, schedule, time, span, is_edit=edited is not None)
        day, zone = find_span(find_date(time, schedule.timezone), 0), job.spec.schedule.timezone
        is_trigger = not (again or edited)
        carried = find_carried_over(reader, job, span)
        first_due = min(
            (own.key.time for own in periods if own.key.is_regular), default=MAX_INSTANT
        )
        if carried and not is_trigger:
            periods = [
                own
                for own in periods
                if own.key.time >= first_due or day.includes(own.key.time, zone)
            ]
        elif carried and carried.is_undone and first_due > time:
            periods, span = [*periods, *reader.load_periods(job, [carried.key]).values()], day
        elif is_trigger and (moved := _find_moved_out(schedule, time)):
            periods += _load_own_work(reader, job, [PeriodKey(moved)])
        coming = coming if coming and span.includes(coming, zone) else None
    else:
        return []
    if coming and coming != time:
        key = PeriodKey(coming)  # A paused job's history does not show it.
        periods.append(Period(key=key, state=PeriodState.IN_PROGRESS, reason=Cause.EXPECTED))
    return periods


def _list_in_own_span(
    reader: PeriodReader, job: Job, schedule: Schedule, time: Millis, span: Span, *, is_edit: bool
) -> list[Period]:
    """List a span's periods that do the work of a schedule's run at ``time``, newest first."""
    day, periods = find_span(find_date(time, schedule.timezone), 0), []
    for period in reversed(_list_periods_in(reader, job, span, extras=True)):
        origin = _find_origin(reader, job, period.key)
        if day.includes(period.key.time, origin.timezone):
            is_same = not is_edit or len(day.list_times(origin)) <= 1
        else:  # Another frequency means other work.
            is_single = origin.is_on_demand or origin.is_once
            is_same = is_single or find_own_span(origin, period.key.time) == span
        if is_same:
            periods.append(period)
    return periods


def _find_moved_out(schedule: Schedule, time: Millis) -> Millis | None:
    """Return the run of a time's week or month, if a calendar has moved it to another day."""
    nominal = nominal_schedule(schedule)
    span = find_own_span(nominal, time)
    times = span.list_times(nominal) if span and span.first != span.last else []
    moved = moved_time(schedule, times[0]) if times else None
    return None if moved in times else moved


def _is_former_call(period: Period, job: Job, time: Millis) -> bool:
    """Whether a period is other work than the call that a one-off job moves to ``time``.

    The edit that reused the name was judged by it. A later retry or mark was not, so it counts.
    """
    if job.status is JobStatus.CANCELLED or not period.key.is_regular:
        return False
    is_earlier = period.key.time < min(job.spec.schedule.at or 0, time - DAY)
    ran_alone = all(run.trigger is TriggerKind.SCHEDULE and not run.live for run in period.runs)
    return is_earlier and ran_alone and not period.is_marked and _may_do_work(period, job)


def _was_one_off(period: Period) -> bool:
    """Whether a period had a schedule where none is recorded, as a one-off job's is not."""
    return bool(find_recorded_extra(period)) or any(
        run.trigger is TriggerKind.SCHEDULE and run.parent_wait is None for run in period.runs
    )


def _list_calls(reader: PeriodReader, job: Job) -> list[Period]:
    """List the periods since a job last had a recurring schedule, newest first."""
    now, spec = reader.now, job.spec
    if not (spec.schedule.is_once or spec.schedule.is_on_demand):
        return []
    past = reader.list_past_schedules(job)
    first = max((until + 1 for until, former in past if not former.is_on_demand), default=0)
    keys, _ = reader.find_keys(job, first, now + DAY, limit=_RUNS_READ)
    keys.update(_list_marked(reader, job, first, MAX_INSTANT))
    keys.update(PeriodKey(time) for time in [spec.schedule.at] if time and time <= now)
    return _load_own_work(reader, job, sorted(keys, reverse=True))


def _list_periods_in(reader: PeriodReader, job: Job, span: Span, *, extras: bool) -> list[Period]:
    """List the periods that have a span's dates, each in its own time zone, oldest first."""
    first = span.find_start("UTC") - DAY
    end = first + ((span.last - span.first).days + 3) * DAY
    last = min(end, reader.now)
    if not (extras or reader.may_have_later_work(job, first)):
        first = max(first, job.created_at)  # Without a run or a mark, no earlier time was due.
    keys = set(list_scheduled_keys(reader, job, first, last, 4 * MAX_RUNS))
    keys.update(_list_marked(reader, job, first, end))
    if extras:  # Nodes create a run shortly before its time.
        keys |= reader.find_keys(job, first, last + DAY, limit=_RUNS_READ).keys
    inside = (
        key for key in keys if span.includes(key.time, _find_origin(reader, job, key).timezone)
    )
    return _load_own_work(reader, job, sorted(inside))


def _list_marked(reader: PeriodReader, job: Job, first: Millis, last: Millis) -> list[PeriodKey]:
    """List the scheduled times that have a mark; of those to come, only the ones that are done."""
    return [
        key
        for key, mark in reader.load_marks(job.id, first, last).items()
        if key.is_regular and (key.time <= reader.now or mark.kind is MarkKind.DONE)
    ]


def _find_origin(reader: PeriodReader, job: Job, key: PeriodKey) -> Schedule:
    find = find_schedule_of if key.is_regular else find_schedule_at
    return find(job, reader.list_past_schedules(job), key.time)


def _load_own_work(reader: PeriodReader, job: Job, keys: Sequence[PeriodKey]) -> list[Period]:
    """Load the scheduled periods and extra runs among ``keys``, except the prevented ones."""
    found = []
    for key, period in reader.load_periods(job, keys).items():
        # A period shows its mark only once its time has come.
        mark = key.time > reader.now and reader.load_marks(job.id, key.time, key.time).get(key)
        if mark and mark.kind is MarkKind.DONE:
            found.append(apply_mark(period, mark))
        elif not period.is_prevented and (key.is_regular or is_extra(reader, job, period)):
            found.append(period)
    return found


def _may_do_work(period: Period, job: Job) -> bool:
    """Whether a period may have done its work, or has a run that goes on if ``job`` is saved."""
    if period.state in _MAY_BE_DONE:
        return True
    if period.reason is Cause.EXPECTED:
        return job.spec.schedule.fires_at(period.key.time) and job.status not in ENDED
    if period.doubt is not None and period.doubt.kind is not DoubtKind.COUNTERPART:
        return True
    return any(
        can_have_worked(run)
        or run.state is State.CLAIMED
        or (run.live and cancellation_reason(run, job) is None)
        for run in period.runs
    )


def _find_waiting(reader: PeriodReader, job: Job) -> Period | None:
    """Find a period of a tracked job whose run waits for its retry or its pool."""
    if not (may_hold_repeats(job) or tracks_schedule(reader, job)):
        return None
    keys, _ = reader.find_keys(job, 0, reader.now, limit=_RUNS_READ, unsettled=True)
    for period in _load_own_work(reader, job, sorted(keys)):
        run = period.decided_by if period.reason is Cause.RUNNING else None
        if run and (run.attempts or run.waits_for_pool):
            return period
    return None
