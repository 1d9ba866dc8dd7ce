"""The time that a trigger runs a job for (``--for``)."""

from dataclasses import replace

from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.model import Execution, Reason, TriggerKind
from tocsin.domain.executions.run_context import update_context, with_nominal_time
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import list_scheduled_keys
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.spans import find_date
from tocsin.domain.periods.starts import find_timezone_of
from tocsin.domain.periods.state import Period, Status
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.nominal_times import moved_time, nominal_schedule
from tocsin.domain.schedule.zones import describe_time, format_local_time, local_day
from tocsin.services.common.local_times import read_local_time

_FIELD = "fire_time"
_RUNS_READ = 100


def name_period(reader: PeriodReader, job: Job, run: Execution, text: str) -> Execution:
    """Return a run as one for the period that a text names; raises ``InvalidInput`` if invalid."""
    key = PeriodKey(read_past_time(reader, job, text))
    origin = reader.load_periods(job, [key])[key].origin
    context = with_nominal_time(run.context, job.spec.schedule, key.time)
    return replace(run, original_fire_time=key.time, context=update_context(context, origin=origin))


def read_past_time(reader: PeriodReader, job: Job, text: str) -> Millis:
    """Return the instant that a text names; raises ``InvalidInput`` unless it has passed."""
    schedule = job.spec.schedule
    instant = read_period_time(reader, job, schedule, text, _FIELD)
    if instant > reader.now:
        when = describe_time(instant, schedule.timezone)
        if instant > read_local_time(text, _FIELD, schedule.timezone)[1]:
            when = f"the run of {text.strip()} was moved to {when}, which"
        raise InvalidInput.of(_FIELD, f"{when} is in the future; give a time that has passed")
    return instant


def read_period_time(
    reader: PeriodReader, subject: Job | Monitor, schedule: Schedule, text: str, field: str
) -> Millis:
    """Return the instant that a text names; raises ``InvalidInput`` if it is ambiguous.

    A date stands for the job's scheduled time on that day, or else for the one that was moved from
    it, or else for the day's start. If the job had other times on that day, one of those counts.
    """
    first, last, is_day = read_local_time(text, field, schedule.timezone)
    if not is_day:
        return first
    times = _list_times(schedule, first, last + 1) or [first]
    zone = schedule.timezone
    periods = _find_recorded(reader, subject, times[0]) if isinstance(subject, Job) else []
    recorded = [period.key.time for period in periods]
    if recorded and (len(times) > 1 or times[0] not in recorded):
        times, zone = recorded, periods[0].former_timezone or zone
    if len(times) > 1:
        raise InvalidInput.of(
            field,
            "names a day with several scheduled times; give one, such as "
            f"{format_local_time(times[0], zone)}, or backfill the day",
        )
    return times[0]


def _find_recorded(reader: PeriodReader, job: Job, time: Millis) -> list[Period]:
    """Return the periods that the date of a time most likely means, if an edit has changed them.

    An edit can give a date a second period. The undone one is meant, or else one that has been due.
    """
    periods = _load_periods_of_date(reader, job, time)
    schedule = job.spec.schedule
    if all(schedule.fires_at(period.key.time) and not period.former_timezone for period in periods):
        return []
    undone = [period for period in periods if period.is_undone]
    past = [period for period in periods if period.key.time <= reader.now]
    wanted = [period for period in past if period.status is not Status.SKIPPED]
    return undone or wanted or past or periods


def _load_periods_of_date(reader: PeriodReader, job: Job, time: Millis) -> list[Period]:
    """Load the periods that a job's schedules have had for the date of a time, oldest first.

    A period from before an edit of the time zone has the date that it had in the old zone.
    """
    if job.spec.schedule.is_on_demand:
        return []
    zone, past = job.spec.schedule.timezone, reader.list_past_schedules(job)
    first, last = local_day(time, zone)
    margin = 2 * DAY if any(former.schedule.timezone != zone for former in past) else 0
    first, last, date = first - margin, last + margin, find_date(time, zone)
    scheduled = set(
        list_scheduled_keys(reader, job, max(first, job.created_at + 1), last, _RUNS_READ)
    )
    recorded, _ = reader.find_keys(job, first, last, limit=_RUNS_READ)
    keys = sorted(
        key
        for key in scheduled.union(recorded, reader.load_marks(job.id, first, last))
        if key.is_regular and find_date(key.time, find_timezone_of(job, past, key.time)) == date
    )
    return [
        period
        for period in reader.load_periods(job, keys).values()
        if period.key in scheduled or period.mark or _has_scheduled_run(period)
    ]


def _has_scheduled_run(period: Period) -> bool:
    return period.reason is not Reason.CHANGED and any(
        run.trigger is TriggerKind.SCHEDULE for run in period.runs
    )


def _first_times(schedule: Schedule, start: Millis, end: Millis) -> list[Millis]:
    return [at for at in schedule.preview(start - 1, 2) if at < end]


def _list_times(schedule: Schedule, start: Millis, end: Millis) -> list[Millis]:
    return _first_times(schedule, start, end) or [
        moved
        for nominal in _first_times(nominal_schedule(schedule), start, end)
        if (moved := moved_time(schedule, nominal)) is not None
    ]
