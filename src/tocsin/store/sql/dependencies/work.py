"""Notes of what a transaction has changed about dependencies. ``store`` acts on them at its end.

A transaction that touches no parent or child notes nothing, so that step takes no lock and runs no
statement.
"""

from collections.abc import Collection, Sequence

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, exists, select, union_all

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.graph import affects_children
from tocsin.domain.dependencies.pairing import (
    ParentResult,
    find_ignored_results,
    find_report_results,
)
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.executions.run_context import NO_CONTEXT
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.jobs.model import Job, JobSpec, JobStatus
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState, Report, ReportStatus
from tocsin.domain.periods.identity import PeriodKey, find_trigger_id
from tocsin.domain.periods.state import has_failed
from tocsin.domain.schedule.kinds import OnDemand
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.metadata_keys import lock_metadata
from tocsin.store.sql.common.transaction import DependencyWork, Inheritance, Transaction
from tocsin.store.sql.dependencies.handler_links import link_handlers, update_handler_links
from tocsin.store.sql.dependencies.tables import job_parents
from tocsin.store.sql.jobs.related_rows import HAS_CHILDREN, has_row
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.monitors.tables import monitors

_PARENTS = select(jobs.c.id, jobs.c.kind).where(in_ids(jobs.c.id), HAS_CHILDREN)
_MONITOR_PARENTS = select(job_parents.c.parent_id).where(
    in_ids(job_parents.c.job_id), job_parents.c.kind == SubjectKind.MONITOR.value
)
_WITH_CHILDREN = union_all(
    *(
        select(table.c.id).where(
            in_ids(table.c.id), has_row(job_parents.c.parent_id, equal_to=table.c.id)
        )
        for table in (jobs, monitors)
    )
)
_FIRST_PARENT = (
    select(job_parents.c.parent_id)
    .where(in_ids(job_parents.c.parent_id))
    .order_by(job_parents.c.parent_id)
    .limit(1)
)
_HAS_CHILDREN = select(exists().where(job_parents.c.parent_id == bindparam("of")))


def lock_dependencies(conn: Connection) -> None:
    """Take the lock for all links, results and waits.

    Without it, a transaction that stores a parent's result and one that makes a run wait could each
    miss the other's write. To avoid deadlocks, the only lock that the caller may wait for
    afterwards is that of the incidents.
    """
    lock_metadata(conn, "dependencies", "")


def has_children(conn: Connection, parent_id: str) -> bool:
    """Whether any job names a job or monitor in ``after``."""
    return bool(conn.scalar(_HAS_CHILDREN, {"of": parent_id}))


def find_parents(conn: Connection, ids: Collection[str]) -> set[str]:
    """Return those of some stored jobs and monitors that have children."""
    parts = (conn.scalars(_WITH_CHILDREN, {"ids": part}) for part in sorted_chunks(ids))
    return {parent_id for found in parts for parent_id in found}


def find_first_parent(conn: Connection, ids: Collection[str]) -> str | None:
    """Return one of the ids that has children, even if its monitor has just been deleted."""
    return conn.scalar(_FIRST_PARENT, {"ids": sorted(ids)}) if ids else None


def note_waiting_run(tx: Transaction, execution: Execution, now: Millis) -> None:
    """Note that this transaction has inserted an execution that waits for its parents."""
    tx.dependency_work(now).new_runs.append(execution)


def note_changed_runs(tx: Transaction, runs: Sequence[Execution], now: Millis) -> None:
    """Note runs that have ended or begun to repeat a period, if children may wait for them."""
    kinds = {
        row.id: row.kind
        for part in sorted_chunks(run.job_id for run in runs)
        for row in tx.conn.execute(_PARENTS, {"ids": part})
    }
    for run in runs:
        at = max(now, run.finished_at or 0)
        for need in run.parent_wait.needs if run.parent_wait else ():
            # A standby's success counts as the result of its monitor's period, so the runs that
            # wait for that monitor must be checked too.
            if need.standby:
                tx.dependency_work(at).mark_changed(need.id, need.period or 0, MAX_INSTANT)
        is_unscheduled = kinds.get(run.job_id) == OnDemand.name and not run.is_narrowed
        if is_unscheduled or (run.job_id in kinds and run.counts_for_children):
            _note_changed_run(tx.dependency_work(at), run, is_unscheduled=is_unscheduled)
    # A standby that a user has run for a past time records no wait, and so names no period. Check
    # all runs that wait for its monitors.
    for part in sorted_chunks(run.job_id for run in runs if run.original_fire_time):
        for monitor_id in tx.conn.scalars(_MONITOR_PARENTS, {"ids": part}):
            at = max(now, *(run.finished_at or 0 for run in runs))
            tx.dependency_work(at).mark_changed(monitor_id, 0, MAX_INSTANT)


def _note_changed_run(work: DependencyWork, run: Execution, *, is_unscheduled: bool) -> None:
    time, context = run.logical_time, run.context or NO_CONTEXT
    work.mark_changed(run.job_id, min(time, context.since or time), run.skipped_until or time)
    result = ParentResult(parent_id=run.job_id, period=time, at=run.finished_at)
    if run.state is State.SUCCEEDED:
        work.results.append(result)
        if is_unscheduled:
            key = PeriodKey(time, find_trigger_id(run))
            origin = context.origin or run.job_id
            work.inherited.append(Inheritance(run.job_id, key, origin, run.namespace))
    elif run.original_fire_time is not None and has_failed(run):
        work.reopened.append(result)


def note_report(
    tx: Transaction, monitor: Monitor, before: MonitorState, after: MonitorState, report: Report
) -> None:
    """Note the start or result in a report to a monitor that has children."""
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
        periods = (PeriodKey(result.period) for result in results if result.succeeded)
        work.inherited += (
            Inheritance(monitor.id, key, monitor.id, monitor.namespace, monitor.name)
            for key in periods
        )
    if before.health is Health.PAUSED:
        work.edited.setdefault(monitor.id, monitor)


def note_new_jobs(tx: Transaction, new: Sequence[Job]) -> None:
    """Note the new jobs that have parents, and link those that have a failure handler."""
    link_handlers(tx.conn, new)
    for job in new:
        if job.spec.after:
            tx.dependency_work(job.created_at).children[job.id] = job


def note_job_change(
    tx: Transaction, job: Job, old_name: str, old: JobSpec | None, now: Millis
) -> None:
    """Note what an edit or a deletion means for a job as a child, and as a parent.

    ``old`` is ``None`` if the replaced definition is unreadable.
    """
    update_handler_links(tx, job, old_name, old, now)
    if job.spec.after or old is None or old.after:
        tx.dependency_work(now).children[job.id] = job
    if job.status is JobStatus.DELETED:
        tx.dependency_work(now).deleted[job.id] = job.name
        return
    before = replace(job, name=old_name, spec=old or job.spec)
    if old is None or affects_children(before, job):
        tx.dependency_work(now).edited.setdefault(job.id, before)


def note_monitor_change(
    tx: Transaction, before: MonitorWithState, monitor: Monitor, state: MonitorState
) -> None:
    """Note an edit, a pause or the end of a pause of a monitor."""
    paused = {before.state.health is Health.PAUSED, state.health is Health.PAUSED}
    if monitor != before.monitor or len(paused) > 1:
        now = max(monitor.updated_at, state.since)
        tx.dependency_work(now).edited.setdefault(monitor.id, before.monitor)
