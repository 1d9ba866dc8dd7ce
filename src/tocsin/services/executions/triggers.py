"""Running a job on request."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from msgspec import structs

from tocsin.cluster.bus import JobsChanged
from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.access.permissions import Action
from tocsin.domain.backfills.selection import MAX_DOWNSTREAM
from tocsin.domain.calls.placeholders import PARAM
from tocsin.domain.dependencies.graph import is_started_by_first_parent
from tocsin.domain.errors import Forbidden, InvalidInput
from tocsin.domain.executions.model import (
    Execution,
    TriggerKind,
)
from tocsin.domain.executions.run_context import as_starter, update_context
from tocsin.domain.executions.triggered_runs import manual_execution
from tocsin.domain.executions.waiting_retries import is_plain_trigger
from tocsin.domain.jobs.model import Job, Json
from tocsin.domain.json_text import json_text
from tocsin.domain.periods.effects import overtakes_schedule
from tocsin.domain.periods.identity import PeriodKey, period_key
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.refusals import OnRepeat, refuses_trigger
from tocsin.domain.periods.warnings import (
    warn_of_drained_hosts,
    warn_of_trigger,
    warn_of_unstarted_children,
)
from tocsin.domain.resources.references import CAN_RUN
from tocsin.domain.secrets.credential_patterns import MASK
from tocsin.domain.secrets.typed_credentials import restore_credentials
from tocsin.domain.targets.base import Target
from tocsin.services.common.idempotency import IdempotencyKey
from tocsin.services.common.scope import CallerScope
from tocsin.services.common.validation import validate_input
from tocsin.services.executions.manual_runs import describe_trigger, require_own_runners
from tocsin.services.executions.requests import RequestedExecution, RunRequestService
from tocsin.services.executions.trigger_times import name_period
from tocsin.services.jobs.parameters import read_values
from tocsin.services.jobs.schemas import TriggerIn
from tocsin.services.jobs.targets.base import Problems
from tocsin.services.jobs.targets.http import check_json_body
from tocsin.store.port import IdempotentRequest
from tocsin.store.port.executions import NamedPeriod

_BODIES = ("target.body", "target.body_text")


class TriggerService(RunRequestService):
    """Triggers jobs."""

    async def trigger(
        self,
        ref: str,
        data: object,
        *,
        key: str | None = None,
        on_repeat: OnRepeat = OnRepeat.UNSAID,
        names_children: bool = True,
    ) -> RequestedExecution:
        """Run a job now, even if paused or completed; ``key`` is an idempotency key.

        A plain trigger returns a run that waits for its retry: see ``waiting_retries``.
        Raises ``InvalidInput`` unless ``data`` is a valid ``TriggerIn``, ``NotFound`` for
        an unknown job, ``Forbidden`` for a body that the caller may not send, and ``Conflict`` for
        a cancelled job or a refused repeat.
        """
        view = await self._executions.with_scope(self._scope).get_job(ref)
        job, request, now = view.job, validate_input(TriggerIn, data), self._now()
        body = _read_body(request.get("body"), job.spec.target)
        if body is not None:
            _require_may_send_body(self._scope, job.spec.target)
        text, named = request.get("fire_time"), None
        inherits = text is not None and bool(job.spec.after)
        params = read_values(job.spec.params, request.get("params") or {}, inherits=inherits)
        keyed = IdempotencyKey.for_request(
            self._scope.namespace, f"jobs.trigger:{job.id}", key, data
        )
        salt = self._new_id() if key is None else key
        if runners := request.get("runners") or ():
            require_own_runners(runners, job, await self._store.list_runners(job.namespace))
        execution = manual_execution(
            job,
            TriggerKind.MANUAL,
            salt,
            now,
            body,
            params=params,
            runners=runners,
            is_plain=text is None,
            started_by=as_starter(self._scope.actor),
        )
        if job.spec.schedule.is_on_demand:  # A batch with followers may not be stored completely.
            await self._store.finish_batch(job.namespace)
        place = partial(_place_trigger, job, execution, text)
        execution, warnings, children, covered = await self._store.read_periods(place, now=now)
        if text is not None and not execution.is_custom:
            named = NamedPeriod(key=PeriodKey(execution.logical_time), supersedes=True)
        subject = AuditSubject(type="job", id=job.id, name=job.name)
        entry = self._new_audit_entry("job.trigger", subject, after=describe_trigger(execution))
        holds = overtakes_schedule(job, execution)
        # Under the job's lock, so that a replay is not refused, and one of two triggers is.
        guard = partial(warn_of_trigger, job=job, run=execution, on_repeat=on_repeat)
        may_refuse = on_repeat is OnRepeat.REFUSE or refuses_trigger(job, execution)

        def join(waiting: Execution) -> tuple[IdempotentRequest | None, Sequence[AuditEntry]]:
            record = keyed.to_record([waiting.id], now) if keyed else None
            return record, [structs.replace(entry, after={"execution": waiting.id})]

        # An emulated API promises a run for each of its requests.
        may_join = is_plain_trigger(execution) and not job.spec.emulates
        stored = await self._store_execution(
            job,
            execution,
            keyed,
            now,
            entry,
            period=named,
            is_alone=not (children or job.spec.after),
            holds_schedule=holds,
            guard=guard if may_refuse else None,
            join=join if may_join else None,
        )
        if stored.replayed or not stored.is_new or (holds and not stored.execution.live):
            return stored
        if holds and (changed := (await self._store.get_jobs([job.id])).get(job.id, job)) != job:
            self._bus.publish(JobsChanged(change="updated", jobs=[changed]))
        unstarted = [
            child
            for child in (children if names_children else ())
            if (child.id in covered or child.id not in stored.starts)
            and child.status in CAN_RUN
            and self._scope.can_see(child)
        ]
        if job.spec.schedule.is_on_demand and any(child.is_paused for child in unstarted):
            unstarted = await self._store.read_periods(partial(_omit_held, unstarted), now=now)
        warnings = [*warnings, *warn_of_unstarted_children(job, execution, unstarted)]
        return replace(stored, warnings=warnings)


class _Placed(NamedTuple):
    """A triggered run in its period, and what is known of its effects."""

    run: Execution
    warnings: Sequence[str]
    children: Sequence[Job]
    covered: Collection[str]
    """The ids of unscheduled children that have had their run for its date, and get no other."""


def _omit_held(children: Sequence[Job], reader: PeriodReader) -> list[Job]:
    """Leave out the children that a parent's success starts once their pause has ended."""
    return [
        child
        for child in children
        if not (is_started_by_first_parent(child) and reader.list_held_pauses(child.id))
    ]


