"""The periodic scan for jobs and monitors that are down but have raised no alert.

Each ``find_*`` function is read-only, and uses an index that skips healthy jobs and monitors. The
ids that it returns are passed in batches to the next public function in this file, which acts on
them in a write transaction.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import structlog
from sqlalchemy import Connection, bindparam, exists, func, or_, select, text, union_all

from tocsin.domain.alerts.detection.job_deadlines import START_WITHIN
from tocsin.domain.alerts.detection.job_signals import failure_signal
from tocsin.domain.alerts.detection.monitor_signals import (
    dismiss_closed_warning,
    rebuild_down_signal,
)
from tocsin.domain.alerts.detection.overdue_jobs import check_job
from tocsin.domain.alerts.incident import AlertType, Subject, SubjectKind
from tocsin.domain.alerts.incident_lifecycle import ONE_OFF_EXPIRY
from tocsin.domain.alerts.policy.rules import RunLimits
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.deferred.attempts import missing_worker_signal
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.executions.model import State
from tocsin.domain.instant import FOREVER, SECOND, Millis
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.sql.alerts.job_activity import load_activities, load_recent_executions
from tocsin.store.sql.alerts.policies import load_policies
from tocsin.store.sql.alerts.signals import (
    add_signals,
    find_alerting_subjects,
    find_deferred_subjects,
    request_full_sweep,
)
from tocsin.store.sql.alerts.tables import (
    UNCHECKED,
    incident_subjects,
    job_deadlines,
)
from tocsin.store.sql.alerts.unproven_jobs import check_for_proof
from tocsin.store.sql.backfills.tables import NO_BACKFILL
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.json_fields import json_equals
from tocsin.store.sql.common.policy_cache import PolicyCache
from tocsin.store.sql.common.rows import parse_stored_tags
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.deferred.rows import decode_attempt
from tocsin.store.sql.deferred.tables import OPEN_ATTEMPT, deferred_attempts
from tocsin.store.sql.dependencies.tables import parent_waits
from tocsin.store.sql.executions.tables import LIVE, PAST_PARENTS, executions
from tocsin.store.sql.jobs.deadlines import clear_deadlines, request_checks, update_deadline
from tocsin.store.sql.jobs.related_rows import find_jobs_with, has_row
from tocsin.store.sql.jobs.tables import FAILING, health, jobs, timers
from tocsin.store.sql.monitors.listing import IS_ALERTING
from tocsin.store.sql.monitors.outages import has_caught_up_after_outage
from tocsin.store.sql.monitors.rows import MONITOR_STATE, monitor_from_row, state_row
from tocsin.store.sql.monitors.tables import NOT_UP, monitors, watches
from tocsin.store.sql.pools.max_wait_alerts import PoolWaits

log = structlog.stdlib.get_logger("tocsin.store")

CATCH_UP_RECHECK: Millis = 10 * SECOND
"""How often a monitor's missed run is checked again while it is excused by a recent outage."""

_IS_ACTIVE = jobs.c.status.in_([JobStatus.ACTIVE.value, JobStatus.COMPLETED.value]) | (
    (jobs.c.status == JobStatus.RETIRED.value) & jobs.c.paused_version.is_(None)
)


def job_is_active(job_id: Any) -> Any:
    """Build the SQL condition that a job is active, completed, or retired without a pause."""
    return select(jobs.c.id).where(jobs.c.id == job_id, _IS_ACTIVE).scalar_subquery().is_not(None)


def last_incident_end(subject_id: Any) -> Any:
    """Build a subquery for the time at which a job or monitor left its last incident.

    The value is 0 if there was no incident, and ``FOREVER`` if the incident is ongoing.
    """
    end, is_own = incident_subjects.c.recovered_at, incident_subjects.c.subject_id == subject_id
    ongoing = select(func.coalesce(end, FOREVER)).where(is_own, end.is_(None)).limit(1)
    last = select(end).where(is_own, end.is_not(None)).order_by(end.desc()).limit(1)
    return func.coalesce(ongoing.scalar_subquery(), last.scalar_subquery(), 0)


