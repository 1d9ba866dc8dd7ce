"""Writing, querying and purging the audit log."""

from collections.abc import Sequence
from heapq import nlargest

from sqlalchemy import ColumnElement, Connection, delete, or_, select, text

from tocsin.domain.audit import AuditEntry
from tocsin.domain.instant import Millis
from tocsin.store.port import AuditQuery, Page
from tocsin.store.port.access import ActionQuery
from tocsin.store.sql.access_rows import audit_from_row, audit_row
from tocsin.store.sql.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.rows import sanitize_text
from tocsin.store.sql.scans import build_page, find_scan_end
from tocsin.store.sql.statements import Statements
from tocsin.store.sql.tables import KNOWN_BY_ID, KNOWN_BY_NAME, OF_SILENCE, PAUSING, audit


def write_audit(conn: Connection, statements: Statements, entries: Sequence[AuditEntry]) -> None:
    """Insert audit entries in the transaction of the audited change."""
    if entries:
        statements.insert_audit(conn, [audit_row(entry) for entry in entries])


def delete_oldest_entries(conn: Connection, before: Millis, limit: int) -> int:
    """Delete up to ``limit`` of the oldest audit entries before an instant; return the count."""
    oldest = (
        select(audit.c.id)
        .where(audit.c.id < min_id_at_time(before))
        .order_by(audit.c.id)
        .limit(limit)
    )
    return conn.execute(delete(audit).where(audit.c.id.in_(oldest))).rowcount


def find_entries(conn: Connection, query: AuditQuery) -> Page[AuditEntry]:
    """Return matching audit entries, newest first."""
    table = audit.c
    conditions: list[ColumnElement[bool]] = []
    if query.namespace is not None:
        conditions.append(table.namespace == query.namespace)
    if query.actor is not None:
        actor = sanitize_text(query.actor)
        conditions.append(or_(table.actor_id == actor, table.actor_name == actor))
    if query.action is not None:
        action = sanitize_text(query.action)
        # A prefix match as the range ["job.", "job/"), which avoids LIKE wildcards.
        below = (table.action >= f"{action}.") & (table.action < f"{action}/")
        conditions.append(or_(table.action == action, below))
    if query.subject is not None:
        subject = sanitize_text(query.subject)
        conditions.append(or_(table.subject_id == subject, table.subject_name == subject))
    # Ids begin with a timestamp, so time filters use the primary key.
    ids = select(table.id).order_by(table.id.desc())
    before = [query.before, None if query.until is None else min_id_at_time(query.until)]
    if any(before):
        ids = ids.where(table.id < min(filter(None, before)))
    first = min_id_at_time(query.since or 0)
    end = find_scan_end(conn, ids.where(table.id >= first)) if conditions else None
    conditions.append(table.id >= (end or first))
    rows = conn.execute(ids.with_only_columns(audit).where(*conditions).limit(query.limit + 1))
    found = [audit_from_row(row._asdict()) for row in rows]
    return build_page(found, query.limit, end, lambda entry: entry.id)


def find_actions(conn: Connection, query: ActionQuery) -> list[AuditEntry]:
    """Return the entries of some actions on some subjects, newest first."""
    table = audit.c
    if query.subject_type in {"job", "monitor", "incident"}:
        key, indexed, index = table.subject_id, KNOWN_BY_ID, "audit_subject_id"
    elif query.subject_type == "silence" and query.subjects is None:
        key, indexed, index = table.subject_name, OF_SILENCE, "audit_silences"
    else:
        key, indexed, index = table.subject_name, KNOWN_BY_NAME, "audit_subject_name"
    page = (
        select(audit)
        .where(
            table.namespace == query.namespace,
            table.subject_type == query.subject_type,
            table.action.in_(query.actions),
            table.id >= min_id_at_time(query.since),
            # Last, or SQLite searches the index for each type that this condition lists.
            text(indexed),
        )
        .order_by(table.id.desc())
        .limit(query.limit)
        .with_hint(audit, f"INDEXED BY {index}", "sqlite")
    )
    if query.until is not None:
        page = page.where(table.id < min_id_at_time(query.until + 1))
    pages = [page]
    if query.subjects is not None:
        pages = [page.where(key.in_(chunk)) for chunk in sorted_chunks(query.subjects)]
    found = (audit_from_row(row._asdict()) for one in pages for row in conn.execute(one))
    return nlargest(query.limit, found, key=lambda entry: entry.id)


def find_pause_entries(
    conn: Connection, namespace: str, *, until: Millis, limit: int
) -> list[AuditEntry]:
    """Return the latest job pause and resume entries, oldest first."""
    page = (
        select(audit)
        .where(text(PAUSING), audit.c.namespace == namespace, audit.c.id < min_id_at_time(until))
        .order_by(audit.c.id.desc())
        .limit(limit)
    )
    return [audit_from_row(row._asdict()) for row in conn.execute(page)][::-1]
