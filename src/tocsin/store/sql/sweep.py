"""The periodic scan for jobs and monitors that are down but have raised no alert.

Each ``find_*`` function is read-only, and uses an index that skips healthy jobs and monitors. The
handler defined below it locks and rechecks the rows that were found.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import structlog
from sqlalchemy import Connection, bindparam, exists, func, or_, select, text, union_all, update

from tocsin.domain.alerts.incident import SubjectKind, Trouble
from tocsin.domain.alerts.job_deadlines import (
    START_WITHIN,
    JobDeadline,
    deadline_expiry,
    grace_after_outage,
    is_deadline_met,
    overdue_signal,
    pool_wait_deadline,
)
from tocsin.domain.alerts.job_signals import failure_signal, run_duration_limit
from tocsin.domain.alerts.lifecycle import ONE_OFF_EXPIRY
from tocsin.domain.alerts.monitor_signals import rebuild_down_signal
from tocsin.domain.alerts.policy import FOREVER, AlertPolicy
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.deferred import missing_worker_signal
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.execution import Execution, State
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.job import Job, JobStatus
from tocsin.domain.monitors.model import SHORTEST_OUTAGE
from tocsin.domain.monitors.state import Outage
from tocsin.store.port.monitors import LAST_AVAILABLE_AT
from tocsin.store.sql.claimed_rows import try_decode_execution
from tocsin.store.sql.deferred_rows import decode_attempt
from tocsin.store.sql.deferred_tables import OPEN_ATTEMPT, deferred_attempts
from tocsin.store.sql.incidents import request_review
from tocsin.store.sql.job_cache import JobCache
from tocsin.store.sql.job_deadlines import add_stalled_run_deadlines, clear_deadlines
from tocsin.store.sql.metadata_keys import get_metadata
from tocsin.store.sql.monitoring_rows import MONITOR_STATE, monitor_from_row
from tocsin.store.sql.monitoring_tables import (
    HAS_PENDING,
    NOT_UP,
    OPEN,
    UNCHECKED,
    channel_states,
    incident_subjects,
    incidents,
    job_deadlines,
    monitors,
    notices,
    outages,
    watches,
)
from tocsin.store.sql.policies import load_policies
from tocsin.store.sql.signals import add_signals, lock_incidents, request_full_sweep
from tocsin.store.sql.statements import Statements
from tocsin.store.sql.tables import FAILING, LIVE, executions, health, jobs, timers

log = structlog.stdlib.get_logger("tocsin.store")

CATCH_UP_RECHECK: Millis = 10 * SECOND
"""How often a monitor's missed run is checked again while it is excused by a recent outage."""

RECENT = 20
"""How many of a job's executions are read to describe why it is down."""


def job_is_active(job_id: Any) -> Any:
    """Build the SQL condition that a job is active or completed."""
    return (
        select(jobs.c.status).where(jobs.c.id == job_id).scalar_subquery() == JobStatus.ACTIVE.value
    )


def last_incident_end(subject_id: Any) -> Any:
    """Build a subquery for the time at which a job or monitor left its last incident.

    The value is 0 if there was no incident, and ``FOREVER`` if the incident is ongoing.
    """
    last = func.max(func.coalesce(incident_subjects.c.recovered_at, FOREVER))
    query = select(func.coalesce(last, 0)).where(incident_subjects.c.subject_id == subject_id)
    return query.scalar_subquery()