def _select_unchecked_work(*conditions: Any) -> Any:
    """Select the job id and due time of timers, runs and waits for parents that may be overdue.

    They were due by the bound parameter ``by``. Jobs that already have a check scheduled by the
    parameter ``soon`` are left out. ``conditions`` restrict the runs.
    """
    late_timers = select(timers.c.job_id, timers.c.due_at).where(timers.c.due_at <= bindparam("by"))
    late = union_all(
        *(late_timers.where(timers.c.exact == exact) for exact in (False, True)),
        select(executions.c.job_id, executions.c.due).where(
            text(LIVE), text(PAST_PARENTS), executions.c.due <= bindparam("by"), *conditions
        ),
        select(parent_waits.c.job_id, parent_waits.c.check_at).where(
            parent_waits.c.check_at <= bindparam("by")
        ),
    ).subquery("late")
    checked = exists().where(
        job_deadlines.c.job_id == late.c.job_id, job_deadlines.c.check_at <= bindparam("soon")
    )
    return select(late).where(~checked)


_STALLED = _select_unchecked_work()
# Leave out the runs that a node has claimed for their first attempt. That node reports them itself
# if they start late.
_DELAYED = _select_unchecked_work(or_(executions.c.owner.is_(None), executions.c.attempt_count > 0))
_DEADLINES = select(job_deadlines).where(
    text(UNCHECKED), job_deadlines.c.check_at <= bindparam("now")
)

_FAILING_JOBS = select(health).where(
    text(FAILING),
    # Leave a job out if its present series of failures has an open incident, or had one that a user
    # closed.
    last_incident_end(health.c.job_id) < health.c.since,
    job_is_active(health.c.job_id),
    or_(
        health.c.since > bindparam("expired"),
        select(timers.c.fire_at).where(timers.c.job_id == health.c.job_id).scalar_subquery() > 0,
    ),
)
_IS_SILENT = text(OPEN_ATTEMPT), json_equals(deferred_attempts.c.data, "silent", value=True)
_HAS_NO_INCIDENT = (
    executions.c.id == deferred_attempts.c.execution_id,
    executions.c.finished_at.is_(None),
    text(NO_BACKFILL),
    job_is_active(executions.c.job_id),
    last_incident_end(executions.c.job_id) < FOREVER,
)
# A subquery instead of a join, so that PostgreSQL starts from the index of open attempts.
_SILENT_RUNS = select(deferred_attempts.c.execution_id).where(
    *_IS_SILENT, select(executions.c.id).where(*_HAS_NO_INCIDENT).scalar_subquery().is_not(None)
)
_silent_attempts = (
    select(func.count())
    .where(deferred_attempts.c.execution_id == executions.c.id, *_IS_SILENT)
    .correlate(executions)
    .scalar_subquery()
)
_IS_FAILING = (
    has_row(health.c.job_id, text(FAILING))
    | has_row(job_deadlines.c.job_id)
    | has_row(executions.c.job_id, text(LIVE), _silent_attempts > 0)
)
_DOWN_MONITORS = select(watches.c.monitor_id).where(
    text(NOT_UP),
    IS_ALERTING,
    last_incident_end(watches.c.monitor_id) < FOREVER,
)


def select_failing_jobs(conn: Connection, job_ids: Sequence[str]) -> set[str]:
    """Keep those that have failed, must succeed by a deadline, or have an unresponsive worker."""
    return find_jobs_with(conn, _IS_FAILING, job_ids)


def find_stalled_jobs(conn: Connection, now: Millis, cache: PolicyCache) -> Sequence[str]:
    """Find jobs with a run that may be overdue, whether or not it has an execution yet."""
    if not has_caught_up_after_outage(conn, now):
        return ()
    found = conn.scalars(_STALLED, {"by": now - START_WITHIN, "soon": now + START_WITHIN}).all()
    waiting = PoolWaits(conn, now).jobs_waiting_too_long()
    late = _late_jobs(conn, now, cache)
    return [*found, *(waiting - find_alerting_subjects(conn, waiting)), *late]


