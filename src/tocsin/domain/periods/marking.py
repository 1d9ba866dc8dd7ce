"""Which periods a person may mark, and what a mark stands for."""

from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.executions.model import Execution, State, TriggerKind, execution_id
from tocsin.domain.executions.run_context import update_context
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.periods.chains import find_descendants
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import find_unsettled
from tocsin.domain.periods.marks import Mark, MarkKind
from tocsin.domain.periods.parents import NeedStatus, check_needs_of_period
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.starts import was_scheduled
from tocsin.domain.periods.state import Cause, Period, PeriodState, Status
from tocsin.domain.periods.tracking import MAX_ENTRIES, Entry
from tocsin.domain.periods.windows import load_periods_between
from tocsin.domain.schedule.zones import describe_time

MAX_DESCENDANTS = 100
"""The most descendants that are searched for periods to mark together with a parent's."""


def select_for_mark(
    reader: PeriodReader, job: Job, keys: Sequence[PeriodKey], mark: Mark
) -> list[Period]:
    """Return the periods that a mark changes, oldest first.

    Raises ``InvalidInput`` for a key that is none of the job's periods. Raises ``Conflict`` if the
    window of an unfinished run includes a period, or if one that has succeeded is to be skipped.
    """
    changed = []
    for period in reader.load_periods(job, sorted(set(keys))).values():
        name, run = _name(job, period.key.time), period.decided_by
        require_period(reader, job, period)
        if period.state is PeriodState.IN_PROGRESS and period.reason is Cause.WINDOW:
            raise call_in_progress_error(job, period)
        if period.state is PeriodState.DONE and run is not None:
            if mark.kind is not MarkKind.DONE:
                raise Conflict(
                    f"{name} has succeeded, so it cannot be skipped", code="already_done"
                )
            if mark.outputs:
                message = f"{name} has succeeded, so its outputs are those of that run"
                raise Conflict(f"{message}; to change them, run it again", code="already_done")
        elif not period.mark or replace(period.mark, at=mark.at, by=mark.by) != mark:
            changed.append(period)
    return changed


def call_in_progress_error(job: Job, period: Period) -> Conflict:
    """Build the error for a mark of a period whose work has begun."""
    return Conflict(
        f"{_name(job, period.key.time)} has a run in progress; wait for its end, or cancel it",
        code="not_final",
    )


def require_period(reader: PeriodReader, job: Job, period: Period) -> None:
    """Raise ``InvalidInput`` unless a period exists, and is either past or the job's next."""
    key, name = period.key, _name(job, period.key.time)
    if period.runs or period.mark or key in reader.list_entries(job):
        return
    was_due = was_scheduled(job, reader.list_past_schedules(job), key.time)
    if not (key.is_regular and (was_due or job.spec.schedule.fires_at(key.time))):
        message = f"{name} does not exist; 'tocsin jobs periods {job.name}' lists the periods"
        raise InvalidInput.of("periods", message, "not_found")
    if key.time > reader.now and key.time != find_next_time(reader, job):
        raise InvalidInput.of("periods", f"{name} is neither past nor the next one")


def find_next_time(reader: PeriodReader, job: Job) -> Millis | None:
    """Return a job's next scheduled time, which is the only future time that can be marked."""
    if job.status is JobStatus.PAUSED:
        return job.spec.schedule.next_after(reader.now)
    return reader.first_unplanned(job)


def move_window_start(
    reader: PeriodReader, job: Job, start: Millis, marked: Sequence[Period]
) -> Millis:
    """Return where a job's next window begins once some periods are marked: at the latest of them.

    That is never before the present ``start``. Raises ``Conflict`` if the move would pass over a
    period that is not done, marked or uncertain.
    """
    keys = {period.key for period in marked if period.is_usual}
    end = max([start, *(key.time for key in keys)])
    for period in load_periods_between(reader, job, start, end):
        is_own_work = period.key.is_regular or job.spec.schedule.is_on_demand
        if is_own_work and period.key not in keys and not period.is_covered:
            raise Conflict(
                f"the next {{{{ since }}}} window begins with {_name(job, period.key.time)}, and "
                "cannot have a gap; mark that period too, or run it first",
                code="window_gap",
            )
    return end


def find_dependent_periods(
    reader: PeriodReader, parent_id: str, keys: Sequence[PeriodKey]
) -> list[Entry]:
    """Return the descendants' periods that lack a parent's periods ``keys``, even indirectly."""
    needed = {(parent_id, key._replace(variant="")) for key in keys}
    found: dict[tuple[str, PeriodKey], Entry] = {}
    for child in reader.list_children(parent_id, MAX_DESCENDANTS):
        for job, _ in find_descendants(reader, child, MAX_DESCENDANTS) or [(child, [])]:
            unsettled, _ = find_unsettled(reader, job, 0, reader.now, MAX_ENTRIES)
            upcoming = [PeriodKey(time) for time in [find_next_time(reader, job)] if time]
            others = reader.load_periods(job, [*reader.list_entries(job), *upcoming])
            for period in (*unsettled, *others.values()):
                if period.status in {Status.DONE, Status.SKIPPED} or period.reason is Cause.RUNNING:
                    continue
                checks = check_needs_of_period(reader, job, period)
                unmet = (check for check in checks if check.status is not NeedStatus.MET)
                if any(
                    check.period and (check.need.id, check.period.key) in needed for check in unmet
                ):
                    needed.add((job.id, period.key))
                    found[job.id, period.key] = Entry(job, period)
    return list(found.values())


def as_success(job: Job, key: PeriodKey, at: Millis, origin: str | None = None) -> Execution:
    """Build a successful run to represent a mark in the job's health and to its children."""
    return Execution(
        id=execution_id(job.id, at, f"mark {key}"),
        job_id=job.id,
        job_name=job.name,
        namespace=job.namespace,
        job_version=job.version,
        trigger=TriggerKind.MANUAL,
        fire_time=at,
        due=at,
        state=State.SUCCEEDED,
        lane=job.spec.lane,
        exact=False,
        original_fire_time=key.time,
        context=update_context(
            None,
            trigger_id=key.trigger_id,
            origin=origin,
            partial=bool(key.variant),
            variant=key.variant,
        ),
        finished_at=at,
    )


def _name(job: Job, time: Millis) -> str:
    return f"the period {describe_time(time, job.spec.schedule.timezone)} of {job.name}"
