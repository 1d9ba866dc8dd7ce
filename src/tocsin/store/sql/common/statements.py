"""The interface for dialect-specific per-fire and bulk statements.

They follow ``LOCK_ORDER`` in ``transaction``.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import Enum, auto
from typing import Any, NamedTuple, Protocol, TypeAlias

from msgspec import Struct
from sqlalchemy import Connection

from tocsin.domain.claims.misfire_and_overlap import LiveCounts, Timer
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.codec import attempts_to_json
from tocsin.store.sql.common.report_statements import ReportStatements
from tocsin.store.sql.common.rows import Row, dump_json, last_error_kind

DueTimer: TypeAlias = tuple[str, Millis, Millis, int, int]
"""``job_id, fire_at, due_at, lane``, then the version of the job."""


class ClaimExclusions(NamedTuple):
    """The lanes (groups of targets) and jobs to skip when claiming work for a node."""

    lanes: frozenset[int]
    jobs: frozenset[str]
    capabilities: frozenset[str] = frozenset()
    """Jobs that need any other capability are skipped too."""
    namespaces: frozenset[str] = frozenset()
    since: Millis = 0
    """With ``namespaces``, earlier work is skipped too, except for queued executions."""

    @property
    def flags(self) -> dict[str, bool]:
        """Which conditions a statement needs."""
        return {
            "lanes": bool(self.lanes),
            "jobs": bool(self.jobs),
            "namespaces": bool(self.namespaces),
        }

    def bounds(self, until: Millis) -> tuple[Millis, ...]:
        """Return the parameters that bound the due time."""
        return (until, self.since) if self.namespaces else (until,)

    def lists(self, encode: Callable[[Any], str]) -> list[str]:
        """Return the parameters of the conditions in ``flags``, then the capabilities."""
        used = filter(None, (self.lanes, self.jobs, self.namespaces))
        return [encode(sorted(values)) for values in (*used, self.capabilities)]


class WriteOutcome(Enum):
    """The outcome of writing one row of a batch."""

    STORED = auto()
    NOT_OWNED = auto()
    """The row is not claimed by that owner, or has other attempts by now."""
    INVALID = auto()
    """The database cannot store the row."""


SUCCESS_COLUMNS = ("finished_at", "attempt_count", "attempts", "id")
RESULT_COLUMNS = (
    "state",
    "finished_at",
    "queued",
    "owner",
    "available_at",
    "reason",
    "attempt_count",
    "error_kind",
    "attempts",
    "id",
)
"""The leading columns of a result row; the owner and attempt count bounds follow."""


class ExecutionUpdate(Struct, frozen=True, gc=False):
    """A conditional update of a claimed execution."""

    owner: str
    """The incarnation that must own the claim."""
    at_least: int
    at_most: int
    """Bounds on the stored attempt count, so a duplicate cannot overwrite a newer claim."""
    after: Execution

    @property
    def is_plain_success(self) -> bool:
        """Whether the result is a success that can be stored by updating only a few columns."""
        after = self.after
        attempts = after.attempts
        return (
            after.state is _SUCCEEDED
            and after.owner == self.owner
            and not after.queued
            and after.available_at is None
            and after.reason is None
            and len(attempts) > 0
            and attempts[-1].error_kind is None
        )

    def success_row(self) -> tuple[Any, ...]:
        """Return the SQL parameters that store a success: new values, then those to match."""
        after = self.after
        attempts = after.attempts
        return (
            after.finished_at,
            len(attempts),
            dump_json(attempts_to_json(attempts)),
            after.id,
            self.owner,
            self.at_least,
            self.at_most,
        )

    def row(self) -> tuple[Any, ...]:
        """Return the SQL parameters that store any result: new values, then those to match."""
        after = self.after
        attempts = after.attempts
        return (
            after.state._value_,
            after.finished_at,
            after.queued,
            after.owner,
            after.available_at,
            None if after.reason is None else after.reason._value_,
            len(attempts),
            last_error_kind(after),
            dump_json(attempts_to_json(attempts)) if attempts else None,
            after.id,
            self.owner,
            self.at_least,
            self.at_most,
        )


# Enum members bound to module names for speed: see domain/value.py.
_SUCCEEDED = State.SUCCEEDED


class NextDue(NamedTuple):
    """When work is next due that can be claimed early (``ahead``), and that cannot (``exact``)."""

    ahead: Millis | None
    exact: Millis | None

    @property
    def earliest(self) -> Millis | None:
        """The earlier of ``ahead`` and ``exact``, or ``None`` if neither is set."""
        return min((at for at in self if at is not None), default=None)


def earliest_due[T](
    alternating: Sequence[T],
    kinds: Sequence[bool],
    read: Callable[[T], Iterable[Millis | None]],
) -> NextDue:
    """Return the earliest due times of work that can be claimed in advance, and of the rest.

    ``alternating`` lists sources of the two kinds in turn, and ``read`` returns a source's due
    times. ``kinds`` selects what to compute: false for ``ahead``, true for ``exact``.
    """

    def earliest(exact: bool) -> Millis | None:
        if exact not in kinds:
            return None
        sources = alternating[1::2] if exact else alternating[::2]
        return min(
            (at for source in sources for at in read(source) if at is not None), default=None
        )

    return NextDue(earliest(False), earliest(True))


JobHealth: TypeAlias = tuple[str, str, Millis, int]
"""A job's ``job_id, last_state, since`` and its number of consecutive failures."""