def _late_jobs(conn: Connection, now: Millis, cache: PolicyCache) -> list[str]:
    """Find jobs with unfinished work that has been due for longer than their rule's ``late``."""
    policies = load_policies(conn, cache)
    least = RunLimits.from_rules(rule for policy in policies.values() for rule in policy.rules).late
    if least is None:
        return []
    oldest: dict[str, Millis] = {}
    for job_id, due in conn.execute(_DELAYED, {"by": now - least, "soon": now}):
        oldest[job_id] = min(due, oldest.get(job_id, due))
    found = []
    definitions = select(jobs.c.id, jobs.c.namespace, jobs.c.name, jobs.c.spec)
    for part in sorted_chunks(oldest):
        for row in conn.execute(definitions.where(jobs.c.id.in_(part))):
            subject = Subject(
                kind=SubjectKind.JOB,
                id=row.id,
                name=row.name,
                tags=tuple(parse_stored_tags(row.spec) or ()),
                trouble=AlertType.LATE,
                since=oldest[row.id],
                last_at=now,
            )
            policy = policies.get(row.namespace)
            if policy is None:
                continue
            late = policy.rule_for(subject).late
            if late is not None and subject.since + late <= now:
                found.append(row.id)
    return found


def check_stalled_jobs(tx: Transaction, ids: Sequence[str], now: Millis) -> None:
    """Check now whether these jobs are overdue, and schedule their further checks."""
    # Lock the jobs, so that a concurrent pause waits for this transaction, sees the new alert and
    # ends it.
    active = select(jobs.c.id).where(jobs.c.id.in_(ids), _IS_ACTIVE)
    locked = tx.conn.scalars(
        active.with_for_update(read=True, key_share=True, skip_locked=True)
    ).all()
    request_checks(tx.conn, locked, now)
    check_deadlines(tx, ids, now)


def find_due_deadlines(conn: Connection, now: Millis) -> Sequence[str]:
    """Find the jobs whose next check is due."""
    found = conn.scalars(_DEADLINES, {"now": now}).all()
    return found if found and has_caught_up_after_outage(conn, now) else ()


def check_deadlines(tx: Transaction, ids: Sequence[str], now: Millis) -> None:
    """Report what is overdue about these jobs, or no longer is; schedule the next checks."""
    conn = tx.conn
    job_id = job_deadlines.c.job_id
    query = _DEADLINES.add_columns(job_is_active(job_id).label("active")).where(job_id.in_(ids))
    # Storing a run's result locks the same row, so this check happens either wholly before or
    # wholly after that result.
    locked = query.with_for_update(of=job_deadlines, skip_locked=True)
    rows = conn.execute(locked, {"now": now}).all()
    # A failure that still waits in the table `signals` is in no incident yet, so this check could
    # not report its recovery. Leave such a job due for the next sweep.
    deferred = find_deferred_subjects(conn, ids)
    active = [row.job_id for row in rows if row.active and row.job_id not in deferred]
    done = [row.job_id for row in rows if not row.active]
    for activity in load_activities(conn, tx.cache, active, now) if active else ():
        check = check_job(activity, now)
        warning, warn_at = check_for_proof(conn, activity, now)
        add_signals(tx, list(filter(None, [check.signal, warning])), now=now)
        check = replace(check, check_at=min(filter(None, [check.check_at, warn_at]), default=None))
        if check.lost is None and check.check_at is None:
            done.append(activity.job_id)
        elif check.lost is None:
            update_deadline(conn, activity.job_id, check_at=check.check_at, ended_at=None)
        else:
            update_deadline(conn, activity.job_id, check_at=check.check_at)
    clear_deadlines(conn, done)


def find_failing_jobs(conn: Connection, now: Millis) -> Sequence[str]:
    """Find failing jobs without an incident, for example after a threshold was lowered."""
    return conn.scalars(_FAILING_JOBS, {"expired": now - ONE_OFF_EXPIRY}).all()


def report_failing_jobs(tx: Transaction, ids: Sequence[str], now: Millis) -> None:
    """Evaluate each job's last failure again under the current alert rules."""
    query = _FAILING_JOBS.where(health.c.job_id.in_(ids)).with_for_update(
        of=health, skip_locked=True
    )
    for row in tx.conn.execute(query, {"expired": now - ONE_OFF_EXPIRY}).all():
        add_signals(tx, [_last_failure(tx.conn, row.job_id, row.since, row.failures)], now=now)


