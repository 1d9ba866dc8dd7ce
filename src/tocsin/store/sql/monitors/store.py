"""Monitor definitions, report ingestion and deadline checks."""

from collections.abc import Callable, Sequence
from typing import Any, override

from sqlalchemy import Connection, bindparam, delete, func, select, text

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.instant import DAY, MINUTE, Millis
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate, Outage, Report, Transition
from tocsin.domain.numbers.history import Measurement
from tocsin.domain.sources.deadlines import check_released_deadlines
from tocsin.store.port.access import WrongNamespace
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
from tocsin.store.sql.access.namespace_guard import find_wrong_namespace
from tocsin.store.sql.alerts.monitor_problems import store_monitor_problems
from tocsin.store.sql.calendars.stale_copies import (
    require_current_calendars,
)
from tocsin.store.sql.changes.monitors import (
    LOCK_MONITORS,
    UPDATE_STATE,
    delete_locked_monitor,
    edit_locked_monitor,
    record_transitions,
    save_monitor_updates,
)
from tocsin.store.sql.common.base import (
    StoreBase,
    engine_transaction,
    read_method,
    read_transaction,
    write_transaction,
)
from tocsin.store.sql.common.ids import CHUNK, is_id
from tocsin.store.sql.common.metadata_keys import lock_metadata, set_metadata
from tocsin.store.sql.common.rows import sanitize_text
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.work import note_monitor_change, note_report
from tocsin.store.sql.monitors.definitions import write_monitor
from tocsin.store.sql.monitors.listing import count_monitors, list_monitors
from tocsin.store.sql.monitors.outages import load_outages, load_outages_since
from tocsin.store.sql.monitors.reports import (
    add_reports,
    add_transitions,
    delete_future_transitions,
    delete_history_before,
    has_report,
    list_reports,
    list_transitions,
    load_report_body,
    trim_history,
)
from tocsin.store.sql.monitors.rows import (
    FIND_MONITORS,
    MONITOR_STATE,
    decode_monitor,
    parse_monitor_retention,
    state_row,
    try_decode_monitor,
)
from tocsin.store.sql.monitors.tables import (
    CHECK_SCHEDULED,
    monitors,
    outages,
    watches,
)
from tocsin.store.sql.numbers.rows import record_measurements
from tocsin.store.sql.sources.rows import SourceLookup

# These statements are built once, because building them takes longer than running them.
_DUE = (
    FIND_MONITORS.where(text(CHECK_SCHEDULED), watches.c.look_at <= bindparam("now"))
    .order_by(watches.c.look_at, watches.c.monitor_id)
    .limit(bindparam("limit"))
    .with_for_update(of=watches, skip_locked=True)
)
_NEXT = select(watches.c.look_at).where(text(CHECK_SCHEDULED)).order_by(watches.c.look_at).limit(1)


