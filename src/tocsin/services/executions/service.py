"""Operations on executions."""

from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Protocol

from tocsin.cluster.bus import Bus, ExecutionsChanged, JobsChanged
from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.claims.misfire_and_overlap import (
    LiveCounts,
    OverlapDecision,
    queue_on_overlap,
)
from tocsin.domain.claims.queue_limits import admit_trigger
from tocsin.domain.deferred.attempts import DeferredAttempt
from tocsin.domain.dependencies.waits import await_parents
from tocsin.domain.errors import Conflict, InvalidInput, NotFound
from tocsin.domain.executions.model import (
    Execution,
    Reason,
    State,
    TriggerKind,
)
from tocsin.domain.executions.output import OutputChunk
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.lifecycle import reject_retired
from tocsin.domain.jobs.model import Job, JobStatus, Json
from tocsin.domain.json_text import json_text
from tocsin.domain.periods.effects import overtakes_schedule
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.parents import needs_parents
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.repeats import (
    Repeat,
    find_covering_run,
    find_duplicate_run,
    find_repeats,
    omit_further_tries,
)
from tocsin.domain.periods.reruns import Consent, build_rerun
from tocsin.domain.periods.warnings import warn_of_trigger
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.description import AttemptDescription
from tocsin.services.common.idempotency import IdempotencyKey
from tocsin.services.common.ids import looks_like_uuid, parse_id_or_name
from tocsin.services.common.scope import AuditedService
from tocsin.services.common.validation import validate_input
from tocsin.services.executions.manual_runs import describe_trigger, manual_execution, retry_context
from tocsin.services.executions.trigger_times import name_period
from tocsin.services.jobs.indirect_changes import IndirectChanges, IndirectChangeStore
from tocsin.services.jobs.parameters import read_values
from tocsin.services.jobs.schemas import TriggerIn
from tocsin.services.jobs.targets.base import Problems
from tocsin.services.jobs.targets.http import check_json_body
from tocsin.store.port import (
    DeferredStore,
    ExecutionQuery,
    ExecutionStore,
    IdempotentRequest,
    JobView,
    NodeReader,
    Page,
    PeriodStore,
    PoolStore,
)
from tocsin.store.port.executions import NamedPeriod
from tocsin.store.port.pools import PoolWait

LIVE_SHOWN = 100
"""Live executions that the status of a job shows at most."""

OUTPUT_PAGE = 32
"""Chunks of output in one response."""

STOP_PAGE = 100
"""Executions that are read at a time to stop a job."""


class _Store(
    DeferredStore,
    ExecutionStore,
    IndirectChangeStore,
    NodeReader,
    PeriodStore,
    PoolStore,
    Protocol,
): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class RequestedExecution:
    """A manually requested execution."""

    execution: Execution
    replayed: bool = False
    """Whether an earlier request created the execution."""
    warnings: Sequence[str] = ()


@dataclass(frozen=True, kw_only=True, slots=True)
class RetryTiming:
    """When one execution of a bulk retry is scheduled, so that the retries do not start at once."""

    fire_time: Millis
    due: Millis


@dataclass(frozen=True, kw_only=True, slots=True)
class JobState:
    """A job with its unfinished executions, its last success and its last failure."""

    view: JobView
    live: Page[Execution]
    """Executions that have not ended, newest first."""
    last_succeeded: Execution | None
    last_failed: Execution | None


@dataclass(frozen=True, kw_only=True, slots=True)
class OutputPage:
    """A part of an execution's output."""

    execution: Execution
    chunks: Sequence[OutputChunk]
    more: bool


@dataclass(frozen=True, kw_only=True, slots=True)
class StoppedRuns:
    """The ids of the executions that stopping a job has cancelled."""

    view: JobView
    stopped: Sequence[str]
    stopping: Sequence[str]
    """Those that end when their runner or deferred target confirms."""
    has_backfill: bool
    """Whether a backfill or repair of the job is running, which will start further runs."""


