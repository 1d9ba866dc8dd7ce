"""The transaction of a job's edit, pause or deletion."""

from collections import Counter
from collections.abc import Sequence
from typing import Literal

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, delete, select, update

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.alerts.policy.rule_pauses import pausing_rule
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.claims.misfire_and_overlap import Timer, build_timer
from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.job_changes import plan_revision
from tocsin.domain.executions.model import Execution, Reason
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.codec import spec_from_json
from tocsin.domain.jobs.model import DeliveryMode, Job, JobSpec, JobStatus
from tocsin.domain.periods.effects import apply_skip
from tocsin.domain.schedule.kinds import OnDemand
from tocsin.store.port import StorageLimits
from tocsin.store.port.jobs import Rebase, name_taken_problem
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.alerts.renames import rename_in_selectors
from tocsin.store.sql.alerts.signals import (
    add_signals,
    find_alerting_subjects,
    request_full_sweep,
    request_subject_review,
)
from tocsin.store.sql.alerts.sweep import is_job_failing, report_pause_by_rule
from tocsin.store.sql.calendars.stale_copies import require_current_calendar
from tocsin.store.sql.changes.bookkeeping import SIZE, capacity_error, update_required_capability
from tocsin.store.sql.changes.job_changes import begin_revision
from tocsin.store.sql.changes.moved_times import find_skipped_times, hold_times, note_lost_times
from tocsin.store.sql.common.ids import is_id
from tocsin.store.sql.common.rows import (
    UNREADABLE,
    job_row,
    parse_definition,
    storable_job_tags,
    timer_row,
)
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.work import note_job_change
from tocsin.store.sql.executions.period_runs import record_delivery_mode
from tocsin.store.sql.jobs.ahead_timers import AheadTimers
from tocsin.store.sql.jobs.batch_lock import require_no_unfinished_batch
from tocsin.store.sql.jobs.columns import PAUSE_COLUMNS
from tocsin.store.sql.jobs.deadlines import clear_deadlines, request_checks
from tocsin.store.sql.jobs.tables import job_tags, jobs, timers
from tocsin.store.sql.jobs.views import last_planned_fire
from tocsin.store.sql.periods.since_windows import revise_windows
from tocsin.store.sql.results.finished_runs import record_outcomes
from tocsin.store.sql.results.paused_times import begin_pause, continue_pause, finish_pause
from tocsin.store.sql.stats import counters

NO_STORAGE_LIMITS = StorageLimits(max_jobs=2**62, max_bytes=2**62)
_SET_ASIDE = {
    JobStatus.PAUSED: SignalKind.SET_ASIDE,
    JobStatus.CANCELLED: SignalKind.SET_ASIDE,
    JobStatus.DELETED: SignalKind.DELETED,
}


_OLD = (
    select(jobs.c.name, jobs.c.version, jobs.c.status, jobs.c.kind, jobs.c.size, jobs.c.spec)
    .add_columns(jobs.c.namespace, *(jobs.c[name] for name in PAUSE_COLUMNS))
    .where(jobs.c.id == bindparam("job_id"))
    .with_for_update()
)
_FIRE_AT = select(timers.c.fire_at).where(timers.c.job_id == bindparam("job_id")).with_for_update()
_TAGS = select(job_tags.c.tag).where(job_tags.c.job_id == bindparam("job_id"))
_DELETE_TIMER = delete(timers).where(timers.c.job_id == bindparam("job_id"))
_UPDATE_JOB = update(jobs).where(jobs.c.id == bindparam("job_id"))


