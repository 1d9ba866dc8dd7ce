"""The store contract for job definitions and the timers that hold their next fire times."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Literal, Protocol, TypeAlias

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.claims.clock_rewind import RewindPlan
from tocsin.domain.claims.misfire_and_overlap import Timer
from tocsin.domain.errors import CapacityExceeded, FieldProblem, TocsinError
from tocsin.domain.executions.model import Execution, Reason, State
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.jobs.health import JobCondition, JobHealth
from tocsin.domain.jobs.lifecycle import JobChange, JobView, NewJob
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.periods.marks import Times
from tocsin.domain.value import Value
from tocsin.store.port.idempotency_keys import IdempotentRequest
from tocsin.store.port.page import Cursor, Page

COUNTED_PAGES = 11
"""The pages of a ``ScheduledJobList`` that are counted: the listed one and ten more."""


class JobSort(StrEnum):
    """The sort key of a job list; ties are ordered by id.

    Jobs with no next fire or no result sort last in either direction.
    """

    NAME = "name"
    CREATED = "created_at"
    UPDATED = "updated_at"
    NEXT_FIRE = "next_fire_at"
    LAST_RESULT = "last_result"
    """Jobs whose last execution failed come first."""
    HEALTH = "health"
    """The most urgent health first, and then by name."""


@dataclass(frozen=True, kw_only=True, slots=True)
class JobQuery:
    """Filters and sort order for jobs. Deleted jobs are excluded by default."""

    namespace: str = "default"
    statuses: tuple[JobStatus, ...] = ()
    """Matched against ``JobView.status``."""
    hide_retired: bool = False
    tags: tuple[str, ...] = ()
    """A job must have all of these tags."""
    any_tags: tuple[str, ...] | None = None
    """A job must have any of these tags; ``None`` disables the filter."""
    text: str | None = None
    """Case-insensitive search in name, description and target (URL or log text)."""
    runner: str | None = None
    """A label that a command job selects. Some other jobs may match too; callers check each."""
    has_runner: bool = False
    """Only command jobs. As with ``runner``, some other jobs may match too."""
    kind: str | None = None
    """The schedule kind, such as ``cron``."""
    last_state: State | None = None
    """``succeeded`` or ``failed``, by the table ``health``."""
    healths: tuple[JobHealth, ...] = ()
    sort: JobSort = JobSort.NAME
    descending: bool = False
    limit: int = 100
    cursor: Cursor | None = None
    now: Millis = 0


@dataclass(frozen=True, kw_only=True, slots=True)
class ScheduledJobList:
    """A list of jobs with their next fire times, without details of their executions."""

    jobs: Sequence[tuple[Job, Millis | None]]
    """Jobs ordered by next fire time, then jobs without a timer, newest first."""
    total: int
    """The number of matching jobs, up to ``COUNTED_PAGES`` times the query's limit."""


@dataclass(frozen=True, kw_only=True, slots=True)
class StorageLimits:
    """The maximum number and total size of stored job definitions."""

    max_jobs: int
    max_bytes: int
    max_jobs_by_namespace: Mapping[str, int] = field(default_factory=dict)

    def find_namespace_excess(
        self, namespace: str, stored: int, *, jobs: int
    ) -> CapacityExceeded | None:
        """Return an error if adding ``jobs`` to ``stored`` would exceed a namespace's limit."""
        most = self.max_jobs_by_namespace.get(namespace)
        if most is None or not jobs or stored + jobs <= most:
            return None
        return CapacityExceeded(
            f"the namespace {namespace} holds {stored:,} jobs, {jobs:,} more would exceed its "
            f"limit of {most:,}; delete jobs, or ask an admin to run: tocsin limits set "
            f"{namespace} --max-jobs N",
            limit="namespace_jobs",
        )

    def find_excess(
        self, stored_jobs: int, stored_bytes: int, *, jobs: int, growth: int
    ) -> CapacityExceeded | None:
        """Return an error if adding ``jobs`` jobs and ``growth`` bytes would exceed a limit."""
        if jobs and stored_jobs + jobs > self.max_jobs:
            return CapacityExceeded(
                f"the store holds {stored_jobs:,} jobs, {jobs:,} more would exceed the limit of "
                f"{self.max_jobs:,}; delete jobs, or raise TOCSIN_MAX_JOBS",
                limit="jobs",
            )
        if growth > 0 and stored_bytes + growth > self.max_bytes:
            return CapacityExceeded(
                f"the definitions take {stored_bytes:,} bytes, {growth:,} more would exceed the "
                f"limit of {self.max_bytes:,}; delete jobs, or raise TOCSIN_MAX_DEFINITION_BYTES",
                limit="bytes",
            )
        return None


@dataclass(frozen=True, kw_only=True, slots=True)
class StorageUsage:
    """The number of non-deleted jobs, and the total size of their definitions as JSON."""

    jobs: int
    bytes: int
    by_status: dict[JobStatus, int]
    by_namespace: Mapping[str, int] = field(default_factory=dict, compare=False)
    """The number of jobs in each namespace that has any."""