def _place_trigger(
    job: Job, run: Execution, fire_time: str | None, reader: PeriodReader
) -> _Placed:
    """Put a triggered run into the period that ``fire_time`` names, if it names one."""
    children, covered = reader.list_children(job.id, MAX_DOWNSTREAM), set[str]()
    if fire_time is not None:
        run = name_period(reader, job, run, fire_time)
        # It makes up for that period as a retry does, so it spares the hosts that have done it.
        (period,) = reader.load_periods(job, [period_key(job.spec, run)]).values()
        context = update_context(run.context, done_runners=period.done_runners)
        run = structs.replace(run, context=context)
        key = PeriodKey(run.logical_time)
        for child in (child for child in children if child.spec.schedule.is_on_demand):
            own = reader.load_periods(child, [key])[key]
            covered |= {child.id} if own.runs and not own.awaits_parents else set()
    warnings = warn_of_trigger(reader, job, run, on_repeat=OnRepeat.RUN)
    if not run.is_narrowed:
        warnings += warn_of_drained_hosts(reader, [job])
    return _Placed(run, warnings, children, covered)


def _require_may_send_body(scope: CallerScope, target: Target) -> None:
    """Who may only run a job cannot change what it does."""
    if scope.grant.allows(Action.DEFINE):
        return
    if any(field in _BODIES and name.startswith(PARAM) for field, name in target.placeholders()):
        raise Forbidden(
            "body: would replace the body in which the job sends its parameters, so it needs the "
            "permission define; send params instead"
        )
    if scope.user is not None and scope.grant.is_limited:
        raise Forbidden("body: a person with a limited role cannot send one; leave it out")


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
