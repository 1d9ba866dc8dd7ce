"""When a success makes a failing job healthy again.

A success makes up for the failures of its own period and of earlier ones. A job therefore recovers
unless a later period has gone wrong and is not done. Earlier periods stay open until they are
repaired.
"""

from collections.abc import Sequence
from contextlib import suppress

from tocsin.domain.backfills.model import fails_job
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind
from tocsin.domain.executions.run_context import NO_CONTEXT
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import PeriodState

OVERLAP_SKIPS = frozenset({Reason.OVERLAP, Reason.QUEUE_FULL})


def makes_up_for(
    reader: PeriodReader, job: Job, success: Execution, failures: Sequence[Execution]
) -> bool:
    """Whether a success makes up for all of a job's ``failures``.

    It does if each failure is for the success's period, an earlier one, or one that is now done or
    marked.
    """
    keys = reader.find_periods_of(job, [success, *failures])
    time = following = keys[success.id].time
    # If this node does not know the time zone, treat extra runs like any others.
    with suppress(ValueError):
        following = job.spec.schedule.next_after(time) or MAX_INSTANT
    later = {
        keys[run.id]
        for run in failures
        # An extra run repeats the work that was due last. Its failure therefore counts as later
        # than the success only if the next scheduled time had passed before it.
        if keys[run.id].time > (following if run.context and run.context.extra else time)
    }
    periods = reader.load_periods(job, later).values()
    return all(period.state is PeriodState.DONE or period.is_marked for period in periods)


def can_recover(job: Job, run: Execution) -> bool:
    """Whether a run can make its job healthy: a success that does the job's usual work.

    Any trigger does that of an unscheduled job, unless it is for only some of its hosts.
    """
    is_usual = not run.is_custom or (job.spec.schedule.is_on_demand and not run.is_narrowed)
    return run.state is State.SUCCEEDED and is_usual


def custom_run_covers(success: Execution, trouble: Execution | None) -> bool:
    """Whether a success that ``can_recover`` refuses still ends the trouble of another run.

    That run must be custom too. If the success is narrowed, it must include all that run's hosts.
    """
    if trouble is None or not trouble.is_custom:
        return False
    own, other = (set((run.context or NO_CONTEXT).runners) for run in (success, trouble))
    return not success.is_narrowed or (trouble.is_narrowed and other <= own)


def backfill_counts(
    reader: PeriodReader,
    job: Job,
    success: Execution,
    latest: Millis | None,
    skipped: Execution | None,
) -> bool:
    """Whether a backfill's success counts for its job's health, as a retry's does.

    It does if the job's own run of that period did not succeed, or if the period is the ``latest``
    that was scheduled. ``skipped`` is the range of skipped fire times that includes the period.
    """
    if latest is not None and success.logical_time >= latest:
        return True
    key = reader.find_periods_of(job, [success])[success.id]
    runs = reader.load_periods(job, [key])[key].runs
    own = [run for run in runs if run.trigger is not TriggerKind.BACKFILL or fails_job(run)]
    return own[0].state is not State.SUCCEEDED if own else skipped is not None


def stands_for(result: Execution, loss: Execution) -> bool:
    """Whether ``result`` takes the place of the skipped or cancelled run ``loss`` in job health.

    It does if it is for the same period or a later one, or if ``loss`` was skipped for an overlap
    or a full queue at or after the fire time of ``result``.
    """
    if loss.reason in OVERLAP_SKIPS and result.fire_time <= (loss.finished_at or 0):
        return True
    return result.logical_time >= (loss.skipped_until or loss.fire_time)