def report_pause_by_rule(tx: Transaction, job_id: str, rule: str, now: Millis) -> None:
    """Announce that an alert rule has paused a job, opening an incident if there is none."""
    failing = tx.conn.execute(
        select(health).where(health.c.job_id == job_id, text(FAILING))
    ).first()
    replaced = tx.conn.scalar(
        select(job_deadlines.c.replaced).where(job_deadlines.c.job_id == job_id)
    )
    since, failures = (failing.since, failing.failures) if failing else (now, 0)
    signal = _last_failure(tx.conn, job_id, since, max(1, failures + (replaced or 0)))
    add_signals(tx, [replace(signal, at=now, paused_by=rule)])


def _last_failure(conn: Connection, job_id: str, since: Millis, count: int) -> Signal:
    for execution in load_recent_executions(conn, job_id):
        if execution.state is State.FAILED:
            return failure_signal(execution, count=count, since=since)
    signal = Signal(kind=SubjectKind.JOB, id=job_id, sign=SignalKind.DOWN, at=since)
    return replace(signal, trouble=AlertType.FAILED, count=count)


def find_overdue_jobs(conn: Connection, _now: Millis) -> Sequence[str]:
    """Return all jobs that have a deadline, to check them again in a full sweep.

    A change of a job's rule, pool or incident can change what is overdue.
    """
    return conn.scalars(select(job_deadlines.c.job_id)).all()


def recheck_deadlines(tx: Transaction, ids: Sequence[str], now: Millis) -> None:
    """Schedule an immediate check of the jobs' deadlines."""
    for job_id in ids:
        update_deadline(tx.conn, job_id, check_at=now)


def find_overdue_heartbeats(conn: Connection, _now: Millis) -> Sequence[str]:
    """Find running executions whose worker's heartbeat is overdue, and that have no incident."""
    return conn.scalars(_SILENT_RUNS).all()


def report_overdue_heartbeats(tx: Transaction, ids: Sequence[str], now: Millis) -> None:
    """Apply the current alert rules to executions whose worker's heartbeat is overdue."""
    query = (
        select(deferred_attempts.c.data, last_incident_end(executions.c.job_id).label("left_at"))
        .where(*_IS_SILENT, *_HAS_NO_INCIDENT, executions.c.id.in_(ids))
        .with_for_update(of=executions, skip_locked=True)
    )
    for row in tx.conn.execute(query).all():
        attempt = decode_attempt(row.data)
        signal = missing_worker_signal(attempt, now)
        if attempt.silent and row.left_at < (signal.since or now):
            add_signals(tx, [signal], now=now)


def find_down_monitors(conn: Connection, _now: Millis) -> Sequence[str]:
    """Find monitors that are down without an open incident."""
    return conn.scalars(_DOWN_MONITORS).all()


def report_down_monitors(tx: Transaction, ids: Sequence[str], now: Millis) -> None:
    """Raise alerts for down monitors that have no incident, or schedule them if not yet due."""
    left_at = last_incident_end(monitors.c.id)
    query = (
        _DOWN_MONITORS.add_columns(monitors, watches.c.data, left_at.label("left_at"))
        .where(monitors.c.id == watches.c.monitor_id, monitors.c.id.in_(ids))
        .with_for_update(of=watches, skip_locked=True)
    )
    again_at, caught_up = FOREVER, has_caught_up_after_outage(tx.conn, now)
    for row in tx.conn.execute(query).all():
        try:
            monitor, state = monitor_from_row(row), MONITOR_STATE.load(row.data)
        except StoreCorrupt as error:
            # The message names the monitor, so a traceback would add nothing.
            log.error("monitor.unreadable", error=str(error))  # noqa: TRY400
            continue
        if dismissed := dismiss_closed_warning(monitor, state, row.left_at):
            own = watches.update().where(watches.c.monitor_id == monitor.id)
            tx.conn.execute(own, state_row(dismissed))
            continue
        signal = rebuild_down_signal(monitor, state, row.left_at, now)
        if signal is None:
            continue
        if signal.at <= now and (caught_up or row.left_at < state.since):
            add_signals(tx, [signal], now=now)
        else:
            again_at = min(again_at, signal.at if signal.at > now else now + CATCH_UP_RECHECK)
    if again_at < FOREVER:
        request_full_sweep(tx, again_at)
