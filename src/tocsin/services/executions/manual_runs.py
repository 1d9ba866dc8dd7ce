"""Executions that a trigger or a retry requests."""

from collections.abc import Mapping

from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.executions.model import Execution, State, TriggerKind, execution_id
from tocsin.domain.executions.run_context import NO_CONTEXT, RunContext, update_context
from tocsin.domain.instant import Millis, format_instant
from tocsin.domain.jobs.model import Job, Json
from tocsin.domain.jobs.parameters import with_defaults
from tocsin.domain.secrets.redaction import mask_sensitive
from tocsin.services.jobs.parameters import read_values


def manual_execution(
    job: Job,
    trigger: TriggerKind,
    salt: str,
    now: Millis,
    body: Json,
    *,
    params: Mapping[str, str] | None = None,
) -> Execution:
    """Build an execution that is due now."""
    return Execution(
        id=execution_id(job.id, now, salt),
        job_id=job.id,
        job_name=job.name,
        namespace=job.namespace,
        job_version=job.version,
        trigger=trigger,
        fire_time=now,
        due=now,
        state=State.PENDING,
        available_at=now,
        lane=job.spec.lane,
        exact=job.spec.claim_when_due,
        input=body,
        context=RunContext(params=dict(params)) if params else None,
    )


def describe_trigger(execution: Execution) -> Json:
    """Return what the audit log records about a trigger."""
    details: dict[str, Json] = {"execution": execution.id}
    if execution.original_fire_time is not None:
        details["fire_time"] = format_instant(execution.original_fire_time)
    if execution.context is not None and execution.context.params:
        details["params"] = mask_sensitive(execution.context.params)
    return details


def retry_context(before: Execution, job: Job) -> RunContext | None:
    """Return an execution's parameters and window; raises ``Conflict`` if the job rejects them."""
    context, declared = before.context or NO_CONTEXT, job.spec.params
    try:
        params = read_values(declared, with_defaults(declared, context.params))
    except InvalidInput as error:
        raise Conflict(
            f"the job has changed since execution {before.id}: {error}; trigger it instead",
            code="params_changed",
        ) from None
    had_defaults = bool(params) and before.trigger is TriggerKind.SCHEDULE
    return update_context(
        None,
        params=params or None,
        since=context.since,
        nominal_time=context.nominal_time,
        for_children=context.for_children or had_defaults,
    )
