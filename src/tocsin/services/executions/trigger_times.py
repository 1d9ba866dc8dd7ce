"""The time that a trigger runs a job for (``--for``)."""

from dataclasses import replace

from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.model import Execution, Reason, TriggerKind
from tocsin.domain.executions.run_context import update_context, with_nominal_time
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.starts import find_timezone_of
from tocsin.domain.periods.state import PeriodState
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.nominal_times import moved_time, nominal_schedule
from tocsin.domain.schedule.zones import format_local_time, local_day, to_local_datetime
from tocsin.services.common.local_times import read_local_time

_FIELD = "fire_time"
_RUNS_READ = 100


def name_period(reader: PeriodReader, job: Job, run: Execution, text: str) -> Execution:
    """Return a run as one for the period that a text names; raises ``InvalidInput`` if invalid."""
    key = PeriodKey(_read_past_time(reader, job, text))
    origin = reader.load_periods(job, [key])[key].origin
    context = with_nominal_time(run.context, job.spec.schedule, key.time)
    return replace(run, original_fire_time=key.time, context=update_context(context, origin=origin))


def _read_past_time(reader: PeriodReader, job: Job, text: str) -> Millis:
    """Return the instant that a text names; raises ``InvalidInput`` unless it has passed."""
    schedule = job.spec.schedule
    instant = read_period_time(reader, job, schedule, text, _FIELD)
    if instant > reader.now:
        when = format_local_time(instant, schedule.timezone)
        if instant > read_local_time(text, _FIELD, schedule.timezone)[1]:
            when = f"the run of {text.strip()} was moved to {when}, which"
        raise InvalidInput.of(_FIELD, f"{when} is in the future; give a time that has passed")
    return instant


def read_period_time(
    reader: PeriodReader, subject: Job | Monitor, schedule: Schedule, text: str, field: str
) -> Millis:
    """Return the instant that a text names; raises ``InvalidInput`` if it is ambiguous.

    A date stands for the job's scheduled time on that day, or else for the one that was moved from
    it, or else for the day's start. If the job had another time on that day, that one counts.
    """
    first, last, is_day = read_local_time(text, field, schedule.timezone)
    if not is_day:
        return first
    time = _only_time(schedule, first, last + 1, field)
    return _prefer_recorded(reader, subject, time) if isinstance(subject, Job) else time


def _prefer_recorded(reader: PeriodReader, job: Job, time: Millis) -> Millis:
    """Return the only time that the job had for the date of a time, or else that time.

    A period from before an edit of the time zone has the date that it had in the old zone.
    """
    if job.spec.schedule.is_on_demand:
        return time
    zone, past = job.spec.schedule.timezone, reader.list_past_schedules(job)
    first, last = local_day(time, zone)
    margin = 2 * DAY if any(former.schedule.timezone != zone for former in past) else 0
    keys, _ = reader.find_keys(job, first - margin, last + margin, limit=_RUNS_READ)
    date = to_local_datetime(time, zone).date()
    of_date = [
        key
        for key in keys
        if key.is_regular
        and to_local_datetime(key.time, find_timezone_of(job, past, key.time)).date() == date
    ]
    recorded = [
        period
        for period in reader.load_periods(job, of_date).values()
        if any(run.trigger is TriggerKind.SCHEDULE for run in period.runs)
        and period.reason is not Reason.CHANGED
    ]
    # An edit can give a date a second time, which the user has then skipped.
    wanted = [period for period in recorded if period.state is not PeriodState.WAIVED] or recorded
    return wanted[0].key.time if len(wanted) == 1 else time


def _first_times(schedule: Schedule, start: Millis, end: Millis) -> list[Millis]:
    return [at for at in schedule.preview(start - 1, 2) if at < end]


def _only_time(schedule: Schedule, start: Millis, end: Millis, field: str) -> Millis:
    times = _first_times(schedule, start, end) or [
        moved
        for nominal in _first_times(nominal_schedule(schedule), start, end)
        if (moved := moved_time(schedule, nominal)) is not None
    ]
    if len(times) > 1:
        raise InvalidInput.of(
            field,
            "names a day with several scheduled times; give one, such as "
            f"{format_local_time(times[0], schedule.timezone)}, or backfill the day",
        )
    return times[0] if times else start
