"""When a backfill starts its next run: only where no scheduled run would have to wait for it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from msgspec.structs import replace

from tocsin.domain.alerts.job_deadlines import Allowance
from tocsin.domain.backfills.downstream import Upstream, block_next_period, is_ahead, is_blocked
from tocsin.domain.backfills.model import Backfill, BackfillState, Wait, cancel, cover_periods
from tocsin.domain.dependencies.model import Need
from tocsin.domain.dependencies.waits import await_parents
from tocsin.domain.executions.model import Execution, State, TriggerKind, execution_id
from tocsin.domain.executions.run_context import update_context, with_nominal_time
from tocsin.domain.instant import HOUR, MINUTE, SECOND, Millis
from tocsin.domain.jobs.model import DeliveryMode, Job, JobSpec, JobStatus, Overlap
from tocsin.domain.pools.model import PoolLoad

RECHECK: Millis = SECOND
IDLE_RECHECK: Millis = 5 * SECOND
"""How often a waiting backfill is checked, and one whose job is paused or whose run is going."""

STALL_AFTER: Millis = 15 * MINUTE
"""A backfill is stalled after this time without progress, plus the time for two runs."""

RECENT_RUNS = 5
"""The number of successes from which a run's duration is estimated."""

_START_MARGIN: Millis = 250
_FIRST_GUESS: Millis = MINUTE


class PoolDemand(NamedTuple):
    """What other runs want of a job's pool."""

    load: PoolLoad
    has_waiters: bool
    count_due: Callable[[Millis], int]
    """Counts the runs that will ask for the pool up to an instant."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Surroundings:
    """The other work that a backfill must not hold up."""

    job: Job
    unfinished: Sequence[Execution]
    """The job's unfinished executions."""
    next_due: Millis | None
    """When the job's next scheduled run is due, or may be released by its parents."""
    estimate: Millis
    """The result of ``estimate_duration``."""
    pool: PoolDemand | None
    scheduled: Execution | None
    """The scheduled run of a downstream backfill's next period."""
    result_time: Callable[[Need], Millis | None]
    """Returns when a parent's newest result for a need was stored."""
    parents: Sequence[Upstream]
    """Those of ``Backfill.upstream`` that still exist."""


def estimate_duration(spec: JobSpec, successes: Sequence[Execution], waited: Millis) -> Millis:
    """Return how long a run will take at most, judging by recent ones: twice the longest.

    Without any, the guess shrinks while the backfill waits, so the run gets the start of a gap.
    """
    if not successes:
        return max(_START_MARGIN, min(_FIRST_GUESS - waited, _longest_duration(spec, 0)))
    longest = max((one.attempts[-1].duration_ms for one in successes if one.attempts), default=0)
    return round(2 * longest) + _START_MARGIN


class OpenWait(NamedTuple):
    """A scheduled run's wait for one parent."""

    execution_id: str
    job_id: str
    parent_id: str
    check_at: Millis
    expects_result: bool
    """Whether the parent is running, or is a monitor whose report is expected."""


def expect_releases(waits: Sequence[OpenWait], now: Millis) -> dict[str, Millis]:
    """Return, by job id, the earliest time at which a wait may end, given waits by ``check_at``.

    That is now if every parent that a run lacks expects a result, or may be released now. A failed
    parent does not: its backfill may be what the run needs. A standby waits for its check.
    """
    idle = [wait for wait in waits if not wait.expects_result]
    imminent: set[str] = set()
    while True:
        blocked = {wait.execution_id for wait in idle if wait.parent_id not in imminent}
        found = {wait.job_id for wait in waits if wait.execution_id not in blocked}
        if found == imminent:
            break
        imminent = found
    return {wait.job_id: now if wait.job_id in imminent else wait.check_at for wait in waits[::-1]}


def is_check_due(check_at: Millis | None, now: Millis) -> bool:
    """Whether a backfill's check is due, or was scheduled by a clock that has been set back."""
    return check_at is not None and not now < check_at <= now + MINUTE