class ExecutionService(AuditedService[_Store]):
    """Triggers, lists, retries and cancels executions."""

    def __init__(
        self,
        *,
        store: _Store,
        bus: Bus,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._bus = bus

    # --- reading

    async def get(self, execution_id: str) -> Execution:
        """Return an execution by id; raises ``NotFound`` if it is unknown or not visible."""
        if not looks_like_uuid(execution_id):
            raise NotFound(f"there is no run {execution_id[:100]!r}; a run is named by its id")
        execution = await self._store.get_execution(execution_id.lower())
        if execution is None or not await self._is_visible(execution):
            raise NotFound(
                f"there is no run {execution_id[:100]!r}; it may be older than the retention"
            )
        return execution

    async def pool_wait(self, execution: Execution) -> PoolWait | None:
        """Return why an execution is waiting for its concurrency pool, or ``None`` if it is not."""
        if not execution.waits_for_pool:
            return None
        wait = await self._store.pool_wait(execution.id, now=self._now())
        if wait is None or self._scope.sees_all_jobs:
            return wait
        jobs = await self._store.resolve_jobs(
            self._scope.namespace, [holder.job_id for holder in wait.holders]
        )
        visible = {job.id for job in jobs.values() if self._scope.can_see(job)}
        return replace(
            wait, holders=[holder for holder in wait.holders if holder.job_id in visible]
        )

    async def _is_visible(self, execution: Execution) -> bool:
        if execution.namespace != self._scope.namespace:
            return False
        if self._scope.sees_all_jobs:
            return True
        job = (await self._store.get_jobs([execution.job_id])).get(execution.job_id)
        return job is not None and self._scope.can_see(job)

    async def page(self, query: ExecutionQuery) -> Page[Execution]:
        """List a page of executions, limited to the caller's scope."""
        return await self._store.list_executions(
            replace(query, namespace=self._scope.namespace, any_tags=self._scope.any_tags)
        )

    async def describe(
        self, executions: Sequence[Execution], *, with_output: bool = False
    ) -> Mapping[str, AttemptDescription]:
        """Describe the open or last attempt of each execution that has one, by execution id."""
        return await self._store.describe_executions(executions, with_output=with_output)

    async def get_job_state(self, ref: str) -> JobState:
        """Return a job with its live and latest executions; raises ``NotFound`` if unknown."""
        view = await self.get_job(ref)
        live = await self._list_for_job(view, (State.PENDING, State.CLAIMED), LIVE_SHOWN)
        succeeded = await self._list_for_job(view, (State.SUCCEEDED,), 1)
        failed = await self._list_for_job(view, (State.FAILED,), 1)
        return JobState(
            view=view,
            live=live,
            last_succeeded=next(iter(succeeded.items), None),
            last_failed=next(iter(failed.items), None),
        )

    async def _list_for_job(
        self, view: JobView, states: tuple[State, ...], limit: int
    ) -> Page[Execution]:
        return await self._store.list_executions(
            ExecutionQuery(
                namespace=self._scope.namespace, job_id=view.job.id, states=states, limit=limit
            )
        )

    async def get_running_attempt(self, execution: Execution) -> DeferredAttempt | None:
        """Return an execution's deferred attempt that is still in progress, if there is one."""
        if not execution.deferred:
            return None
        run = await self._store.get_run(execution.id, len(execution.attempts) + 1)
        return None if run is None else run.attempt

    async def output(self, ref: str, offset: int) -> OutputPage:
        """Return a page of an execution's output from a byte offset."""
        # In this order, a finished execution is never returned with outdated output.
        execution = await self.get(ref)
        chunks = await self._store.read_output(execution.id, offset=offset, limit=OUTPUT_PAGE + 1)
        return OutputPage(
            execution=execution, chunks=chunks[:OUTPUT_PAGE], more=len(chunks) > OUTPUT_PAGE
        )

    # --- triggering, retrying and cancelling

    async def trigger(
        self, ref: str, data: object, *, key: str | None = None, refuse_repeat: bool = False
    ) -> RequestedExecution:
        """Run a job now, even if paused or completed; ``key`` is an idempotency key.

        Raises ``InvalidInput`` unless ``data`` is a valid ``TriggerIn``, ``NotFound`` for
        an unknown job, and ``Conflict`` for a cancelled job or a refused repeat.
        """
        view = await self.get_job(ref)
        job, request, now = view.job, validate_input(TriggerIn, data), self._now()
        body = _read_body(request.get("body"), job.spec.target)
        params = read_values(job.spec.params, request.get("params") or {})
        keyed = IdempotencyKey.for_request(
            self._scope.namespace, f"jobs.trigger:{job.id}", key, data
        )
        salt = self._new_id() if key is None else key
        text, named = request.get("fire_time"), None
        execution = manual_execution(
            job, TriggerKind.MANUAL, salt, now, body, params=params, is_plain=text is None
        )
        warnings: Sequence[str] = ()
        is_alone = False
        if text is not None or not job.spec.schedule.is_on_demand:
            execution, warnings, is_alone = await self._store.read_periods(
                partial(_place_trigger, job, execution, text, refuse_repeat), now=now
            )
        if text is not None and not execution.is_custom:
            named = NamedPeriod(key=PeriodKey(execution.logical_time), supersedes=True)
        subject = AuditSubject(type="job", id=job.id, name=job.name)
        entry = self._new_audit_entry("job.trigger", subject, after=describe_trigger(execution))
        holds = overtakes_schedule(job, execution)
        stored = await self._store_execution(
            job, execution, keyed, now, entry, period=named, is_alone=is_alone, holds_schedule=holds
        )
        if stored.replayed or (holds and not stored.execution.live):
            return stored
        if holds and (changed := (await self._store.get_jobs([job.id])).get(job.id, job)) != job:
            self._bus.publish(JobsChanged(change="updated", jobs=[changed]))
        return replace(stored, warnings=warnings)

    async def find_repeats(
        self, finished: Sequence[Execution], jobs: Mapping[str, Job], *, in_bulk: bool = False
    ) -> list[Repeat]:
        """Return the periods of finished executions, oldest first."""

        def read(reader: PeriodReader) -> list[Repeat]:
            found = find_repeats(reader, finished, jobs)
            return omit_further_tries(reader, found, jobs) if in_bulk else found

        return await self._store.read_periods(read, now=self._now())

    async def prepare_retry(self, ref: str) -> tuple[Execution, Job]:
        """Return a finished execution and its job.

        Raises ``NotFound`` if either no longer exists, and ``Conflict`` (``not_final``) if the
        execution is unfinished.
        """
        before = await self.get(ref)
        if before.live:
            raise Conflict(
                f"run {before.id} has not ended; only a finished run can be retried",
                code="not_final",
            )
        return before, (await self.get_job(before.job_id)).job

    async def retry_period(
        self,
        repeat: Repeat,
        *,
        consent: Consent | None = None,
        keyed: IdempotencyKey | None = None,
        slot: RetryTiming | None = None,
    ) -> RequestedExecution:
        """Run a period again with the same input, now or in a ``slot``.

        Without ``consent``, the user has named its execution, and the run waits for no parent.
        If another run makes it needless, that one is returned as replayed. Raises the errors of
        ``prepare_retry``, and ``Conflict`` if the job is cancelled.
        """
        before, job = await self.prepare_retry(repeat.execution.id)
        period = repeat.period
        now = self._now()
        slot = slot or RetryTiming(fire_time=now, due=now)
        context = retry_context(Repeat(before, period), job)
        execution = build_rerun(
            job,
            period,
            before,
            trigger=TriggerKind.RETRY,
            context=context,
            salt=self._new_id(),
            now=slot.fire_time,
        )
        execution = replace(execution, due=slot.due, available_at=slot.due)
        if consent is None:
            check = NamedPeriod(
                key=period.key,
                find_duplicate=partial(find_duplicate_run, before),
                supersedes=True,
            )
        else:
            find_duplicate = partial(find_covering_run, consent=consent)
            check = NamedPeriod(key=period.key, find_duplicate=find_duplicate)
            if needs_parents(job, period):
                execution = await_parents(execution, now, period.needs)
        entry = self._audit_entry(
            "execution.retry", before, {"state": before.state}, {"execution": execution.id}
        )
        return await self._store_execution(job, execution, keyed, now, entry, period=check)

    async def cancel(self, ref: str, *, force: bool = False) -> Execution:
        """Cancel an execution; idempotent.

        A deferred execution stays claimed until its worker confirms, unless ``force`` is set.

        Raises ``NotFound`` if it is unknown, and ``Conflict`` (``already_ended``) if it has
        succeeded, failed or been skipped.
        """
        before = await self.get(ref)
        if (cancelled := await self._cancel_if_live(before, force=force)) is not None:
            return cancelled
        after = await self.get(before.id)
        if after.state is not State.CANCELLED:
            raise Conflict(
                f"run {after.id} has ended as {after.state.value}; it cannot be cancelled",
                code="already_ended",
            )
        entry = self._cancel_entry(before)
        await self._record_note(entry.action, entry.subject)
        return after

    async def stop_job(self, ref: str, *, force: bool = False) -> StoppedRuns:
        """Cancel a job's running and waiting executions like ``cancel``, and keep its schedule."""
        job = (await self.get_job(ref)).job
        stopped, stopping = list[str](), list[str]()
        async for run in self._list_runs_to_stop(job):
            if (cancelled := await self._cancel_if_live(run, force=force)) is not None:
                (stopping if cancelled.live else stopped).append(run.id)
        backfills = await self._store.list_backfills(job.id, 1)
        return StoppedRuns(
            view=await self.get_job(job.id),
            stopped=stopped,
            stopping=stopping,
            has_backfill=any(backfill.running for backfill in backfills),
        )

    async def _list_runs_to_stop(self, job: Job) -> AsyncIterator[Execution]:
        """Yield a job's current runs, with the claimed ones last and otherwise newest first.

        The end of a run frees its place in a queue or a pool. In this order, no run that is about
        to be cancelled can take that place and start.
        """
        now, claimed = self._now(), list[Execution]()
        query = ExecutionQuery(
            namespace=job.namespace,
            job_id=job.id,
            states=(State.PENDING, State.CLAIMED),
            limit=STOP_PAGE,
        )
        while True:
            page = await self._store.list_executions(query)
            for run in page.items:
                if run.is_planned_ahead(now):
                    continue
                if run.state is State.CLAIMED:
                    claimed.append(run)
                else:
                    yield run
            if page.next is None:
                break
            query = replace(query, cursor=page.next)
        for run in claimed:
            yield run

    async def _cancel_if_live(self, run: Execution, *, force: bool) -> Execution | None:
        ended = await self._store.cancel_executions(
            reason=Reason.REQUESTED,
            now=self._now(),
            execution_id=run.id,
            force=force,
            audit=[self._cancel_entry(run)],
        )
        if not ended:
            return None
        self._bus.publish(ExecutionsChanged(executions=ended))
        return ended[0]

    def _cancel_entry(self, run: Execution) -> AuditEntry:
        return self._audit_entry(
            "execution.cancel", run, {"state": run.state}, {"state": State.CANCELLED}
        )

    def _audit_entry(
        self, action: str, execution: Execution, before: Json, after: Json
    ) -> AuditEntry:
        return self._new_audit_entry(
            action,
            AuditSubject(type="execution", id=execution.id, name=execution.job_name),
            before,
            after,
        )

    async def _store_execution(
        self,
        job: Job,
        execution: Execution,
        keyed: IdempotencyKey | None,
        now: Millis,
        entry: AuditEntry,
        *,
        period: NamedPeriod | None,
        is_alone: bool = False,
        holds_schedule: bool = False,
    ) -> RequestedExecution:
        request = None if keyed is None else keyed.to_record([execution.id], now)
        admit = partial(_admit, execution)
        indirect = list[AuditEntry]()
        if not is_alone:
            indirect = await IndirectChanges.of(self).review_run(job, execution)
        audit = [entry, *indirect]
        try:
            added = await self._store.add_execution(
                execution,
                admit=admit,
                now=now,
                period=period,
                request=request,
                audit=audit,
                holds_schedule=holds_schedule,
            )
        except Conflict as error:
            if error.code == "wrong_status":
                raise
            raise Conflict(
                f"job {execution.job_name!r} is cancelled; give it a new schedule to make "
                "it active again",
                code="wrong_status",
            ) from None
        if isinstance(added, IdempotentRequest):
            assert keyed is not None  # noqa: S101  # a stored request is only found by its key
            return RequestedExecution(
                execution=await self.get(keyed.created_ids(added)[0]), replayed=True
            )
        stored, replaced = added
        if stored.id != execution.id:
            return RequestedExecution(execution=stored, replayed=True)
        self._bus.publish(ExecutionsChanged(executions=[*replaced, stored]))
        return RequestedExecution(execution=stored)

    async def get_job(self, ref: str) -> JobView:
        """Return a job; raises ``NotFound`` if it is unknown, not visible or deleted."""
        normalized = parse_id_or_name(ref)
        view = None
        if normalized is not None:
            view = await self._store.get_job(self._scope.namespace, normalized, now=self._now())
        if view is None or not self._scope.can_see(view.job):
            raise NotFound(f"there is no job {ref[:100]!r}")
        if view.job.status is JobStatus.DELETED:
            raise NotFound(f"job {view.job.name!r} was deleted; only its history remains")
        return view


def _place_trigger(
    job: Job, run: Execution, fire_time: str | None, refuse_repeat: bool, reader: PeriodReader
) -> tuple[Execution, list[str], bool]:
    """Return a triggered run in the period that ``fire_time`` names, and the warnings about it.

    The last value is true if the run can start no other job, which saves the review's transaction.
    """
    if fire_time is not None:
        run = name_period(reader, job, run, fire_time)
    # An unscheduled job may have followers in a batch that is not stored completely.
    may_start = job.spec.schedule.is_on_demand or job.spec.after or reader.list_children(job.id, 1)
    return run, warn_of_trigger(reader, job, run, refuse_repeat=refuse_repeat), not may_start


def _admit(execution: Execution, job: Job, live: LiveCounts) -> OverlapDecision:
    reject_retired(job)
    if execution.awaits_parents:
        return OverlapDecision(state=execution.state, reason=execution.reason)
    if execution.trigger is not TriggerKind.RETRY:
        return admit_trigger(job.spec, live)
    scheduled = not job.spec.schedule.is_on_demand
    return queue_on_overlap(job.spec.execution_overlap, live, scheduled=scheduled)


def _read_body(body: Json, target: Target) -> str | None:
    problems: Problems = []
    if body is not None:
        check_json_body(body, "body", problems)
    if problems:
        raise InvalidInput(problems)
    if body is not None and not target.accepts_input:
        message = f"is not accepted by a {target.kind} job; trigger it without a body"
        raise InvalidInput.of("body", message, "conflict")
    return None if body is None else json_text(body)
