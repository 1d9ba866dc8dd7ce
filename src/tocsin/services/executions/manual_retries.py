"""Manual retries: of one execution, or of the failures in a time range."""

from dataclasses import replace
from typing import Annotated, Required

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.claims.misfire_and_overlap import is_for_scheduled_time
from tocsin.domain.claims.queue_limits import MAX_QUEUED_TRIGGERS
from tocsin.domain.errors import Conflict, FieldProblem, InvalidInput
from tocsin.domain.executions.model import ErrorKind, Execution, Reason, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.periods.refusals import OnRepeat, refuses_repeats
from tocsin.domain.periods.repeats import find_duplicate_run, is_range_lost
from tocsin.domain.periods.tracking import Entry
from tocsin.services.common.durations import read_optional_duration
from tocsin.services.common.idempotency import IdempotencyKey
from tocsin.services.common.instants import read_instant
from tocsin.services.common.schemas import Duration, OptionalInstant, RepeatUncertain, Tag
from tocsin.services.common.scope import ScopedService
from tocsin.services.common.validation import STRICT, validate_input
from tocsin.services.executions.period_retries import PeriodRetries, not_final_error
from tocsin.services.executions.requests import RequestedExecution
from tocsin.services.executions.retry_scheduler import (
    DEFAULT_INTERVAL,
    MAX_INTERVAL,
    MAX_RETRIED,
    BulkRetryResult,
    RetryScheduler,
    RetrySelection,
)
from tocsin.services.executions.service import ExecutionService
from tocsin.services.jobs.service import JobService
from tocsin.store.port import ExecutionQuery, JobStore

MAX_SCANNED = 5_000
"""Maximum failed executions scanned, including those already retried."""


@with_config(STRICT)
class RetriesIn(TypedDict, total=False):
    """Selects the failed executions that match every given field."""

    since: Required[
        Annotated[OptionalInstant, Field(description="Earliest scheduled time, included.")]
    ]
    until: Annotated[OptionalInstant, Field(description="Latest scheduled time, excluded.")]
    job: Annotated[
        str | None, Field(min_length=1, max_length=100, description="Id or name of a job.")
    ]
    tags: Annotated[
        list[Tag] | None, Field(max_length=20, description="The job must have all of these tags.")
    ]
    error_kind: Annotated[str | None, Field(max_length=20, description="Of the last attempt.")]
    paused: Annotated[
        bool | None,
        Field(description="Instead of failures, the triggered runs that a pause has dropped."),
    ]
    interval: Annotated[
        Duration, Field(description="Time between two retries, up to 1m; by default none.")
    ]
    repeat_uncertain: RepeatUncertain
    dry_run: Annotated[bool | None, Field(description="Only count them.")]


@with_config(STRICT)
class ExecutionRetryIn(TypedDict, total=False):
    """Options for the retry of one execution."""

    runners: Annotated[
        list[Annotated[str, Field(min_length=1, max_length=100)]] | None,
        Field(
            min_length=1,
            max_length=100,
            description="The only runners that may take the retry, in place of the host to which "
            "`same_runner` would bind it. They must be among the job's.",
        ),
    ]


