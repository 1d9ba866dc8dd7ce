"""The execution that a trigger or a retry creates."""

from collections.abc import Mapping, Sequence
from hashlib import blake2b

from tocsin.domain.executions.model import Execution, State, TriggerKind, execution_id
from tocsin.domain.executions.run_context import Starter, update_context
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import params_variant
from tocsin.domain.targets.command import CommandTarget


def manual_execution(
    job: Job,
    trigger: TriggerKind,
    salt: str,
    now: Millis,
    body: str | None,
    *,
    params: Mapping[str, str] | None = None,
    runners: Sequence[str] = (),
    is_plain: bool = False,
    started_by: Starter | None = None,
) -> Execution:
    """Build an execution that is due now. ``is_plain`` means that it has no date or delivery."""
    variant = params_variant(job.spec, params) if params else ""
    target, runners = job.spec.target, tuple(sorted(set(runners)))
    is_narrowed = bool(runners) and isinstance(target, CommandTarget) and target.all_runners
    if is_narrowed:
        variant = blake2b(repr((variant, runners)).encode(), digest_size=8).hexdigest()
    is_extra = is_plain and body is None and not variant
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
        context=update_context(
            None,
            params=dict(params or {}) or None,
            partial=bool(variant),
            variant=variant,
            runners=runners,
            narrowed=is_narrowed,
            started_by=started_by,
            extra=None if job.spec.schedule.is_on_demand else is_extra,
        ),
    )
