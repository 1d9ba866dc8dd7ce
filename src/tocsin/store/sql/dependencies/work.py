"""What a transaction has done that concerns dependencies. ``store`` acts on it at the end.

A transaction that concerns none notes nothing, and so takes no lock and runs no statement.
"""

from collections.abc import Sequence

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, exists, select

from tocsin.domain.dependencies.pairing import (
    ParentResult,
    find_ignored_results,
    find_report_results,
)
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.codec import spec_from_json
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState, Report, ReportStatus
from tocsin.domain.schedule.kinds import OnDemand
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.metadata_keys import lock_metadata
from tocsin.store.sql.common.rows import UNREADABLE, load_json
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.tables import job_parents
from tocsin.store.sql.jobs.tables import jobs

_PARENTS = select(jobs.c.id, jobs.c.kind).where(
    in_ids(jobs.c.id),
    select(job_parents.c.job_id)
    .where(job_parents.c.parent_id == jobs.c.id)
    .limit(1)
    .scalar_subquery()
    .is_not(None),
)
_HAS_CHILDREN = select(exists().where(job_parents.c.parent_id == bindparam("of")))


def lock_dependencies(conn: Connection) -> None:
    """Take the lock for all links, results and waits.

    Of two transactions that could each miss the other's write, the second then sees the first.
    To avoid deadlocks, the caller must then wait for no other lock than that of the incidents.
    """
    lock_metadata(conn, "dependencies", "")


def has_children(conn: Connection, parent_id: str) -> bool:
    """Whether any job names a job or monitor in ``after``."""
    return bool(conn.scalar(_HAS_CHILDREN, {"of": parent_id}))


def note_waiting_run(tx: Transaction, execution: Execution, now: Millis) -> None:
    """Note an execution from ``await_parents`` that this transaction has inserted."""
    tx.dependency_work(now).new_runs.append(execution)


def note_job_results(tx: Transaction, results: Sequence[Execution], now: Millis) -> None:
    """Note the successes of jobs that have children."""
    successes = [one for one in results if one.state is State.SUCCEEDED]
    kinds = {
        row.id: row.kind
        for part in sorted_chunks(one.job_id for one in successes)
        for row in tx.conn.execute(_PARENTS, {"ids": part})
    }
    for one in successes:
        is_unscheduled = kinds.get(one.job_id) == OnDemand.name
        if is_unscheduled or (one.job_id in kinds and one.counts_for_children):
            work = tx.dependency_work(max(now, one.finished_at or 0))
            result = ParentResult(parent_id=one.job_id, period=one.logical_time)
            work.results.append(result)
            if is_unscheduled:
                work.unscheduled_successes.append(result)


def note_report(
    tx: Transaction, monitor: Monitor, before: MonitorState, after: MonitorState, report: Report
) -> None:
    """Note the start or result that a report has brought a monitor with children."""
    now = report.at
    if after.health is Health.PAUSED and report.status is not ReportStatus.LOG:
        tx.dependency_work(now).results += find_ignored_results(monitor, report)
        return
    succeeded = after.succeeded_at != before.succeeded_at
    if not succeeded and (after.began_at, after.failed_at) == (before.began_at, before.failed_at):
        return
    work = tx.dependency_work(now)
    results = find_report_results(monitor, before, after, report)
    work.results += results
    if monitor.spec.schedule is None:
        work.unscheduled_successes += [one for one in results if one.succeeded]
    if before.health is Health.PAUSED:
        work.edited.setdefault(monitor.id, monitor)


def note_new_jobs(tx: Transaction, new: Sequence[Job]) -> None:
    """Note the new jobs that have parents."""
    for job in new:
        if job.spec.after:
            tx.dependency_work(job.created_at).children[job.id] = job


def note_job_change(tx: Transaction, job: Job, old_name: str, old_spec: str, now: Millis) -> None:
    """Note what an edit or a deletion means for a job as a child, and as a parent."""
    try:
        old = spec_from_json(load_json(old_spec))
    except UNREADABLE:
        old = None
    if job.spec.after or old is None or old.after:
        tx.dependency_work(now).children[job.id] = job
    if job.status is JobStatus.DELETED:
        tx.dependency_work(now).deleted[job.id] = job.name
    elif old is None or (old_name, old.schedule) != (job.name, job.spec.schedule):
        before = replace(job, name=old_name, spec=old or job.spec)
        tx.dependency_work(now).edited.setdefault(job.id, before)


def note_monitor_change(
    tx: Transaction, before: MonitorWithState, monitor: Monitor, state: MonitorState
) -> None:
    """Note an edit, a pause or the end of a pause of a monitor."""
    paused = {before.state.health is Health.PAUSED, state.health is Health.PAUSED}
    if monitor != before.monitor or len(paused) > 1:
        now = max(monitor.updated_at, state.since)
        tx.dependency_work(now).edited.setdefault(monitor.id, before.monitor)
