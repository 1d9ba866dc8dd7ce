"""Changes to monitors whose rows are locked."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from sqlalchemy import bindparam, delete, update

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate
from tocsin.domain.periods.marks import Pause
from tocsin.store.port.monitors import (
    MonitorEditor,
    MonitorWithState,
)
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.alerts.renames import rename_in_selectors
from tocsin.store.sql.alerts.signals import (
    add_signals,
    find_alerting_subjects,
    request_full_sweep,
    request_subject_review,
)
from tocsin.store.sql.calendars.stale_copies import (
    require_current_calendar,
)
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.work import note_monitor_change
from tocsin.store.sql.jobs.batch_lock import require_no_unfinished_batch
from tocsin.store.sql.monitors.definitions import write_monitor
from tocsin.store.sql.monitors.reports import (
    add_transitions,
    delete_monitor_history,
)
from tocsin.store.sql.monitors.rows import (
    FIND_MONITORS,
    decode_monitor,
    state_row,
)
from tocsin.store.sql.monitors.tables import (
    monitor_tags,
    monitors,
    watches,
)
from tocsin.store.sql.numbers.rows import delete_number_histories
from tocsin.store.sql.periods.marks import delete_marks_and_pauses, end_pause, save_pause
from tocsin.store.sql.periods.past_schedules import add_past_schedule, delete_past_schedules
from tocsin.store.sql.reliability.uptime import archive_monitor

# Prebuilt: building these statements takes longer than running them.
LOCK_MONITORS = FIND_MONITORS.with_for_update(of=watches)
UPDATE_STATE = update(watches).where(watches.c.monitor_id == bindparam("key"))


def edit_locked_monitor(tx: Transaction, row: Any, change: MonitorEditor) -> MonitorWithState:
    """Apply an edit to a row of ``LOCK_MONITORS``, and return the resulting monitor."""
    before = decode_monitor(row)
    changed = change(before)
    if changed is None:
        return before
    if changed.monitor.name != before.monitor.name:
        require_no_unfinished_batch(tx, row.namespace)
        rename_in_selectors(tx, changed.monitor, before.monitor.name, changed.audit)
    if changed.monitor != before.monitor:
        require_current_calendar(tx.conn, row.namespace, changed.monitor.spec.schedule, row.spec)
        write_monitor(tx.conn, changed.monitor, before=before.monitor)
        old, now = before.monitor.spec.schedule, changed.monitor.updated_at
        add_past_schedule(tx.conn, changed.monitor, old, now)
    is_down = request_subject_review(tx, row.id, changed.monitor.updated_at)
    if not is_down and changed.step.state.alerting:
        # Another rule may apply now, or the deadline after a manual close may have moved.
        request_full_sweep(tx, changed.monitor.updated_at)
    save_monitor_updates(tx, [(changed.monitor, before.state, changed.step)])
    note_monitor_change(tx, before, changed.monitor, changed.step.state)
    write_audit(tx, changed.audit, [row.namespace, changed.monitor.namespace])
    return replace(before, monitor=changed.monitor, state=changed.step.state)


def delete_locked_monitor(tx: Transaction, row: Any, now: Millis) -> None:
    """Delete a row of ``LOCK_MONITORS`` with its history, and end its alert."""
    conn, monitor_id = tx.conn, row.id
    require_no_unfinished_batch(tx, row.namespace)
    tx.dependency_work(now).deleted[monitor_id] = row.name
    archive_monitor(conn, monitor_id, now)
    conn.execute(delete(watches).where(watches.c.monitor_id == monitor_id))
    conn.execute(delete(monitors).where(monitors.c.id == monitor_id))
    conn.execute(delete(monitor_tags).where(monitor_tags.c.monitor_id == monitor_id))
    delete_monitor_history(conn, monitor_id)
    delete_past_schedules(conn, [monitor_id])
    delete_marks_and_pauses(conn, [monitor_id])
    delete_number_histories(conn, [monitor_id])
    if find_alerting_subjects(conn, [monitor_id]):
        deleted = Signal(kind=SubjectKind.MONITOR, id=monitor_id, sign=SignalKind.DELETED, at=now)
        add_signals(tx, [deleted])


def save_monitor_updates(
    tx: Transaction, steps: Sequence[tuple[Monitor, MonitorState, MonitorUpdate]], now: Millis = 0
) -> None:
    """Store each monitor's new state and health transitions, and queue the resulting alerts."""
    rows = [
        {"key": monitor.id, **state_row(step.state)}
        for monitor, before, step in steps
        if step.state is not before
    ]
    if rows:
        tx.conn.execute(UPDATE_STATE, rows)
    record_transitions(tx, steps, now)


def record_transitions(
    tx: Transaction, steps: Sequence[tuple[Monitor, MonitorState, MonitorUpdate]], now: Millis
) -> None:
    """Store monitors' health transitions, and queue the resulting alerts."""
    add_transitions(
        tx.conn, [(of.id, transition) for of, _, step in steps for transition in step.transitions]
    )
    for monitor, before, step in steps:
        if before.health is not step.state.health and step.state.health is Health.PAUSED:
            pause = Pause(step.state.since, None, by_rule=False, is_bulk=step.is_bulk_pause)
            save_pause(tx.conn, monitor.id, pause)
        elif before.health is not step.state.health and before.health is Health.PAUSED:
            end_pause(tx.conn, monitor.id, step.state.since)
    found = [signal for _, _, step in steps for signal in (*step.signals, *step.warnings)]
    add_signals(tx, found, now=now)
