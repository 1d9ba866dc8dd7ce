"""The transaction of the edits, pauses or deletions of jobs."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import groupby
from operator import attrgetter, itemgetter
from typing import Any, Literal

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, delete, select

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.alerts.policy.rule_pauses import pausing_rule
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.claims.claiming_ahead import allow_claim_ahead
from tocsin.domain.claims.misfire_and_overlap import Timer, build_timer
from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.job_changes import plan_revision
from tocsin.domain.executions.model import Execution, Reason
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.codec import spec_from_json
from tocsin.domain.jobs.model import DeliveryMode, Job, JobSpec, JobStatus
from tocsin.domain.periods.effects import Effect, apply_skip
from tocsin.domain.periods.marks import Times
from tocsin.domain.schedule.kinds import OnDemand
from tocsin.store.port import StorageLimits
from tocsin.store.port.jobs import JobWrite, Rebase, name_taken_problem
from tocsin.store.sql.access.audit import write_audits
from tocsin.store.sql.alerts.renames import rename_in_selectors
from tocsin.store.sql.alerts.signals import (
    add_signals,
    find_alerting_subjects,
    request_full_sweep,
    request_subject_review,
)
from tocsin.store.sql.alerts.sweep import report_pause_by_rule, select_failing_jobs
from tocsin.store.sql.calendars.stale_copies import require_current_calendar
from tocsin.store.sql.changes.bookkeeping import SIZE, capacity_error, update_required_capabilities
from tocsin.store.sql.changes.job_changes import begin_revision, lock_revised_jobs
from tocsin.store.sql.changes.moved_times import find_skipped_times, hold_times, note_lost_times
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import is_id
from tocsin.store.sql.common.row_batches import update_rows
from tocsin.store.sql.common.rows import (
    UNREADABLE,
    Row,
    job_row,
    parse_definition,
    storable_job_tags,
    timer_row,
)
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.work import note_job_change
from tocsin.store.sql.executions.period_runs import record_delivery_mode
from tocsin.store.sql.jobs.batch_lock import require_no_unfinished_batch
from tocsin.store.sql.jobs.columns import JOB_COLUMNS, PAUSE_COLUMNS
from tocsin.store.sql.jobs.deadlines import clear_deadlines, request_checks
from tocsin.store.sql.jobs.tables import job_tags, jobs, timers
from tocsin.store.sql.jobs.views import last_planned_fire
from tocsin.store.sql.periods.past_schedules import add_past_schedules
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
    select(jobs.c.id, jobs.c.name, jobs.c.version, jobs.c.status, jobs.c.kind, jobs.c.size)
    .add_columns(jobs.c.spec, jobs.c.namespace, jobs.c.paused_until, jobs.c.skipped_fire_at)
    .where(in_ids(jobs.c.id))
    .order_by(jobs.c.id)
    .with_for_update()
)
_FIRES = (
    select(timers.c.job_id, timers.c.fire_at)
    .where(in_ids(timers.c.job_id))
    .order_by(timers.c.job_id)
    .with_for_update()
)
_TAGS = select(job_tags.c.tag, job_tags.c.job_id).where(in_ids(job_tags.c.job_id))
_DELETE_TAG = delete(job_tags).where(job_tags.c.tag == bindparam("of"), in_ids(job_tags.c.job_id))
_DELETE_TIMERS = delete(timers).where(in_ids(timers.c.job_id))


@dataclass(frozen=True, kw_only=True, slots=True)
class _Edit:
    """A write whose conditions hold, with the locked row that it replaces."""

    write: JobWrite
    job: Job
    timer: Timer | None
    """These two are those of the write, unless the edit skips a time or starts one late."""
    row: Row
    old: Any
    old_spec: JobSpec | None
    before: Job
    """The job with its former definition, status and skipped time."""
    effect: Effect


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
    times: Times | None = None,
    is_bulk: bool = False,
    now: Millis,
    audit: Sequence[AuditEntry] = (),
) -> Sequence[Execution] | None:
    """Implement ``JobStore.change_job``."""
    write = JobWrite(
        job=job,
        if_version=if_version,
        if_fire_at=if_fire_at,
        rebase=rebase,
        timer=timer,
        cancel_waiting=cancel_waiting,
        closing=closing,
        times=times,
        is_bulk=is_bulk,
        now=now,
        audit=audit,
    )
    return change_jobs(tx, [write], limits=limits)[0]


def change_jobs(
    tx: Transaction, writes: Sequence[JobWrite], *, limits: StorageLimits
) -> list[Sequence[Execution] | None]:
    """Make the changes whose conditions hold, or raise the error of any of them.

    Each step handles all jobs before the next begins. That keeps the order of locks, and lets the
    jobs share their statements.
    """
    if not (edits := _lock_and_check(tx, writes)):
        return [None] * len(writes)
    _replace_rows(tx, edits, limits)
    changed = [edit.job for edit in edits]
    _change_tags(tx, changed)
    update_required_capabilities(tx.conn, changed)
    _replace_timers(tx, edits)
    ended = _revise_executions(tx, edits)
    _revise_periods(tx, edits)
    _update_alerts(tx, edits)
    for edit in edits:
        note_job_change(tx, edit.job, edit.old.name, edit.old_spec, edit.write.now)
    write_audits(
        tx, [(edit.write.audit, [edit.old.namespace, edit.job.namespace]) for edit in edits]
    )
    return [ended.get(write.job.id) for write in writes]


def _lock_and_check(tx: Transaction, writes: Sequence[JobWrite]) -> list[_Edit]:
    conn, values = tx.conn, {"ids": [write.job.id for write in writes if is_id(write.job.id)]}
    # Lock the timers before the jobs, in the same order as claims.
    fires = {row.job_id: row.fire_at for row in conn.execute(_FIRES, values)}
    stored = {row.id: row for row in conn.execute(_OLD, values)}
    accepted = [
        (current, old)
        for write in writes
        if (old := stored.get(write.job.id)) is not None
        and old.version == write.if_version
        and (current := _follow_timer(conn, write, fires.get(old.id))) is not None
    ]
    renaming = (
        write.job.namespace
        for write, old in accepted
        if write.job.name != old.name or write.job.status is JobStatus.DELETED
    )
    for namespace in sorted(set(renaming)):
        require_no_unfinished_batch(tx, namespace)
    for write, old in accepted:
        require_current_calendar(conn, write.job.namespace, write.job.spec.schedule, old.spec)
    return [_plan_edit(tx, write, old, has_timer=old.id in fires) for write, old in accepted]


def _follow_timer(conn: Connection, write: JobWrite, fire_at: Millis | None) -> JobWrite | None:
    """Return a write that fits the job's present timer, or ``None`` if it must be planned anew."""
    expected = write.if_fire_at
    if expected in {"any", fire_at}:
        return write
    if not (write.rebase and isinstance(expected, int) and fire_at and fire_at > expected):
        return None
    change = write.rebase(fire_at, last_planned_fire(conn, write.job.id, until=fire_at - 1))
    if change is None:
        return None
    return replace(write, job=change.job, timer=change.timer, closing=change.closing)