class JobBatch(Value, frozen=True, kw_only=True):
    """A batch of jobs to create atomically."""

    jobs: Sequence[NewJob]
    request: IdempotentRequest | None = None
    audit: Sequence[AuditEntry] = ()
    """Audit entries, written if the jobs are stored."""


class UnfinishedBatch(Exception):
    """A write has to be repeated after ``finish_batch``."""

    def __init__(self, namespace: str) -> None:
        super().__init__(namespace)
        self.namespace = namespace


CreateOutcome: TypeAlias = IdempotentRequest | Exception | None
"""The outcome for new jobs: stored (``None``), replayed (the stored request), or rejected."""


RewindPlanner: TypeAlias = Callable[[Job, Timer | None, Sequence[Execution]], RewindPlan]


@dataclass(frozen=True, kw_only=True, slots=True)
class RewindResult:
    """The result of replanning one batch of jobs after the clock was set back."""

    jobs: Sequence[str]
    """Jobs whose timer changed."""
    next: Cursor | None
    """The cursor for the next batch; ``None`` at the end."""


Rebase = Callable[[Millis, Millis | None], JobChange | None]
"""Takes a timer's fire time and the last planned one before it; returns the change to store."""


class JobWrite(Value, frozen=True, kw_only=True):
    """The change of one job. ``JobStore.change_job`` explains the fields."""

    job: Job
    if_version: int
    if_fire_at: Millis | Literal["any"] | None = "any"
    rebase: Rebase | None = None
    timer: Timer | None
    cancel_waiting: Reason | None = None
    closing: Sequence[Execution] = ()
    times: Times | None = None
    is_bulk: bool = False
    now: Millis
    audit: Sequence[AuditEntry] = ()


ChangeOutcome: TypeAlias = Sequence[Execution] | TocsinError | None
"""The executions that a change has ended, its refusal, or ``None`` if a condition failed."""


class JobState(Value, frozen=True, kw_only=True):
    """What planning a change reads about a job."""

    view: JobView
    last_planned: Millis | None
    """The result of ``last_planned_fire``."""
    is_named: bool
    """Whether any job names it in ``after`` or ``on_failure``."""
    has_work: bool
    """Whether it has unfinished executions, or periods on the list of undone work."""


def name_taken_problem(job: Job, field: str) -> FieldProblem:
    """Build the validation error for a duplicate job name."""
    return FieldProblem(
        field=field,
        message=f"the name {job.name!r} is already used by another job; choose another name",
        code="name_taken",
    )


