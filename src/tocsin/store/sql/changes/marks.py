"""The transaction in which a person marks periods, or a trigger holds one back."""

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.detection.job_signals import attribute_to_mark
from tocsin.domain.alerts.policy.rules import NO_LIMITS
from tocsin.domain.claims.misfire_and_overlap import skipped_execution
from tocsin.domain.dependencies.pairing import ParentResult
from tocsin.domain.errors import NotFound
from tocsin.domain.executions.finished_runs import Outcomes
from tocsin.domain.executions.model import Execution, Reason
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.lifecycle import JobView, plan_skip
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.proof import apply_marked_time
from tocsin.domain.periods import marking
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marks import Mark, MarkKind
from tocsin.domain.periods.same_work import find_pending_time
from tocsin.domain.periods.state import Cause, Period
from tocsin.store.port.periods import MarkResult
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.alerts.recoveries import settle_lost_periods
from tocsin.store.sql.alerts.signals import find_needed_lookups
from tocsin.store.sql.backfills.rows import record_backfill_results
from tocsin.store.sql.changes.jobs import NO_STORAGE_LIMITS, change_job
from tocsin.store.sql.changes.monitors import LOCK_MONITORS, save_monitor_updates
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.work import note_changed_runs
from tocsin.store.sql.executions.unfinished import write_cancellations
from tocsin.store.sql.executions.waiting import lock_waiting_executions
from tocsin.store.sql.jobs.locking import lock_jobs_and_runs
from tocsin.store.sql.monitors.rows import decode_monitor
from tocsin.store.sql.monitors.tables import monitors
from tocsin.store.sql.periods.marks import save_marks
from tocsin.store.sql.periods.reader import read_periods_in
from tocsin.store.sql.periods.since_windows import move_window_past
from tocsin.store.sql.results.finished_runs import record_outcomes
from tocsin.store.sql.results.job_health import update_job_health
from tocsin.store.sql.results.safety_net import end_warnings


def mark_periods(
    tx: Transaction,
    keys: Mapping[str, Sequence[PeriodKey]],
    mark: Mark,
    *,
    monitor: Monitor | None = None,
    audit: Sequence[AuditEntry] = (),
) -> MarkResult:
    """Implement ``PeriodStore.mark_periods``."""
    if monitor is not None:
        _prove_monitor(tx, monitor, keys[monitor.id], mark)
    ids = sorted(keys.keys() - {monitor and monitor.id})
    found = lock_jobs_and_runs(tx, ids)
    if sum(job.status is not JobStatus.DELETED for job in found) < len(ids):
        raise NotFound("a job was deleted during this request; nothing was marked")
    reader, result = read_periods_in(tx, mark.at), MarkResult([], [])
    marked = [(job, marking.select_for_mark(reader, job, keys[job.id], mark)) for job in found]
    entries = [(job, period) for job, periods in marked for period in periods]
    # Another node's clock may be ahead.
    ends = (run.finished_at or 0 for _, period in entries for run in period.runs)
    mark = replace(mark, at=max([mark.at, *ends]))
    for job, period in entries:
        _prevent_runs(tx, job, period, mark, result)
    for job, periods in marked:
        save_marks(tx.conn, job.id, [period.key for period in periods], mark)
        tx.periods.note(job.id, [period.key for period in periods], mark.at)
    stand_ins = [
        marking.as_success(job, period.key, mark.at, period.origin) for job, period in entries
    ]
    record_backfill_results(tx, stand_ins)
    record_outcomes(tx, result.ended)
    for job, periods in marked:
        if periods and job.spec.target.uses_since:
            move_window_past(tx, job, periods, mark.at)
    _act_as_results(tx, stand_ins, mark)
    if monitor is not None:
        save_marks(tx.conn, monitor.id, keys[monitor.id], mark)
        _note_for_children(tx, [(monitor.id, key.time) for key in keys[monitor.id]], mark)
    if entries or monitor:
        write_audit(tx, audit, [subject.namespace for subject in (*found, monitor) if subject])
    return result


def _prove_monitor(
    tx: Transaction, monitor: Monitor, keys: Sequence[PeriodKey], mark: Mark
) -> None:
    row = tx.conn.execute(LOCK_MONITORS.where(monitors.c.id == monitor.id)).first()
    if row is not None and keys:
        state = decode_monitor(row).state
        update = apply_marked_time(monitor, state, max(keys).time, mark.at)
        save_monitor_updates(tx, [(monitor, state, update)], mark.at)


def _prevent_runs(
    tx: Transaction, job: Job, period: Period, mark: Mark, result: MarkResult
) -> None:
    """End a period's waiting runs, and keep the schedule from creating one."""
    conn, time, now = tx.conn, period.key.time, mark.at
    live = [run.id for run in period.runs if run.live]
    if len(waiting := lock_waiting_executions(conn, live)) < len(live):
        raise marking.call_in_progress_error(job, period)
    result.ended.extend(write_cancellations(conn, waiting, Reason.SUPERSEDED, now))
    if period.reason is not Cause.EXPECTED:
        return
    if time <= now:
        record = skipped_execution(job, [time], time, Reason.REQUESTED, now)
        tx.statements.insert_executions(conn, [record])
        result.ended.append(record)
    elif changed := _skip_time(tx, job, time, now):
        result.changed_jobs.append(changed)


def hold_one_off(tx: Transaction, job: Job, now: Millis) -> None:
    """Hold back the coming run of a locked one-off job, because a trigger does its work."""
    if time := find_pending_time(read_periods_in(tx, now), job):
        _skip_time(tx, job, time, now)
        # A mark holds only a later time, but jitter or an outage can delay the run beyond its time.
        mark = Mark(kind=MarkKind.MOVED, at=min(now, time - 1))
        save_marks(tx.conn, job.id, [PeriodKey(time)], mark)


def _skip_time(tx: Transaction, job: Job, time: Millis, now: Millis) -> Job | None:
    """Make a job skip its next time, and return its new version unless it did so already."""
    skip = plan_skip(JobView(job=job, next_fire_at=time, last_execution=None), now=now)
    if skip is None:
        return None
    timer = None if job.is_paused else skip.timer
    change_job(tx, skip.job, if_version=job.version, timer=timer, limits=NO_STORAGE_LIMITS, now=now)
    return skip.job


def _act_as_results(tx: Transaction, stand_ins: Sequence[Execution], mark: Mark) -> None:
    past = [run for run in stand_ins if run.logical_time <= mark.at]
    if mark.kind is MarkKind.DONE:
        note_changed_runs(tx, stand_ins, mark.at)
        results = Outcomes(past, frozenset(), lambda _: True)
        signals = tx.alerts.signals
        earlier = len(signals)
        update_job_health(tx, results, find_needed_lookups(tx.conn), NO_LIMITS, mark.at)
        signals[earlier:] = [attribute_to_mark(signal, mark) for signal in signals[earlier:]]
    else:
        _note_for_children(tx, [(run.job_id, run.logical_time) for run in stand_ins], mark)
        settle_lost_periods(tx.conn, {run.job_id: run for run in past}, check_again=False)
        end_warnings(tx, past)


def _note_for_children(tx: Transaction, periods: Sequence[tuple[str, int]], mark: Mark) -> None:
    work = tx.dependency_work(mark.at)
    for parent_id, time in periods:
        work.mark_changed(parent_id, time, time)
        results = work.results if mark.kind is MarkKind.DONE else work.reopened
        results.append(ParentResult(parent_id=parent_id, period=time, at=mark.at))
