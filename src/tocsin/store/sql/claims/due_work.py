"""The claim transaction, which turns due timers into executions and assigns due work to a node.

Each claim is a row. With one row per batch, the primary key would not make fire times unique, and
rescue, overlap, cancelling and lists would need a second lookup.
"""

import dataclasses
from collections import Counter
from collections.abc import Sequence

import structlog
from msgspec.structs import replace

from tocsin.domain.claims.misfire_and_overlap import (
    ClaimWindow,
    FirePlan,
    LiveCounts,
    Timer,
    is_replaceable,
)
from tocsin.domain.errors import LeaseRevoked
from tocsin.domain.executions.after_attempt import cancellation_reason
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind, close_execution
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import Job, JobStatus, MisfirePolicy, Overlap
from tocsin.store.port import Claim, ClaimRequest, ClaimResult, Planner
from tocsin.store.sql.backfills.rows import lock_open_backfills
from tocsin.store.sql.claims.candidates import (
    MAX_SHARED_CHILDREN,
    Candidate,
    DueWork,
    find_overdue,
    is_queued,
    omit_passed_over,
    order_bodies,
    order_candidates,
    order_large_jobs,
    read_due_work,
)
from tocsin.store.sql.claims.definition_budget import DefinitionBudget
from tocsin.store.sql.claims.held_executions import try_decode_execution
from tocsin.store.sql.common.rows import EXECUTION_WIDTH
from tocsin.store.sql.common.statements import DueTimer
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.work import note_waiting_run
from tocsin.store.sql.executions.finished_runs import record_outcomes
from tocsin.store.sql.executions.job_changes import list_revisions
from tocsin.store.sql.executions.since_windows import bind_claims, find_windowed
from tocsin.store.sql.executions.unfinished import (
    MAX_REPLACED,
    existing_execution_ids,
    load_planned_fire_times,
    lock_unfinished_executions,
    postpone_unprocessable_work,
    write_cancellations,
    write_execution_states,
)
from tocsin.store.sql.pools.concurrency_and_rate import PoolAdmission
from tocsin.store.sql.pools.entries import QueuePlace, add_to_pool_queues, vacate_place
from tocsin.store.sql.stats import counters

log = structlog.stdlib.get_logger("tocsin.store")

PLAN_RETRY_DELAY: Millis = MINUTE
"""The delay for a job that cannot be planned, so that it does not block others."""

ROOM_RETRY_DELAY: Millis = 100
"""When to look again whether the node has room for a large definition, or a revision is done."""

MAX_EXAMINED_FIRES = 10_000
"""A soft limit on fire times per claim, so that it ends well within the lease."""