class Statements(ReportStatements, Protocol):
    """Dialect-specific bulk statements, which contain no scheduling logic.

    On PostgreSQL, reads for update lock their rows and skip rows that are already locked.
    """

    def add_to_counters(self, conn: Connection, changes: Mapping[str, int]) -> None:
        """Add the given amounts to named counters, creating any that are missing."""

    def lock_capacity(self, conn: Connection) -> bool:
        """Take the lock that serializes job inserts near a storage limit, until commit.

        Returns ``False`` if the database needs no such lock.
        """

    def lock_namespace(self, conn: Connection, namespace: str, *, shared: bool) -> None:
        """Take the lock of ``require_no_unfinished_batch``, until commit."""

    # --- nodes

    def time(self, conn: Connection) -> Millis | None:
        """Return the database's time, if nodes on several machines use it for leases."""

    # --- claim

    def terminate_stalled_sessions(self, conn: Connection, now: Millis) -> None:
        """If a lease has expired, terminate stalled sessions that hold locks on ``nodes``."""

    def node_exists(self, conn: Connection, incarnation: str) -> bool:
        """Return whether a node's row exists, and block its deletion until commit."""

    def begin_claim(self, conn: Connection, incarnation: str) -> tuple[bool, bool] | None:
        """Check that a node is registered, and return ``CLAIM_CONDITIONS``.

        Returns ``None`` for an unregistered node. The checks are one statement, so that pools and
        revisions cost nothing while there are none.
        """

    def due_timers(
        self,
        conn: Connection,
        *,
        exact: bool,
        until: Millis,
        busy: ClaimExclusions,
        limit: int,
        newest: bool = False,
    ) -> Sequence[DueTimer]:
        """Return due timers of active jobs by due time and job id, descending if ``newest``."""

    def due_executions(
        self,
        conn: Connection,
        *,
        exact: bool,
        until: Millis,
        busy: ClaimExclusions,
        limit: int,
        newest: bool = False,
    ) -> Sequence[Row]:
        """Return due, unqueued pending executions by due time and id, descending if ``newest``.

        Each row is ``large_rows.LIGHT_COLUMNS``, then the job version.
        """

    def due_queued_executions(
        self, conn: Connection, *, now: Millis, busy: ClaimExclusions, limit: int
    ) -> Sequence[Row]:
        """Return the oldest queued execution of each job that has none running.

        Rows have the same columns as in ``due_executions``.
        """

    def next_due(
        self, conn: Connection, *, after: Millis, busy: frozenset[int], kinds: Sequence[bool]
    ) -> NextDue:
        """Return when the next timer or pending execution outside the ``busy`` lanes is due.

        ``kinds`` lists the values of the ``exact`` column to search. After skipping many busy rows,
        the search may stop and return too early a time, since an extra poll is cheaper than a
        longer scan.
        """

    def lock_unfinished(self, conn: Connection, job_ids: Sequence[str]) -> None:
        """Lock the jobs' unfinished executions in the same order as ``store_results``."""

    def try_lock_jobs(self, conn: Connection, job_ids: Sequence[str]) -> set[str]:
        """Keep others from adding runs to these jobs; return the ids of those already locked."""

    def count_unfinished(self, conn: Connection, job_ids: Sequence[str]) -> dict[str, LiveCounts]:
        """Count each job's running and queued executions, omitting jobs with none.

        Those that wait for their parents are not counted.
        """

    def planned_fires(
        self, conn: Connection, since: Mapping[str, Millis], *, until: Millis
    ) -> Iterable[tuple[str, Millis]]:
        """Return (job id, fire time) of scheduled executions from ``since[job]`` to ``until``."""

    def insert_executions(self, conn: Connection, executions: Sequence[Execution]) -> set[str]:
        """Insert executions; skip and return the ids that already exist."""

    def move_timers(self, conn: Connection, moves: Iterable[tuple[Timer, Millis]]) -> None:
        """Reschedule timers, except those whose ``fire_at`` has changed since they were read."""

    def delete_timers(self, conn: Connection, ids: Sequence[str]) -> None:
        """Delete timers locked by ``due_timers``, by job id."""

    def mark_claimed(self, conn: Connection, incarnation: str, ids: Sequence[str]) -> None:
        """Mark pending executions as claimed."""

    # --- hand-over

    def lock_executions(self, conn: Connection, ids: Sequence[str]) -> Sequence[Row]:
        """Lock executions in id order; return their rows, with the job version last."""

    def mark_deferred(self, conn: Connection, ids: Sequence[str]) -> None:
        """Remove the owner of claimed executions, whose work continues outside the nodes."""

    # --- record

    def store_results(
        self, conn: Connection, results: Sequence[ExecutionUpdate]
    ) -> list[WriteOutcome]:
        """Write each execution result whose expected owner and attempt count still match."""

    def read_minute_counts(self, conn: Connection, minute: Millis, node: str) -> str | None:
        """Lock and return a node's execution counts for one minute."""

    def write_minute_counts(self, conn: Connection, minute: Millis, node: str, data: str) -> None:
        """Upsert a node's execution counts for one minute."""

    def append_journal(self, conn: Connection, row: Row) -> None:
        """Insert a row of ``reliability_journal``, unless its id exists."""

    def one_off_jobs(self, conn: Connection, ids: Sequence[str]) -> Sequence[Row]:
        """Return the id and definition of each given job that fires once, even if deleted."""

    def set_health(self, conn: Connection, rows: Sequence[JobHealth]) -> None:
        """Store each job's health, keeping its start time (``since``) if the state is unchanged."""

    # --- jobs

    def load_jobs(self, conn: Connection, ids: Sequence[str]) -> Sequence[Row]:
        """Return ``READ_JOB_COLUMNS`` rows by id, including deleted jobs."""

    def load_short_jobs(self, conn: Connection, ids: Sequence[str]) -> Sequence[Row]:
        """Like ``load_jobs``, without the definitions that are longer than ``LARGE_SIZE``."""

    def insert_jobs(self, conn: Connection, rows: Sequence[Row]) -> bool:
        """Insert job rows atomically; return ``False`` if an id or name is taken."""

    def replace_job(self, conn: Connection, row: Row) -> bool:
        """Replace a job row, or return ``False`` if its name is taken."""

    def insert_tags(self, conn: Connection, rows: Sequence[tuple[str, str]]) -> None:
        """Insert ``(tag, job_id)`` rows into the ``job_tags`` table."""

    def insert_timers(self, conn: Connection, rows: Sequence[Row]) -> None:
        """Insert rows into the ``timers`` table."""

    # --- audit

    def insert_audit(self, conn: Connection, rows: Sequence[Row]) -> None:
        """Insert rows into the ``audit`` table."""
