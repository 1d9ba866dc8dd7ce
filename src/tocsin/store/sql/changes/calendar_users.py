"""Passing the edits of a calendar on to its users."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any

from sqlalchemy import Connection, Select, bindparam, delete, select, text, update

from tocsin.domain.calendars.edits import edit_job, edit_monitor, edit_schedule, find_postponed_run
from tocsin.domain.errors import Conflict, StoreCorrupt
from tocsin.domain.executions.job_changes import plan_revision
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.codec import spec_text
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.codec import monitor_spec_text
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate
from tocsin.domain.schedule.open_days import OpenDays, decode_open_days
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.sql.alerts.signals import request_subject_review
from tocsin.store.sql.calendars.outdated_users import OutdatedUser, is_outdated, load_edit_time
from tocsin.store.sql.calendars.stale_copies import load_open_days
from tocsin.store.sql.changes.job_changes import begin_revision
from tocsin.store.sql.changes.monitors import save_monitor_updates
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.row_batches import update_rows
from tocsin.store.sql.common.rows import dump_json, job_from_row, timer_row
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.work import lock_dependencies
from tocsin.store.sql.executions.tables import LIVE, executions
from tocsin.store.sql.jobs.columns import READ_JOB
from tocsin.store.sql.jobs.tables import NOT_DELETED, jobs, timers
from tocsin.store.sql.monitors.rows import try_decode_monitor
from tocsin.store.sql.monitors.tables import monitors, watches
from tocsin.store.sql.periods.past_schedules import add_past_schedule
from tocsin.store.sql.resources.tables import documents
from tocsin.store.sql.resources.users import (
    load_calendar_silences,
    load_users,
    select_monitor_candidates,
)
from tocsin.store.sql.results.finished_runs import record_outcomes
from tocsin.store.sql.stats import counters

MAX_NAMED = 5

_UPDATE_SILENCE = update(documents).where(
    documents.c.kind == DocumentKind.SILENCE.value,
    documents.c.namespace == bindparam("space"),
    documents.c.name == bindparam("key"),
)


def require_unused_calendar(conn: Connection, namespace: str, name: str) -> None:
    """Raise ``Conflict`` if a schedule uses a calendar."""
    if users := [str(user) for user in load_users(conn, namespace, DocumentKind.CALENDAR, name)]:
        more = f" and {len(users) - MAX_NAMED:,} more" if len(users) > MAX_NAMED else ""
        raise Conflict(
            f"the calendar {name} is used by {', '.join(users[:MAX_NAMED])}{more}; "
            "change or delete them first",
            code="calendar_in_use",
        )


def update_silences(conn: Connection, calendar: Document) -> None:
    """Give a calendar's new days to the silences that use it."""
    namespace, name, now = calendar.namespace, calendar.name, calendar.updated_at
    days = decode_open_days(str(calendar.data["open_days"]))
    silences = {"kind": DocumentKind.SILENCE.value, "namespace": namespace}
    conn.execute(select(documents.c.name).filter_by(**silences).with_for_update())
    rows = []
    for document, schedule in load_calendar_silences(conn, namespace, name):
        recurring = edit_schedule(schedule, days, now + 1).schedule.to_stored_json()
        data = dump_json({**document.data, "recurring": recurring})
        rows.append({"space": namespace, "key": document.name, "data": data})
    if rows:
        conn.execute(_UPDATE_SILENCE, rows)


def update_users(
    tx: Transaction, namespace: str, name: str, users: Sequence[OutdatedUser], now: Millis
) -> None:
    """Give a calendar's days to some users, and revise their timers, deadlines and waiting runs."""
    conn = tx.conn
    if (encoded := load_open_days(conn, namespace, name, shared=True)) is None:
        return
    days = decode_open_days(encoded)
    monitor_ids = [user.id for user in users if not user.is_job]
    steps = _update_monitors(tx, namespace, name, days, now, ids=monitor_ids) if monitor_ids else []
    job_ids = [user.id for user in users if user.is_job]
    edited = _update_jobs(tx, namespace, name, days, now, job_ids=job_ids)
    lock_dependencies(conn)  # Now, because the caller goes on to lock the incidents.
    work = tx.dependency_work(now)
    for monitor, before, step in steps:
        edited.append(monitor.id)
        if due := find_postponed_run(monitor, before, step.state, now):
            work.postponed.append((monitor, due))  # Or its previous success would count.
    work.to_check += edited


