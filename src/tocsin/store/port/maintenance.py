"""The store contract for maintenance and statistics."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from tocsin.domain.claims.misfire_and_overlap import Timer
from tocsin.domain.executions.retention import Retention
from tocsin.domain.formats import FORMAT
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.stats.counters import ExecutionCounters
from tocsin.domain.value import Value

WATERMARK_KEY = "clock"
"""The metadata key of the latest time that any node has used."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Stats:
    """Job and execution counts and the next fire times, for the ``/stats`` endpoint."""

    jobs: dict[JobStatus, int]
    pending: int
    claimed: int
    waiting_for_runner: int = 0
    """How many of the claimed executions no runner has taken yet."""
    totals: ExecutionCounters
    """Executions that ended since the requested minute, across all nodes."""
    minutes: Sequence[tuple[Millis, ExecutionCounters]]
    """Execution counts per minute, oldest first, omitting empty minutes."""
    next_fires: Sequence[tuple[Job, Millis]] = field(default=())
    """The jobs whose fires are next, with the due instant."""


@dataclass(frozen=True, kw_only=True, slots=True)
class PendingWork:
    """When each maintenance task is next due, and numbers that reveal configuration changes."""

    runs_at: Millis | None = None
    """When the first timer is due; 0 while any execution is unfinished."""
    monitors_at: Millis | None = None
    alerts_at: Millis | None = None
    outbox_at: Millis | None = None
    """The results of ``next_monitor_check``, ``next_alert_due`` and ``next_message_due``."""
    sweep_at: Millis | None = None
    """The requested time of the next full ``reconcile_alerts``."""
    deferred_at: Millis | None = None
    """When a deferred attempt is next due for ``check_run_timeouts``."""
    dependencies_at: Millis | None = None
    """When ``check_dependencies`` is next due."""
    resume_at: Millis | None = None
    """When the first pause of a job ends."""
    held_work: bool = False
    """Whether ``list_jobs_with_held_work`` has any."""
    backfill_at: Millis | None = None
    """When a running backfill is next to be checked."""
    lease_end_at: Millis | None = None
    """When the first lease ends; a lone node's may end later."""
    format: int = FORMAT
    """The result of ``stored_format``."""
    has_several_nodes: bool = False
    has_several_namespaces: bool = False
    """Whether jobs and monitors are in more than one."""
    orphans: bool = False
    """Whether executions are claimed by a node that is no longer registered."""
    operations: bool = False
    """Whether ``list_operations`` would return any."""
    documents: int = 0
    """A number that changes whenever a document changes."""
    secrets: int = 0
    """A number that changes whenever a secret changes."""
    boards: bool = False
    sources: bool = False
    """Whether any board, and any source, exists."""
    metadata: str | None = None
    """The value of the metadata key that was passed to ``pending_work``."""


class UpcomingFire(Value, frozen=True, kw_only=True):
    """A job's next fire, which no node has claimed yet."""

    job: Job
    due_at: Millis
    lane: int
    exact: bool


class MetadataReader(Protocol):
    """Read access to the store-wide metadata."""

    async def get_metadata(self, name: str) -> str | None:
        """Return the value of a global metadata key, or ``None`` if unset."""


class MaintenanceStore(MetadataReader, Protocol):
    """Store methods for history cleanup, global key-value metadata and statistics."""

    async def ping(self) -> None:
        """Raise ``StoreError`` unless the store is reachable and writable."""

    def time_transactions(
        self, *, on_read: Callable[[float], None], on_write: Callable[[float], None]
    ) -> None:
        """Pass the seconds of each later transaction to a callback, whether it succeeds or fails.

        The time includes the wait for a connection or lock. A write that a follower forwards is
        timed by the leader.
        """

    async def pending_work(self, now: Millis, *, key: str) -> PendingWork:
        """Return when maintenance tasks are due, and the value of the metadata key ``key``.

        The cost is independent of table size.
        """

    async def upcoming_fires(
        self, *, after: Millis, until: Millis, skip_lanes: frozenset[int], per_lane: int, limit: int
    ) -> Sequence[UpcomingFire]:
        """Return the next fires that are due in ``(after, until]``, earliest first.

        Nothing is locked. A lane (group of target hosts) contributes a fire if its place is at most
        ``per_lane``. The place is its random position among the lane's fires of the same due time,
        plus one for each earlier due time in the lane. A lane can therefore give more than
        ``per_lane`` fires in all. If the fires exceed ``limit``, the highest places are cut first.
        Only the earliest 20,000 timers may be examined. A returned job may be an earlier version
        that fits the same ``lane`` and ``exact`` values.

        Of these, fires are left out that would be skipped, be queued or wait for their pool if no
        execution ended before them. So are all ``exact`` fires while several nodes claim, because
        which of them will call is not known before the fire time.
        """

    async def set_metadata(self, name: str, value: str, *, if_value: str | None) -> bool:
        """Set a metadata key if it holds ``if_value`` (``None`` if unset); return success."""

    async def replan_timers(
        self,
        moves: Sequence[tuple[Timer, Millis]],
        *,
        key: str,
        value: str,
        if_value: str | None,
    ) -> bool:
        """Replace timers and set the metadata ``key``, only if the key's value is ``if_value``.

        Each of ``moves`` is a new timer and the ``fire_at`` that the old timer must still have.
        """

    async def delete_history(self, *, before: Millis, limit: int) -> int:
        """Delete up to ``limit`` finished executions fired before an instant, oldest first.

        Continues where the last call ended, and passes over jobs with their own ``retention``
        and executions that ended ``LATE_END`` after the instant. What it leaves is for
        ``trim_job_histories``. Output is deleted with its execution. In both methods, a rerun or a
        window that may have succeeded stays as long as an earlier unsuccessful run of its job.
        Returns ``limit`` if more may remain, and else the number of executions that it examined.

        Also deletes old per-minute counts, and idempotency keys 24 h older than ``before`` or the
        newest key. Purges deleted jobs that have no executions left, checking the oldest ``limit``
        and the jobs whose executions were just deleted.
        """

    async def trim_job_histories(
        self, *, now: Millis, default: Retention, start: str | None, limit: int
    ) -> str | None:
        """Apply each job's retention to up to ``limit`` jobs and as many of their executions.

        Begins with the job id ``start``, and returns where to continue, or ``None`` at the end.
        The retention of successes spares retries and backfills. Of a job that is not deleted, it
        also spares the ``NEWEST_KEPT`` other executions and the last success.
        A store may also use the visit to speed up later searches for these jobs' successes.
        """

    async def successes_complete_since(self, job_id: str) -> Millis:
        """Return the time from which no success of a job was deleted, or 0.

        A call without a response counts as a success.
        A period before it may have succeeded although no execution says so. The time stays when a
        retention is raised. To draw a conclusion, read the executions first, and then this.
        """

    async def find_deleted_successes(
        self, job_ids: Sequence[str], since: Millis
    ) -> Mapping[str, Millis]:
        """Return ``successes_complete_since`` of the jobs for which it is after ``since``."""

    async def delete_abandoned_batches(self, now: Millis) -> None:
        """Delete the jobs that a crashed request has staged but not committed."""

    async def stats(
        self,
        *,
        since: Millis,
        now: Millis,
        until: Millis | None = None,
        next_fires: int = 10,
        namespace: str | None = None,
    ) -> Stats:
        """Return the data for ``/stats``, for one namespace or all; counts end at ``until``."""
