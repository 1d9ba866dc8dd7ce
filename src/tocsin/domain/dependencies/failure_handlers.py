"""Failure handlers: the job that ``on_failure`` names, and the run that a failure gives it.

Each failed run triggers its job's handler once, and that changes nothing about the failed job. With
parameters, each such run is work of its own, which only a waiting run with the same values can do.
A handler's run, its retries and the runs that it starts trigger no handler, which rules out loops.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from tocsin.domain.dependencies import offers
from tocsin.domain.dependencies.graph import MAX_NAMED
from tocsin.domain.dependencies.model import Offer
from tocsin.domain.dependencies.waits import await_parents
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind, close_execution
from tocsin.domain.executions.run_context import RunContext, update_context
from tocsin.domain.executions.triggered_runs import manual_execution
from tocsin.domain.executions.unknown_outcomes import may_have_worked
from tocsin.domain.instant import Millis, format_instant
from tocsin.domain.jobs.model import DeliveryMode, Job, JobSpec, JobStatus
from tocsin.domain.jobs.parameters import (
    MAX_VALUE,
    UNSAFE,
    Parameter,
    find_value_problem,
    lacks_values,
    list_required,
    with_defaults,
)
from tocsin.domain.targets.command import CommandTarget

PARAMETERS = (
    *("failed_job", "failed_run", "failed_fire_time", "failed_error", "failed_outcome"),
    "failed_runners",
)
"""What a handler gets about the failure, as far as it declares these parameters."""

_ENDED = {JobStatus.CANCELLED: Reason.REQUESTED, JobStatus.RETIRED: Reason.RETIRED}


class Failure(NamedTuple):
    """A failed run, with what its handler must know."""

    run: Execution
    job: Job | None
    """The failed run's job, unless that is unreadable."""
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
    offered = _make_offers(failure, handler.spec)
    run = replace(run, context=update_context(run.context, handles=failed.id, offers=offered))
    if run.context and run.context.extra and (run.handles_own_failure or is_held):
        run = replace(run, context=update_context(run.context, extra=False))
    if is_held:
        return close_execution(run, State.SKIPPED, Reason.UNKNOWN_OUTCOME, now)
    if handler.is_paused:
        return close_execution(run, State.SKIPPED, Reason.PAUSED, now)
    return await_parents(run, now)


def _make_offers(failure: Failure, handler: JobSpec) -> tuple[Offer, ...]:
    """Return what a failed run offers its handler, unless that takes none of it.

    A handler on all runners follows only a command that was on all runners too, to each host on
    which that has started. Any other handler goes to a host on which the command has failed.
    """
    failed, attempt = failure.run, failure.run.last_started_attempt
    if failure.job is None:
        return ()
    hosts = offers.list_started_hosts(failed)
    if not offers.is_on_all_runners(handler):
        hosts = [name for name in offers.list_failed_hosts(failed) if name in hosts]
        hosts = hosts or offers.find_host(failed)
    outputs = attempt.outputs if attempt else {}
    offer = offers.build_offer(failure.job.spec, failed, outputs, hosts, to=handler)
    return (offer,) if offer.values or offer.runners else ()


def may_roll_back(failure: Failure, handler: Job) -> bool:
    """Whether a handler also runs where a run on all runners has succeeded, which it may undo.

    The run must then begin again. Otherwise the repair of a deploy would succeed, and leave those
    hosts on the old version.
    """
    return failure.job is not None and all(
        offers.is_on_all_runners(job.spec) for job in (failure.job, handler)
    )


def identify_work(context: RunContext) -> object:
    """Return a value that is equal for those runs of a handler that do the same work."""
    return context.params, [(offer.values, offer.runners) for offer in context.offers]


def has_doubtful_call(failed: Execution) -> bool:
    """Whether a failed run may have done its work all the same."""
    return any(map(may_have_worked, failed.attempts))


def _describe_failure(failure: Failure, declared: Mapping[str, Parameter]) -> dict[str, str]:
    """Return the values that fit. A parameter that refuses its value keeps its default."""
    failed, end = failure.run, f": {failure.last_line}" if failure.last_line else ""
    error = (failed.attempts[-1].error if failed.attempts else None) or "failed"
    is_command = failure.job is not None and isinstance(failure.job.spec.target, CommandTarget)
    hosts = ",".join(offers.list_failed_hosts(failed)) if is_command else ""
    candidates = (
        [failed.job_name],
        [failed.id],
        [format_instant(failed.logical_time)],
        [error[: MAX_VALUE - len(end)] + end, error],  # Output can be anything.
        ["unknown" if has_doubtful_call(failed) else "failed"],
        [hosts] if len(hosts) <= MAX_VALUE else [],  # A list that is cut would look complete.
    )
    values: dict[str, str] = {}
    for name, texts in zip(PARAMETERS, candidates, strict=True):
        for text in texts if name in declared else ():
            value = " ".join(UNSAFE.sub(" ", text).split())[:MAX_VALUE]
            if find_value_problem(value, declared[name]) is None:
                values.setdefault(name, value)
    return values


def find_unfitness(spec: JobSpec) -> str | None:
    """Say why a job cannot be a failure handler, in words that follow its name."""
    for name in sorted({*list_required(spec.params)} - {*PARAMETERS}):
        return (
            f"requires the parameter {name}; give that a default or `inherit: true`, since a "
            f"failure supplies only {', '.join(PARAMETERS)}"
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
