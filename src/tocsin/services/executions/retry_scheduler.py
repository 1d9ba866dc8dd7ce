"""Scheduling of the executions that a bulk retry has selected."""

import asyncio
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from tocsin.domain.claims.misfire_and_overlap import LiveCounts
from tocsin.domain.claims.queue_limits import admit_retry
from tocsin.domain.dependencies.graph import find_depths
from tocsin.domain.errors import Conflict, Forbidden, NotFound
from tocsin.domain.executions.model import Execution, State, TriggerKind
from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.jobs.model import DeliveryMode, Job, Overlap
from tocsin.domain.periods.refusals import OnRepeat
from tocsin.domain.periods.repeats import Repeat, is_range_lost, select_undone
from tocsin.domain.periods.reruns import Consent, ExclusionReason, find_exclusion_reason
from tocsin.domain.periods.state import has_unknown_outcome
from tocsin.domain.periods.tracking import Entry
from tocsin.domain.periods.warnings import warn_of_done
from tocsin.services.common.idempotency import IdempotencyKey
from tocsin.services.common.scope import ScopedService
from tocsin.services.executions.period_retries import PeriodRetries, RetryTiming
from tocsin.services.executions.requests import RequestedExecution
from tocsin.store.port import ExecutionQuery, ExecutionStore

MAX_RETRIED = 1_000
"""Maximum retries per request."""

DEFAULT_INTERVAL: Millis = SECOND
"""The time between two retries of an incident or a skipped range."""

MAX_INTERVAL: Millis = MINUTE
"""Maximum time between two retries."""

CONCURRENCY = 16
"""Jobs whose unpaced retries are added at the same time."""


@dataclass(frozen=True, kw_only=True, slots=True)
class BulkRetryResult:
    """The numbers of periods that a bulk retry found, started and left out."""

    found: int
    """Periods that were not run again yet. Each is started or left out, except in a dry run."""
    more: bool
    """Whether more executions may match."""
    jobs: int
    at_most_once: int
    """Periods of at-most-once jobs."""
    uncertain: int
    """Further periods, which are not retried because their call has an unknown outcome."""
    started: int = 0
    left_out: int = 0
    """Periods that cannot be retried now, usually because their job's queue is full."""
    warnings: Sequence[str] = ()


@dataclass(frozen=True, kw_only=True, slots=True)
class RetrySelection:
    """The periods that a bulk retry has selected, oldest first."""

    periods: Sequence[Repeat]
    jobs: Mapping[str, Job]
    consent: Consent | None = None
    """``None`` if the user has named their execution, so that they ignore parents and marks."""
    uncertain: int = 0
    """How many it leaves out because they are uncertain."""
    done: int = 0
    """How many it leaves out because a later run has done their work."""
    more: bool = False
    unknown: int = 0
    """Further periods, whose fire times are no longer known."""