class RetryService(ScopedService):
    """Retries finished executions, so that each period runs once."""

    def __init__(
        self,
        *,
        store: JobStore,
        executions: ExecutionService,
        periods: PeriodRetries,
        jobs: JobService,
        scheduler: RetryScheduler,
    ) -> None:
        self._store = store
        self._executions = executions
        self._periods = periods
        self._jobs = jobs
        self._scheduler = scheduler

    async def retry(
        self, data: object, *, on_repeat: OnRepeat = OnRepeat.UNSAID
    ) -> BulkRetryResult:
        """Retry the failed executions that match a filter, oldest first; a dry run only counts.

        Done, unfinished and uncertain periods are left out, so repeating a request is safe.
        Raises ``InvalidInput`` for an invalid filter, and ``NotFound`` for an unknown job.
        """
        fields = validate_input(RetriesIn, data)
        problems: list[FieldProblem] = []
        interval = read_optional_duration(fields, "interval", 0, MAX_INTERVAL, problems)
        query = await self._build_query(fields, problems)
        result, _ = await self._scheduler.with_scope(self._scope).schedule(
            await self._select_failures(query, fields),
            interval=interval,
            dry_run=bool(fields.get("dry_run")),
            on_repeat=on_repeat,
        )
        return result

    async def retry_execution(
        self,
        ref: str,
        data: object = None,
        *,
        key: str | None = None,
        on_repeat: OnRepeat = OnRepeat.UNSAID,
    ) -> tuple[RequestedExecution, BulkRetryResult | None]:
        """Retry a finished execution, or return the retry of its period that is under way.

        A skipped range is a bulk retry of its periods: this returns the first, and the counts.
        An execution that waits for its retry starts it now, and is returned itself.
        Raises ``NotFound`` if the execution or its job no longer exists, and ``Conflict`` if the
        execution is otherwise unfinished, a retry of it has succeeded, the job is cancelled, or the
        retry is a repeat that the request or the job refuses.
        """
        executions = self._executions.with_scope(self._scope)
        retries = self._periods.with_scope(self._scope)
        before = await executions.get(ref)
        job = (await executions.get_job(before.job_id)).job
        namespace, operation = self._scope.namespace, f"executions.retry:{before.id}"
        if runners := validate_input(ExecutionRetryIn, data or {}).get("runners") or ():
            if before.live:
                raise not_final_error(before)
            await retries.check_runners(runners, before, job)
        keyed = IdempotencyKey.for_request(namespace, operation, key, data if runners else None)
        if keyed and key and (stored := await self._store.find_request(namespace, operation, key)):
            replay = await executions.get(keyed.created_ids(stored)[0])
            return RequestedExecution(execution=replay, replayed=True), None
        if before.live:
            return await retries.start_retry(before, job, keyed), None
        if is_range_lost(before, job):
            raise Conflict(
                f"run {before.id} stands for {before.skipped_count} runs of a schedule "
                f"that job {job.name!r} no longer has; restore that schedule, or trigger the job",
                code="schedule_changed",
            )
        periods = await retries.find_repeats([before], {job.id: job})
        duplicates = [find_duplicate_run(*repeat) for repeat in periods]
        covering = list(filter(None, duplicates))
        wanted = [repeat for repeat, run in zip(periods, duplicates, strict=True) if run is None]
        if wanted and (len(periods) == 1 or not is_runnable(job)):
            is_success = before.state is State.SUCCEEDED
            if is_success and on_repeat is OnRepeat.UNSAID:
                retries.refuse_second_request(before)
            # To name a success is to ask for its repeat, but a payment needs that said. So does a
            # run that the user may have seen while it waited for its retry.
            is_asked = is_success and len(before.attempts) < 2 and not refuses_repeats(job)
            entries = [] if is_asked else [Entry(job, wanted[0].period)]
            warnings = await retries.warn_of_repeats(entries, on_repeat, is_single=True)
            requested = await retries.retry_period(wanted[0], keyed=keyed, runners=runners)
            return replace(requested, warnings=() if requested.replayed else warnings), None
        result, added = await self._scheduler.with_scope(self._scope).schedule(
            RetrySelection(periods=wanted, jobs={job.id: job}),
            interval=DEFAULT_INTERVAL,
            keyed=keyed,
            on_repeat=on_repeat,
        )
        counts = result if len(periods) > 1 else None
        if added:
            return replace(added[0], warnings=result.warnings), counts
        if running := next((execution for execution in covering if execution.live), None):
            under_way = await executions.get(running.id)
            return RequestedExecution(execution=under_way, replayed=True), counts
        if wanted:
            raise Conflict(
                f"job {job.name!r} has a full queue; retry when its waiting runs have finished",
                code="queue_full",
            )
        raise _already_retried_error(before, covering[-1])

    async def _build_query(self, fields: RetriesIn, problems: list[FieldProblem]) -> ExecutionQuery:
        instants: dict[str, Millis | None] = {}
        for field, value in (("since", fields["since"]), ("until", fields.get("until"))):
            instants[field] = None if value is None else read_instant(value, field, problems)
        if fields["since"] is None:
            problems.append(FieldProblem(field="since", message="is required", code="required"))
        kind = fields.get("error_kind")
        if kind is not None and kind not in set(ErrorKind):
            message = f"must be one of {', '.join(ErrorKind)}"
            problems.append(FieldProblem(field="error_kind", message=message, code="not_one_of"))
        if problems:
            raise InvalidInput(problems)
        ref = fields.get("job")
        return ExecutionQuery(
            job_id=None
            if ref is None
            else await self._jobs.with_scope(self._scope).resolve_id(ref),
            tags=tuple(fields.get("tags") or ()),
            states=(State.CANCELLED, State.SKIPPED) if fields.get("paused") else (State.FAILED,),
            error_kind=None if kind is None else ErrorKind(kind),
            since=instants["since"],
            until=instants["until"],
            ascending=True,
            limit=MAX_RETRIED,
        )

    async def _select_failures(self, query: ExecutionQuery, fields: RetriesIn) -> RetrySelection:
        paused, repeat_uncertain = bool(fields.get("paused")), bool(fields.get("repeat_uncertain"))
        executions = self._executions.with_scope(self._scope)
        failed: list[Execution] = []
        jobs: dict[str, Job] = {}
        seen, most = 0, MAX_SCANNED + (MAX_QUEUED_TRIGGERS if paused else 0)
        cursor = None
        while True:
            page = await executions.page(replace(query, cursor=cursor))
            seen, cursor = seen + len(page.items), page.next
            jobs |= await self._store.resolve_jobs(
                self._scope.namespace,
                list({execution.job_id for execution in page.items} - jobs.keys()),
            )
            runnable = [run for run in page.items if is_runnable(jobs.get(run.job_id))]
            failed += [run for run in runnable if not paused or _is_owed(run, jobs[run.job_id])]
            selection = await self._scheduler.select(
                failed, jobs, more=cursor is not None, repeat_uncertain=repeat_uncertain
            )
            if cursor is None or seen >= most or len(selection.periods) >= MAX_RETRIED:
                return selection


def _is_owed(run: Execution, job: Job) -> bool:
    """Whether a pause has dropped a run for which no scheduled run makes up."""
    return run.reason is Reason.PAUSED and not is_for_scheduled_time(run, job.spec)


def _already_retried_error(execution: Execution, retry: Execution) -> Conflict:
    return Conflict(
        f"run {execution.id} was already retried, and run {retry.id} succeeded; "
        "retry that one to run its period once more",
        code="already_retried",
    )


def is_runnable(job: Job | None) -> bool:
    """Whether a job exists and accepts new executions."""
    return job is not None and job.status not in (
        JobStatus.DELETED,
        JobStatus.CANCELLED,
        JobStatus.RETIRED,
    )
