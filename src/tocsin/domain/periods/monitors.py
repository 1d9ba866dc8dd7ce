"""The state of a monitor's periods, which its reports and its standbys decide."""

from collections import defaultdict
from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.dependencies.pairing import (
    LinkedParent,
    find_standby_time,
    period_of_run,
    period_schedule,
)
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.executions.model import Reason
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.monitors.deadlines import miss_deadline
from tocsin.domain.monitors.due_times import run_deadline
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marks import Mark, MarkKind, Pause
from tocsin.domain.periods.reader import MonitorRecord, PeriodReader
from tocsin.domain.periods.state import Cause, Period, PeriodState, apply_mark
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.zones import describe_time
from tocsin.domain.sources.deadlines import hold_deadline

MAX_CHILDREN = 1_000
"""How many of a monitor's children are searched for standbys."""


def list_standbys(reader: PeriodReader, monitor: Monitor) -> list[Job]:
    """Return the jobs that run when a monitor misses a run."""
    return [
        job
        for job in reader.list_children(monitor.id, MAX_CHILDREN)
        if job.status not in {JobStatus.CANCELLED, JobStatus.RETIRED}
        and any(entry.standby and entry.name == monitor.name for entry in job.spec.after)
    ]


def load_monitor_periods(
    reader: PeriodReader, parent: LinkedParent, times: Sequence[Millis]
) -> dict[Millis, Period]:
    """Return a monitor's periods for some times. Its schedule must have fixed times, like cron."""
    if not times or not isinstance(monitor := parent.subject, Monitor):
        return {}
    marks = reader.load_marks(parent.id, min(times), max(times))
    pauses = reader.list_pauses(parent.id, min(times), reader.now + 1)
    past, periods = reader.list_past_schedules(monitor), {}
    by_schedule: dict[Schedule | None, list[Millis]] = defaultdict(list)
    invented = set()
    for time in times:
        then = next((old.schedule for old in past if time <= old.until), None)
        if then is not None and not then.fires_at(time):
            invented.add(time)
        by_schedule[monitor.spec.schedule if then is None or time in invented else then].append(
            time
        )
    for schedule, own in by_schedule.items():
        as_then = replace(
            parent, subject=replace(monitor, spec=replace(monitor.spec, schedule=schedule))
        )
        record = reader.load_monitor_record(as_then, min(own), max(own))
        for time in own:
            period = _derive(reader, as_then, time, record, pauses)
            if time in invented and period.reason is Cause.MISSED:
                period = replace(period, state=PeriodState.UNKNOWN, reason=Cause.SCHEDULE_CHANGED)
            period = _with_standbys(reader, as_then, period)
            mark = None if period.state is PeriodState.DONE else marks.get(period.key)
            periods[time] = apply_mark(period, mark) if mark else period
    return {time: periods[time] for time in times}


def require_markable(
    reader: PeriodReader, parent: LinkedParent, keys: Sequence[PeriodKey], mark: Mark
) -> None:
    """Raise ``InvalidInput`` or ``Conflict`` unless a monitor's periods can get a mark."""
    if parent.subject is None or (schedule := period_schedule(parent.subject)) is None:
        raise InvalidInput.of("periods", "exist only for a monitor with fixed times, such as cron")
    periods = load_monitor_periods(reader, parent, [key.time for key in keys])
    schedules = [schedule, *(old.schedule for old in reader.list_past_schedules(parent.subject))]
    for key in keys:
        name, period = describe_time(key.time, schedule.timezone), periods[key.time]
        is_reached = key.time <= (schedule.next_after(reader.now) or reader.now)
        if not (key.is_regular and is_reached and any(own.fires_at(key.time) for own in schedules)):
            raise InvalidInput.of("periods", f"{name} is neither a past period nor the next one")
        if period.reason is Cause.RUNNING:
            message = f"the period {name} has a run in progress; wait for its end, or cancel it"
            raise Conflict(message, code="not_final")
        if period.reason is Cause.SUCCEEDED and mark.kind is not MarkKind.DONE:
            message = f"the period {name} has succeeded, so it cannot be skipped"
            raise Conflict(message, code="already_done")


def _derive(
    reader: PeriodReader,
    parent: LinkedParent,
    time: Millis,
    record: MonitorRecord,
    pauses: Sequence[Pause],
) -> Period:
    monitor, state = parent.subject, parent.state
    # The caller passes only a monitor with fixed times, which always has a state.
    assert isinstance(monitor, Monitor)  # noqa: S101
    assert state is not None  # noqa: S101
    spec, source = monitor.spec, reader.find_source(monitor)

    def period(
        found: PeriodState, reason: Cause | Reason, check_at: Millis | None = None
    ) -> Period:
        return Period(key=PeriodKey(time), state=found, reason=reason, check_at=check_at)

    if record.results.get(time):
        return period(PeriodState.DONE, Cause.SUCCEEDED)
    deadlines = [
        hold_deadline(source, run_deadline(spec, run), reader.now)
        for run in state.runs
        if not run.expired and (period_of_run(spec, run.last_start) or 0) <= time
    ]
    if deadlines and (max(deadlines) > reader.now or not reader.deadlines_apply()):
        return period(PeriodState.IN_PROGRESS, Cause.RUNNING, max(deadlines))
    if time in record.results:
        return period(PeriodState.OPEN, Cause.FAILED)
    # A pause that began before storage format 6 is missing from `pauses`, so add the current pause
    # from the monitor's state.
    if state.health is Health.PAUSED:
        pauses = [*pauses, Pause(state.since, None, by_rule=False)]
    missed_at = miss_deadline(spec, time, ())
    if any(pause.began_at <= missed_at and time <= (pause.ended_at or time) for pause in pauses):
        return period(PeriodState.DROPPED, Reason.PAUSED)
    if time < monitor.created_at:
        return period(PeriodState.DROPPED, Cause.BEFORE_CREATION)
    if time < record.complete_since:
        return period(PeriodState.UNKNOWN, Cause.HISTORY_EXPIRED)
    deadline = hold_deadline(source, miss_deadline(spec, time, reader.list_outages()), reader.now)
    if deadline > reader.now or not reader.deadlines_apply():
        return period(PeriodState.IN_PROGRESS, Cause.EXPECTED, deadline)
    return period(PeriodState.OPEN, Cause.MISSED)


def _with_standbys(reader: PeriodReader, parent: LinkedParent, own: Period) -> Period:
    """Return a monitor's period as done if all standbys did it, or in progress while one is."""
    monitor = parent.subject
    if (
        own.state is PeriodState.DONE
        or not isinstance(monitor, Monitor)
        or not monitor.spec.schedule
    ):
        return own
    periods: list[Period] = []
    for job in list_standbys(reader, monitor):
        time = find_standby_time(job.spec.schedule, monitor.spec.schedule, own.key.time)
        if time is not None:
            periods += reader.load_periods(job, [PeriodKey(time)], for_children=True).values()
    if periods and all(period.state is PeriodState.DONE for period in periods):
        state, deciding = PeriodState.DONE, periods[0]
    elif busy := [period for period in periods if period.state is PeriodState.IN_PROGRESS]:
        state, deciding = PeriodState.IN_PROGRESS, busy[0]
    else:
        return own
    if state is own.state:
        return own
    return Period(
        key=own.key,
        state=state,
        reason=Cause.STANDBY,
        decided_by=deciding.decided_by,
        check_at=deciding.check_at,
    )
