"""A write transaction, with the work that ``finish_transaction`` does before the commit.

A function that takes a ``Transaction`` may cause alerts or affect other jobs. One that takes only a
``Connection`` cannot.
"""

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from sqlalchemy import Connection

from tocsin.domain.alerts.signal import Signal
from tocsin.domain.components.problem import Problem
from tocsin.domain.dependencies.pairing import ParentResult
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import FOREVER, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marks import Pause
from tocsin.store.port.operations import Operation
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.statements import Statements

LOCK_ORDER = (
    "nodes",  # Shared, which blocks revocation.
    "documents",
    "watches",
    "timers",
    "jobs",
    "executions",
    "backfills",
    "tallies",
    "job_windows",
    "success_gaps",
    "health",
    "job_deadlines",
    "number_histories",
    "counters",
    "dependencies",  # `lock_dependencies`
    "last_incident",  # `lock_incidents`
)
"""The order in which a transaction may wait for the rows of tables, and for named locks.

Rows of one table are locked in the order of their key. New jobs insert their ``requests`` first and
then take ``lock_namespace`` and ``lock_capacity``; triggers insert theirs after ``executions``.
Claims lock out of order, but skip locked rows. ``tests/support/store/lock_order.py`` checks the
order, and lists the exceptions. If a deadlock still occurs, the database aborts one transaction,
and it is retried.
"""


@dataclass(slots=True)
class AlertWork:
    """The health changes and incident reviews that a transaction must process before it commits."""

    signals: list[Signal] = field(default_factory=list)
    now: Millis = 0
    ended: list[Execution] = field(default_factory=list)
    """The executions whose output may have to be sent to a channel."""
    reviews: set[str] = field(default_factory=set)
    """The incidents of subjects that were edited."""
    sweep_at: Millis = FOREVER
    """When a full sweep is needed."""
    wake: bool = False
    """Whether the engine has something to send, review or pause after the commit."""


class Inheritance(NamedTuple):
    """A success of a parent without a schedule, which starts a run of each of its followers."""

    parent_id: str
    key: PeriodKey
    origin: str
    namespace: str
    monitor_name: str | None = None
    """Set if a report has brought the success, which is audited for every job that it starts."""
    audit_only: bool = False
    """Whether the parent is one of those jobs, whose followers start only after it."""


@dataclass(slots=True)
class DependencyWork:
    """The changes of one transaction that links, results and waits must follow."""

    now: Millis = 0
    new_runs: list[Execution] = field(default_factory=list)
    results: list[ParentResult] = field(default_factory=list)
    reopened: list[ParentResult] = field(default_factory=list)
    """The periods whose repeat has failed."""
    changed: dict[str, tuple[Millis, Millis]] = field(default_factory=dict)
    """By parent, the first and last time of the periods whose state may have changed."""
    inherited: list[Inheritance] = field(default_factory=list)
    children: dict[str, Job] = field(default_factory=dict)
    """The jobs whose ``after``, ``wait`` or schedule may have changed, by id."""
    edited: dict[str, Job | Monitor] = field(default_factory=dict)
    """Renamed, rescheduled or paused jobs and monitors as they were before, by id."""
    to_check: list[str] = field(default_factory=list)
    """The ids of jobs and monitors whose own waiting runs, and whose children's, need a check."""
    postponed: list[tuple[Monitor, Millis]] = field(default_factory=list)
    """The monitors whose calendar has postponed a run, with its due time."""
    deleted: dict[str, str] = field(default_factory=dict)
    """The names of deleted jobs and monitors, by id."""
    due: list[str] = field(default_factory=list)
    """The ids of waiting executions whose check is due."""
    stale: list[str] = field(default_factory=list)
    """The ids of jobs that must follow an earlier edit of a parent."""
    handler_rename: Operation | None = None
    """The rename of a failure handler, which the next page of its jobs must follow."""
    has_advanced: bool = False
    """Set at the end if any such job has followed, or has moved behind the others."""

    def mark_changed(self, parent_id: str, first: Millis, last: Millis) -> None:
        """Have the runs checked that wait for a parent's periods in ``[first, last]``."""
        low, high = self.changed.get(parent_id, (first, last))
        self.changed[parent_id] = min(first, low), max(last, high)


@dataclass(slots=True)
class PeriodWork:
    """What the list of undone work must follow, besides the runs that have ended."""

    now: Millis = 0
    changed: dict[str, set[PeriodKey]] = field(default_factory=dict)
    released: list[tuple[Job, Execution]] = field(default_factory=list)
    """The scheduled runs whose wait for their parents is over."""
    warnings: dict[str, Problem] = field(default_factory=dict)
    """By job id, the warning about new entries, to be sent unless the job is in an incident."""
    new_statuses: set[str] = field(default_factory=set)
    """The ids of the jobs whose status has changed."""
    ended_pauses: dict[str, Pause] = field(default_factory=dict)
    """By job id, the last part of the pause that has ended."""
    has_latest_entries: bool = False
    """Whether the list was seen to have the latest time of any untracked job."""

    def note(self, job_id: str, keys: Iterable[PeriodKey], now: Millis) -> None:
        """Note periods whose state has changed. Without any, note the deletion of their job."""
        self.now = max(self.now, now)
        self.changed.setdefault(job_id, set()).update(keys)

    def note_status(self, job_id: str, now: Millis) -> None:
        """Note that a job's status has changed."""
        self.now = max(self.now, now)
        self.new_statuses.add(job_id)


@dataclass(slots=True)
class Transaction:
    """One attempt at a write. A retry after a conflict gets a new one."""

    conn: Connection
    statements: Statements
    cache: JobCache
    alerts: AlertWork = field(default_factory=AlertWork)
    periods: PeriodWork = field(default_factory=PeriodWork)
    dependencies: DependencyWork | None = None
    counter_changes: Counter[str] = field(default_factory=Counter)
    """Those of edited jobs. Counter rows are contended, so they are locked after the last job."""
    revised: int = 0
    """The size of the executions that changes of jobs have read, which is limited."""

    def write_counters(self) -> None:
        """Apply ``counter_changes``."""
        if self.counter_changes:
            self.statements.add_to_counters(self.conn, self.counter_changes)
            self.counter_changes.clear()

    def dependency_work(self, now: Millis) -> DependencyWork:
        """Return the work for dependencies. Until the first call, their lock is not needed."""
        work = self.dependencies = self.dependencies or DependencyWork()
        work.now = max(work.now, now)
        return work