def change_job(
    tx: Transaction,
    job: Job,
    *,
    if_version: int,
    if_fire_at: Millis | Literal["any"] | None = "any",
    rebase: Rebase | None = None,
    timer: Timer | None,
    limits: StorageLimits,
    cancel_waiting: Reason | None = None,
    closing: Sequence[Execution] = (),
    owed: bool | None = None,
    now: Millis,
    audit: Sequence[AuditEntry] = (),
) -> Sequence[Execution] | None:
    """Implement ``JobStore.change_job``."""
    conn = tx.conn
    if not is_id(job.id):
        return None
    # Lock the timer before the job, in the same order as claims.
    fire_at = conn.execute(_FIRE_AT, {"job_id": job.id}).scalar()
    old = conn.execute(_OLD, {"job_id": job.id}).first()
    if old is None or old.version != if_version:
        return None
    if if_fire_at not in {"any", fire_at}:
        if not (rebase and isinstance(if_fire_at, int) and fire_at and fire_at > if_fire_at):
            return None
        change = rebase(fire_at, last_planned_fire(conn, job.id, until=fire_at - 1))
        if change is None:
            return None
        job, timer, closing = change.job, change.timer, change.closing
    if job.name != old.name or job.status is JobStatus.DELETED:
        require_no_unfinished_batch(tx, job.namespace)
    require_current_calendar(conn, job.namespace, job.spec.schedule, old.spec)
    had_timer = old.status == JobStatus.ACTIVE and old.kind != OnDemand.name
    status = JobStatus.COMPLETED if had_timer and fire_at is None else JobStatus(old.status)
    old_spec = _parse_spec(old.spec)
    before = replace(
        job, spec=old_spec or job.spec, status=status, skipped_fire_at=old.skipped_fire_at
    )
    effect = find_skipped_times(tx, before, job, now)
    job = apply_skip(job, effect)
    if effect.late and timer is not None:
        timer = build_timer(job.id, job.spec, effect.late[0])
    row = job_row(job)
    changes = counters.compute_deltas(
        [(status, old.size, job.namespace)],
        [(job.status, row[SIZE], job.namespace)],
    )
    growth = changes.get(counters.BYTES, 0)
    over = capacity_error(conn, tx.statements, limits, added=Counter(), growth=growth)
    if not tx.statements.replace_job(conn, row):
        raise InvalidInput([name_taken_problem(job, "name")])
    if over is not None:
        raise over
    if job.name != old.name and job.status is not JobStatus.DELETED:
        rename_in_selectors(tx, job, old.name, audit)
    pause = {name: getattr(job, name) for name in PAUSE_COLUMNS}
    if any(getattr(old, name) != value for name, value in pause.items()):
        conn.execute(_UPDATE_JOB, {"job_id": job.id, **pause})
    _change_tags(conn, tx.statements, job)
    update_required_capability(conn, job)
    conn.execute(_DELETE_TIMER, {"job_id": job.id})
    if timer is not None:
        tx.statements.insert_timers(conn, [timer_row(AheadTimers(conn).choose(timer, job.spec))])
    ended = begin_revision(tx, job, plan_revision(old_spec, job, cancel_waiting), now)
    if closing:
        existed = tx.statements.insert_executions(conn, closing)
        ended += [execution for execution in closing if execution.id not in existed]
    if old_spec is not None and old_spec.delivery is not job.spec.delivery:
        was_once = old_spec.delivery is DeliveryMode.AT_MOST_ONCE
        record_delivery_mode(conn, job.id, at_most_once=was_once)
    record_outcomes(tx, ended)
    if old_spec is not None:
        revise_windows(conn, job, old_spec, now)
    note_lost_times(tx, before, job, now)
    hold_times(tx, before, job, effect, now)
    if job.status is JobStatus.PAUSED and status is JobStatus.PAUSED:
        continue_pause(tx, job, now, owed=owed)
    elif job.status is JobStatus.PAUSED:
        by_rule = any(pausing_rule(entry.actor) for entry in audit)
        # The pause was planned a moment ago, and no run records a time that has passed since.
        begin_pause(tx, job, min(now, job.updated_at), by_rule=by_rule, owed=owed)
    elif status is JobStatus.PAUSED:
        finish_pause(tx, job, old.paused_until, now)
    if job.status is JobStatus.DELETED:
        tx.periods.note(job.id, (), now)
    _signal_job_change(tx, job, status, now, audit)
    note_job_change(tx, job, old.name, old_spec, now)
    tx.counter_changes.update(changes)
    write_audit(tx, audit, [old.namespace, job.namespace])
    return ended


def _signal_job_change(
    tx: Transaction, job: Job, was: JobStatus, now: Millis, audit: Sequence[AuditEntry]
) -> None:
    """Update alerts after a job is edited, paused, cancelled or deleted.

    A job that a rule pauses stays in its incident until it is resumed and has succeeded.
    A retirement and its end leave an incident as it is.
    """
    sign = _SET_ASIDE.get(job.status)
    if sign is None or job.status is was or (was is JobStatus.RETIRED and job.is_paused):
        is_down = request_subject_review(tx, job.id, now)
        resumed = is_down and was is JobStatus.PAUSED and not job.is_paused
        if resumed:
            request_checks(tx.conn, [job.id], now)  # It may have succeeded during the pause.
        if resumed or (not is_down and is_job_failing(tx.conn, job.id)):
            request_full_sweep(tx, now)  # Another rule may apply to it now.
        return
    rule = next(filter(None, (pausing_rule(entry.actor) for entry in audit)), None)
    if rule is not None:
        report_pause_by_rule(tx, job.id, rule, now)
    clear_deadlines(tx.conn, [job.id])
    if rule is None and find_alerting_subjects(tx.conn, [job.id]):
        add_signals(tx, [Signal(kind=SubjectKind.JOB, id=job.id, sign=sign, at=now)])


def _parse_spec(text: str) -> JobSpec | None:
    """Decode a stored definition. An edit may replace one that is unreadable."""
    try:
        return spec_from_json(parse_definition(text))
    except UNREADABLE:
        return None


def _change_tags(conn: Connection, statements: Statements, job: Job) -> None:
    old = set(conn.scalars(_TAGS, {"job_id": job.id}))
    new = storable_job_tags(job.spec)
    for tag in sorted(old - new):
        conn.execute(delete(job_tags).where(job_tags.c.tag == tag, job_tags.c.job_id == job.id))
    if new - old:
        statements.insert_tags(conn, [(tag, job.id) for tag in sorted(new - old)])
