"""Bulk retry of failed executions."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Annotated, Required

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.alerts.retries import RetryCandidate, select_retries
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.execution import ErrorKind, Execution, State
from tocsin.domain.instant import Millis
from tocsin.domain.job import Job, JobStatus
from tocsin.services.common.durations import read_optional_duration
from tocsin.services.common.instants import read_instant
from tocsin.services.common.schemas import Duration, OptionalInstant, Tag
from tocsin.services.common.scope import ScopedService
from tocsin.services.common.validation import STRICT, validate_input
from tocsin.services.executions.retry_scheduler import MAX_INTERVAL, BulkRetryResult, RetryScheduler
from tocsin.services.executions.service import ExecutionService
from tocsin.services.jobs.service import JobService
from tocsin.store.port import ExecutionQuery, Store

MAX_RETRIED = 1_000
"""Maximum retries per request."""

MAX_SCANNED = 5_000
"""Maximum failed executions scanned, including those already retried."""


@with_config(STRICT)
class RetriesIn(TypedDict, total=False):
    """Selects the failed executions that match every given field."""

    since: Required[Annotated[OptionalInstant, Field(description="Earliest fire time, included.")]]
    until: Annotated[OptionalInstant, Field(description="Latest fire time, excluded.")]
    job: Annotated[
        str | None, Field(min_length=1, max_length=100, description="Id or name of a job.")
    ]
    tags: Annotated[
        list[Tag] | None, Field(max_length=20, description="The job must have all of these tags.")
    ]
    error_kind: Annotated[str | None, Field(max_length=20, description="Of the last attempt.")]
    interval: Annotated[
        Duration, Field(description="Time between two retries, up to 1m; by default none.")
    ]
    dry_run: Annotated[bool | None, Field(description="Only count them.")]


class RetryService(ScopedService):
    """Retries failed executions in bulk, each at most once."""

    def __init__(
        self,
        *,
        store: Store,
        executions: ExecutionService,
        jobs: JobService,
        scheduler: RetryScheduler,
    ) -> None:
        self._store = store
        self._executions = executions
        self._jobs = jobs
        self._scheduler = scheduler

    async def retry(self, data: object) -> BulkRetryResult:
        """Retry the failed executions that match a filter, oldest first; a dry run only counts.

        Runs with a successful or unfinished retry are skipped, so repeating a request is safe.
        Raises ``InvalidInput`` for an invalid filter, and ``NotFound`` for an unknown job.
        """
        fields = validate_input(RetriesIn, data)
        problems: list[FieldProblem] = []
        interval = read_optional_duration(fields, "interval", 0, MAX_INTERVAL, problems)
        query = await self._build_query(fields, problems)
        found, more, jobs = await self._find_retryable(query)
        return await self._scheduler.with_scope(self._scope).schedule(
            found, jobs, more=more, interval=interval, dry_run=bool(fields.get("dry_run"))
        )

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
            states=(State.FAILED,),
            error_kind=None if kind is None else ErrorKind(kind),
            since=instants["since"],
            until=instants["until"],
            ascending=True,
            limit=MAX_RETRIED,
        )

    async def _find_retryable(
        self, query: ExecutionQuery
    ) -> tuple[Sequence[RetryCandidate], bool, Mapping[str, Job]]:
        """Return the executions to retry, a flag that is true if more remain, and their jobs."""
        executions = self._executions.with_scope(self._scope)
        found: dict[str, RetryCandidate] = {}
        jobs: dict[str, Job] = {}
        seen = 0
        cursor = None
        while seen < MAX_SCANNED:
            page = await executions.page(replace(query, cursor=cursor))
            seen += len(page.items)
            jobs |= await self._store.get_jobs(
                list({one.job_id for one in page.items} - jobs.keys())
            )
            failed = [one for one in page.items if is_runnable(jobs.get(one.job_id))]
            found |= {one.id: one for one in await self._select_unretried(failed)}
            cursor = page.next
            if cursor is None or len(found) > MAX_RETRIED:
                break
        more = cursor is not None or len(found) > MAX_RETRIED
        return list(found.values())[:MAX_RETRIED], more, jobs

    async def _select_unretried(self, failed: Sequence[Execution]) -> Sequence[RetryCandidate]:
        """Return the latest execution of each failed run that has no successful or active retry."""
        periods: dict[str, tuple[Millis, Millis]] = {}
        for one in failed:
            ended = one.finished_at or one.fire_time
            first, last = periods.get(one.job_id, (ended, ended))
            periods[one.job_id] = min(first, ended), max(last, ended)
        ids = {one.id for one in failed}
        candidates = [
            one._replace(matches=one.id in ids)
            for one in await self._store.retry_candidates(periods)
        ]
        return select_retries(candidates, latest_only=False)


def is_runnable(job: Job | None) -> bool:
    """Whether a job exists and accepts new executions."""
    return job is not None and job.status not in (JobStatus.DELETED, JobStatus.CANCELLED)
