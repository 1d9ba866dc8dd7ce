"""Monitor definitions, report ingestion and deadline checks."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

from sqlalchemy import Connection, Executable, bindparam, delete, func, select, text, update
from typing_extensions import override

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.instant import DAY, MINUTE, Millis
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate, Outage, Report
from tocsin.store.port.monitors import (
    LAST_AVAILABLE_AT,
    DeadlineChecker,
    MonitorEditor,
    MonitorStore,
    MonitorWithState,
    ReportHandler,
    require_monitor_capacity,
)
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.alerts.signals import (
    add_signals,
    find_alerting_subjects,
    request_full_sweep,
    request_subject_review,
)
from tocsin.store.sql.calendars.stale_copies import (
    require_current_calendar,
    require_current_calendars,
)
from tocsin.store.sql.common.base import (
    StoreBase,
    engine_transaction,
    read_method,
    read_transaction,
    write_transaction,
)
from tocsin.store.sql.common.ids import CHUNK, is_id
from tocsin.store.sql.common.metadata_keys import swap_metadata
from tocsin.store.sql.common.rows import sanitize_text
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.work import note_monitor_change, note_report
from tocsin.store.sql.monitors.definitions import write_monitor
from tocsin.store.sql.monitors.listing import count_monitors, list_monitors
from tocsin.store.sql.monitors.outages import outage_ended_since
from tocsin.store.sql.monitors.reports import (
    add_reports,
    add_transitions,
    delete_future_transitions,
    delete_history_before,
    delete_monitor_history,
    has_report,
    list_reports,
    list_transitions,
    load_report_body,
    trim_history,
)
from tocsin.store.sql.monitors.rows import (
    MONITOR_STATE,
    decode_monitor,
    parse_monitor_retention,
    try_decode_monitor,
)
from tocsin.store.sql.monitors.tables import (
    CHECK_SCHEDULED,
    monitor_tags,
    monitors,
    outages,
    watches,
)
from tocsin.store.sql.reliability.uptime import archive_monitor

# Prebuilt: building these statements takes longer than running them.
FIND_MONITORS = select(monitors, watches.c.reports, watches.c.data).join_from(
    monitors, watches, watches.c.monitor_id == monitors.c.id
)
_LOCKED = FIND_MONITORS.with_for_update(of=watches)
_DUE = (
    FIND_MONITORS.where(text(CHECK_SCHEDULED), watches.c.look_at <= bindparam("now"))
    .order_by(watches.c.look_at, watches.c.monitor_id)
    .limit(bindparam("limit"))
    .with_for_update(of=watches, skip_locked=True)
)
_NEXT = select(watches.c.look_at).where(text(CHECK_SCHEDULED)).order_by(watches.c.look_at).limit(1)
_UPDATE_STATE = update(watches).where(watches.c.monitor_id == bindparam("key"))
_OUTAGES = select(outages).order_by(outages.c.started_at.desc()).limit(100)


class SqlMonitors(StoreBase, MonitorStore):
    """The SQL implementation of ``MonitorStore``."""

    @override
    @write_transaction
    def add_monitor(
        self,
        tx: Transaction,
        current: MonitorWithState,
        *,
        limit: int,
        audit: Sequence[AuditEntry] = (),
    ) -> None:
        conn = tx.conn
        count = conn.scalar(select(func.count()).select_from(monitors)) or 0
        require_monitor_capacity(count, limit)
        if schedule := current.monitor.spec.schedule:
            require_current_calendars(conn, [(current.monitor.namespace, schedule)])
        write_monitor(conn, current.monitor, new=True)
        conn.execute(
            watches.insert(),
            {"monitor_id": current.monitor.id, "reports": 0, **_state_row(current.state)},
        )
        write_audit(conn, self._statements, audit)

    @override
    @read_transaction
    def find_monitor(self, conn: Connection, namespace: str, ref: str) -> MonitorWithState | None:
        by_id = is_id(ref)
        found = _find_first_monitor(conn, monitors.c.id == ref) if by_id else None
        if found is None:
            name = monitors.c.name == sanitize_text(ref)
            found = _find_first_monitor(
                conn, name, monitors.c.namespace == sanitize_text(namespace)
            )
        return found if found is None or found.monitor.namespace == namespace else None

    @override
    @read_transaction
    def find_by_scheduler_id(
        self, conn: Connection, namespace: str, scheduler_id: str
    ) -> MonitorWithState | None:
        return _find_first_monitor(
            conn,
            monitors.c.namespace == sanitize_text(namespace),
            monitors.c.scheduler_id == sanitize_text(scheduler_id),
        )

    @override
    @read_transaction
    def find_by_ping_ids(
        self, conn: Connection, ping_ids: Sequence[str]
    ) -> Sequence[MonitorWithState | StoreCorrupt | None]:
        matches = monitors.c.ping_id.in_([one for one in ping_ids if is_id(one)])
        found = {
            row.ping_id: try_decode_monitor(row)
            for row in conn.execute(FIND_MONITORS.where(matches)).all()
        }
        return [found.get(one) for one in ping_ids]

    @override
    @read_transaction
    def find_by_slug(
        self, conn: Connection, namespace: str, slug: str
    ) -> Sequence[MonitorWithState]:
        same = (
            monitors.c.namespace == sanitize_text(namespace),
            monitors.c.slug == sanitize_text(slug),
        )
        return [decode_monitor(row) for row in conn.execute(FIND_MONITORS.where(*same).limit(2))]

    list_monitors = read_method(list_monitors)
    count_monitors = read_method(count_monitors)

    @override
    @write_transaction
    def change_monitor(
        self, tx: Transaction, monitor_id: str, change: MonitorEditor
    ) -> MonitorWithState | None:
        if not is_id(monitor_id):
            return None
        row = tx.conn.execute(_LOCKED.where(monitors.c.id == monitor_id)).first()
        if row is None:
            return None
        before = decode_monitor(row)
        changed = change(before)
        if changed is None:
            return before
        if changed.monitor != before.monitor:
            require_current_calendar(
                tx.conn, row.namespace, changed.monitor.spec.schedule, row.spec
            )
            write_monitor(tx.conn, changed.monitor, new=False)
        if not request_subject_review(tx, monitor_id) and changed.step.state.alerting:
            # Another rule may apply now, or the deadline after a manual close may have moved.
            request_full_sweep(tx, changed.monitor.updated_at)
        save_monitor_updates(tx, [(changed.monitor, before.state, changed.step)])
        note_monitor_change(tx, before, changed.monitor, changed.step.state)
        write_audit(tx.conn, self._statements, changed.audit)
        return replace(before, monitor=changed.monitor, state=changed.step.state)

    @override
    @write_transaction
    def delete_monitor(
        self,
        tx: Transaction,
        monitor_id: str,
        *,
        now: Millis,
        audit: Sequence[AuditEntry] = (),
    ) -> bool:
        conn = tx.conn
        if not is_id(monitor_id):
            return False
        # Lock `watches` first, like all other writers.
        if (row := conn.execute(_LOCKED.where(monitors.c.id == monitor_id)).first()) is None:
            return False
        tx.dependency_work(now).deleted[monitor_id] = row.name
        archive_monitor(conn, monitor_id, now)
        conn.execute(delete(watches).where(watches.c.monitor_id == monitor_id))
        conn.execute(delete(monitors).where(monitors.c.id == monitor_id))
        conn.execute(delete(monitor_tags).where(monitor_tags.c.monitor_id == monitor_id))
        delete_monitor_history(conn, monitor_id)
        if find_alerting_subjects(conn, [monitor_id]):
            deleted = Signal(
                kind=SubjectKind.MONITOR, id=monitor_id, sign=SignalKind.DELETED, at=now
            )
            add_signals(tx, [deleted])
        write_audit(conn, self._statements, audit)
        return True

    @override
    @write_transaction
    def ingest_reports(
        self, tx: Transaction, reports: Sequence[tuple[str, Report]], ingest: ReportHandler
    ) -> Sequence[MonitorWithState | StoreCorrupt | None]:
        conn = tx.conn
        ids = sorted({monitor_id for monitor_id, _ in reports if is_id(monitor_id)})
        by_id: dict[str, MonitorWithState | StoreCorrupt] = {}
        counts: dict[str, int] = {}
        parents: set[str] = set()
        for row in self._statements.lock_monitors(conn, ids):
            by_id[row.id], counts[row.id] = try_decode_monitor(row), row.reports
            if row.has_children:
                parents.add(row.id)
        steps: list[tuple[Monitor, MonitorState, MonitorUpdate]] = []
        results: list[MonitorWithState | StoreCorrupt | None] = []
        stored: list[tuple[str, Report]] = []
        queued: set[tuple[str, str]] = set()
        for monitor_id, report in reports:
            current = by_id.get(monitor_id)
            if report.queued and current is not None:
                if (monitor_id, report.id) in queued or has_report(conn, monitor_id, report.id):
                    results.append(current)
                    continue
                queued.add((monitor_id, report.id))
            if isinstance(current, MonitorWithState):
                step = ingest(current.monitor, current.state, report)
                stored.append((monitor_id, step.report or report))
                if monitor_id in parents:
                    note_report(
                        tx, current.monitor, current.state, step.state, step.report or report
                    )
                if step.transitions or step.signals:
                    steps.append((current.monitor, current.state, step))
                current = MonitorWithState(
                    monitor=current.monitor, state=step.state, reports=current.reports + 1
                )
                by_id[monitor_id] = current
            elif current is not None:
                stored.append((monitor_id, report))
            results.append(current)
        rows = []
        for key, total in add_reports(conn, self._statements, stored, counts).items():
            current = by_id[key]
            if isinstance(current, MonitorWithState):
                trim_history(conn, key, counts[key], total, current.monitor.spec.max_reports)
                of = current.state
                rows.append(
                    (key, of.health._value_, of.due_at, of.check_at, total, MONITOR_STATE.dump(of))
                )
            else:
                trim_history(conn, key, counts[key], total, None)
                conn.execute(_UPDATE_STATE, {"key": key, "reports": total})
        if rows:
            self._statements.update_monitor_states(conn, rows)
        _record_transitions(tx, steps, reports[-1][1].at if reports else 0)
        return results

    @override
    @engine_transaction
    def check_monitors(
        self, tx: Transaction, check: DeadlineChecker, *, now: Millis, limit: int = 500
    ) -> tuple[int, Millis | None]:
        rows = tx.conn.execute(_DUE, {"now": now, "limit": limit}).all()
        steps = []
        if rows:
            downtime = load_outages(tx.conn)
            for row in rows:
                current = try_decode_monitor(row)
                if isinstance(current, StoreCorrupt):
                    tx.conn.execute(_UPDATE_STATE, {"key": row.id, "look_at": now + MINUTE})
                    continue
                step = check(current.monitor, current.state, now, downtime)
                if current.state.health is Health.PAUSED:
                    note_monitor_change(tx, current, current.monitor, step.state)
                steps.append((current.monitor, current.state, step))
            save_monitor_updates(tx, steps, now)
        if len(rows) == limit:
            return len(rows), now
        return len(rows), tx.conn.execute(_NEXT).scalar()

    @override
    @read_transaction
    def next_monitor_check(self, conn: Connection) -> Millis | None:
        earliest: Millis | None = conn.execute(_NEXT).scalar()
        return earliest

    @override
    @write_transaction
    def rewind_monitors(
        self,
        tx: Transaction,
        change: Callable[[Monitor, MonitorState, Millis], MonitorUpdate | None],
        *,
        after: str | None,
        now: Millis,
    ) -> str | None:
        if after is None:
            tx.conn.execute(delete(outages).where(outages.c.ended_at > now))
        page = _LOCKED.order_by(monitors.c.id).limit(CHUNK)
        if after is not None:
            page = page.where(monitors.c.id > after)
        rows = tx.conn.execute(page).all()
        delete_future_transitions(tx.conn, [row.id for row in rows], now)
        steps = []
        for row in rows:
            current = try_decode_monitor(row)
            if isinstance(current, StoreCorrupt):
                continue
            step = change(current.monitor, current.state, now)
            if step is not None:
                steps.append((current.monitor, current.state, step))
        save_monitor_updates(tx, steps, now)
        return rows[-1].id if len(rows) == CHUNK else None

    @override
    @engine_transaction
    def record_availability(self, tx: Transaction, now: Millis, *, gap: Millis) -> Outage | None:
        last = swap_metadata(tx.conn, LAST_AVAILABLE_AT, str(now))
        if last is None or not last.isdecimal() or now - int(last) <= gap:
            return None
        found = Outage(start=int(last), end=now)
        tx.conn.execute(outages.insert(), {"started_at": found.start, "ended_at": found.end})
        tx.conn.execute(delete(outages).where(outages.c.ended_at < now - 400 * DAY))
        return found

    @override
    @read_transaction
    def outages(self, conn: Connection, since: Millis) -> Sequence[Outage]:
        return load_outages(conn, _OUTAGES.where(outage_ended_since(since)).limit(10_000))[::-1]

    list_reports = read_method(list_reports)
    load_report_body = read_method(load_report_body)
    list_transitions = read_method(list_transitions)

    @override
    @write_transaction
    def purge_reports(
        self, tx: Transaction, *, after: str | None, now: Millis, keep: Millis, limit: int = 1_000
    ) -> str | None:
        page = select(monitors.c.id, monitors.c.spec).order_by(monitors.c.id).limit(limit)
        if after is not None:
            page = page.where(monitors.c.id > after)
        rows = tx.conn.execute(page).all()
        by_retention: dict[Millis, list[str]] = {}
        for row in rows:
            by_retention.setdefault(parse_monitor_retention(row.spec) or keep, []).append(row.id)
        for retention, ids in by_retention.items():
            delete_history_before(tx.conn, ids, now - retention)
        return rows[-1].id if len(rows) == limit else None


def _find_first_monitor(conn: Connection, *conditions: Any) -> MonitorWithState | None:
    row = conn.execute(FIND_MONITORS.where(*conditions).limit(1)).first()
    return None if row is None else decode_monitor(row)


def save_monitor_updates(
    tx: Transaction, steps: Sequence[tuple[Monitor, MonitorState, MonitorUpdate]], now: Millis = 0
) -> None:
    """Store each monitor's new state and health transitions, and queue the resulting alerts."""
    rows = [
        {"key": monitor.id, **_state_row(step.state)}
        for monitor, before, step in steps
        if step.state is not before
    ]
    if rows:
        tx.conn.execute(_UPDATE_STATE, rows)
    _record_transitions(tx, steps, now)


def _record_transitions(
    tx: Transaction, steps: Sequence[tuple[Monitor, MonitorState, MonitorUpdate]], now: Millis
) -> None:
    """Store monitors' health transitions, and queue the resulting alerts."""
    add_transitions(tx.conn, [(of.id, one) for of, _, step in steps for one in step.transitions])
    add_signals(tx, [one for _, _, step in steps for one in step.signals], now=now)


def _state_row(state: MonitorState) -> dict[str, Any]:
    return {
        "health": state.health.value,
        "due_at": state.due_at,
        "look_at": state.check_at,
        "data": MONITOR_STATE.dump(state),
    }


def load_outages(conn: Connection, which: Executable = _OUTAGES) -> list[Outage]:
    """Load outages of Tocsin; by default the last 100."""
    return [Outage(start=row.started_at, end=row.ended_at) for row in conn.execute(which)]