_LATE_TIMERS = select(timers.c.job_id, timers.c.due_at).where(timers.c.due_at <= bindparam("by"))
_LATE = union_all(
    *(_LATE_TIMERS.where(timers.c.exact == exact) for exact in (False, True)),
    select(executions.c.job_id, executions.c.available_at).where(
        text(LIVE), executions.c.available_at <= bindparam("by")
    ),
).subquery("late")
_WAITING = select(_LATE).where(~exists().where(job_deadlines.c.job_id == _LATE.c.job_id))
_OLDEST_DUE = select(
    jobs.c.id,
    select(timers.c.due_at).where(timers.c.job_id == jobs.c.id).scalar_subquery(),
    select(func.min(executions.c.available_at))
    .where(text(LIVE), executions.c.job_id == jobs.c.id)
    .scalar_subquery(),
).where(jobs.c.id.in_(bindparam("ids", expanding=True)))
_DEADLINES = select(job_deadlines).where(
    text(UNCHECKED), job_deadlines.c.check_at <= bindparam("now")
)
_RECHECK = (
    update(job_deadlines)
    .where(job_deadlines.c.job_id == bindparam("of"))
    .values(check_at=bindparam("at"))
)
_RECENT = (
    select(executions)
    .where(executions.c.job_id == bindparam("of"))
    .order_by(executions.c.id.desc())
    .limit(RECENT)
)
_OLDEST_LIVE = _RECENT.where(text(LIVE)).order_by(None).order_by(executions.c.id).limit(1)
_LAST_OUTAGES = select(outages).order_by(outages.c.started_at.desc()).limit(2)

