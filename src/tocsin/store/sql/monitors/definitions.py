"""Inserting and updating monitor definitions."""

from sqlalchemy import Connection, delete, select, update
from sqlalchemy.exc import IntegrityError

from tocsin.domain.errors import InvalidInput
from tocsin.domain.monitors.model import Monitor
from tocsin.store.port.monitors import monitor_taken_error
from tocsin.store.sql.common.rows import sanitize_text
from tocsin.store.sql.common.upsert import insert_new_rows
from tocsin.store.sql.monitors.rows import monitor_row
from tocsin.store.sql.monitors.tables import monitor_tags, monitors


def write_monitor(conn: Connection, monitor: Monitor, *, before: Monitor | None) -> None:
    """Store a monitor and its tags; raises ``InvalidInput`` on a uniqueness conflict."""
    row = monitor_row(monitor)
    same = monitors.c.id == monitor.id
    try:
        with conn.begin_nested():
            if before is None:
                conn.execute(monitors.insert(), row)
            else:
                conn.execute(update(monitors).where(same).values(row))
    except IntegrityError as error:
        raise _conflict_error(conn, monitor) from error
    if before is not None:
        if before.spec.tags == monitor.spec.tags:
            return
        conn.execute(delete(monitor_tags).where(monitor_tags.c.monitor_id == monitor.id))
    insert_new_rows(conn, monitor_tags, tag_rows(monitor))


def tag_rows(monitor: Monitor) -> list[dict[str, str]]:
    """Encode a monitor's rows of ``monitor_tags``."""
    return [{"tag": sanitize_text(tag), "monitor_id": monitor.id} for tag in monitor.spec.tags]


def _conflict_error(conn: Connection, monitor: Monitor) -> InvalidInput:
    named = (monitors.c.namespace == monitor.namespace, monitors.c.name == monitor.name)
    other = monitors.c.id != monitor.id
    if conn.execute(select(monitors.c.id).where(*named, other)).first() is not None:
        return monitor_taken_error(monitor, "name")
    pinged = monitors.c.ping_id == monitor.ping_id
    if conn.execute(select(monitors.c.id).where(pinged, other)).first() is not None:
        return monitor_taken_error(monitor, "ping_id")
    return monitor_taken_error(monitor, "scheduler_id")
