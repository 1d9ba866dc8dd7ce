"""Creating the runs of the children of a parent that has no schedule, when that parent succeeds.

Up to ``CHILDREN_PER_PAGE`` children get their runs in the transaction that stores the success. If
there are more, that transaction stores an operation, and maintenance creates the runs page by page.
A *follower* here is a child that gets a run for each such success of its first parent.
"""

from collections import deque
from collections.abc import Sequence
from typing import Any

from sqlalchemy import bindparam, select

from tocsin.domain.dependencies.graph import is_started_by_first_parent
from tocsin.domain.dependencies.reports import audit_report
from tocsin.domain.dependencies.waits import run_after
from tocsin.domain.executions.model import Execution, Reason, State, close_execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reruns import Consent, find_exclusion_reason
from tocsin.store.port.operations import Operation
from tocsin.store.port.write_cost import BYTES_PER_READ, divide_by_cost
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.common.transaction import DependencyWork, Inheritance, Transaction
from tocsin.store.sql.dependencies.followers import CHILDREN
from tocsin.store.sql.dependencies.tables import job_parents
from tocsin.store.sql.dependencies.unfinished_starts import Start, has_unfinished_start, queue_start
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.operations.rows import finish_operation, lock_operation, save_operation
from tocsin.store.sql.periods.reader import SqlPeriodReader
from tocsin.store.sql.results.finished_runs import record_outcomes
from tocsin.store.sql.results.parent_waits import WAITS_PER_TRANSACTION

CHILDREN_PER_PAGE = 200
"""The most children that get their runs at once. A large definition counts as several."""

STARTED_AT_ONCE = 500
"""The most children, over all parents, that one transaction starts. Operations do the rest."""

link = job_parents.c
_PAGE = CHILDREN.where(link.job_id > bindparam("after"), link.job_id <= bindparam("last")).limit(
    bindparam("limit")
)
_NEWEST_CHILD = (
    select(link.job_id).where(link.parent_id == bindparam("of")).order_by(link.job_id.desc())
).limit(1)


def start_followers(tx: Transaction, work: DependencyWork) -> bool:
    """Create children's runs for this transaction's successes; return whether any are postponed."""
    return bool(work.inherited) and _Starter(tx, work).finish(work.inherited)


def continue_start(tx: Transaction, operation: Operation, now: Millis) -> None:
    """Create the runs of an operation's next page of children, and save or finish the operation.

    The parents of the page's children add up to at most ``WAITS_PER_TRANSACTION``. All the new runs
    can therefore be checked in this transaction, so that no later run starts before one of them.
    """
    if (locked := lock_operation(tx.conn, operation)) is None:
        return
    start = Start.decode(locked.state)
    starter = _Starter(tx, tx.dependency_work(now))
    rows, is_last = starter.read_page(start, WAITS_PER_TRANSACTION)
    followers = starter.load_followers(rows)

    def count_parents(row: Any) -> int:
        return len(followers[row.id].spec.after) if row.id in followers else 0

    page = next(divide_by_cost(rows, count_parents, WAITS_PER_TRANSACTION), ())
    if is_last and len(page) == len(rows):
        finish_operation(tx.conn, locked)
    else:
        save_operation(tx.conn, locked._replace(state=start._replace(after=page[-1].id).encode()))
    starter.finish(starter.reach(start.success, page, followers))


