"""The store contract for claiming executions and recording results."""

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol, TypeAlias

from tocsin.domain.claims.misfire_and_overlap import ClaimWindow, FirePlan, LiveCounts, Timer
from tocsin.domain.executions.model import Execution, Reason
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.value import Value

Planner: TypeAlias = Callable[[Job, Timer, LiveCounts, ClaimWindow], FirePlan]


CancelCheck: TypeAlias = Callable[[Execution, Job | None], Reason | None]


class Claim(Value, frozen=True, kw_only=True):
    """An execution owned by a node, with the job definition to run."""

    execution: Execution
    job: Job
    """The current job; it may still appear active after its last fire was planned."""
    report_url: str | None = None
    """Where a deferred target reports; set by the engine just before the call."""
    save_tokens: Callable[[str], Awaitable[None]] | None = None
    """Stores a deferred attempt's ``encrypted_tokens``; the caller awaits it before it sends."""


NEWEST_QUOTA_DIVISOR = 4


def newest_work_quota(limit: int) -> int:
    """Return how many of the ``limit`` slots in a claim request are reserved for the newest work.

    The reservation keeps a backlog of old executions from delaying those that just became due.
    Sharing claims between targets instead would need another index.
    """
    return (limit + NEWEST_QUOTA_DIVISOR // 2) // NEWEST_QUOTA_DIVISOR


OVERDUE_AFTER: Millis = 50
"""Work that has waited for the node this long is part of a backlog."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ClaimScope:
    """The part of the due work that a request may take: no backlog of the skipped namespaces.

    No index has the namespace, so the store reads all work within the bounds to find the rest.
    It raises the bounds if they span more than about 200,000 runs.
    """

    skipped_namespaces: frozenset[str]
    since: Millis
    """The earliest due time of pending executions, and of the timers of exact jobs."""
    ahead_since: Millis
    """The earliest due time of the other timers."""
    urgent: bool = False
    """Whether the request runs before all queued writes."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ClaimRequest:
    """A node's request for due executions: how many it can take, and which to skip."""

    incarnation: str
    now: Millis
    ahead_until: Millis
    """The end of the claim-ahead window; at least ``now``."""
    ahead_limit: int
    """Maximum fires to claim ahead (0 .. 2,000); 0 skips the query."""
    exact_limit: int
    """Maximum fires to claim at their due time (0 .. 1,000), one per free slot; 0 skips them."""
    busy_lanes: frozenset[int] = frozenset()
    """Saturated lanes, which the claim skips."""
    busy_jobs: frozenset[str] = frozenset()
    """Up to 100 jobs with too many calls in progress, which the claim skips."""
    capabilities: frozenset[str] = frozenset()
    """Jobs with any other ``Target.required_capability`` are left for other nodes."""
    yielding: frozenset[str] = frozenset()
    """Namespaces that are behind. Of the work that the claim reads, theirs goes last."""
    is_shared: bool = False
    """Whether several namespaces use the store, so that the claim must be short."""
    children_behind: bool = False
    """The ``ClaimResult.children_behind`` of the node's last claim of exact work."""
    scope: ClaimScope | None = None
    buffered_bytes: Mapping[str, int] = field(default_factory=dict)
    """The ``payloads`` that the node's claims still hold, by namespace."""

    @property
    def last_chance_until(self) -> Millis:
        """The due time up to which no later poll can claim a fire ahead.

        A node polls at least twice in each claim-ahead window, and a claim takes some time.
        """
        return self.now + (self.ahead_until - self.now) * 3 // 5

    @property
    def is_urgent(self) -> bool:
        """Whether the request runs before all queued writes.

        Exact work does, as it is already due, unless that would put a backlog before the others,
        or before the claims and results of the parents for which it has to wait.
        """
        if self.scope is not None and self.scope.urgent:
            return True
        return not (self.ahead_limit or self.yielding or self.children_behind)

    @property
    def overtakes(self) -> bool:
        """Whether the request runs before the queued writes of a store with a single writer.

        Another namespace's writes could otherwise use up the time by which fires are claimed ahead.
        """
        return self.is_urgent or (self.is_shared and not self.yielding)


@dataclass(frozen=True, kw_only=True, slots=True)
class ClaimResult:
    """The executions that a claim request acquired or ended, and when more work is due."""

    claims: Sequence[Claim]
    """Newly owned executions."""
    closed: Sequence[Execution]
    """Executions that the claim ended: skipped ones, and replaced ones with their owner."""
    completed: Sequence[str]
    """Jobs whose last fire was planned."""
    more: bool
    """Whether a nonzero limit was reached, so the next claim should follow immediately."""
    wake_at: Millis | None
    """The next due instant after ``now`` of unclaimed work of a requested kind, if any.

    The claim-ahead window is not subtracted. Saturated lanes and queued executions are excluded.
    After skipping about 1,000 timers in saturated lanes, a store may return the instant it reached.
    """
    exact_at: Millis | None
    """Like ``wake_at``, but only for work that cannot be claimed ahead."""
    made_exact_at: Millis | None = None
    """The earliest due time of the fires that this claim has left to a claim at their due time."""
    pool_at: Millis | None = None
    """When a pool can next start a waiting execution, if time alone allows that."""
    pools_waiting: bool = False
    """Whether executions may be waiting for a pool; known only if ``exact_limit`` was positive."""
    children_behind: bool = False
    """Whether more jobs with parents were due than one claim may plan."""
    overdue: Sequence[tuple[Millis, Job]] = ()
    """The due time and job of the overdue work that was read, claimed or not, oldest first.

    Without ``more``, it must be twice as late. Queued executions are excluded, as they wait for
    their job.
    """
    resume_at: Millis | None = None
    """With a ``scope``: the earliest due time of the work that a limit left for the next request.

    Queued executions and the queues of pools are excluded, as a scope has no bound for them.
    """
    payloads: Mapping[str, tuple[str, int]] = field(default_factory=dict)
    """The namespace and bytes of each definition or long body that was read, by job or run id."""


@dataclass(frozen=True, kw_only=True, slots=True)
class RecordResult:
    """The execution results that ``record`` stored, and the ids of those it rejected."""

    stored: Sequence[Execution]
    """The executions as stored; retries of jobs since paused or deleted are cancelled."""
    rejected: Sequence[str]
    """Ids this node no longer owns. Only cancelled executions keep the new attempts."""
    has_unblocked: bool = False
    """Whether a run is queued behind one that was claimed ahead, and has now ended."""


class ClaimStore(Protocol):
    """Store methods for claiming due executions and recording their results."""

    async def claim(self, request: ClaimRequest, plan: Planner) -> ClaimResult:
        """Assign due scheduled runs and retries to a node, in one transaction.

        Work is claimed oldest first, except for ``newest_work_quota``. It must be due by
        ``ahead_until``, or by ``now`` if it is ``exact`` (not claimable in advance). ``busy_jobs``
        and ``busy_lanes`` are skipped. With a ``scope``, only work within it is claimed, strictly
        oldest first.

        For each due timer of an active job, ``plan`` receives the job, its counts of unfinished
        executions (zero if overlap is ``allow``), the already planned fire times if any may be
        skipped, and a window whose ``capacity`` is the remaining limit. Planned rows are inserted
        unless their id exists, and the timer moves to ``plan.next``. If there is no next fire, the
        job completes with its version and ``updated_at`` unchanged. Replaced executions are
        cancelled before the insert, and only if the plan has a new execution to run. That execution
        is queued if a replaced one must wait for its worker, or if a manual retry is unfinished.

        If a job forbids overlap and ``is_claimed_ahead_if_idle``, its next timer is stored as not
        exact. If ``plan`` makes such a timer exact instead of planning its fire, that is stored
        only up to ``last_chance_until``, and ``made_exact_at`` reports it. A job to which a run is
        being added counts as busy.

        Pending executions are due at ``available_at``, which remains their start time. A queued
        execution is claimed only if the job's other unfinished executions are all queued behind it
        (by id); an older execution planned by this request is claimed instead. Claims carry the
        current job definition. Executions that the job's status forbids are cancelled. If an edit
        has forbidden overlap, a due execution from before it is queued instead of being claimed
        while the job has another unfinished one that is not queued.

        A due execution of a job with a pool joins the pool's queue instead of being claimed. What
        is left of ``exact_limit`` goes to the queues, in order of due time, as far as each pool's
        rate and its number of claimed executions allow. An execution is passed over if its lane or
        job is busy, or if no running node has its capability. A pool that is paused or throttled
        admits nothing. Executions that have waited for ``expire_after`` are cancelled first. One
        that replaces a waiting execution inherits its place, but not its expiry.

        Each limit covers both timers and pending executions. Work that uses no capacity, such as
        skipping fire times, is also bounded and sets ``more``. If ``plan`` raises or a definition
        is unreadable, the error is logged and only that job is postponed by a minute.

        Only a few large definitions are decoded, the longest due first, and none beyond a limit on
        ``buffered_bytes``. The work of the other large jobs stays due, unless it fills the rows
        that a claim reads while the node has no room for it: then it is postponed, to let the rest
        by.

        Raises ``LeaseRevoked`` if the node is no longer registered.
        """

    async def owned_job_versions(self, incarnation: str) -> dict[str, int]:
        """Return the job's current version for each execution that a node has claimed, by id.

        The version is 0 if the job was purged. This is cheaper than ``owned_claims``.
        """

    async def owned_claims(
        self, incarnation: str, *, ids: Collection[str] | None = None
    ) -> Sequence[Claim]:
        """Return a node's claims (all, or only ``ids``) with current definitions, in id order."""

    async def still_owned(self, incarnation: str, ids: Sequence[str]) -> set[str]:
        """Return the execution ``ids`` (at most 1,000) that this node still has claimed."""

    async def release_claims(self, incarnation: str, ids: Sequence[str], *, now: Millis) -> None:
        """Return executions that this node has claimed to the pending state, due as before."""

    async def record(
        self,
        incarnation: str,
        results: Sequence[Execution],
        *,
        now: Millis,
        cancel_check: CancelCheck,
    ) -> RecordResult:
        """Store the results of this node's executions, finished or pending a retry.

        A result is accepted only if the node still owns the execution, and the result either adds
        one attempt or ends the execution without one. A result whose last attempt (by number, start
        and node) is already stored succeeds without changes, so a batch can safely be resent.
        ``cancel_check`` may return a reason to cancel a pending retry. Also updates the per-minute
        counts and job health. A bad row, such as an unstorable response, is rejected individually.
        A last attempt with ``holds_pool_until`` holds back the pool whose slot it had.

        Raises ``LeaseRevoked`` if the node is no longer registered.
        """
