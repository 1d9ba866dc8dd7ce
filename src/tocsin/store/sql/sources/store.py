"""The SQL implementation of ``SourceStore``."""

from collections.abc import Callable, Sequence
from typing import override

from sqlalchemy import Connection, delete, func, select

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.errors import Conflict, StoreCorrupt
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate
from tocsin.domain.sources.model import Source
from tocsin.domain.sources.names import source_tag
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.port.sources import MonitorBatch, SourceStore
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.calendars.stale_copies import require_current_calendars
from tocsin.store.sql.changes.monitors import (
    LOCK_MONITORS,
    delete_locked_monitor,
    edit_locked_monitor,
    save_monitor_updates,
)
from tocsin.store.sql.common.base import (
    StoreBase,
    read_method,
    read_transaction,
    write_transaction,
)
from tocsin.store.sql.common.ids import CHUNK
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import insert_if_new, insert_new_rows, upsert_rows
from tocsin.store.sql.monitors.definitions import tag_rows
from tocsin.store.sql.monitors.rows import monitor_row, state_row, try_decode_monitor
from tocsin.store.sql.monitors.tables import monitor_tags, monitors, watches
from tocsin.store.sql.resources.tables import documents
from tocsin.store.sql.sources.rows import find_source, list_sources, source_key, source_row


class SqlSources(StoreBase, SourceStore):
    """The SQL implementation of ``SourceStore``."""

    list_sources = read_method(list_sources)

    @override
    @read_transaction
    def find_source(self, conn: Connection, namespace: str, name: str) -> Source | None:
        return find_source(conn, namespace, name)

    @override
    @write_transaction
    def add_source(
        self, tx: Transaction, source: Source, *, audit: Sequence[AuditEntry] = ()
    ) -> None:
        if insert_if_new(tx.conn, documents, source_row(source)):
            write_audit(tx, audit, [source.namespace])

    @override
    @write_transaction
    def change_source(
        self, tx: Transaction, namespace: str, name: str, change: Callable[[Source], Source]
    ) -> Source | None:
        if (before := find_source(tx.conn, namespace, name, lock=True)) is None:
            return None
        if (after := change(before)) != before:
            upsert_rows(tx.conn, documents, [source_row(after)])
        return after

    @override
    @write_transaction
    def delete_source(
        self, tx: Transaction, source: Source, *, audit: Sequence[AuditEntry] = ()
    ) -> None:
        _lock_revision(tx.conn, source)
        tx.conn.execute(delete(documents).filter_by(**source_key(source)))
        write_audit(tx, audit, [source.namespace])

    @override
    @write_transaction
    def save_source_monitors(
        self, tx: Transaction, source: Source, batch: MonitorBatch, *, now: Millis, limit: int
    ) -> Sequence[str]:
        conn = tx.conn
        _lock_revision(conn, source)
        added = _insert_monitors(conn, [current for current, _ in batch.new], limit)
        audit = [entry for current, entry in batch.new if current.monitor.id in added]
        namespaces = {source.namespace, *(current.monitor.namespace for current, _ in batch.new)}
        editors, deleted = dict(batch.edited), dict(batch.deleted)
        if ids := [*editors, *deleted]:
            locked = LOCK_MONITORS.where(monitors.c.id.in_(ids)).order_by(monitors.c.id)
            for row in conn.execute(locked).all():
                namespaces.add(row.namespace)
                if row.id in deleted:
                    delete_locked_monitor(tx, row, now)
                    audit.append(deleted[row.id])
                else:
                    edit_locked_monitor(tx, row, editors[row.id])
        write_audit(tx, audit, namespaces)
        return list(added.values())

    @override
    @write_transaction
    def update_source_states(
        self,
        tx: Transaction,
        source: Source,
        change: Callable[[Monitor, MonitorState, Millis], MonitorUpdate | None],
        *,
        after: str | None,
        now: Millis,
    ) -> str | None:
        tagged = select(monitor_tags.c.monitor_id).filter_by(tag=source_tag(source.name))
        if after is not None:
            tagged = tagged.where(monitor_tags.c.monitor_id > after)
        ids = tx.conn.scalars(tagged.order_by(monitor_tags.c.monitor_id).limit(CHUNK)).all()
        own = monitors.c.id.in_(ids), monitors.c.namespace == source.namespace
        steps = []
        for row in tx.conn.execute(LOCK_MONITORS.where(*own).order_by(monitors.c.id)).all():
            current = try_decode_monitor(row)
            if isinstance(current, StoreCorrupt) or current.monitor.source != source.name:
                continue
            if step := change(current.monitor, current.state, now):
                steps.append((current.monitor, current.state, step))
        save_monitor_updates(tx, steps, now)
        return ids[-1] if len(ids) == CHUNK else None


def _lock_revision(conn: Connection, source: Source) -> None:
    stored = find_source(conn, source.namespace, source.name, lock=True)
    if not stored or (stored.created_at, stored.revision) != (source.created_at, source.revision):
        raise Conflict(
            f"another request has changed the source {source.name}; try again", code="contended"
        )


def _insert_monitors(
    conn: Connection, new: Sequence[MonitorWithState], limit: int
) -> dict[str, str]:
    """Insert the monitors that fit and whose names are free; return their names by id."""
    if not new:
        return {}
    count = conn.scalar(select(func.count()).select_from(monitors)) or 0
    new = new[: max(0, limit - count)]
    wanted = [current.monitor for current in new]
    require_current_calendars(
        conn,
        [(monitor.namespace, monitor.spec.schedule) for monitor in wanted if monitor.spec.schedule],
    )
    insert_new_rows(conn, monitors, [monitor_row(monitor) for monitor in wanted])
    stored = select(monitors.c.id).where(monitors.c.id.in_([monitor.id for monitor in wanted]))
    ids = set(conn.scalars(stored))
    added = [current for current in new if current.monitor.id in ids]
    insert_new_rows(
        conn, monitor_tags, [row for current in added for row in tag_rows(current.monitor)]
    )
    states = [
        {"monitor_id": current.monitor.id, "reports": 0, **state_row(current.state)}
        for current in added
    ]
    insert_new_rows(conn, watches, states)
    return {current.monitor.id: current.monitor.name for current in added}