def _plan_edit(tx: Transaction, write: JobWrite, old: Any, *, has_timer: bool) -> _Edit:
    job, timer = write.job, write.timer
    had_timer = old.status == JobStatus.ACTIVE and old.kind != OnDemand.name
    status = JobStatus.COMPLETED if had_timer and not has_timer else JobStatus(old.status)
    old_spec = _parse_spec(old.spec)
    before = replace(
        job, spec=old_spec or job.spec, status=status, skipped_fire_at=old.skipped_fire_at
    )
    effect = find_skipped_times(tx, before, job, write.now)
    job = apply_skip(job, effect)
    if effect.late and timer is not None:
        timer = build_timer(job.id, job.spec, effect.late[0])
    return _Edit(
        write=write,
        job=job,
        timer=timer,
        row=job_row(job),
        old=old,
        old_spec=old_spec,
        before=before,
        effect=effect,
    )


def _parse_spec(text: str) -> JobSpec | None:
    """Decode a stored definition. An edit may replace one that is unreadable."""
    try:
        return spec_from_json(parse_definition(text))
    except UNREADABLE:
        return None


def _replace_rows(tx: Transaction, edits: Sequence[_Edit], limits: StorageLimits) -> None:
    conn = tx.conn
    # Room that one job frees does not count, because that job might have come later.
    growth = sum(
        max(0, edit.row[SIZE] - edit.old.size)
        for edit in edits
        if edit.job.status is not JobStatus.DELETED
    )
    over = capacity_error(conn, tx.statements, limits, added=Counter(), growth=growth)
    renamed = [edit for edit in edits if edit.job.name != edit.old.name]
    for edit in renamed:
        if not tx.statements.replace_job(conn, edit.row):
            raise InvalidInput([name_taken_problem(edit.job, "name")])
    if over is not None:
        raise over
    update_rows(conn, jobs, [_list_changing_columns(edit) for edit in edits])
    for edit in renamed:
        if edit.job.status is not JobStatus.DELETED:
            rename_in_selectors(tx, edit.job, edit.old.name, edit.write.audit)
    tx.counter_changes.update(
        counters.compute_deltas(
            [(edit.before.status, edit.old.size, edit.job.namespace) for edit in edits],
            [(edit.job.status, edit.row[SIZE], edit.job.namespace) for edit in edits],
        )
    )


def _list_changing_columns(edit: _Edit) -> dict[str, object]:
    values = dict(zip(JOB_COLUMNS, edit.row, strict=True))
    del values["namespace"], values["name"]
    return values | {name: getattr(edit.job, name) for name in PAUSE_COLUMNS}


def _change_tags(tx: Transaction, changed: Sequence[Job]) -> None:
    stored = tx.conn.execute(_TAGS, {"ids": [job.id for job in changed]})
    old = {(tag, job_id) for tag, job_id in stored}
    new = {(tag, job.id) for job in changed for tag in storable_job_tags(job.spec)}
    for tag, removed in groupby(sorted(old - new), key=itemgetter(0)):
        tx.conn.execute(_DELETE_TAG, {"of": tag, "ids": [job_id for _, job_id in removed]})
    if new - old:
        tx.statements.insert_tags(tx.conn, sorted(new - old))


