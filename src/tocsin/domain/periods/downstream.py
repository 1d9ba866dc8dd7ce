"""A job's period together with the work that follows it, as one request runs and awaits them.

Nothing is stored about the whole. The followers of an unscheduled job share the key of its period,
and the reruns of a date are backfills that follow each other. Its progress is derived from those.
"""

from collections.abc import Iterator, Mapping, Sequence
from enum import StrEnum
from typing import NamedTuple

from msgspec.structs import replace

from tocsin.domain.backfills.model import Backfill, BackfillState, Wait
from tocsin.domain.backfills.selection import MAX_DOWNSTREAM, Selection
from tocsin.domain.dependencies.graph import is_started_by_first_parent
from tocsin.domain.dependencies.model import Need
from tocsin.domain.dependencies.waits import name_parents
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.chains import find_descendants
from tocsin.domain.periods.descriptions import describe_period, format_period
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.parents import check_needs_of_period, is_stuck
from tocsin.domain.periods.reader import PeriodReader, load_period_of
from tocsin.domain.periods.state import Cause, DoubtKind, Period, PeriodState, Status

_HELD = frozenset({Wait.PAUSED, Wait.RESTORE})


class Member(NamedTuple):
    """A job of a chain, and the ids of its parents in that chain."""

    job: Job
    parent_ids: Sequence[str]


class StepResult(StrEnum):
    """What has come of the run that a request asked of one job."""

    SUCCEEDED = "succeeded"
    FAILED = "failed"
    SKIPPED = "skipped"
    WAITING = "waiting"
    """It starts by itself once somebody has acted, as by resuming the job."""


class Step(NamedTuple):
    """How far one job has come. Any status but ``IN_PROGRESS`` lasts until somebody acts."""

    job: Job
    status: Status
    run: Execution | None = None
    cause: str | None = None
    """Why it is not done, once it has ended."""
    unmet: Sequence[Need] = ()
    """The parents that ``cause`` names."""
    handles: Job | None = None
    """For a failure handler, the job that has failed."""
    result: StepResult | None = None
    """What has come of its run; ``None`` while it is in progress."""


class Progress(NamedTuple):
    """How far a period and the work after it have come."""

    job: Job
    key: PeriodKey
    backfill_id: str | None
    steps: Sequence[Step]
    not_awaited: Sequence[Job]
    """The descendants that run at other times, or that other parents start."""

    @property
    def is_finished(self) -> bool:
        """Whether nothing can advance any more."""
        return all(step.status is not Status.IN_PROGRESS for step in self.steps)

    @property
    def is_done(self) -> bool:
        """Whether all the work is done."""
        return all(step.status is Status.DONE for step in self.steps)


def list_members(reader: PeriodReader, root: Job) -> list[Member]:
    """Return a job and its descendants, parents first; raises ``InvalidInput`` for too many."""
    if (chain := find_descendants(reader, root, MAX_DOWNSTREAM)) is None:
        message = f"takes at most {MAX_DOWNSTREAM} jobs after the first; run them in parts"
        raise InvalidInput.of("downstream", message, "too_large")
    return [Member(*member) for member in chain]


def select_followers(reader: PeriodReader, members: Sequence[Member]) -> list[Member]:
    """Return the first member, and those that its successes start if it has no schedule."""
    found = {members[0].job.id: members[0]}
    for job, parent_ids in members[1:] if members[0].job.spec.schedule.is_on_demand else ():
        first = next(iter(reader.list_parents(job)), None)
        if first is not None and first.id in found and is_started_by_first_parent(job):
            found[job.id] = Member(job, [key for key in parent_ids if key in found])
    return list(found.values())


def select_date(
    reader: PeriodReader, followers: Sequence[Member], time: Millis, variant: str
) -> list[Selection]:
    """Select an unscheduled chain's periods for a date. The first job's has the ``variant``."""
    return [
        Selection(
            job=job,
            scheduled=[time],
            wanted=[
                *reader.load_periods(
                    job, [PeriodKey(time, variant="" if parents else variant)]
                ).values()
            ],
            parent_ids=tuple(parents),
        )
        for job, parents in followers
    ]


def require_unpaused(followers: Sequence[Job]) -> None:
    """Raise ``Conflict`` if a job after the first is paused, so that the chain cannot finish."""
    for job in followers:
        if job.is_paused:
            message = f"{job.name} is paused, so the chain would not finish; resume it first"
            raise Conflict(message, code="wrong_status")


def require_idle(selections: Sequence[Selection]) -> None:
    """Raise ``Conflict`` if a selected period is under way. A child that waits will be released."""
    root = selections[0]
    if root.unfinished:
        raise _under_way_error(root.job, "that period")
    for selection in selections:
        for period in selection.wanted:
            is_own = selection is root and period.state is PeriodState.IN_PROGRESS
            if is_own or period.reason is Cause.RUNNING:
                raise _under_way_error(selection.job, format_period(selection.job, period))


def _under_way_error(job: Job, period: str) -> Conflict:
    message = f"{job.name} has an unfinished run for {period}; wait for its end, or cancel it"
    return Conflict(message, code="not_final")


