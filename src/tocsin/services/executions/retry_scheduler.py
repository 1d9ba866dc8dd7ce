"""Scheduling of the executions that a bulk retry has selected."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import groupby

from tocsin.domain.alerts.retries import RetryCandidate
from tocsin.domain.errors import Conflict, NotFound
from tocsin.domain.execution import State
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.job import DeliveryMode, Job, Overlap
from tocsin.domain.planning import LiveCounts, queue_on_overlap
from tocsin.services.common.scope import ScopedService
from tocsin.services.executions.service import ExecutionService, RetryTiming
from tocsin.store.port import ExecutionQuery, Store

MAX_INTERVAL: Millis = MINUTE
"""Maximum time between two retries."""

CONCURRENCY = 16
"""Jobs whose unpaced retries are added at the same time."""


@dataclass(frozen=True, kw_only=True, slots=True)
class BulkRetryResult:
    """The numbers of executions that a bulk retry found, started and skipped."""

    found: int
    """Failed executions that were not run again yet."""
    more: bool
    """Whether more executions may match."""
    jobs: int
    at_most_once: int
    """Executions of at-most-once jobs."""
    started: int = 0
    left_out: int = 0
    """Retries skipped by the overlap policy."""


class RetryScheduler(ScopedService):
    """Creates the executions of a bulk retry."""

    def __init__(
        self, *, store: Store, executions: ExecutionService, now: Callable[[], Millis]
    ) -> None:
        self._store = store
        self._executions = executions
        self._now = now

    async def schedule(
        self,
        found: Sequence[RetryCandidate],
        jobs: Mapping[str, Job],
        *,
        more: bool,
        interval: Millis | None,
        dry_run: bool,
    ) -> BulkRetryResult:
        """Schedule one retry per ``interval``, in the given order; a dry run only counts.

        The retries of a job that does not allow overlap queue. Without an interval, all start
        at once, and each job's own overlap policy applies.
        """
        fitting = found if interval is None else await self._limit_to_queue_space(found, jobs)
        result = BulkRetryResult(
            found=len(found),
            left_out=len(found) - len(fitting),
            more=more,
            jobs=len({one.job_id for one in found}),
            at_most_once=sum(
                jobs[one.job_id].spec.delivery is DeliveryMode.AT_MOST_ONCE for one in found
            ),
        )
        if dry_run:
            return result
        if interval is None:
            states = await self._start_at_once(fitting)
        else:
            states = await self._start_paced(fitting, interval)
        skipped = states.count(State.SKIPPED)
        return replace(result, started=len(states) - skipped, left_out=result.left_out + skipped)

    async def _limit_to_queue_space(
        self, found: Sequence[RetryCandidate], jobs: Mapping[str, Job]
    ) -> list[RetryCandidate]:
        """Drop the retries for which a job that runs one execution at a time has no queue space."""
        unfinished: dict[str, LiveCounts] = {}
        fitting = []
        for one in found:
            job = jobs[one.job_id]
            live = unfinished.get(job.id) or await self._count_unfinished(job)
            decision = queue_on_overlap(job.spec.overlap, live)
            if decision.state is not State.SKIPPED:
                fitting.append(one)
                live = LiveCounts(
                    running=live.running + (not decision.queued),
                    queued=live.queued + decision.queued,
                )
            unfinished[job.id] = live
        return fitting

    async def _count_unfinished(self, job: Job) -> LiveCounts:
        if job.spec.overlap is Overlap.ALLOW:
            return LiveCounts()  # They do not affect the decision.
        query = ExecutionQuery(
            namespace=job.namespace, job_id=job.id, states=(State.PENDING, State.CLAIMED)
        )
        live = (await self._store.list_executions(query)).items
        queued = sum(one.queued for one in live)
        return LiveCounts(running=len(live) - queued, queued=queued)

    async def _start_paced(self, found: Sequence[RetryCandidate], interval: Millis) -> list[State]:
        executions = self._executions.with_scope(self._scope)
        states = []
        fire_time = due = 0
        for one in found:
            # A job's queue runs in the order of fire times, so they must differ.
            fire_time = max(self._now(), fire_time + 1)
            due = max(due, self._now())
            try:
                # Keyed by its id, so concurrent requests share one retry.
                requested = await executions.retry(
                    one.id, key=one.id, slot=RetryTiming(fire_time=fire_time, due=due)
                )
            except (NotFound, Conflict):
                continue  # Its job was deleted or cancelled meanwhile.
            if requested.execution.state is not State.SKIPPED:
                due += interval
            if not requested.replayed:
                states.append(requested.execution.state)
        return states

    async def _start_at_once(self, found: Sequence[RetryCandidate]) -> Sequence[State]:
        """Retry the executions, keeping the order of those that belong to the same job."""
        executions = self._executions.with_scope(self._scope)
        slots = asyncio.Semaphore(CONCURRENCY)

        async def run(some: Sequence[RetryCandidate]) -> Sequence[State]:
            states = []
            async with slots:
                for one in some:
                    # Keyed by its id, so concurrent requests share one retry.
                    try:
                        requested = await executions.retry(one.id, key=one.id)
                    except (NotFound, Conflict):
                        continue  # its job was deleted or cancelled meanwhile
                    if not requested.replayed:
                        states.append(requested.execution.state)
            return states

        by_job = groupby(sorted(found, key=lambda one: one.job_id), key=lambda one: one.job_id)
        done = await asyncio.gather(*(run(list(some)) for _, some in by_job))
        return [state for states in done for state in states]