def _replace_timers(tx: Transaction, edits: Sequence[_Edit]) -> None:
    tx.conn.execute(_DELETE_TIMERS, {"ids": [edit.job.id for edit in edits]})
    timers = (allow_claim_ahead(edit.timer, edit.job.spec) for edit in edits if edit.timer)
    if rows := list(map(timer_row, timers)):
        tx.statements.insert_timers(tx.conn, rows)


def _revise_executions(tx: Transaction, edits: Sequence[_Edit]) -> dict[str, list[Execution]]:
    """Apply the changes to waiting executions, and return the ended ones by job id."""
    revisions = {
        edit.job.id: plan_revision(edit.old_spec, edit.job, edit.write.cancel_waiting)
        for edit in edits
    }
    concerned = lock_revised_jobs(tx, revisions)
    ended: dict[str, list[Execution]] = {}
    for edit in edits:
        job, write, old = edit.job, edit.write, edit.old_spec
        own = begin_revision(tx, job, revisions[job.id], write.now) if job.id in concerned else []
        if write.closing:
            existed = tx.statements.insert_executions(tx.conn, write.closing)
            own += [execution for execution in write.closing if execution.id not in existed]
        if old is not None and old.delivery is not job.spec.delivery:
            was_once = old.delivery is DeliveryMode.AT_MOST_ONCE
            record_delivery_mode(tx.conn, job.id, at_most_once=was_once)
        ended[job.id] = own
    record_outcomes(tx, [run for own in ended.values() for run in own])
    return ended


def _revise_periods(tx: Transaction, edits: Sequence[_Edit]) -> None:
    # `before` has the new definition if the old one is unreadable, and then nothing is recorded.
    add_past_schedules(
        tx.conn, [(edit.job, edit.before.spec.schedule, edit.write.now) for edit in edits]
    )
    for edit in edits:
        revise_windows(tx.conn, edit.job, edit.before.spec, edit.write.now)
    for now, together in groupby(edits, key=attrgetter("write.now")):
        note_lost_times(tx, [(edit.before, edit.job) for edit in together], now)
    for edit in edits:
        hold_times(tx, edit.before, edit.job, edit.effect, edit.write.now)
        _record_status(tx, edit)


def _record_status(tx: Transaction, edit: _Edit) -> None:
    job, before, write, now = edit.job, edit.before, edit.write, edit.write.now
    if job.status is JobStatus.PAUSED and before.status is JobStatus.PAUSED:
        continue_pause(tx, job, now, times=write.times)
    elif job.status is JobStatus.PAUSED:
        by_rule = any(pausing_rule(entry.actor) for entry in write.audit)
        # The pause was planned a moment ago, and no run records a time that has passed since.
        began_at = min(now, job.updated_at)
        begin_pause(tx, job, began_at, by_rule=by_rule, times=write.times, is_bulk=write.is_bulk)
    elif before.status is JobStatus.PAUSED:
        finish_pause(tx, job, edit.old.paused_until, now)
    if job.status is JobStatus.DELETED:
        tx.periods.note(job.id, (), now)
    elif job.status is not before.status:
        tx.periods.note_status(job.id, now)


def _update_alerts(tx: Transaction, edits: Sequence[_Edit]) -> None:
    """Update alerts after jobs are edited, paused, cancelled or deleted.

    A job that a rule pauses stays in its incident until it is resumed and has succeeded.
    A retirement and its end leave an incident as it is.
    """
    edited, stopped, signals = [], [], []
    for edit in edits:
        if (sign := _find_sign(edit.job, edit.before.status)) is None:
            edited.append(edit)
            continue
        stopped.append(edit.job.id)
        rules = (pausing_rule(entry.actor) for entry in edit.write.audit)
        if (rule := next(filter(None, rules), None)) is not None:
            report_pause_by_rule(tx, edit.job.id, rule, edit.write.now)
        else:
            signals.append(
                Signal(kind=SubjectKind.JOB, id=edit.job.id, sign=sign, at=edit.write.now)
            )
    clear_deadlines(tx.conn, stopped)
    alerting = find_alerting_subjects(tx.conn, [edit.job.id for edit in edits])
    add_signals(tx, [signal for signal in signals if signal.id in alerting])
    failing = select_failing_jobs(tx.conn, [edit.job.id for edit in edited])
    for edit in edited:
        job, now = edit.job, edit.write.now
        is_down = job.id in alerting and request_subject_review(tx, job.id, now)
        resumed = is_down and edit.before.status is JobStatus.PAUSED and not job.is_paused
        if resumed:
            request_checks(tx.conn, [job.id], now)  # It may have succeeded during the pause.
        if resumed or (not is_down and job.id in failing):
            request_full_sweep(tx, now)  # Another rule may apply to it now.


def _find_sign(job: Job, was: JobStatus) -> SignalKind | None:
    """Return the signal for a change that takes a job out of its incident."""
    is_new = job.status is not was and not (was is JobStatus.RETIRED and job.is_paused)
    return _SET_ASIDE.get(job.status) if is_new else None