def read_progress(
    reader: PeriodReader, root: Job, key: PeriodKey, backfills: Mapping[str, Backfill]
) -> Progress:
    """Return the progress of a period's chain. ``backfills`` are its reruns, if any, by job id."""
    members = list_members(reader, root)
    if backfills:
        awaited = [member for member in members if member.job.id in backfills]
    else:
        awaited = select_followers(reader, members)
    steps: dict[str, Step] = {}
    for job, parent_ids in awaited:
        if backfills:
            running = (steps[id_] for id_ in parent_ids if id_ in steps and backfills[id_].running)
            held = [step.job for step in running if step.status is not Status.IN_PROGRESS]
            steps[job.id] = _read_rerun(reader, job, backfills[job.id], held)
        else:
            own = key if job is root else key._replace(variant="")
            steps[job.id] = _read_follower(reader, job, own, steps)
    return Progress(
        job=root,
        key=key,
        backfill_id=backfills[root.id].id if backfills else None,
        steps=[found for step in steps.values() for found in (step, *_read_handler(reader, step))],
        not_awaited=[job for job, _ in members if job.id not in steps],
    )


def _read_follower(
    reader: PeriodReader, job: Job, key: PeriodKey, before: Mapping[str, Step]
) -> Step:
    period = reader.load_periods(job, [key])[key]
    run = next(iter(period.runs), None)
    if period.reason is Cause.NOT_STARTED and before:
        first = before[reader.list_parents(job)[0].id]
        if first.status is Status.IN_PROGRESS:
            return Step(job, Status.IN_PROGRESS)
        result = first.result if first.result is StepResult.WAITING else StepResult.SKIPPED
        cause = f"It did not start after {first.job.name}."
        return Step(job, Status.NOT_DONE, cause=cause, result=result)
    if period.awaits_parents:
        checked = check_needs_of_period(reader, job, period)
        if stuck := [check.need for check in checked if is_stuck(reader, check)]:
            cause = f"Its run waits for {name_parents(stuck)}. That work is undone."
            return Step(job, Status.NOT_DONE, run, cause, stuck, result=StepResult.WAITING)
    if period.state is PeriodState.IN_PROGRESS:
        return Step(job, Status.IN_PROGRESS, run)
    # An earlier success for the same date is not the work that was asked for.
    is_stale = run is not None and run.state is not State.SUCCEEDED and not period.is_marked
    return _end(job, period, "Its run did not take place." if is_stale else None)


def _read_rerun(reader: PeriodReader, job: Job, backfill: Backfill, held: Sequence[Job]) -> Step:
    """Return the step of a job with a backfill. ``held`` are the parents that wait for a person."""
    if backfill.running:
        if (wait := backfill.waiting_for) is not None and wait in _HELD:
            return _wait_for(job, wait.description)
        if held:
            return _wait_for(job, held[0].name)
        run = reader.load_execution(backfill.execution_id) if backfill.execution_id else None
        return Step(job, Status.IN_PROGRESS, run)
    schedule = job.spec.schedule
    times = (
        schedule.between(backfill.first, backfill.last + 1)
        if backfill.first < backfill.last
        else []
    )
    keys = [PeriodKey(time, variant=backfill.variant) for time in times or [backfill.last]]
    periods = list(reader.load_periods(job, keys).values())
    period = next((own for own in periods if own.state is not PeriodState.DONE), periods[-1])
    if backfill.state is BackfillState.SUCCEEDED:
        return _end(job, period, None, since=backfill.created_at)
    why = f"Its run did not succeed: {backfill.failures[-1].error}." if backfill.failures else None
    return _end(job, period, why or "Its run did not take place.", since=backfill.created_at)


def _wait_for(job: Job, awaited: str) -> Step:
    return Step(job, Status.NOT_DONE, cause=f"It waits for {awaited}.", result=StepResult.WAITING)


def _end(job: Job, period: Period, failure: str | None, *, since: Millis = 0) -> Step:
    """Return the step of a job that has ended, for a request that was made at ``since``.

    ``failure`` overrules a period that is done.
    """
    run = next(iter(period.runs), None)
    if period.state is PeriodState.DONE:
        if failure is None:
            return Step(job, Status.DONE, run, result=StepResult.SUCCEEDED)
        return Step(job, Status.NOT_DONE, run, failure, result=StepResult.SKIPPED)
    status = Status.NOT_DONE if period.status is Status.IN_PROGRESS else period.status
    has_failed = run is not None and run.state is State.FAILED and (run.finished_at or 0) >= since
    # The caller has asked for a repeat, so an earlier success explains nothing.
    is_repeat = period.doubt is not None and period.doubt.kind is DoubtKind.EARLIER_SUCCESS
    cause = describe_period(replace(period, doubt=None) if is_repeat else period)
    result = StepResult.FAILED if has_failed else StepResult.SKIPPED
    return Step(job, status, run, cause, period.unmet, result=result)


def _read_handler(reader: PeriodReader, step: Step) -> Iterator[Step]:
    """Yield the step of the run that a step's failure has triggered, if there is one."""
    context = step.run.context if step.run and step.status is not Status.DONE else None
    run = reader.load_execution(context.handler_run) if context and context.handler_run else None
    if run is None or (handler := reader.load_job(run.job_id)) is None:
        return
    if run.live:
        yield Step(handler, Status.IN_PROGRESS, run, handles=step.job)
        return
    period = load_period_of(reader, handler, run)
    yield _end(handler, period, None)._replace(handles=step.job)
