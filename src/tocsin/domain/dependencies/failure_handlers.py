"""Failure handlers: the job that ``on_failure`` names, and the run that a failure gives it.

Each failed run triggers its job's handler once, and that changes nothing about the failed job. With
parameters, each such run is work of its own, which only a waiting run with the same values can do.
A handler's run, its retries and the runs that it starts trigger no handler, which rules out loops.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from tocsin.domain.dependencies.graph import MAX_NAMED
from tocsin.domain.dependencies.waits import await_parents
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind, close_execution
from tocsin.domain.executions.run_context import update_context
from tocsin.domain.executions.triggered_runs import manual_execution
from tocsin.domain.executions.unknown_outcomes import may_have_worked
from tocsin.domain.instant import Millis, format_instant
from tocsin.domain.jobs.model import DeliveryMode, Job, JobSpec, JobStatus
from tocsin.domain.jobs.parameter_patterns import matches
from tocsin.domain.jobs.parameters import (
    MAX_VALUE,
    PATH_STEPS,
    UNSAFE,
    Parameter,
    lacks_values,
    with_defaults,
)

PARAMETERS = ("failed_job", "failed_run", "failed_fire_time", "failed_error", "failed_outcome")
"""What a handler gets about the failure, as far as it declares these parameters."""

_ENDED = {JobStatus.CANCELLED: Reason.REQUESTED, JobStatus.RETIRED: Reason.RETIRED}


class Failure(NamedTuple):
    """A failed run, with what its handler must know."""

    run: Execution
    last_line: str | None
    """The end of a command's output."""
    needs_check: bool
    """Whether a handler that cannot tell an unknown outcome from a failure must not start."""


def plan_handler_run(failure: Failure, handler: Job | None, now: Millis) -> Execution | Reason:
    """Return a handler's run for a failure, or else the reason why it can have none.

    The run waits as if for parents, until a check under the job's lock has applied its overlap
    policy. The transaction that stores a result may not wait for that lock.
    """
    if handler is None:
        return Reason.DELETED
    if handler.status in _ENDED:
        return _ENDED[handler.status]
    failed, declared = failure.run, handler.spec.params
    if lacks_values(declared, params := _describe_failure(failure, declared)):
        return Reason.CHANGED
    is_held = failure.needs_check and "failed_outcome" not in params
    params = with_defaults(declared, params)
    run = manual_execution(
        handler, TriggerKind.MANUAL, failed.id, now, None, params=params, is_plain=True
    )
    run = replace(run, context=update_context(run.context, handles=failed.id))
    if run.context and run.context.extra and (params or is_held):
        run = replace(run, context=update_context(run.context, extra=False))
    if is_held:
        return close_execution(run, State.SKIPPED, Reason.UNKNOWN_OUTCOME, now)
    if handler.is_paused:
        return close_execution(run, State.SKIPPED, Reason.PAUSED, now)
    return await_parents(run, now)


def has_doubtful_call(failed: Execution) -> bool:
    """Whether a failed run may have done its work all the same."""
    return any(map(may_have_worked, failed.attempts))


def _describe_failure(failure: Failure, declared: Mapping[str, Parameter]) -> dict[str, str]:
    """Return the values that fit. One that a pattern refuses leaves the parameter its default."""
    failed, end = failure.run, f": {failure.last_line}" if failure.last_line else ""
    error = (failed.attempts[-1].error if failed.attempts else None) or "failed"
    candidates = (
        [failed.job_name],
        [failed.id],
        [format_instant(failed.logical_time)],
        [error[: MAX_VALUE - len(end)] + end, error],  # Output can be anything.
        ["unknown" if has_doubtful_call(failed) else "failed"],
    )
    values: dict[str, str] = {}
    for name, texts in zip(PARAMETERS, candidates, strict=True):
        for text in texts if name in declared else ():
            value, pattern = (
                " ".join(UNSAFE.sub(" ", text).split())[:MAX_VALUE],
                declared[name].pattern,
            )
            if value not in PATH_STEPS and (pattern is None or matches(pattern, value)):
                values.setdefault(name, value)
    return values


def find_unfitness(spec: JobSpec) -> str | None:
    """Say why a job cannot be a failure handler, in words that follow its name."""
    declared = spec.params
    for name in sorted(declared.keys() - with_defaults(declared, None).keys() - {*PARAMETERS}):
        return (
            f"requires the parameter {name}; give that a default, since a failure supplies only "
            f"{', '.join(PARAMETERS)}"
        )
    if spec.schedule.is_once and spec.delivery is DeliveryMode.AT_MOST_ONCE:
        return "must run only once, but each failure would trigger it; use a job without a schedule"
    return None


def used_handler_error(name: str, users: Sequence[str]) -> Conflict:
    """Build the error for deleting a handler. ``users`` are those that the caller may see."""
    more = " and others" if len(users) > MAX_NAMED else ""
    named = ", ".join(users[:MAX_NAMED]) + more or "another job"
    return Conflict(
        f"{name} cannot be deleted: it handles the failures of {named}; remove `on_failure` there "
        "first",
        code="in_use",
    )
