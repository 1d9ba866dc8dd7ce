"""Planning: turning due fire times into executions."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import assert_never

from msgspec.structs import replace

from tocsin.domain.dependencies.waits import await_parents
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind, execution_id
from tocsin.domain.executions.run_context import with_nominal_time
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import Job, JobSpec, MisfirePolicy, Overlap
from tocsin.domain.schedule.jitter_and_bounds import MAX_GRACE, MIN_GRACE
from tocsin.domain.value import Value

MAX_FIRES_PER_PLAN = 1_000
"""Maximum fire times per plan; the next claim plans the rest."""

MAX_QUEUED_PER_JOB = 10
"""The most scheduled runs that a job with overlap ``queue`` may queue; further ones are skipped."""

MAX_QUEUED_CATCH_UP = 10_000
"""The same for a job with the misfire policy ``all``. It only keeps a queue from being endless."""


class Timer(Value, frozen=True, kw_only=True, gc=False):
    """A job's next fire time for which no execution has been created yet."""

    job_id: str
    fire_at: Millis
    due_at: Millis
    lane: int
    exact: bool


class LiveCounts(Value, frozen=True, kw_only=True):
    """Counts of a job's unfinished executions."""

    running: int = 0
    """The number of executions that are claimed, or may be claimed when due."""
    queued: int = 0
    """The number of executions that wait for older ones to end."""
    triggered: int = 0
    """How many of the queued executions are triggers, which ``MAX_QUEUED_PER_JOB`` ignores."""
    backfilling: bool = False
    """Whether any unfinished execution belongs to a backfill."""
    is_early: bool = False
    """Whether the only running one was claimed ahead, and is not due. Claims do not set it."""
    planned: frozenset[Millis] = frozenset()
    """Fire times that already have an execution; the timer revisits them after a clock reset."""


class ClaimWindow(Value, frozen=True, kw_only=True):
    """The parameters of one claim request: how far ahead to plan, for which node, and how many."""

    now: Millis
    until: Millis
    """The latest due time to plan for; executions are claimed slightly ahead of ``now``."""
    owner: str
    """The id of the claiming node process."""
    capacity: int
    """How many executions may be claimed; others that should run are left pending."""


class FirePlan(Value, frozen=True, kw_only=True, gc=False):
    """The executions to create for a due job, and the job's next timer.

    The store applies the plan atomically, or discards it if the job's timer has changed.
    """

    job_id: str
    job_version: int
    fire_at: Millis
    """The plan applies only if this fire time and ``job_version`` are unchanged."""
    executions: tuple[Execution, ...]
    """The executions to insert: claimed, pending or skipped."""
    replaces: bool
    """Whether to cancel the job's live executions first (overlap ``replace``)."""
    next: Timer | None
    """The job's next timer; ``None`` if it never fires again, which completes an active job."""


class OverlapDecision(Value, frozen=True, kw_only=True):
    """The initial state of a new execution, as decided by the job's overlap policy."""

    state: State
    reason: Reason | None = None
    queued: bool = False
    replaces: bool = False


def is_for_scheduled_time(execution: Execution, spec: JobSpec) -> bool:
    """Whether a run is for a scheduled time, so that ``MAX_QUEUED_PER_JOB`` applies to it."""
    return execution.trigger is not TriggerKind.MANUAL and not spec.schedule.is_on_demand


def max_queued_runs(spec: JobSpec) -> int:
    """Return how many of a job's runs for scheduled times may queue.

    Usually few, since the next run makes up for a skipped one. The misfire policy ``all`` says that
    it does not.
    """
    if spec.misfire.policy is not MisfirePolicy.ALL:
        return MAX_QUEUED_PER_JOB
    if spec.target.overlaps_per_worker:
        # Each request of a runner reads its whole queue, so that has room for one catch-up only.
        return MAX_QUEUED_PER_JOB + spec.misfire.max
    return MAX_QUEUED_CATCH_UP


def apply_overlap_policy(
    overlap: Overlap, live: LiveCounts, *, scheduled: bool = True, limit: int = MAX_QUEUED_PER_JOB
) -> OverlapDecision:
    """Decide whether a new execution runs, queues, is skipped or replaces unfinished ones.

    A ``scheduled`` run is skipped if ``limit`` such runs are queued: see ``max_queued_runs``.
    """
    busy = live.running + live.queued > 0
    if live.backfilling and overlap is Overlap.SKIP:
        # The unfinished run belongs to a backfill, which does the work of a past period. Skipping
        # the new run would lose its own period, so it waits instead.
        overlap = Overlap.QUEUE
    if live.is_early and not live.queued and overlap is Overlap.SKIP:
        # Nothing runs yet, so there is no reason to skip. But a node is about to start the claimed
        # run without looking again, so the new one cannot go first.
        overlap = Overlap.QUEUE
    match overlap:
        case Overlap.ALLOW:
            return OverlapDecision(state=State.PENDING)
        case Overlap.SKIP:
            if busy:
                return OverlapDecision(state=State.SKIPPED, reason=Reason.OVERLAP)
            return OverlapDecision(state=State.PENDING)
        case Overlap.QUEUE:
            if scheduled and live.queued - live.triggered >= limit:
                return OverlapDecision(state=State.SKIPPED, reason=Reason.QUEUE_FULL)
            return OverlapDecision(state=State.PENDING, queued=busy)
        case Overlap.REPLACE:
            return OverlapDecision(state=State.PENDING, replaces=busy)
    assert_never(overlap)