class _Starter:
    """Creates runs within one transaction, before ``lock_dependencies``."""

    def __init__(self, tx: Transaction, work: DependencyWork) -> None:
        self._tx = tx
        self._work = work
        self._room = STARTED_AT_ONCE
        self._skipped: list[Execution] = []

    def finish(self, successes: Sequence[Inheritance]) -> bool:
        """Create the children's runs for each success; return whether any went to an operation."""
        conn, has_queued = self._tx.conn, False
        pending = deque(map(Start, dict.fromkeys(successes)))
        while pending:
            start = pending.popleft()
            parent_id = start.success.parent_id
            rows, is_last = self.read_page(start, CHILDREN_PER_PAGE if self._room > 0 else 1)
            if not rows:
                continue
            if is_last and self._room > 0 and not has_unfinished_start(conn, parent_id):
                below = self.reach(start.success, rows, self.load_followers(rows))
                pending.extend(map(Start, below))
            elif last := conn.scalar(_NEWEST_CHILD, {"of": parent_id}):
                queue_start(conn, start._replace(last=last))
                has_queued = True
        if self._skipped:
            record_outcomes(self._tx, self._skipped)
        return has_queued

    def read_page(self, start: Start, limit: int) -> tuple[Sequence[Any], bool]:
        """Return the next page of the successful parent's children, and whether it is the last."""
        parent_id = start.success.parent_id
        values = {"of": parent_id, "after": start.after, "last": start.last, "limit": limit + 1}
        rows = self._tx.conn.execute(_PAGE, values).all()
        page = next(divide_by_cost(rows, _measure, limit), ())
        return page, len(page) == len(rows)

    def load_followers(self, rows: Sequence[Any]) -> dict[str, Job]:
        """Load the children that get a run for this parent's success. A paused one's is skipped."""
        ids = (row.id for row in rows if row.position == 0)
        found = load_jobs(self._tx.conn, self._tx.cache, ids)
        return {job.id: job for job in found.values() if is_started_by_first_parent(job)}

    def reach(
        self, success: Inheritance, rows: Sequence[Any], followers: dict[str, Job]
    ) -> list[Inheritance]:
        """Create the runs of some children for a parent's success.

        If a monitor's report began the chain, each job that it starts gets an audit entry. Returns
        the success once for each of those jobs that has children, so that these get audit entries
        too.
        """
        self._room -= sum(map(_measure, rows))
        jobs = [followers[row.id] for row in rows if row.id in followers]
        if not success.audit_only:
            jobs = self._create_runs(success, jobs)
        if success.monitor_name is None:
            return []
        active = {job.id: job for job in jobs if job.status is JobStatus.ACTIVE}
        entries = audit_report(success.monitor_name, success.key, active.values(), self._work.now)
        write_audit(self._tx, entries, [job.namespace for job in jobs])
        parents = (row.id for row in rows if row.has_children and row.id in active)
        return [success._replace(parent_id=job_id, audit_only=True) for job_id in parents]

    def _create_runs(self, success: Inheritance, jobs: Sequence[Job]) -> list[Job]:
        """Create each job's run for the success's period; return the jobs that got a new one."""
        tx, now, runs = self._tx, self._work.now, []
        wanted = {job.id: job for job in self._omit_covered(jobs, success.key)}
        for job in wanted.values():
            run = run_after(job, success.key, success.origin, now)
            runs.append(
                close_execution(run, State.SKIPPED, Reason.PAUSED, now) if job.is_paused else run
            )
        existed = tx.statements.insert_executions(tx.conn, runs) if runs else set()
        new = [run for run in runs if run.id not in existed]
        self._work.new_runs += [run for run in new if run.live]
        self._skipped += [run for run in new if not run.live]
        return [wanted[run.job_id] for run in new]

    def _omit_covered(self, jobs: Sequence[Job], key: PeriodKey) -> Sequence[Job]:
        """Omit the jobs whose period ``key`` a user has already run or marked."""
        if key.trigger_id:
            return jobs
        reader = SqlPeriodReader(self._tx.conn, self._tx.cache, self._work.now, unstarted=False)
        reader.preload_periods((job.id, key) for job in jobs)
        periods = ((job, reader.load_periods(job, [key])[key]) for job in jobs)
        consent = Consent(self._work.now, unknown=True, by_parent=True)
        return [
            job
            for job, own in periods
            if not ((own.mark or own.decided_by) and find_exclusion_reason(own, consent))
        ]


def _measure(row: Any) -> int:
    return 1 + int(row.size or 0) * CHILDREN_PER_PAGE // BYTES_PER_READ