_FAILING_JOBS = select(health).where(
    text(FAILING),
    # Not if this series of failures has an incident, or had one that a user closed.
    last_incident_end(health.c.job_id) < health.c.since,
    job_is_active(health.c.job_id),
    or_(
        health.c.since > bindparam("expired"),
        select(timers.c.fire_at).where(timers.c.job_id == health.c.job_id).scalar_subquery() > 0,
    ),
)
_IS_SILENT = text(OPEN_ATTEMPT), deferred_attempts.c.data.contains('"silent":true')
_HAS_NO_INCIDENT = (
    executions.c.id == deferred_attempts.c.execution_id,
    executions.c.finished_at.is_(None),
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
_IS_FAILING = select(
    exists().where(health.c.job_id == bindparam("of"), text(FAILING))
    | exists().where(job_deadlines.c.job_id == bindparam("of"))
    | exists().where(executions.c.job_id == bindparam("of"), text(LIVE), _silent_attempts > 0)
)
_DOWN_MONITORS = select(watches.c.monitor_id).where(
    text(NOT_UP),
    watches.c.data.contains('"told":true'),
    last_incident_end(watches.c.monitor_id) < FOREVER,
)
_channel_due = select(channel_states.c.due_at).where(
    channel_states.c.namespace == notices.c.namespace, channel_states.c.channel == notices.c.channel
)
_LEGACY = union_all(
    select(incidents.c.id).where(text(OPEN), ~incidents.c.data.contains('"route":[')),
    select(notices.c.incident_id).where(
        text(HAS_PENDING),
        or_(notices.c.priority.is_(None), _channel_due.scalar_subquery().is_(None)),
    ),
)


def is_job_failing(conn: Connection, job_id: str) -> bool:
    """Whether a job has failed, must succeed by a deadline, or has an unresponsive worker."""
    return bool(conn.scalar(_IS_FAILING, {"of": job_id}))


def find_stalled_jobs(conn: Connection, now: Millis) -> Sequence[str]:
    """Find jobs that have a long overdue timer or execution, but no alert deadline yet."""
    if not has_caught_up_after_outage(conn, now):
        return ()
    return conn.scalars(_WAITING, {"by": now - START_WITHIN}).all()


def add_stalled_job_deadlines(conn: Connection, ids: Sequence[str], now: Millis) -> None:
    """Give each job a deadline to succeed, counted from its oldest overdue run."""
    rows = conn.execute(_OLDEST_DUE, {"ids": ids})
    oldest = {job_id: min(timer or now, run or now) for job_id, timer, run in rows}
    add_stalled_run_deadlines(
        conn, {job_id: due for job_id, due in oldest.items() if due <= now - START_WITHIN}
    )


def find_due_deadlines(conn: Connection, now: Millis) -> Sequence[str]:
    """Find the jobs that may have missed their deadline for a successful run."""
    found = conn.scalars(_DEADLINES, {"now": now}).all()
    return found if found and has_caught_up_after_outage(conn, now) else ()


def check_deadlines(
    conn: Connection, ids: Sequence[str], now: Millis, *, statements: Statements, cache: JobCache
) -> None:
    """Raise alerts for jobs that did not succeed by their deadline; schedule the next checks."""
    job_id = job_deadlines.c.job_id
    failures = select(health.c.failures).where(health.c.job_id == job_id).scalar_subquery()
    query = _DEADLINES.add_columns(
        failures.label("failures"), job_is_active(job_id).label("active")
    )
    # A success deletes the row, so the lock orders this check and that success.
    locked = query.where(job_id.in_(ids)).with_for_update(of=job_deadlines, skip_locked=True)
    rows = conn.execute(locked, {"now": now}).all()
    definitions = cache.decode_rows(statements.load_jobs(conn, ids))
    policies = load_policies(conn)
    for row in rows:
        deadline = JobDeadline(
            job_id=row.job_id, due=row.due, ended_at=row.ended_at, replaced=row.replaced
        )
        recent, job = _recent_executions(conn, row.job_id), definitions.get(row.job_id)
        if not row.active or is_deadline_met(deadline, recent):
            clear_deadlines(conn, [row.job_id])
            continue
        limit = run_duration_limit(job, policies.get(job.namespace, AlertPolicy())) if job else None
        check_at: Millis | None = deadline_expiry(
            deadline, job.spec if job else None, recent, limit
        )
        if job is not None:
            check_at = max(check_at or 0, pool_wait_deadline(deadline, job.spec, recent, now))
        if check_at is not None and check_at <= now:
            add_signals(conn, [overdue_signal(deadline, recent, row.failures or 0, now)])
            check_at = _next_missed_run_time(job, now) if deadline.ended_at is None else None
        conn.execute(_RECHECK, {"of": row.job_id, "at": check_at})


def find_failing_jobs(conn: Connection, now: Millis) -> Sequence[str]:
    """Find failing jobs without an incident, for example after a threshold was lowered."""
    return conn.scalars(_FAILING_JOBS, {"expired": now - ONE_OFF_EXPIRY}).all()


def report_failing_jobs(conn: Connection, ids: Sequence[str], now: Millis) -> None:
    """Evaluate each job's last failure again under the current alert rules."""
    query = _FAILING_JOBS.where(health.c.job_id.in_(ids)).with_for_update(
        of=health, skip_locked=True
    )
    for row in conn.execute(query, {"expired": now - ONE_OFF_EXPIRY}).all():
        last = next(
            (one for one in _recent_executions(conn, row.job_id) if one.state is State.FAILED), None
        )
        if last is None:
            signal = Signal(kind=SubjectKind.JOB, id=row.job_id, sign=SignalKind.DOWN, at=row.since)
            signal = replace(signal, trouble=Trouble.FAILED, count=row.failures)
        else:
            signal = failure_signal(last, count=row.failures, since=row.since)
        add_signals(conn, [signal], now=now)


def find_overdue_jobs(conn: Connection, _now: Millis) -> Sequence[str]:
    """Find jobs with an alert deadline but no incident, e.g. because a rule suppressed it."""
    uncovered = last_incident_end(job_deadlines.c.job_id) <= job_deadlines.c.due
    return conn.scalars(select(job_deadlines.c.job_id).where(uncovered)).all()


def recheck_deadlines(conn: Connection, ids: Sequence[str], now: Millis) -> None:
    """Schedule an immediate check of the jobs' deadlines."""
    conn.execute(_RECHECK, [{"of": job_id, "at": now} for job_id in ids])


def find_overdue_heartbeats(conn: Connection, _now: Millis) -> Sequence[str]:
    """Find running executions whose worker's heartbeat is overdue, and that have no incident."""
    return conn.scalars(_SILENT_RUNS).all()


def report_overdue_heartbeats(conn: Connection, ids: Sequence[str], now: Millis) -> None:
    """Apply the current alert rules to executions whose worker's heartbeat is overdue."""
    query = (
        select(deferred_attempts.c.data, last_incident_end(executions.c.job_id).label("left_at"))
        .where(*_IS_SILENT, *_HAS_NO_INCIDENT, executions.c.id.in_(ids))
        .with_for_update(of=executions, skip_locked=True)
    )
    for row in conn.execute(query).all():
        attempt = decode_attempt(row.data)
        signal = missing_worker_signal(attempt, now)
        if attempt.silent and row.left_at < (signal.since or now):
            add_signals(conn, [signal], now=now)


def find_down_monitors(conn: Connection, _now: Millis) -> Sequence[str]:
    """Find monitors that are down without an open incident."""
    return conn.scalars(_DOWN_MONITORS).all()


def report_down_monitors(conn: Connection, ids: Sequence[str], now: Millis) -> None:
    """Raise alerts for down monitors that have no incident, or schedule them if not yet due."""
    left_at = last_incident_end(monitors.c.id)
    query = (
        _DOWN_MONITORS.add_columns(monitors, watches.c.data, left_at.label("left_at"))
        .where(monitors.c.id == watches.c.monitor_id, monitors.c.id.in_(ids))
        .with_for_update(of=watches, skip_locked=True)
    )
    again_at, caught_up = FOREVER, has_caught_up_after_outage(conn, now)
    for row in conn.execute(query).all():
        try:
            monitor, state = monitor_from_row(row), MONITOR_STATE.load(row.data)
        except StoreCorrupt as error:
            log.error("monitor.unreadable", error=str(error))  # noqa: TRY400  # no traceback needed
            continue
        signal = rebuild_down_signal(monitor, state, row.left_at, now)
        if signal is None:
            continue
        if signal.at <= now and (caught_up or row.left_at < state.since):
            add_signals(conn, [signal], now=now)
        else:
            again_at = min(again_at, signal.at if signal.at > now else now + CATCH_UP_RECHECK)
    if again_at < FOREVER:
        request_full_sweep(conn, again_at)


def find_legacy_incidents(conn: Connection, _now: Millis) -> Sequence[str]:
    """Return the ids of incidents whose row or queued messages are in the version 0.1 format."""
    return conn.scalars(_LEGACY).all()


def upgrade_legacy_incidents(conn: Connection, ids: Sequence[str], _now: Millis) -> None:
    """Schedule version 0.1 incidents for re-evaluation, which rewrites them in the new format."""
    lock_incidents(conn)
    request_review(conn, incidents.c.id.in_(ids))


def has_caught_up_after_outage(conn: Connection, now: Millis) -> bool:
    """Return whether the nodes have had time to start the runs that an outage delayed."""
    running_at = get_metadata(conn, LAST_AVAILABLE_AT)
    if running_at is None or now - int(running_at) > SHORTEST_OUTAGE:
        return False  # An outage has just ended, and is not recorded yet.
    recent = [Outage(start=start, end=end) for start, end in conn.execute(_LAST_OUTAGES)]
    return not recent or abs(now - recent[0].end) >= grace_after_outage(*recent)


def _recent_executions(conn: Connection, job_id: str) -> list[Execution]:
    """Load a job's newest executions, plus its oldest unfinished execution."""
    rows = {
        row.id: row
        for query in (_RECENT, _OLDEST_LIVE)
        for row in conn.execute(query, {"of": job_id})
    }
    found = map(try_decode_execution, rows.values())
    return [one for one in found if one is not None]


def _next_missed_run_time(job: Job | None, now: Millis) -> Millis | None:
    """Return when a job's next scheduled run will count as missed if no node starts it."""
    following = None if job is None else job.spec.schedule.next_after(now)
    return None if following is None else following + START_WITHIN
