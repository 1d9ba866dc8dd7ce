"""Windows: the time from ``{{ since }}`` to ``{{ fire_time }}`` that a run is to process.

A job stores the instant up to which its runs have *covered* all time, because they succeeded or
must not be repeated. A run's window begins there, so a run that fails or never starts leaves its
time to the next one.
"""

from contextlib import suppress

from msgspec.structs import replace

from tocsin.domain.executions.model import Execution, TriggerKind
from tocsin.domain.executions.run_context import NO_CONTEXT, update_context
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import DeliveryMode, Job
from tocsin.domain.jobs.parameters import with_defaults
from tocsin.domain.periods.series import includes_time
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.previous_time import newest_at_or_before


def bind_context(execution: Execution, job: Job, covered_until: Millis | None) -> Execution:
    """Return an execution with the parameters and the window start for its coming attempt.

    ``covered_until`` is ``None`` if the job does not use ``{{ since }}``. Values that the execution
    has already are kept.
    """
    context, declared = execution.context or NO_CONTEXT, job.spec.params
    params = with_defaults(declared, context.params)
    differs = execution.input is not None or params != with_defaults(declared, None)
    # The parameters of other runs differ only if a default was edited since their creation.
    is_usual = context.for_children or execution.trigger is TriggerKind.SCHEDULE
    partial, since = context.partial or (differs and not is_usual), context.since
    if since is None and covered_until is not None:
        if partial and execution.trigger is TriggerKind.BACKFILL:
            covered_until = execution.logical_time  # Or each run would repeat the earlier ones.
        since = _window_start(execution, job.spec.schedule, covered_until)
    bound = update_context(context, params=params or None, since=since, partial=partial)
    return execution if bound == execution.context else replace(execution, context=bound)


def _window_start(execution: Execution, schedule: Schedule, covered_until: Millis) -> Millis:
    end = execution.logical_time
    if covered_until < end:
        return covered_until
    if execution.context is not None and execution.context.period_start is not None:
        return execution.context.period_start
    return period_start(schedule, end) if is_late(execution) else end


def is_late(run: Execution) -> bool:
    """Whether a run may start after the runs of later periods.

    It may if it has waited for parents, or is a retry, backfill or trigger for a past time.
    """
    return run.original_fire_time is not None or run.parent_wait is not None


def first_window_start(job: Job, expired_before: Millis, has_run: bool) -> Millis:
    """Return the earliest start of a job's first window: its last scheduled time up to creation.

    Earlier periods are left to a backfill. The start moves up to the last scheduled time before
    ``expired_before`` if deleted runs may have done work: the job ``has_run`` to a result, or it is
    ``at_most_once``, whose calls can end without one.
    """
    unknown = expired_before if has_run or job.spec.delivery is DeliveryMode.AT_MOST_ONCE else 0
    found = find_time_before(job.spec.schedule, max(job.created_at + 1, unknown))
    return job.created_at if found is None else found


def period_start(schedule: Schedule, end: Millis) -> Millis:
    """Return the scheduled time before an instant; without one, an interval or a day before it."""
    if schedule.interval is not None and end <= schedule.anchor:
        return max(0, end - schedule.interval)
    found = find_time_before(replace(schedule, starts_at=None), end)
    return max(0, end - DAY) if found is None else found


def find_time_before(schedule: Schedule, end: Millis) -> Millis | None:
    """Return the last scheduled time before an instant."""
    with suppress(ValueError):  # A time zone that this node does not know must not stop its claims.
        return newest_at_or_before(schedule, end - 1)
    return None


def find_window(run: Execution) -> tuple[Millis, Millis] | None:
    """Return the start and end of a run's window; ``None`` if it has none or is a custom run."""
    since = None if run.context is None else run.context.since
    return None if since is None or run.is_custom else (since, run.logical_time)


def window_includes(run: Execution, time: Millis, *, was_released: bool = False) -> bool:
    """Whether a run's window does the work of the period at ``time``.

    If the job has parents, only the periods that they had done count. Runs from before format 5 did
    not record those, so ``was_released`` decides: whether the parents let that period's own run
    start.
    """
    context, window = run.context or NO_CONTEXT, find_window(run)
    if window is None or not window[0] < time <= window[1]:
        return False
    if context.covers is None:
        return context.wait is None or was_released
    return includes_time(context.covers, time)
