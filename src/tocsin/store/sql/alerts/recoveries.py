"""Whether a job's success is a recovery: no later period went wrong, and nothing is overdue."""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

from sqlalchemy import Connection, bindparam, func, or_, select, text, union

from tocsin.domain.alerts.detection.job_deadlines import START_WITHIN, LostPeriods, list_losses
from tocsin.domain.alerts.detection.job_signals import recovery_signal
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.recovery import (
    backfill_counts,
    can_recover,
    custom_run_covers,
    makes_up_for,
    stands_for,
)
from tocsin.store.sql.alerts.job_activity import RECENT, find_unrecovered, load_down_subjects
from tocsin.store.sql.alerts.signals import add_signals, find_alerting_subjects
from tocsin.store.sql.backfills.tables import NO_BACKFILL
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.common.rows import try_decode_execution
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.executions.period_runs import load_skipped_ranges
from tocsin.store.sql.executions.tables import LIVE, UNSUCCESSFUL, executions
from tocsin.store.sql.jobs.deadlines import (
    add_lost_periods,
    clear_deadlines,
    lock_deadlines,
    lost_periods,
    request_checks,
)
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.jobs.tables import FAILING, health, timers
from tocsin.store.sql.jobs.views import last_planned_fire
from tocsin.store.sql.periods.reader import read_periods_in

_row = executions.c
_IDS: Any = bindparam("ids", expanding=True)
_IN_RANGE = (
    _row.job_id == bindparam("of"),
    _row.id >= bindparam("first"),
    text(UNSUCCESSFUL),
    _row.finished_at >= bindparam("since"),
)
_FAILING = select(health.c.job_id, health.c.since).where(in_ids(health.c.job_id), text(FAILING))
_LATEST_FAILURES = (
    select(executions)
    .where(
        *_IN_RANGE,
        text(NO_BACKFILL),
        _row.state == State.FAILED.value,
        # Ids begin with a timestamp, and `before` is just after the end of the searched time. A run
        # with a later id was created while the clock was ahead, and must not block the job's
        # recovery.
        _row.id < bindparam("before"),
        _row.id.not_in(_IDS),
    )
    .order_by(func.coalesce(_row.original_fire_time, _row.fire_time).desc())
    .limit(RECENT)
)
_LOSSES = (
    select(executions)
    .where(*_IN_RANGE, _row.trigger == TriggerKind.SCHEDULE.value)
    .order_by(_row.id.desc())
    .limit(RECENT)
)
_WITH_OTHER_WORK = union(
    select(_row.job_id).where(_row.job_id.in_(_IDS), text(LIVE), _row.due <= bindparam("now")),
    select(timers.c.job_id).where(
        timers.c.job_id.in_(_IDS),
        or_(timers.c.due_at <= bindparam("now"), timers.c.fire_at <= bindparam("long_ago")),
    ),
)


def counts_for_job(tx: Transaction, success: Execution) -> bool:
    """Whether a backfill's success counts for the health of its job.

    It does if the job's own run of that period did not succeed, or if the period is the latest that
    was scheduled.
    """
    now = success.finished_at or success.due
    job = _load_job(tx, success.job_id)
    latest = last_planned_fire(tx.conn, success.job_id, until=now)
    skipped = _find_skipped_range(tx.conn, success)
    reader = read_periods_in(tx, now)
    return job is not None and backfill_counts(reader, job, success, latest, skipped)


def omit_custom_successes(tx: Transaction, results: Sequence[Execution]) -> Sequence[Execution]:
    """Leave out the successes with a custom body, parameters or hosts, if their job is failing.

    Such a run does other work than the job's usual one, so it must not end the job's alert.
    """
    unusual = [run for run in results if run.input is not None or run.context is not None]
    custom = {run.job_id for run in unusual if run.is_custom and run.state is State.SUCCEEDED}
    if not custom:
        return results
    conn, jobs = tx.conn, load_jobs(tx.conn, tx.cache, custom)
    limited = {
        run.id: run.job_id
        for run in unusual
        if run.job_id in jobs
        and run.state is State.SUCCEEDED
        and not can_recover(jobs[run.job_id], run)
    }
    troubles: dict[str, list[Execution | None]] = defaultdict(list)
    for failed in (run for run in results if run.state is State.FAILED):
        troubles[failed.job_id].append(failed)
    now = max(run.finished_at or 0 for run in results)
    reader = read_periods_in(tx, now)
    for part in sorted_chunks(limited.values()):
        for subject in load_down_subjects(conn, part):
            run_id = subject.execution_id
            troubles[subject.id].append(reader.load_execution(run_id) if run_id else None)
        for job_id, since in conn.execute(_FAILING, {"ids": part}).all():
            troubles[job_id] += _load_failures(conn, job_id, since, first=0, last=now)
    return [
        run
        for run in results
        if run.id not in limited
        or all(custom_run_covers(run, trouble) for trouble in troubles[run.job_id])
    ]


def success_makes_up_for(
    tx: Transaction, success: Execution, failures: Sequence[Execution]
) -> bool:
    """Whether a success ends its job's consecutive failures."""
    job = _load_job(tx, success.job_id)
    reader = read_periods_in(tx, success.finished_at or success.due)
    return job is None or makes_up_for(reader, job, success, failures)


