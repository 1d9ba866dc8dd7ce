"""What triggers and retries share: their audit details, their runners and their parameters."""

from collections.abc import Sequence

from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.executions.run_context import NO_CONTEXT, RunContext, update_context
from tocsin.domain.instant import format_instant
from tocsin.domain.jobs.model import Job, Json
from tocsin.domain.jobs.parameters import with_defaults
from tocsin.domain.periods.repeats import Repeat, repeat_context
from tocsin.domain.periods.state import PeriodState
from tocsin.domain.runners.model import Runner
from tocsin.domain.secrets.redaction import mask_sensitive
from tocsin.domain.targets.command import CommandTarget
from tocsin.services.jobs.parameters import read_values

NAMED_RUNNERS = 10


def describe_trigger(execution: Execution) -> Json:
    """Return what the audit log records about a trigger."""
    details: dict[str, Json] = {"execution": execution.id}
    if execution.original_fire_time is not None:
        details["fire_time"] = format_instant(execution.original_fire_time)
    if execution.input is not None:
        details["has_body"] = True
    if execution.context is not None and execution.context.params:
        details["params"] = mask_sensitive(execution.context.params)
    if execution.context is not None and execution.context.runners:
        details["runners"] = list(execution.context.runners)
    return details


def accepts_params(job: Job, run: Execution) -> bool:
    """Whether a job still accepts the parameters of one of its runs."""
    try:
        _read_params(job, run)
    except Conflict:
        return False
    return True


def retry_context(repeat: Repeat, job: Job) -> RunContext | None:
    """Return what a retry keeps; raises ``Conflict`` if the job rejects its parameters."""
    before, period = repeat
    params = _read_params(job, before)
    context = update_context(repeat_context(job, before, period), params=params or None)
    if before.is_custom or before.state is State.SUCCEEDED or period.state is PeriodState.DONE:
        return context
    # Other runs may do a part of the `{{ since }}` window before the retry starts. Unless the user
    # is repeating work on purpose, the window is therefore chosen only then.
    return update_context(context, since=None)


def _read_params(job: Job, run: Execution) -> dict[str, str]:
    declared = job.spec.params
    try:
        given = with_defaults(declared, (run.context or NO_CONTEXT).params)
        return read_values(declared, given, inherits=True)
    except InvalidInput as error:
        raise Conflict(
            f"the job has changed since run {run.id}: {error}; trigger it instead",
            code="params_changed",
        ) from None


def require_own_runners(names: Sequence[str], job: Job, registered: Sequence[Runner]) -> None:
    """Raise ``InvalidInput`` unless a request's runners narrow those that the job selects."""
    target = job.spec.target
    if not isinstance(target, CommandTarget):
        message = f"is not accepted by a {target.kind} job, which no runner takes; leave it out"
        raise InvalidInput.of("runners", message, "conflict")
    own = sorted(runner.name for runner in registered if runner.is_selected_by(target))
    for index, name in enumerate(names):
        if name not in own:
            listed = ", ".join(own[:NAMED_RUNNERS]) + (", …" if own[NAMED_RUNNERS:] else "")
            message = f"{name!r} is not a runner of this job, which has {listed or 'none'}"
            raise InvalidInput.of(f"runners.{index}", message, "not_one_of")
