"""Reading executions."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Protocol

from tocsin.domain.deferred.attempts import DeferredAttempt
from tocsin.domain.errors import NotFound
from tocsin.domain.executions.model import (
    Execution,
    State,
)
from tocsin.domain.executions.output import OutputChunk
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.monitors.state import OUTAGE_MARGIN, Outage
from tocsin.domain.period_report.verdicts import may_be_held_up
from tocsin.domain.targets.description import AttemptDescription
from tocsin.services.common.ids import looks_like_uuid, parse_id_or_name
from tocsin.services.common.scope import ScopedService
from tocsin.store.port import (
    DeferredStore,
    ExecutionQuery,
    ExecutionStore,
    JobStore,
    JobView,
    MonitorStore,
    Page,
    PoolStore,
)
from tocsin.store.port.pools import PoolWait

LIVE_SHOWN = 100
"""Live executions that the status of a job shows at most."""

OUTPUT_PAGE = 32
"""Chunks of output in one response."""


class _Store(DeferredStore, ExecutionStore, JobStore, PoolStore, MonitorStore, Protocol): ...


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


class ExecutionService(ScopedService):
    """Reads the executions that a caller may see, and finds their jobs."""

    def __init__(self, *, store: _Store, now: Callable[[], Millis]) -> None:
        self._store = store
        self._now = now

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

    async def list_outages(self, runs: Sequence[Execution]) -> Sequence[Outage]:
        """Return the outages of Tocsin that may have skipped or delayed some of the runs."""
        due = [run.due for run in runs if may_be_held_up(run)]
        return await self._store.outages(min(due), max(due) + OUTAGE_MARGIN) if due else ()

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