class RetryScheduler(ScopedService):
    """Creates the executions of a bulk retry."""

    def __init__(
        self, *, store: ExecutionStore, periods: PeriodRetries, now: Callable[[], Millis]
    ) -> None:
        self._store = store
        self._periods = periods
        self._now = now

    async def select(
        self,
        finished: Sequence[Execution],
        jobs: Mapping[str, Job],
        *,
        more: bool = False,
        latest_only: bool = False,
        repeat_uncertain: bool = False,
        omit_done: bool = False,
    ) -> RetrySelection:
        """Select the periods of finished executions that are neither done nor in progress.

        Uncertain ones are only counted, unless ``repeat_uncertain`` is set.
        """
        periods = await self._periods.find_repeats(finished, jobs, in_bulk=True)
        consent = Consent(self._now(), uncertain=repeat_uncertain)
        lost = [
            execution for execution in finished if is_range_lost(execution, jobs[execution.job_id])
        ]
        if latest_only:
            latest = {repeat.execution.job_id: repeat for repeat in periods}
            periods = [repeat for repeat in periods if repeat is latest[repeat.execution.job_id]]
            lost = []
        found = len(periods)
        if omit_done:
            periods = await self._periods.omit_done(periods, jobs)
        done = found - len(periods)
        uncertain = sum(
            find_exclusion_reason(repeat.period, consent) is ExclusionReason.UNCERTAIN
            for repeat in periods
        )
        periods = select_undone(periods, consent)
        return RetrySelection(
            periods=periods[:MAX_RETRIED],
            jobs=jobs,
            consent=consent,
            uncertain=uncertain,
            done=done,
            more=more or len(periods) > MAX_RETRIED,
            unknown=sum(execution.skipped_count or 0 for execution in lost),
        )

    async def schedule(
        self,
        selection: RetrySelection,
        *,
        interval: Millis | None,
        dry_run: bool = False,
        keyed: IdempotencyKey | None = None,
        on_repeat: OnRepeat = OnRepeat.UNSAID,
    ) -> tuple[BulkRetryResult, Sequence[RequestedExecution]]:
        """Schedule one retry per ``interval``, or all at once; a dry run only counts.

        The retries of a job that does not allow overlap queue. ``keyed`` is stored with the first.
        Raises ``Conflict`` for a repeat that the request or its job refuses.
        """
        jobs, job_ids = selection.jobs, [repeat.execution.job_id for repeat in selection.periods]
        fitting = await self._limit_to_queue_space(selection.periods, jobs)
        found = len(job_ids) + selection.unknown
        # The option that runs uncertain periods says that a repeat is wanted.
        is_wanted = selection.consent is not None and selection.consent.uncertain
        unasked = [Entry(jobs[run.job_id], period) for run, period in fitting if not is_wanted]
        repeats = await self._periods.warn_of_repeats(
            unasked, OnRepeat.RUN if dry_run else on_repeat
        )
        result = BulkRetryResult(
            found=found,
            left_out=found - len(fitting),
            more=selection.more,
            jobs=len(set(job_ids)),
            at_most_once=sum(
                jobs[job_id].spec.delivery is DeliveryMode.AT_MOST_ONCE for job_id in job_ids
            ),
            uncertain=selection.uncertain,
            warnings=[*warn_of_done(selection.done), *repeats],
        )
        if dry_run:
            return result, ()
        # Parents go first, or their children would count as blocked for a moment.
        depths = find_depths([jobs[job_id] for job_id in set(job_ids)])
        if interval is None:
            added = await self._start_at_once(selection, fitting, depths)
        else:
            fitting.sort(
                key=lambda repeat: (repeat.period.key.time, depths[repeat.execution.job_id])
            )
            added = await self._start_in_order(selection, fitting, interval, keyed)
        concurrent = [retry.execution for retry in added if retry.replayed]  # Of other requests.
        found -= len(concurrent)
        uncertain = sum(
            not run.live and has_unknown_outcome(jobs[run.job_id], run) for run in concurrent
        )
        started = sum(requested.execution.live and not requested.replayed for requested in added)
        return replace(
            result,
            found=found,
            started=started,
            left_out=found - started,
            uncertain=result.uncertain + uncertain,
        ), added

    async def _limit_to_queue_space(
        self, found: Sequence[Repeat], jobs: Mapping[str, Job]
    ) -> list[Repeat]:
        """Drop the retries for which a job that runs one execution at a time has no queue space."""
        ids = {repeat.execution.job_id for repeat in found}
        busy = await self._periods.find_busy([jobs[job_id] for job_id in ids])
        unfinished = dict.fromkeys(ids - busy, LiveCounts())
        fitting = []
        for repeat in found:
            job = jobs[repeat.execution.job_id]
            live = unfinished.get(job.id) or await self._count_unfinished(job)
            decision = admit_retry(job.spec, live)
            if decision.state is not State.SKIPPED:
                fitting.append(repeat)
                live = LiveCounts(
                    running=live.running if decision.queued else live.running + 1,
                    queued=live.queued + 1 if decision.queued else live.queued,
                    triggered=live.triggered,
                )
            unfinished[job.id] = live
        return fitting

    async def _count_unfinished(self, job: Job) -> LiveCounts:
        if job.spec.execution_overlap is Overlap.ALLOW or job.spec.schedule.is_on_demand:
            return LiveCounts()  # They do not affect the decision.
        query = ExecutionQuery(
            namespace=job.namespace, job_id=job.id, states=(State.PENDING, State.CLAIMED)
        )
        live = (await self._store.list_executions(query)).items
        queued = [run.trigger for run in live if run.queued]
        return LiveCounts(
            running=len(live) - len(queued),
            queued=len(queued),
            triggered=queued.count(TriggerKind.MANUAL),
        )

    async def _start_in_order(
        self,
        selection: RetrySelection,
        periods: Iterable[Repeat],
        interval: Millis,
        keyed: IdempotencyKey | None = None,
    ) -> list[RequestedExecution]:
        retries = self._periods.with_scope(self._scope)
        added = []
        fire_time = due = 0
        for period in periods:
            # A job's queue runs in the order of fire times, so they must differ.
            fire_time = max(self._now(), fire_time + 1)
            due = max(due, self._now())
            slot = RetryTiming(fire_time=fire_time, due=due)
            try:
                requested = await retries.retry_period(
                    period,
                    consent=selection.consent,
                    keyed=keyed,
                    slot=slot,
                )
            except NotFound, Conflict, Forbidden:
                continue  # Its job was deleted or cancelled meanwhile, or starts a hidden one.
            keyed = None
            added.append(requested)
            if requested.execution.live and not requested.replayed:
                due += interval
        return added

    async def _start_at_once(
        self, selection: RetrySelection, periods: Sequence[Repeat], depths: Mapping[str, int]
    ) -> list[RequestedExecution]:
        """Retry the periods, keeping the order of those that belong to the same job."""
        slots = asyncio.Semaphore(CONCURRENCY)

        async def run(repeats: Sequence[Repeat]) -> list[RequestedExecution]:
            async with slots:
                return await self._start_in_order(selection, repeats, 0)

        levels: dict[int, dict[str, list[Repeat]]] = {}
        for repeat in periods:
            job_id = repeat.execution.job_id
            levels.setdefault(depths[job_id], {}).setdefault(job_id, []).append(repeat)
        added: list[RequestedExecution] = []
        for _, by_job in sorted(levels.items()):
            for started in await asyncio.gather(*map(run, by_job.values())):
                added += started
        return added