def queue_on_overlap(
    overlap: Overlap, live: LiveCounts, *, scheduled: bool = True, limit: int = MAX_QUEUED_PER_JOB
) -> OverlapDecision:
    """Decide whether a manual retry starts or queues. It is never skipped merely for an overlap.

    The retry is for another period than the job's unfinished runs, so it must neither replace them
    nor be dropped in their favour.
    """
    overlap = overlap if overlap is Overlap.ALLOW else Overlap.QUEUE
    return apply_overlap_policy(overlap, live, scheduled=scheduled, limit=limit)


def is_replaceable(execution: Execution) -> bool:
    """Whether overlap ``replace`` cancels an unfinished execution.

    Manual retries are kept, and so are a failure handler's runs and those that still wait for their
    parents. A backfill's run is cancelled, because the backfill then runs that period again.
    """
    is_handling = execution.context is not None and execution.context.handles is not None
    return not (execution.trigger is TriggerKind.RETRY or execution.awaits_parents or is_handling)


def is_droppable(execution: Execution) -> bool:
    """Whether the overlap policy may skip a run, or let it replace others.

    Retries and backfills always queue instead, because no other run does their work.
    """
    is_new = not execution.attempts and execution.trigger is not TriggerKind.BACKFILL
    return is_new and is_replaceable(execution)


def first_timer(job_id: str, spec: JobSpec, after: Millis) -> Timer | None:
    """Build the timer for a job's first fire time later than ``after``, if there is one."""
    fire_at = spec.schedule.next_after(after)
    return None if fire_at is None else build_timer(job_id, spec, fire_at)


def build_timer(job_id: str, spec: JobSpec, fire_at: Millis) -> Timer:
    """Build a job's timer for a given fire time."""
    return Timer(
        job_id=job_id,
        fire_at=fire_at,
        due_at=spec.schedule.due(fire_at, job_id),
        lane=spec.lane,
        exact=spec.claim_when_due,
    )


def may_skip_fires(spec: JobSpec, fire_at: Millis, due: Millis, now: Millis, exact: bool) -> bool:
    """Whether a job is so overdue that some of its fire times may be skipped.

    Only then does the caller need to load the fire times that already have executions.
    """
    if exact and spec.applied_overlap is not _ALLOW:
        # Fire times are at least a second apart. Once `fire_at` is a second old, the next fire time
        # may be due too, and the overlap policy could skip it.
        return now - fire_at >= SECOND
    grace = spec.misfire.grace
    return now - due > (MIN_GRACE if grace is None else grace)


def plan_fires(job: Job, timer: Timer, live: LiveCounts, window: ClaimWindow) -> FirePlan:
    """Plan executions for up to ``MAX_FIRES_PER_PLAN`` fire times due by ``window.until``.

    The misfire policy is applied to overdue fire times first, then the overlap policy to the rest.
    An overlap is never judged ahead of time: the plan then only makes the timer exact.
    """
    if (plan := _plan_single_fire(job, timer, live, window)) is not None:
        return plan
    if timer.exact or job.spec.applied_overlap is _ALLOW:
        return _plan_all_due_fires(job, timer, live, window)
    return FirePlan(
        job_id=job.id,
        job_version=job.version,
        fire_at=timer.fire_at,
        executions=(),
        replaces=False,
        next=replace(timer, exact=True),
    )


