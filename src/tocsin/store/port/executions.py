"""The store contract for querying, adding and cancelling executions."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol, TypeAlias

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.claims.misfire_and_overlap import LiveCounts, OverlapDecision
from tocsin.domain.executions.model import ErrorKind, Execution, Reason, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Period
from tocsin.store.port.idempotency_keys import IdempotentRequest
from tocsin.store.port.page import Cursor, Page

AdmissionCheck: TypeAlias = Callable[[Job, LiveCounts], OverlapDecision]
"""Decides how a new execution starts. The counts are zero if the job's runs may overlap."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ExecutionQuery:
    """Filters for executions, listed newest first (by id) unless ``ascending``."""

    namespace: str = "default"
    job_id: str | None = None
    tags: tuple[str, ...] = ()
    """The job must have all of these tags, or have had them when deleted."""
    any_tags: tuple[str, ...] | None = None
    """The job must have any of these tags; ``None`` disables the filter."""
    states: tuple[State, ...] = ()
    waiting_for_worker: bool | None = None
    """Limits the claimed executions to those that no worker has taken, or to the others."""
    attempted: bool = False
    """Limits the executions to those of which an attempt has ended."""
    error_kind: ErrorKind | None = None
    """The error kind of the last attempt."""
    since: Millis | None = None
    """The earliest fire time, inclusive."""
    until: Millis | None = None
    """The latest fire time, exclusive."""
    ascending: bool = False
    limit: int = 100
    cursor: Cursor | None = None
    bounded: bool = False
    """Examine a bounded number of rows. A page may then be short or empty, and have a cursor."""

    @classmethod
    def last_success(cls, namespace: str, job_id: str, before: Millis) -> ExecutionQuery:
        """Select a job's newest successful run that was scheduled before an instant."""
        return cls(
            namespace=namespace, job_id=job_id, states=(State.SUCCEEDED,), until=before, limit=1
        )


@dataclass(frozen=True, kw_only=True, slots=True)
class BucketCount:
    """A job's execution count in one time bucket."""

    job_id: str
    start: Millis
    count: int
    first_id: str
    """The lowest execution id in the bucket."""


@dataclass(frozen=True, kw_only=True, slots=True)
class BucketSample:
    """A job's newest executions in one time bucket, counted by state."""

    counts: Mapping[State, int]
    """Has every state. A skipped range counts once for each of its fire times."""
    more: bool
    """Whether the bucket has older executions, which are not counted."""
    failed: bool
    """Whether any execution in the bucket failed, counted or not."""


@dataclass(frozen=True, kw_only=True, slots=True)
class NamedPeriod:
    """The period for which a user requests a run, and what to do about its other runs."""

    key: PeriodKey
    find_duplicate: Callable[[Period], Execution | None] = lambda _: None
    """Returns the run, if any, because of which the period needs no new one."""
    supersedes: bool = False
    """Whether an admitted run ends the period's waiting or unplanned run."""


class CancellationStore(Protocol):
    """The cancellation of executions."""

    async def cancel_executions(
        self,
        *,
        reason: Reason,
        now: Millis,
        execution_id: str | None = None,
        job_id: str | None = None,
        force: bool = False,
        audit: Sequence[AuditEntry] = (),
    ) -> Sequence[Execution]:
        """Cancel one execution, or all unfinished executions of a job.

        Returns the cancelled executions. Each names its owner node, which aborts the call once
        notified. Without ``force``, a deferred execution that has a worker only gets the reason,
        and stays claimed until that worker confirms.
        """


Rebuild: TypeAlias = Callable[
    [Millis], tuple[Execution, IdempotentRequest | None, Sequence[AuditEntry]]
]
"""Builds an execution, its request and its audit entries for another fire time."""

Join: TypeAlias = Callable[[Execution], tuple[IdempotentRequest | None, Sequence[AuditEntry]]]
"""Builds the request and the audit entries of a trigger that stands for an existing execution."""

Guard: TypeAlias = Callable[[PeriodReader], object]
"""Reads a locked job's periods, and raises if a new execution must not be stored."""


class ExecutionStore(CancellationStore, Protocol):
    """Storage for executions."""

    async def add_execution(
        self,
        execution: Execution,
        *,
        admit: AdmissionCheck,
        now: Millis,
        period: NamedPeriod | None = None,
        request: IdempotentRequest | None = None,
        audit: Sequence[AuditEntry] = (),
        rebuild: Rebuild | None = None,
        holds_schedule: bool = False,
        guard: Guard | None = None,
        join: Join | None = None,
    ) -> tuple[Execution, Sequence[Execution]] | IdempotentRequest:
        """Store a manually triggered execution, subject to the job's overlap policy.

        ``admit`` receives the locked job and its counts of unfinished executions, and returns the
        state, reason and ``queued`` flag, and whether to cancel (replace) those executions. A
        skipped execution finishes at ``now``. It is queued behind a replaced, deferred execution,
        and behind manual retries, which are not replaced. If ``admit`` raises, nothing is stored.
        An execution that ``awaits_parents`` meets the policy only when they release it.
        For an unscheduled run behind a long queue, the counts may have only ``queued``.

        With ``rebuild``, the execution sorts after the job's earlier triggers: if one has the same
        fire time, or one up to a minute later, ``rebuild`` gets the millisecond after the last.

        With ``holds_schedule``, an admitted execution holds back the run that its one-off job still
        has to come. See ``Mark.holds``.

        With ``join``, nothing is added if one of the job's executions ``takes_plain_trigger``. That
        one is returned as by ``start_retry``, which a job that ``keeps_delays`` does not get.

        Returns the stored execution and those that it ended. A reused idempotency key returns the
        stored request. A reused id returns the existing execution and changes nothing, and so does
        a duplicate in its ``period``, which is read under the job's lock.
        Raises ``NotFound`` if the job is
        missing or deleted, and ``Conflict`` if it is cancelled.
        """

    async def start_retry(
        self,
        execution_id: str,
        *,
        now: Millis,
        request: IdempotentRequest | None = None,
        audit: Sequence[AuditEntry] = (),
    ) -> tuple[Execution, Sequence[Execution]] | None:
        """Start an execution's retry early; return ``None`` unless it waits for one.

        Returns the execution, and a list that has it too unless its retry cannot start any sooner.
        """

    async def get_execution(self, execution_id: str) -> Execution | None:
        """Return an execution with its attempts."""

    async def list_executions(self, query: ExecutionQuery) -> Page[Execution]:
        """Return a page of executions with their attempts; the cursor is ``(id,)``."""

    async def jobs_with_executions(
        self, job_ids: Sequence[str], *, since: Millis, until: Millis, state: State | None = None
    ) -> set[str]:
        """Return the jobs with an execution (in ``state``, if given) fired in [since, until)."""

    async def count_by_bucket(
        self,
        job_ids: Sequence[str],
        starts: Sequence[Millis],
        *,
        until: Millis,
        limit: int,
        state: State | None = None,
    ) -> Sequence[BucketCount]:
        """Count each job's executions by fire time, in buckets that begin at ``starts``.

        The last bucket ends at ``until``. Empty buckets are omitted. Counts are capped at ``limit``
        to bound the cost. ``state`` filters by current state.
        """

    async def sample_buckets(
        self, job_id: str, starts: Sequence[Millis], *, until: Millis, limit: int
    ) -> Sequence[BucketSample]:
        """Count a job's newest ``limit`` executions in each bucket, in the order of ``starts``.

        The last bucket ends at ``until``. Empty buckets are included.
        """