def _update_jobs(
    tx: Transaction,
    namespace: str,
    name: str,
    days: OpenDays,
    now: Millis,
    *,
    job_ids: Sequence[str],
) -> list[str]:
    conn = tx.conn
    candidates = select(*READ_JOB).where(text(NOT_DELETED))
    before: list[counters.CountedJob] = []
    after: list[counters.CountedJob] = []
    edited_at = load_edit_time(conn, namespace, name)
    edited: list[str] = []
    ended: list[Execution] = []
    for ids in sorted_chunks(job_ids):
        # Lock the timers before the jobs, in the same order as claims.
        lock_timers = select(timers.c.job_id, timers.c.fire_at).where(timers.c.job_id.in_(ids))
        conn.execute(lock_timers.order_by(timers.c.job_id).with_for_update())
        lock_jobs = select(jobs.c.id, jobs.c.size).where(jobs.c.id.in_(ids)).with_for_update()
        sizes = {row.id: row.size for row in conn.execute(lock_jobs)}
        # An edit that held a lock has replaced the timer's row, so read again.
        fires = {row.job_id: row.fire_at for row in conn.execute(lock_timers.with_for_update())}
        live = select(executions.c.job_id).where(executions.c.job_id.in_(ids), text(LIVE))
        unfinished = set(conn.scalars(live.distinct()))
        rows, new_timers = [], []
        for old in _load_jobs(conn, candidates.where(jobs.c.id.in_(ids)), name, days):
            job, timer = edit_job(old, fires.get(old.id), days, now, edited_at=edited_at)
            edited.append(job.id)
            if job.id in unfinished:
                ended += begin_revision(tx, job, plan_revision(old.spec, job), now)
            if job.spec.target.uses_since:  # Copying the days for every job would cost too much.
                add_past_schedule(conn, job, old.spec.schedule, now)
            rows.append(_changed_columns(job))
            new_timers += [] if timer is None else [timer_row(timer)]
            before.append((old.status, sizes[old.id], namespace))
            after.append((job.status, rows[-1]["size"], namespace))
        if rows:
            update_rows(conn, jobs, rows)
            conn.execute(delete(timers).where(timers.c.job_id.in_([row["id"] for row in rows])))
        if new_timers:
            tx.statements.insert_timers(conn, new_timers)
    if edited:
        record_outcomes(tx, ended)
        tx.statements.add_to_counters(conn, counters.compute_deltas(before, after))
    return edited


def _changed_columns(job: Job) -> dict[str, Any]:
    spec = spec_text(job.spec)
    return {
        "id": job.id,
        "spec": spec,
        "size": len(spec.encode()),
        "status": job.status.value,
        "version": job.version,
        "skipped_fire_at": job.skipped_fire_at,
    }


def _update_monitors(
    tx: Transaction, namespace: str, name: str, days: OpenDays, now: Millis, *, ids: Sequence[str]
) -> list[tuple[Monitor, MonitorState, MonitorUpdate]]:
    query = (
        select_monitor_candidates(namespace, name)
        .where(monitors.c.id.in_(ids))
        .order_by(monitors.c.id)
    )
    # Read again after the lock: a concurrent edit changes the row that is not locked.
    tx.conn.execute(query.with_for_update(of=watches))
    steps = []
    for current in _load_monitors(tx.conn, query, name, days):
        monitor, step = edit_monitor(current.monitor, current.state, days, now)
        steps.append((monitor, current.state, step))
        if current.state.alerting:
            request_subject_review(tx, monitor.id, now)
    if steps:
        rows = [{"id": monitor.id, "spec": monitor_spec_text(monitor)} for monitor, _, _ in steps]
        update_rows(tx.conn, monitors, rows)
        save_monitor_updates(tx, steps, now)
    return steps


def _load_jobs(conn: Connection, query: Select[Any], name: str, days: OpenDays) -> Sequence[Job]:
    found = []
    for row in conn.execute(query):
        with suppress(StoreCorrupt):  # The error is reported when the job is read.
            found.append(job_from_row(row))
    return [job for job in found if is_outdated(job.spec.schedule, name, days)]


def _load_monitors(
    conn: Connection, query: Select[Any], name: str, days: OpenDays
) -> Iterator[MonitorWithState]:
    for current in map(try_decode_monitor, conn.execute(query).all()):
        if isinstance(current, MonitorWithState) and is_outdated(
            current.monitor.spec.schedule, name, days
        ):
            yield current