class ClaimTransaction:
    """A transaction that claims due work: it reads in bulk, plans each item and writes in bulk.

    A planned execution that already exists does not count against the node's limit, so planning and
    writing repeat until the limit is reached or no work is left.
    """

    def __init__(self, tx: Transaction, request: ClaimRequest, plan: Planner) -> None:
        self._tx = tx
        self._conn = tx.conn
        self._statements = tx.statements
        self._cache = tx.cache
        self._request = request
        self._plan = plan
        self._left = {False: request.ahead_limit, True: request.exact_limit}
        self._kinds = [exact for exact, limit in self._left.items() if limit > 0]
        self._jobs: dict[str, Job] = {}
        self._windowed: set[str] = set()
        """The jobs with ``{{ since }}``. Their timers may not be exact, if format 4 wrote them."""
        self._budget = DefinitionBudget(tx.conn, tx.statements, tx.cache, request)
        self._retry_at: Millis | None = None
        self._lost_jobs: set[str] = set()
        self._live: dict[str, LiveCounts] = {}
        self._replaced_jobs: set[str] = set()
        self._planned_queues: set[str] = set()
        self._queued: dict[str, Execution] = {}
        self._capacity_released = False
        self._more = False
        self._left_from: list[Millis] = []
        """The due times from which a limit has left work unclaimed."""
        self._examined = 0
        self._children = 0
        self._claims: list[Claim] = []
        self._closed: list[Execution] = []
        self._completed: list[str] = []
        # Pending writes.
        self._taken: dict[str, Claim] = {}
        self._planned: list[tuple[FirePlan, Job, bool, Millis]] = []
        self._waiters: list[Claim] = []
        self._inherited_places: dict[str, QueuePlace] = {}
        self._broken_timers: list[str] = []
        self._broken_executions: list[str] = []

    def run(self) -> ClaimResult:
        """Claim due work for the node; raises ``LeaseRevoked`` if it is no longer registered."""
        conditions = self._statements.begin_claim(self._conn, self._request.incarnation)
        if conditions is None:
            raise LeaseRevoked(self._request.incarnation)
        pools_in_use, has_revisions = conditions
        if has_revisions:
            self._exclude_revised_jobs()
        read = candidates = self._load_candidates()
        while candidates:
            candidates = self._claim_candidates(candidates)
        admission = self._admit_pool_waiters() if pools_in_use or self._waiters else None
        request, now = self._request, self._request.now
        if ended := self._closed:
            self._lock_backfills_of_windows()
            record_outcomes(
                self._tx,
                ended,
                node=self._request.incarnation,
                running=self._jobs_catching_up(ended),
            )
        claims = self._bind_claims()  # After the outcomes, which may advance windows.
        postpone_unprocessable_work(
            self._conn, self._broken_timers, self._broken_executions, now + PLAN_RETRY_DELAY
        )
        if self._completed:
            self._count_completed_jobs()
        due = self._statements.next_due(
            self._conn, after=now, busy=request.busy_lanes, kinds=self._kinds
        )
        if admission is not None and admission.wake_at is not None:
            due = due._replace(exact=min(admission.wake_at, due.exact or admission.wake_at))
        # A run that begins to wait for its parents is progress, even without a claim.
        if (retry_at := now + 1 if self._children and self._more else self._retry_at) is not None:
            due = due._replace(exact=min(retry_at, due.exact or retry_at))
        return ClaimResult(
            claims=self._budget.read_bodies(claims),
            closed=self._closed,
            completed=self._completed,
            more=self._more,
            wake_at=due.earliest,
            exact_at=due.exact,
            pool_at=None if admission is None else admission.wake_at,
            pools_waiting=admission is not None and admission.has_waiters,
            overdue=find_overdue(read, self._jobs, now, more=self._more),
            resume_at=None if request.scope is None else min(self._left_from, default=None),
            large_definitions=self._budget.sizes,
        )

    def _exclude_revised_jobs(self) -> None:
        """Leave the jobs whose change has yet to reach some runs, and look again soon."""
        busy = self._request.busy_jobs.union(list_revisions(self._conn))
        self._request = dataclasses.replace(self._request, busy_jobs=busy)
        self._retry_at = self._request.now + ROOM_RETRY_DELAY

    def _lock_backfills_of_windows(self) -> None:
        """Take in ``LOCK_ORDER`` what ``_bind_claims`` needs if it supersedes a rerun."""
        if ids := self._windowed.intersection(claim.job.id for claim in self._claims):
            lock_open_backfills(self._conn, sorted(ids))

    def _bind_claims(self) -> list[Claim]:
        """Give the claims their parameters and windows, and return those that are to start."""
        claims, now = self._claims, self._request.now
        if self._replaced_jobs:
            # A claim from an earlier round may have been replaced since.
            ended_ids = {execution.id for execution in self._closed}
            claims = [claim for claim in claims if claim.execution.id not in ended_ids]
        claims, overtaken = bind_claims(self._tx, claims, self._windowed, now)
        if overtaken:
            record_outcomes(self._tx, overtaken, node=self._request.incarnation)
            self._closed += overtaken
            self._retry_at = now + 1  # Other runs may be queued behind them.
        return claims

    def _admit_pool_waiters(self) -> PoolAdmission:
        """Queue due executions in their pools, then claim as many as the pools' limits allow."""
        request = self._request
        admission = PoolAdmission(self._conn, self._statements, self._cache, request, self._budget)
        limit = max(0, self._left[True])
        # A replaced job's execution may have been cancelled, or have inherited a place.
        waiters = [waiter for waiter in self._waiters if waiter.job.id in self._replaced_jobs]
        others = [waiter for waiter in self._waiters if waiter.job.id not in self._replaced_jobs]
        waiters += admission.admit_arrivals(others, limit)
        add_to_pool_queues(self._conn, waiters, request.now, self._inherited_places)
        if request.exact_limit > 0:
            admission.admit(limit - len(admission.claims))
        self._claims += admission.claims
        self._windowed.update(find_windowed(claim.job for claim in admission.claims))
        self._closed += admission.cancelled
        if self._waiters and self._more:
            admission.wake_at = (
                request.now + 1
            )  # Filling a queue is progress, even without a claim.
        return admission

    def _jobs_catching_up(self, ended: Sequence[Execution]) -> set[str]:
        """Return the ids of jobs that will still run, now or later, despite skipped fire times."""
        jobs = filter(None, (self._jobs.get(execution.job_id) for execution in ended))
        later = {job.id for job in jobs if job.spec.misfire.policy is not MisfirePolicy.SKIP}
        later.update(waiter.job.id for waiter in self._waiters)
        return later | {claim.execution.job_id for claim in self._claims}

    # --- reading

    def _load_candidates(self) -> list[Candidate]:
        """Load due timers and executions, oldest first, but with a share of the newest in front."""
        request, statements, conn = self._request, self._statements, self._conn
        work = self._load_jobs(read_due_work(conn, statements, request))
        timers, rows, self._more, self._left_from = work
        if not timers and not rows:
            return []
        self._lost_jobs = {row[1] for row in rows if row[EXECUTION_WIDTH] is None}
        self._windowed.update(find_windowed(self._jobs.values()))
        self._live = self._count_unfinished_executions(timers)
        planned = load_planned_fire_times(conn, statements, timers, self._jobs, now=request.now)
        for job_id, fire_times in planned.items():
            live = self._live.get(job_id, _NONE_LIVE)
            self._live[job_id] = replace(live, planned=fire_times)
        candidates: list[Candidate] = [
            (timer[2], timer[0], exact, timer) for exact, timer in timers
        ]
        for row in rows:
            if (execution := try_decode_execution(row)) is None:
                self._broken_executions.append(row[0])
                continue
            leaves_at = execution.due if execution.available_at is None else execution.available_at
            candidates.append((leaves_at, execution.id, execution.exact, execution))
        return order_candidates(candidates, request, self._jobs)

    def _load_jobs(self, work: DueWork) -> DueWork:
        """Load the jobs of due work; return it without what must wait for the budget."""
        request, budget, conn = self._request, self._budget, self._conn
        versions = {timer[0]: timer[4] for _, timer in work.timers}
        versions.update({row[1]: row[EXECUTION_WIDTH] for row in work.executions})
        self._jobs, large = self._cache.load_small(conn, self._statements, list(versions.items()))
        if large:
            self._jobs |= budget.load(order_large_jobs(large, work, request))
        for row in order_bodies(work.executions):
            # A run in a pool needs its body only when the pool admits it.
            if (job := self._jobs.get(row[1])) is not None and job.spec.pool is None:
                budget.reserve_body(row)
        rows = budget.complete_rows(
            [row for row in work.executions if budget.passed_over.isdisjoint(row[:2])]
        )
        if not budget.passed_over:
            return work._replace(executions=rows)
        full = budget.without_room
        if full and work.more:  # They may hide other work.
            postpone_unprocessable_work(
                conn,
                [timer[0] for _, timer in work.timers if timer[0] in full],
                [row[0] for row in work.executions if not full.isdisjoint(row[:2])],
                request.ahead_until + 5 * ROOM_RETRY_DELAY,
            )
        rest = omit_passed_over(work, budget, rows)
        self._retry_at = request.now + (1 if rest.more else ROOM_RETRY_DELAY)
        return rest

    def _count_unfinished_executions(
        self, timers: Sequence[tuple[bool, DueTimer]]
    ) -> dict[str, LiveCounts]:
        exclusive, replacing = [], []
        for exact, timer in timers:
            # Any other job allows overlap.
            job = self._jobs.get(timer[0]) if exact or timer[0] in self._windowed else None
            if job is not None and job.spec.applied_overlap is not _ALLOW:
                exclusive.append(job.id)
                if job.spec.execution_overlap is Overlap.REPLACE:
                    replacing.append(job.id)
        if replacing:
            self._statements.lock_unfinished(self._conn, replacing)
        return self._statements.count_unfinished(self._conn, exclusive) if exclusive else {}

    # --- deciding

    def _claim_candidates(self, candidates: Sequence[Candidate]) -> list[Candidate]:
        """Claim due work up to the node's limits; return the items to try in another pass."""
        postponed: list[Candidate] = []
        self._capacity_released = False
        for candidate in candidates:
            row = candidate[3]
            fits = (
                self._claim_pending_execution(row)
                if isinstance(row, Execution)
                else self._plan_timer(candidate)
            )
            if not fits:
                postponed.append(candidate)
        self._flush_writes()
        if postponed and not self._capacity_released:
            self._more = True
            self._left_from += [due for due, _, _, row in postponed if not is_queued(row)]
            return []
        return postponed

    def _claim_pending_execution(self, execution: Execution) -> bool:
        """Claim a pending execution; return ``False`` if there is no capacity."""
        job_id = execution.job_id
        if job_id in self._planned_queues and execution.queued:
            execution = self._oldest_queued_execution(execution)
        job = self._jobs.get(job_id)
        if job_id in self._replaced_jobs and is_replaceable(execution):
            return True
        if job is None and job_id not in self._lost_jobs:
            # The job is unreadable, so postpone the execution.
            self._broken_executions.append(execution.id)
            return True
        reason = cancellation_reason(execution, job)
        if job is None or reason is not None:
            cancelled = close_execution(execution, State.CANCELLED, reason, self._request.now)
            write_execution_states(self._conn, [cancelled])
            self._closed.append(cancelled)
            return True
        pool = job.spec.pool
        if pool is None and self._left[execution.exact] <= 0:
            return False
        if execution.queued and (live := self._live.get(job_id)) is not None:
            triggered = live.triggered - (execution.trigger is TriggerKind.MANUAL)
            self._live[job_id] = replace(
                live, running=live.running + 1, queued=live.queued - 1, triggered=triggered
            )
        if pool is not None:
            self._waiters.append(Claim(execution=execution, job=job))
            return True
        self._left[execution.exact] -= 1
        taken = replace(
            execution, state=State.CLAIMED, owner=self._request.incarnation, queued=False
        )
        self._taken[execution.id] = Claim(execution=taken, job=job)
        return True

    def _oldest_queued_execution(self, execution: Execution) -> Execution:
        """Return ``execution``, or an older one that this transaction queued for the same job.

        A late scheduled run can be older than a manual run that is already queued. Buffered writes
        are flushed first, to find out which of the planned executions are new.
        """
        self._flush_writes()
        planned = self._queued.get(execution.job_id)
        return execution if planned is None or planned.id > execution.id else planned

    def _plan_timer(self, candidate: Candidate) -> bool:
        """Plan the executions of a due timer; return ``False`` if there is no capacity left."""
        _, job_id, exact, (_, fire_at, due_at, lane, _) = candidate
        capacity = self._left[exact]
        if capacity <= 0 or self._examined >= MAX_EXAMINED_FIRES:
            return False
        job = self._jobs.get(job_id)
        if job is None:
            self._broken_timers.append(job_id)
            return True
        request = self._request
        if exact and job.spec.after:
            if request.is_shared and self._children >= MAX_SHARED_CHILDREN:
                return False
            self._children += 1
        until = request.now if exact else request.ahead_until
        schedule = job.spec.schedule
        try:
            if due_at > fire_at + schedule.jitter:
                # The timer was postponed after a planning failure.
                due_at = schedule.due(fire_at, job_id)
            is_exact = exact or job_id in self._windowed
            timer = Timer(job_id=job_id, fire_at=fire_at, due_at=due_at, lane=lane, exact=is_exact)
            plan = self._plan(
                job,
                timer,
                self._live.get(job_id, _NONE_LIVE),
                ClaimWindow(
                    now=request.now,
                    until=until,
                    owner=request.incarnation,
                    capacity=capacity if job.spec.pool is None else 0,
                ),
            )
            if (plan.job_id, plan.fire_at, plan.job_version) != (job_id, fire_at, job.version):
                raise ValueError("the plan is for another timer")
        except Exception:  # no error may block the other jobs
            log.exception(
                "job.not_planned",
                job_id=job_id,
                job=job.name,
                remedy="it is left alone for a minute; change its schedule, or report this",
            )
            self._broken_timers.append(job_id)
            return True
        if plan.replaces and self._has_new_executions(plan):
            plan = self._replace_executions(plan)
        for row in plan.executions:
            self._examined += row.skipped_count or 1
            capacity -= row.state is _CLAIMED
        self._left[exact] = capacity
        if is_exact and job.spec.applied_overlap is _QUEUE:
            self._planned_queues.add(job_id)
        self._planned.append((plan, job, exact, until))
        return True

    def _has_new_executions(self, plan: FirePlan) -> bool:
        """Return whether a plan contains runnable executions that are not stored yet.

        An edit can move a timer back, so that a running execution is planned again. The ``replace``
        overlap policy must not cancel it in that case.
        """
        ids = [row.id for row in plan.executions if not row.state.final]
        return len(existing_execution_ids(self._conn, ids)) < len(ids)

    def _replace_executions(self, plan: FirePlan) -> FirePlan:
        """Cancel a job's unfinished executions, including any just claimed.

        The returned plan queues the new execution behind manual retries, which are kept, and
        behind an execution that waits for its worker to stop.
        """
        job_id, now = plan.job_id, self._request.now
        self._replaced_jobs.add(job_id)
        unfinished = lock_unfinished_executions(self._conn, job_id, MAX_REPLACED)
        live = [
            taken.execution if (taken := self._taken.pop(one.id, None)) is not None else one
            for one in filter(is_replaceable, unfinished.runs)
        ]
        if (place := vacate_place(self._conn, live)) is not None:
            self._inherited_places[job_id] = place
        cancelled = write_cancellations(self._conn, live, Reason.REPLACED, now)
        self._closed += [one for one in cancelled if not one.live]
        if not unfinished.has_remaining(cancelled):
            return plan
        queued = (
            replace(row, state=State.PENDING, owner=None, queued=True) if row.live else row
            for row in plan.executions
        )
        return replace(plan, executions=tuple(queued))

    # --- applying

    def _flush_writes(self) -> None:
        """Write the buffered claims, planned executions and timer updates to the database."""
        conn, statements = self._conn, self._statements
        if self._taken:
            statements.mark_claimed(conn, self._request.incarnation, list(self._taken))
            self._claims += self._taken.values()
            self._taken = {}
        planned, self._planned = self._planned, []
        if not planned:
            return
        existed = statements.insert_executions(
            conn, [row for plan, *_ in planned for row in plan.executions]
        )
        moves: list[tuple[Timer, Millis]] = []
        ends: list[str] = []
        for plan, job, exact, until in planned:
            for row in plan.executions:
                if existed and row.id in existed:
                    if row.state is _CLAIMED:
                        self._left[exact] += 1
                        self._capacity_released = True
                elif row.state is _CLAIMED:
                    self._claims.append(Claim(execution=row, job=job))
                elif row.state.final:
                    self._closed.append(row)
                elif row.awaits_parents:
                    note_waiting_run(self._tx, row, self._request.now)
                elif row.queued:
                    self._queued.setdefault(row.job_id, row)
                elif job.spec.pool is not None:
                    self._waiters.append(Claim(execution=row, job=job))
                else:
                    self._more = True
                    self._left_from.append(row.due)
            if plan.next is None:
                ends.append(plan.job_id)
            else:
                moves.append((plan.next, plan.fire_at))
                if plan.next.due_at <= until:
                    self._more = True
                    self._left_from.append(plan.next.due_at)
        if moves:
            statements.move_timers(conn, moves)
        if ends:
            statements.delete_timers(conn, ends)
            self._completed += ends

    def _count_completed_jobs(self) -> None:
        """Move the newly completed jobs from the active counter to the completed counter."""
        jobs = self._jobs
        changes: dict[str, int] = {}
        for namespace, count in Counter(jobs[one].namespace for one in self._completed).items():
            changes[counters.job_counter_name(JobStatus.ACTIVE, namespace)] = -count
            changes[counters.job_counter_name(JobStatus.COMPLETED, namespace)] = count
        self._statements.add_to_counters(self._conn, changes)


_NONE_LIVE = LiveCounts()

# Enum members bound to module names for speed: see domain/value.py.
_CLAIMED = State.CLAIMED
_ALLOW = Overlap.ALLOW
_QUEUE = Overlap.QUEUE