def _plan_single_fire(
    job: Job, timer: Timer, live: LiveCounts, window: ClaimWindow
) -> FirePlan | None:
    """Plan a single on-time fire that overlaps with nothing; return ``None`` in other cases.

    This fast path handles nearly every fire, three times as fast as ``_plan_all_due_fires``.
    """
    spec, due = job.spec, timer.due_at
    if due > window.until or live.planned:
        return None
    if (live.running or live.queued) and spec.applied_overlap is not _ALLOW:
        return None
    grace = spec.misfire.grace
    if window.now - due > max(0, MIN_GRACE if grace is None else grace):
        return None
    schedule, lane, exact = spec.schedule, timer.lane, timer.exact
    fire_at, job_id = timer.fire_at, job.id
    if fire_at == job.skipped_fire_at:
        return None
    next_fire = schedule.next_after(fire_at)
    following = None
    if next_fire is not None:
        next_due = schedule.due(next_fire, job_id)
        if next_due <= window.until:
            return None
        following = Timer(job_id=job_id, fire_at=next_fire, due_at=next_due, lane=lane, exact=exact)
    is_claimed = window.capacity > 0 and not spec.after
    execution = Execution(
        id=execution_id(job_id, fire_at),
        job_id=job_id,
        job_name=job.name,
        namespace=job.namespace,
        job_version=job.version,
        trigger=_SCHEDULE,
        fire_time=fire_at,
        due=due,
        state=_CLAIMED if is_claimed else _PENDING,
        available_at=due,
        lane=lane,
        exact=exact,
        owner=window.owner if is_claimed else None,
        context=None if schedule.days is None else with_nominal_time(None, schedule, fire_at),
    )
    return FirePlan(
        job_id=job_id,
        job_version=job.version,
        fire_at=fire_at,
        executions=(await_parents(execution, window.now) if spec.after else execution,),
        replaces=False,
        next=following,
    )


# Reading a member from its enum class is slow, so the code for every fire uses these aliases.
_ALLOW = Overlap.ALLOW
_SCHEDULE = TriggerKind.SCHEDULE
_CLAIMED = State.CLAIMED
_PENDING = State.PENDING


def _plan_all_due_fires(job: Job, timer: Timer, live: LiveCounts, window: ClaimWindow) -> FirePlan:
    seen, next_fire = _list_due_fires(job, timer, window)
    missed = [fire for fire in seen if fire.missed]
    run_anyway = _count_catch_up_runs(job.spec, len(missed))
    if next_fire is not None and len(seen) == MAX_FIRES_PER_PLAN and run_anyway and seen[-1].missed:
        # The misfire policy runs only the newest missed times, and this plan has not seen all of
        # them. Leave its newest ones to the next plan, which can tell whether they are the last.
        first_postponed = missed[-run_anyway].fire_time
        seen = [fire for fire in seen if fire.fire_time < first_postponed]
        missed = [fire for fire in seen if fire.missed]
        next_fire = first_postponed
        run_anyway = 0
    skipped = {fire.fire_time for fire in missed[: len(missed) - run_anyway]}

    overlap, replaces = job.spec.execution_overlap, False
    running, queued, claimed = live.running, live.queued, 0
    runs = {fire.fire_time for fire in seen} - skipped - {job.skipped_fire_at}
    last_run = max(runs, default=0)
    rows = _PlanBuilder(job, window.now)
    for fire in seen:
        if fire.fire_time in live.planned:
            rows.end_skipped_range()
            continue
        if fire.fire_time == job.skipped_fire_at:
            rows.add_skip(fire, Reason.REQUESTED)
            continue
        if fire.fire_time in skipped:
            rows.add_skip(fire, Reason.MISFIRE)
            continue
        if job.spec.after:
            rows.add_waiting_run(fire)
            continue
        counts = replace(live, running=running, queued=queued)
        admission = apply_overlap_policy(overlap, counts, limit=max_queued_runs(job.spec))
        if admission.state is State.SKIPPED and admission.reason is not None:
            rows.add_skip(fire, admission.reason)
            continue
        if overlap is Overlap.REPLACE and fire.fire_time != last_run:
            rows.add_skip(fire, Reason.REPLACED)
            continue
        replaces = replaces or admission.replaces
        claim = not admission.queued and claimed < window.capacity
        if claim:
            claimed += 1
        if admission.queued:
            queued += 1
        else:
            running += 1
        rows.add_run(fire, owner=window.owner if claim else None, queued=admission.queued)
    return FirePlan(
        job_id=job.id,
        job_version=job.version,
        fire_at=timer.fire_at,
        executions=rows.build(),
        replaces=replaces,
        next=None if next_fire is None else build_timer(job.id, job.spec, next_fire),
    )


@dataclass(frozen=True, slots=True)
class _DueFire:
    fire_time: Millis
    due: Millis
    missed: bool


def _list_due_fires(
    job: Job, timer: Timer, window: ClaimWindow
) -> tuple[list[_DueFire], Millis | None]:
    """Return the due fire times, oldest first, and the fire time that follows them."""
    seen: list[_DueFire] = []
    schedule = job.spec.schedule
    fixed_grace = job.spec.misfire.grace
    fire_time: Millis | None = timer.fire_at
    due = timer.due_at
    if timer.fire_at < job.created_at <= window.now and not schedule.is_once:
        # The timer was planned while the clock was behind, and the clock is right again. The job
        # did not exist at these times, so it has missed none of them.
        fire_time = schedule.next_after(job.created_at)
        due = due if fire_time is None else schedule.due(fire_time, job.id)
    while fire_time is not None and due <= window.until and len(seen) < MAX_FIRES_PER_PLAN:
        late = window.now - due
        # The default grace period is slow to compute. It never exceeds `MAX_GRACE`, so compare with
        # that first.
        missed = (
            late > 0
            and fire_time != job.skipped_fire_at
            and (
                late > MAX_GRACE or late > schedule.default_grace(fire_time)
                if fixed_grace is None
                else late > fixed_grace
            )
        )
        seen.append(_DueFire(fire_time, due, missed))
        fire_time = schedule.next_after(fire_time)
        if fire_time is not None:
            due = schedule.due(fire_time, job.id)
    return seen, fire_time