class SqlMonitors(StoreBase, MonitorStore):
    """Stores monitors, their reports and health history, and the outages of Tocsin, in SQL."""

    @override
    @write_transaction
    def add_monitor(
        self,
        tx: Transaction,
        current: MonitorWithState,
        *,
        limit: int,
        transitions: Sequence[Transition] = (),
        audit: Sequence[AuditEntry] = (),
    ) -> None:
        conn = tx.conn
        count = conn.scalar(select(func.count()).select_from(monitors)) or 0
        require_monitor_capacity(count, limit)
        if schedule := current.monitor.spec.schedule:
            require_current_calendars(conn, [(current.monitor.namespace, schedule)])
        write_monitor(conn, current.monitor, before=None)
        conn.execute(
            watches.insert(),
            {"monitor_id": current.monitor.id, "reports": 0, **state_row(current.state)},
        )
        add_transitions(conn, [(current.monitor.id, change) for change in transitions])
        write_audit(tx, audit, [current.monitor.namespace])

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
        matches = monitors.c.ping_id.in_([ping_id for ping_id in ping_ids if is_id(ping_id)])
        found = {
            row.ping_id: try_decode_monitor(row)
            for row in conn.execute(FIND_MONITORS.where(matches)).all()
        }
        return [found.get(ping_id) for ping_id in ping_ids]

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
        return next(iter(_edit_monitors(tx, [monitor_id], change)), None)

    @override
    @write_transaction
    def change_monitors(
        self, tx: Transaction, monitor_ids: Sequence[str], change: MonitorEditor
    ) -> Sequence[MonitorWithState]:
        return _edit_monitors(tx, monitor_ids, change)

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
        # Lock the monitor's state in `watches` before its definition. All writers use that order,
        # which avoids deadlocks.
        if (row := conn.execute(LOCK_MONITORS.where(monitors.c.id == monitor_id)).first()) is None:
            return False
        delete_locked_monitor(tx, row, now)
        write_audit(tx, audit, [row.namespace])
        return True

    @override
    @write_transaction
    def ingest_reports(
        self, tx: Transaction, reports: Sequence[tuple[str, Report]], ingest: ReportHandler
    ) -> Sequence[MonitorWithState | StoreCorrupt | WrongNamespace | None]:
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
        results: list[MonitorWithState | StoreCorrupt | WrongNamespace | None] = []
        stored: list[tuple[str, Report]] = []
        queued: set[tuple[str, str]] = set()
        measurements: list[Measurement] = []
        for monitor_id, report in reports:
            current = by_id.get(monitor_id)
            if report.namespace and (error := _check_sender(report.namespace, current)):
                results.append(error)
                continue
            if report.queued and current is not None:
                if (monitor_id, report.id) in queued or has_report(conn, monitor_id, report.id):
                    results.append(current)
                    continue
                queued.add((monitor_id, report.id))
            if isinstance(current, MonitorWithState):
                step = ingest(current.monitor, current.state, report)
                stored.append((monitor_id, step.report or report))
                if step.measurement is not None:
                    measurements.append(step.measurement)
                if monitor_id in parents:
                    note_report(
                        tx, current.monitor, current.state, step.state, step.report or report
                    )
                if step.transitions or step.signals or step.warnings:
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
                conn.execute(UPDATE_STATE, {"key": key, "reports": total})
        if rows:
            self._statements.update_monitor_states(conn, rows)
        if measurements:
            record_measurements(conn, measurements)
        now = reports[-1][1].at if reports else 0
        record_transitions(tx, steps, now)
        store_monitor_problems(conn, by_id.values(), now)
        return results

    @override
    @engine_transaction
    def check_monitors(
        self, tx: Transaction, check: DeadlineChecker, *, now: Millis, limit: int = 500
    ) -> tuple[int, Millis | None]:
        rows = tx.conn.execute(_DUE, {"now": now, "limit": limit}).all()
        steps = []
        if rows:
            downtime, sources = load_outages(tx.conn), SourceLookup(tx.conn)
            for row in rows:
                current = try_decode_monitor(row)
                if isinstance(current, StoreCorrupt):
                    tx.conn.execute(UPDATE_STATE, {"key": row.id, "look_at": now + MINUTE})
                    continue
                step = check_released_deadlines(
                    check,
                    sources.find(current.monitor),
                    current.monitor,
                    current.state,
                    now=now,
                    outages=downtime,
                )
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
        page = LOCK_MONITORS.order_by(monitors.c.id).limit(CHUNK)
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
        last, found = lock_metadata(tx.conn, LAST_AVAILABLE_AT, str(now)), None
        if last.isdecimal() and now - int(last) > gap:
            found = Outage(start=int(last), end=now)
            tx.conn.execute(outages.insert(), {"started_at": found.start, "ended_at": found.end})
            tx.conn.execute(delete(outages).where(outages.c.ended_at < now - 400 * DAY))
        set_metadata(tx.conn, LAST_AVAILABLE_AT, str(now), if_value=last)
        return found

    @override
    @read_transaction
    def outages(
        self, conn: Connection, since: Millis, until: Millis | None = None
    ) -> Sequence[Outage]:
        return load_outages_since(conn, since, until)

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


def _edit_monitors(
    tx: Transaction, monitor_ids: Sequence[str], change: MonitorEditor
) -> list[MonitorWithState]:
    positions = {monitor_id: position for position, monitor_id in enumerate(monitor_ids)}
    chosen = monitors.c.id.in_([monitor_id for monitor_id in monitor_ids if is_id(monitor_id)])
    rows = tx.conn.execute(LOCK_MONITORS.where(chosen).order_by(monitors.c.id)).all()
    rows = sorted(rows, key=lambda row: positions[row.id])
    return [edit_locked_monitor(tx, row, change) for row in rows]


def _find_first_monitor(conn: Connection, *conditions: Any) -> MonitorWithState | None:
    row = conn.execute(FIND_MONITORS.where(*conditions).limit(1)).first()
    return None if row is None else decode_monitor(row)


def _check_sender(
    namespace: str, current: MonitorWithState | StoreCorrupt | None
) -> WrongNamespace | None:
    readable = [current.monitor.namespace] if isinstance(current, MonitorWithState) else []
    return find_wrong_namespace([namespace], readable)