def load_earlier_failures(
    tx: Transaction, results: Sequence[Execution]
) -> dict[str, list[Execution]]:
    """Load, by job id, the stored failures that may keep a job down despite a new success.

    They are the failed runs of failing jobs with a success in ``results``, created after the
    earliest period among the job's results. Failures that are in ``results`` are left out.
    """
    succeeded = (run.job_id for run in results if run.state is State.SUCCEEDED)
    failing = {
        row.job_id: row.since
        for part in sorted_chunks(succeeded)
        for row in tx.conn.execute(_FAILING, {"ids": part})
    }
    by_job = defaultdict(list)
    for run in results if failing else ():
        if run.job_id in failing:
            by_job[run.job_id].append(run)
    found = {}
    for job_id, own in by_job.items():
        first = min(run.logical_time for run in own) + 1
        now = max(run.finished_at or 0 for run in own)
        found[job_id] = _load_failures(
            tx.conn, job_id, failing[job_id], first=first, last=now, besides=own
        )
    return found


def _load_job(tx: Transaction, job_id: str) -> Job | None:
    return load_jobs(tx.conn, tx.cache, [job_id]).get(job_id)


def _load_failures(
    conn: Connection,
    job_id: str,
    since: Millis,
    *,
    first: Millis,
    last: Millis,
    besides: Sequence[Execution] = (),
) -> list[Execution]:
    """Load a job's failed runs created in ``[first, last]`` that ended at or after ``since``.

    Returns at most ``RECENT`` runs, latest period first, without those in ``besides``.
    """
    parameters = {
        "of": job_id,
        "since": since,
        "first": min_id_at_time(first),
        "before": min_id_at_time(last + 1),
        "ids": [run.id for run in besides],
    }
    rows = conn.execute(_LATEST_FAILURES, parameters)
    return list(filter(None, map(try_decode_execution, rows)))


def settle_lost_periods(
    conn: Connection, results: Mapping[str, Execution], *, check_again: bool
) -> set[str]:
    """Forget the lost periods that each job's result covers; return the jobs that still have some.

    A *lost* period is one whose run was skipped or cancelled. A result covers it if the result is
    for that period or a later one, or if the period was skipped because it overlapped the result's
    run. With ``check_again``, the next sweep checks the jobs whose deadlines were cleared.
    """
    settled, remaining = [], []
    for row in lock_deadlines(conn, results):
        result = results[row.job_id]
        if result.state is State.FAILED and row.replaced:
            # Replaced runs count as failures towards a rule's threshold, so their count is kept
            # until a success.
            continue
        settled.append(row.job_id)
        if (lost := lost_periods(row)) is not None:
            remaining += _load_other_losses(conn, result, lost)
    clear_deadlines(conn, settled)
    add_lost_periods(conn, remaining)
    if check_again and settled:
        request_checks(conn, settled, max(results[job_id].finished_at or 0 for job_id in settled))
    return {execution.job_id for execution in remaining}


def find_still_overdue(
    tx: Transaction, ids: Collection[str], now: Millis, *, any_job: bool
) -> set[str]:
    """Return the jobs that stay down despite a success, and have the next sweep check them.

    Unless ``any_job`` is set, only jobs with another due run are examined. The others count as
    recovered.
    """
    conn = tx.conn
    found: set[str] = set()
    for part in sorted_chunks(ids):
        parameters = {"ids": part, "now": now, "long_ago": now - START_WITHIN}
        busy = part if any_job else conn.scalars(_WITH_OTHER_WORK, parameters).all()
        found |= find_unrecovered(conn, tx.cache, busy, now)
    request_checks(conn, found, now)
    return found


def end_alerts_of_waits(tx: Transaction, runs: Sequence[Execution]) -> None:
    """End the alerts of jobs whose waiting runs have ended because they were unnecessary.

    A standby's run is unnecessary if the monitored program did the work. The standby may never run
    again, so that ends its alerts for missed and late runs, though not for a failure. A run that an
    edit has removed is no longer late.
    """
    scheduled = [run for run in runs if run.trigger is TriggerKind.SCHEDULE]
    standbys = {
        execution.job_id: execution
        for execution in scheduled
        if execution.reason is Reason.NOT_NEEDED
    }
    behind = settle_lost_periods(tx.conn, standbys, check_again=False)
    # The job's problem may so far exist only as a signal in this transaction, so its type cannot be
    # read from an incident. Each recovery therefore lists the types of problem that it ends.
    signals = [
        replace(recovery_signal(run), ends=(AlertType.MISSED, AlertType.LATE))
        for run in standbys.values()
    ]
    signals += [
        replace(
            recovery_signal(run),
            sign=SignalKind.SET_ASIDE,
            ends=(AlertType.LATE,),
            execution_id=run.id,
        )
        for run in scheduled
        if run.reason is Reason.CHANGED
    ]
    ids = {signal.id for signal in signals} - behind
    down = find_alerting_subjects(tx.conn, ids) | ids & {signal.id for signal in tx.alerts.signals}
    now = max(run.finished_at or 0 for run in runs)
    down -= find_still_overdue(tx, down, now, any_job=False)
    add_signals(tx, [signal for signal in signals if signal.id in down])


def _load_other_losses(conn: Connection, result: Execution, lost: LostPeriods) -> list[Execution]:
    """Load a job's skipped and cancelled runs that ``result`` does not cover, oldest first."""
    is_rerun = result.retry_of is not None or result.original_fire_time is not None
    skipped = _find_skipped_range(conn, result) if is_rerun else None
    first = result.logical_time + 1 if skipped is None else skipped.fire_time
    parameters = {"of": result.job_id, "first": min_id_at_time(first), "since": lost.ended_at}
    rows = reversed(conn.execute(_LOSSES, parameters).all())
    losses = list_losses(filter(None, map(try_decode_execution, rows)), lost)
    return [loss for loss in losses if not stands_for(result, loss)]


def _find_skipped_range(conn: Connection, rerun: Execution) -> Execution | None:
    """Return the execution that records a run's period as one of several skipped fire times."""
    time = rerun.logical_time
    ranges = load_skipped_ranges(conn, rerun.job_id, time, time)
    return next((run for run in ranges if time <= (run.skipped_until or 0)), None)
