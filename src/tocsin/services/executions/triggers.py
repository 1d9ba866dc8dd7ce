"""Running a job on request."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from msgspec import structs

from tocsin.cluster.bus import JobsChanged
from tocsin.domain.access.audit import AuditSubject
from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.model import (
    Execution,
    TriggerKind,
)
from tocsin.domain.executions.run_context import update_context
from tocsin.domain.executions.triggered_runs import manual_execution
from tocsin.domain.jobs.model import Job, Json
from tocsin.domain.json_text import json_text
from tocsin.domain.periods.effects import overtakes_schedule
from tocsin.domain.periods.identity import PeriodKey, period_key
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.refusals import OnRepeat, refuses_trigger
from tocsin.domain.periods.repeats import find_done_runners
from tocsin.domain.periods.warnings import warn_of_trigger
from tocsin.domain.runners.model import Runner
from tocsin.domain.secrets.credential_patterns import MASK
from tocsin.domain.secrets.typed_credentials import restore_credentials
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.command import CommandTarget
from tocsin.services.common.idempotency import IdempotencyKey
from tocsin.services.common.validation import validate_input
from tocsin.services.executions.manual_runs import describe_trigger
from tocsin.services.executions.requests import RequestedExecution, RunRequestService
from tocsin.services.executions.trigger_times import name_period
from tocsin.services.jobs.parameters import read_values
from tocsin.services.jobs.schemas import TriggerIn
from tocsin.services.jobs.targets.base import Problems
from tocsin.services.jobs.targets.http import check_json_body
from tocsin.store.port.executions import NamedPeriod

NAMED_RUNNERS = 10


class TriggerService(RunRequestService):
    """Triggers jobs."""

    async def trigger(
        self,
        ref: str,
        data: object,
        *,
        key: str | None = None,
        on_repeat: OnRepeat = OnRepeat.UNSAID,
    ) -> RequestedExecution:
        """Run a job now, even if paused or completed; ``key`` is an idempotency key.

        Raises ``InvalidInput`` unless ``data`` is a valid ``TriggerIn``, ``NotFound`` for
        an unknown job, and ``Conflict`` for a cancelled job or a refused repeat.
        """
        view = await self._executions.with_scope(self._scope).get_job(ref)
        job, request, now = view.job, validate_input(TriggerIn, data), self._now()
        body = _read_body(request.get("body"), job.spec.target)
        params = read_values(job.spec.params, request.get("params") or {})
        keyed = IdempotencyKey.for_request(
            self._scope.namespace, f"jobs.trigger:{job.id}", key, data
        )
        salt = self._new_id() if key is None else key
        text, named = request.get("fire_time"), None
        if runners := request.get("runners") or ():
            _require_own_runners(runners, job, await self._store.list_runners(job.namespace))
        execution = manual_execution(
            job,
            TriggerKind.MANUAL,
            salt,
            now,
            body,
            params=params,
            runners=runners,
            is_plain=text is None,
        )
        warnings: Sequence[str] = ()
        is_alone = False
        if text is not None or not job.spec.schedule.is_on_demand:
            execution, warnings, is_alone = await self._store.read_periods(
                partial(_place_trigger, job, execution, text), now=now
            )
        if text is not None and not execution.is_custom:
            named = NamedPeriod(key=PeriodKey(execution.logical_time), supersedes=True)
        subject = AuditSubject(type="job", id=job.id, name=job.name)
        entry = self._new_audit_entry("job.trigger", subject, after=describe_trigger(execution))
        holds = overtakes_schedule(job, execution)
        # Under the job's lock, so that a replay is not refused, and one of two triggers is.
        guard = partial(warn_of_trigger, job=job, run=execution, on_repeat=on_repeat)
        may_refuse = on_repeat is OnRepeat.REFUSE or refuses_trigger(job, execution)
        stored = await self._store_execution(
            job,
            execution,
            keyed,
            now,
            entry,
            period=named,
            is_alone=is_alone,
            holds_schedule=holds,
            guard=guard if may_refuse else None,
        )
        if stored.replayed or (holds and not stored.execution.live):
            return stored
        if holds and (changed := (await self._store.get_jobs([job.id])).get(job.id, job)) != job:
            self._bus.publish(JobsChanged(change="updated", jobs=[changed]))
        return replace(stored, warnings=warnings)


def _place_trigger(
    job: Job, run: Execution, fire_time: str | None, reader: PeriodReader
) -> tuple[Execution, list[str], bool]:
    """Return a triggered run in the period that ``fire_time`` names, and the warnings about it.

    The last value is true if the run can start no other job, which saves the review's transaction.
    """
    if fire_time is not None:
        run = name_period(reader, job, run, fire_time)
        # It makes up for that period as a retry does, so it spares the hosts that have done it.
        (period,) = reader.load_periods(job, [period_key(job.spec, run)]).values()
        context = update_context(run.context, done_runners=find_done_runners(period))
        run = structs.replace(run, context=context)
    # An unscheduled job may have followers in a batch that is not stored completely.
    may_start = job.spec.schedule.is_on_demand or job.spec.after or reader.list_children(job.id, 1)
    return run, warn_of_trigger(reader, job, run, on_repeat=OnRepeat.RUN), not may_start


def _require_own_runners(names: Sequence[str], job: Job, registered: Sequence[Runner]) -> None:
    """Raise ``InvalidInput`` unless a trigger's runners narrow those that the job selects."""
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


def _read_body(body: Json, target: Target) -> str | None:
    problems: Problems = []
    if body is not None:
        check_json_body(body, "body", problems)
    if problems:
        raise InvalidInput(problems)
    if body is not None and not target.accepts_input:
        message = f"is not accepted by a {target.kind} job; trigger it without a body"
        raise InvalidInput.of("body", message, "conflict")
    text = None if body is None else json_text(body)
    if text and MASK in text and restore_credentials({"body": body}, target)[0]["body"] != body:
        # The stored value cannot be put in, because whoever may read the run would see it.
        message = f"has {MASK} for a credential of the job's body; enter the value, or send no body"
        raise InvalidInput.of("body", message, "required")
    return text