def _count_catch_up_runs(spec: JobSpec, missed: int) -> int:
    match spec.misfire.policy:
        case MisfirePolicy.LATEST:
            return min(missed, 1)
        case MisfirePolicy.ALL:
            return min(missed, spec.misfire.max)
        case MisfirePolicy.SKIP:
            return 0
    assert_never(spec.misfire.policy)


class _PlanBuilder:
    """Collects a plan's executions in order of fire time.

    Consecutive skips with the same reason become one row: an outage can skip thousands.
    """

    def __init__(self, job: Job, now: Millis) -> None:
        self._job = job
        self._now = now
        self._rows: list[Execution] = []
        self._skips: list[_DueFire] = []
        self._reason: Reason | None = None

    def add_skip(self, fire: _DueFire, reason: Reason) -> None:
        """Record a fire time as skipped."""
        if reason is not self._reason:
            self.end_skipped_range()
            self._reason = reason
        self._skips.append(fire)

    def add_run(self, fire: _DueFire, *, owner: str | None, queued: bool) -> None:
        """Add an execution for a fire time: claimed if ``owner`` is given, otherwise pending."""
        self.end_skipped_range()
        state = State.PENDING if owner is None else State.CLAIMED
        execution = _scheduled_execution(self._job, fire.fire_time, fire.due, state)
        self._rows.append(replace(execution, available_at=fire.due, owner=owner, queued=queued))

    def add_waiting_run(self, fire: _DueFire) -> None:
        """Add an execution that waits for its parents; the overlap policy applies afterwards."""
        self.end_skipped_range()
        execution = _scheduled_execution(self._job, fire.fire_time, fire.due, State.PENDING)
        self._rows.append(await_parents(execution, self._now))

    def build(self) -> tuple[Execution, ...]:
        self.end_skipped_range()
        return tuple(self._rows)

    def end_skipped_range(self) -> None:
        """Record the fire times that were skipped since the last execution as one row."""
        if self._skips:
            times, due = [fire.fire_time for fire in self._skips], self._skips[0].due
            self._rows.append(skipped_execution(self._job, times, due, self._reason, self._now))
            self._skips, self._reason = [], None


def skipped_execution(
    job: Job, fire_times: Sequence[Millis], due: Millis, reason: Reason | None, now: Millis
) -> Execution:
    """Build a single skipped execution that represents several consecutive fire times."""
    execution = _scheduled_execution(job, fire_times[0], due, State.SKIPPED)
    return with_skipped_range(replace(execution, reason=reason, finished_at=now), fire_times)


def with_skipped_range(execution: Execution, fire_times: Sequence[Millis]) -> Execution:
    """Return a copy of a skipped execution with the count and the last of ``fire_times``."""
    until, count = (fire_times[-1], len(fire_times)) if len(fire_times) > 1 else (None, None)
    return replace(execution, skipped_until=until, skipped_count=count)


def fire_times_until(job: Job, first: Millis, until: Millis, *, limit: int) -> list[Millis]:
    """List at most ``limit`` of a job's fire times, from ``first`` to ``until`` inclusive."""
    found = [first]
    while len(found) < limit:
        following = job.spec.schedule.next_after(found[-1])
        if following is None or following > until:
            break
        found.append(following)
    return found


def range_matches_schedule(job: Job, first: Millis, last: Millis, count: int) -> bool:
    """Whether the schedule fires at ``first`` and ``last``, and ``count`` times in that range."""
    schedule = job.spec.schedule
    ends = schedule.next_after(first - 1), schedule.next_after(last - 1)
    return ends == (first, last) and schedule.count(first, last + 1) == count


def _scheduled_execution(job: Job, fire_time: Millis, due: Millis, state: State) -> Execution:
    return Execution(
        id=execution_id(job.id, fire_time),
        job_id=job.id,
        job_name=job.name,
        namespace=job.namespace,
        job_version=job.version,
        fire_time=fire_time,
        due=due,
        state=state,
        lane=job.spec.lane,
        exact=job.spec.claim_when_due,
        context=with_nominal_time(None, job.spec.schedule, fire_time),
    )