def advance(
    backfill: Backfill, around: Surroundings | None, now: Millis
) -> tuple[Backfill, Execution | None]:
    """Return a running backfill after one check, and the run to start, if any.

    ``around`` is ``None`` if the job no longer exists.
    """
    if around is None or around.job.status in {JobStatus.DELETED, JobStatus.CANCELLED}:
        return cancel(backfill, now), None
    followed = [one for one, _ in around.parents if one.state is not BackfillState.CANCELLED]
    if len(followed) < len(backfill.upstream) and backfill.execution_id is None:
        return cancel(backfill, now), None
    job, period = around.job, backfill.next_period
    before = backfill
    backfill = replace(
        backfill,
        progress_at=min(backfill.progress_at, now),  # The clock may have been set back.
        patience=STALL_AFTER + 2 * _longest_duration(job.spec, around.estimate),
        check_at=now + IDLE_RECHECK,
    )
    if backfill.execution_id is not None or period is None:
        return backfill, None
    if is_held(backfill, job):
        return replace(backfill, waiting_for=Wait.PAUSED, progress_at=now), None
    if is_ahead(period, around.parents):  # A stall of that backfill has its own alert.
        return replace(
            backfill, waiting_for=Wait.PARENT, progress_at=now, check_at=now + RECHECK
        ), None
    if is_blocked(period, around.parents):
        return block_next_period(backfill, now), None
    if (wait := _find_obstacle(period, around, now)) is not None:
        return replace(backfill, waiting_for=wait, check_at=now + RECHECK), None
    if _succeeded_on_new_data(backfill, around):
        return cover_periods(replace(before, progress_at=now), {period}, now), None
    run = _build_run(backfill, job, period, now)
    if backfill.upstream and job.spec.after:
        run = await_parents(run, now)  # It may have other parents.
    if job.spec.delivery is DeliveryMode.AT_MOST_ONCE:
        backfill = replace(backfill, last_chance=period)
    return replace(backfill, execution_id=run.id, waiting_for=None, progress_at=now), run


def is_held(backfill: Backfill, job: Job) -> bool:
    """Whether the job is retired, or was paused after the request. An earlier pause is moot."""
    if job.status is JobStatus.RETIRED:
        return True
    return job.status is JobStatus.PAUSED and backfill.job_version < (job.paused_version or 0)


def _find_obstacle(period: Millis, around: Surroundings, now: Millis) -> Wait | None:
    spec = around.job.spec
    exclusive = spec.overlap is not Overlap.ALLOW
    if around.scheduled and around.scheduled.live:  # Its result decides whether the period runs.
        return Wait.OTHER_RUN
    if any(
        exclusive or one.trigger is TriggerKind.BACKFILL or one.logical_time == period
        for one in around.unfinished
    ):
        return Wait.OTHER_RUN
    if exclusive and around.next_due is not None:
        longest, gap = _longest_duration(spec, around.estimate), spec.schedule.shortest_gap()
        needed = longest if gap is None or 2 * longest <= gap else around.estimate
        if now + needed > around.next_due:
            return Wait.SCHEDULED_RUN
    return None if spec.pool is None or _pool_has_room(around, now) else Wait.POOL


def _pool_has_room(around: Surroundings, now: Millis) -> bool:
    """Whether a run can start at once, and leave enough for the runs that are due meanwhile."""
    demand = around.pool
    if demand is None or demand.has_waiters or not demand.load.free_slots(1):
        return False
    # A run takes a slot until it ends, and a token of the rate until that is refilled.
    pool = demand.load.pool
    refill = 0 if pool.rate is None else pool.rate.seconds * SECOND // pool.rate.amount
    horizon = max(refill, 0 if pool.concurrency is None else around.estimate)
    needed = 1 + demand.count_due(now + horizon)
    return demand.load.free_slots(needed) == needed


def _succeeded_on_new_data(backfill: Backfill, around: Surroundings) -> bool:
    """Whether the scheduled run has succeeded, after the request and its parents' repeats."""
    run = around.scheduled
    if run is None or run.state is not State.SUCCEEDED or run.due < backfill.created_at:
        return False
    repeated = {parent.job_id for parent, _ in around.parents if parent.all}
    needs = run.parent_wait.needs if run.parent_wait else ()
    return all((around.result_time(need) or 0) <= run.due for need in needs if need.id in repeated)


def _longest_duration(spec: JobSpec, estimate: Millis) -> Millis:
    """Return how long a run takes if every attempt times out, up to an hour or the estimate."""
    limit = Allowance(spec=spec).run_time(running=False) if spec.target.expected_duration else HOUR
    return max(min(limit + _START_MARGIN, HOUR), estimate)


def _build_run(backfill: Backfill, job: Job, period: Millis, now: Millis) -> Execution:
    return Execution(
        id=execution_id(job.id, now, f"{backfill.id}:{period}:{job.version}"),
        job_id=job.id,
        job_name=job.name,
        namespace=job.namespace,
        job_version=job.version,
        trigger=TriggerKind.BACKFILL,
        fire_time=now,
        due=now,
        state=State.PENDING,
        available_at=now,
        lane=job.spec.lane,
        exact=job.spec.claim_when_due,
        original_fire_time=period,
        context=with_nominal_time(
            update_context(None, params=backfill.params, for_children=backfill.for_children),
            job.spec.schedule,
            period,
        ),
    )