class JobStore(Protocol):
    """Storage for job definitions and the timers that hold their next fire times."""

    async def create_jobs(
        self,
        jobs: Sequence[NewJob],
        *,
        limits: StorageLimits,
        request: IdempotentRequest | None = None,
        audit: Sequence[AuditEntry] = (),
    ) -> IdempotentRequest | None:
        """Store new jobs atomically.

        If the idempotency key of ``request`` was used before, returns the stored request and
        changes nothing. Raises ``InvalidInput`` if names are taken or repeated (field
        ``jobs.<index>.name``, code ``name_taken``), and ``CapacityExceeded`` if the ``jobs``,
        ``namespace_jobs`` or ``bytes`` limit would be exceeded.

        Jobs that together cost more than ``MAX_WRITE_COST`` may appear gradually, once it is
        certain that all are stored. Until then, other new jobs of their namespace get
        ``UnfinishedBatch``: waiting here would hold up the callers that share a transaction.
        """

    async def create_job_batches(
        self, sets: Sequence[JobBatch], *, limits: StorageLimits
    ) -> Sequence[CreateOutcome]:
        """Store the new jobs of several callers, normally in one transaction.

        Each set's outcome is what ``create_jobs`` would return or raise if the sets came one at a
        time; an error in one does not affect the others. A ``StoreError`` that affects all (the
        store is full or unavailable) is raised.
        """

    async def find_request(
        self, namespace: str, operation: str, key: str
    ) -> IdempotentRequest | None:
        """Find a stored request by idempotency key."""

    async def get_job(self, namespace: str, ref: str, *, now: Millis) -> JobView | None:
        """Find a job by id or name; deleted jobs are found by id only."""

    async def get_jobs(self, ids: Sequence[str]) -> dict[str, Job]:
        """Return jobs by id, including deleted jobs; unknown ids are omitted."""

    async def get_job_views(self, ids: Sequence[str], *, now: Millis) -> dict[str, JobView]:
        """Like ``get_jobs`` for a page of ids, with each job's next fire and last execution."""

    async def get_job_states(
        self, namespace: str, ids: Sequence[str], *, now: Millis, planned_until: Millis
    ) -> dict[str, JobState]:
        """Like ``get_job_views``, for those of a namespace's jobs that are about to be changed.

        A committed batch is finished first, so that the links of its jobs count.
        """

    async def find_jobs(self, namespace: str, names: Sequence[str]) -> dict[str, Job]:
        """Return jobs keyed by name; unknown names are omitted."""

    async def resolve_jobs(self, namespace: str, refs: Sequence[str]) -> dict[str, Job]:
        """Return the job that each name or id refers to. An id also finds a deleted one."""

    async def finish_batch(self, namespace: str) -> None:
        """Make all jobs of a namespace's committed batch readable; usually there is none."""

    async def measure_jobs(self, namespace: str, refs: Sequence[str]) -> dict[str, int]:
        """Return the bytes of each definition that a name or id refers to, without loading it."""

    async def list_jobs(self, query: JobQuery) -> Page[JobView]:
        """Return a page of jobs. One of large definitions ends early."""

    async def get_job_conditions(
        self, job_ids: Sequence[str], *, now: Millis
    ) -> Mapping[str, JobCondition]:
        """Return the health of those jobs that exist, with its cause, by id."""

    async def count_jobs_by_health(
        self, namespace: str, *, now: Millis, any_tags: tuple[str, ...] | None = None
    ) -> Mapping[JobHealth, int]:
        """Count a namespace's jobs, without deleted and retired ones, for every health.

        With ``any_tags``, ended jobs are not counted, because that would read them all.
        """

    async def list_scheduled_jobs(self, query: JobQuery) -> ScheduledJobList:
        """List matching jobs by next fire time, ignoring sort and cursor.

        A list of large definitions ends early.
        """

    async def change_job(
        self,
        job: Job,
        *,
        if_version: int,
        if_fire_at: Millis | Literal["any"] | None = "any",
        rebase: Rebase | None = None,
        timer: Timer | None,
        limits: StorageLimits,
        cancel_waiting: Reason | None = None,
        closing: Sequence[Execution] = (),
        times: Times | None = None,
        is_bulk: bool = False,
        now: Millis,
        audit: Sequence[AuditEntry] = (),
    ) -> Sequence[Execution] | None:
        """Replace a job and its timer if the stored version is still ``if_version``.

        ``if_fire_at`` must also match the timer (``None``: no timer), because firing advances the
        timer without changing the version. If the timer has advanced, ``rebase`` recomputes the
        job, timer and ``closing`` while the timer is locked; for a job that fires often, a plain
        retry might never succeed.

        ``job.version`` is the new version. An active job without a timer counts as completed.
        ``cancel_waiting`` cancels pending executions and those that wait for a worker; other
        claimed ones are left to their nodes. A concurrent ``defer_attempts`` commits first, or sees
        the change. Without it, ``revise_waiting`` decides what the new definition does to the same
        executions. ``closing`` holds finished executions to insert if absent. A deleted job becomes
        a tombstone and frees its name. Of hundreds of executions, only the oldest are changed at
        once: see ``continue_change``. ``times`` is a user's choice for a paused job: what becomes
        of the work that its pause stops from now on. ``is_bulk`` says that a pause
        which begins is a bulk pause.

        Returns the ended executions, or ``None`` if a condition failed. Raises ``InvalidInput`` if
        the name is taken (field ``name``, code ``name_taken``), and ``CapacityExceeded`` if the
        ``bytes`` limit would be exceeded.
        """

    async def change_jobs(
        self, writes: Sequence[JobWrite], *, limits: StorageLimits
    ) -> Sequence[ChangeOutcome]:
        """Change several different jobs, normally in one transaction.

        Each outcome is what ``change_job`` would return or raise; a refusal of one does not affect
        the others. A ``StoreError`` is raised, and some changes may be stored by then. A change
        that gives a job other parents must come alone, because links follow at the end of a
        transaction.
        """

    async def continue_change(self, job_id: str, *, now: Millis) -> Sequence[Execution] | None:
        """Apply a job's stored change to its next waiting executions, and return the ended ones.

        Returns ``None`` once it has reached them all, which is usually at once.
        """

    async def list_ended_pauses(self, *, now: Millis, limit: int) -> Sequence[tuple[str, str]]:
        """Return the namespace and id of jobs paused until ``now`` or earlier, earliest first."""

    async def find_finished_jobs(
        self, *, before: Millis, after: str | None, limit: int
    ) -> tuple[Sequence[Job], str | None]:
        """Find the one-off jobs that were completed or cancelled before an instant.

        Examines ``limit`` jobs (at most 1,000) with ids above ``after``, and also returns the next
        ``after``, or ``None`` at the end. Leaves out jobs that were changed or had an unfinished
        execution since, and those in an open incident.
        """

    async def last_planned_fire(self, job_id: str, *, until: Millis = MAX_INSTANT) -> Millis | None:
        """Return the job's latest fire time up to ``until`` that was claimed, run or skipped."""

    async def rewind(
        self, *, now: Millis, decide: RewindPlanner, after: Cursor | None = None, limit: int = 500
    ) -> RewindResult:
        """Replan one batch of jobs after the clock was set back to ``now``.

        ``decide`` receives each affected job, its timer and its future-dated executions (at most
        ``limit`` overall): future fires, skipped ranges of the last 30 days that end in the future,
        and pending executions not yet due. Active jobs updated after ``now`` are included. The
        returned plan is stored; a completed job that gets a timer becomes active.

        The first batch (``after`` is ``None``) also resets future lease and idempotency key
        timestamps to ``now``, and deletes future per-minute counts.
        """

    async def storage_usage(self) -> StorageUsage:
        """Return the storage usage across all namespaces, at constant cost."""
