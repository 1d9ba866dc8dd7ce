"""Writing, querying and purging the audit log."""

from collections.abc import Iterable, Sequence
from heapq import nlargest

from sqlalchemy import ColumnElement, Connection, delete, or_, select, text

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.instant import Millis
from tocsin.store.port import AuditQuery, Page
from tocsin.store.port.access import ActionQuery
from tocsin.store.sql.access.audit_steps import set_excess_aside
from tocsin.store.sql.access.namespace_guard import find_wrong_namespace
from tocsin.store.sql.access.rows import audit_from_row, audit_row
from tocsin.store.sql.access.tables import (
    KNOWN_BY_ID,
    KNOWN_BY_NAME,
    OF_SILENCE,
    PAUSING,
    PAUSING_BY_ID,
    PAUSING_POOL,
    audit,
    credential_holders,
)
from tocsin.store.sql.common.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.common.rows import sanitize_text
from tocsin.store.sql.common.scans import build_page, find_scan_end
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import insert_if_new


def write_audit(tx: Transaction, entries: Sequence[AuditEntry], namespaces: Iterable[str]) -> None:
    """Insert a request's audit entries in the transaction of its change.

    ``namespaces`` are those of the changed rows. Raises ``WrongNamespace`` if one of them is not
    the request's.
    """
    write_audits(tx, [(entries, namespaces)])


def write_audits(
    tx: Transaction, requests: Sequence[tuple[Sequence[AuditEntry], Iterable[str]]]
) -> None:
    """Like ``write_audit``, for several requests that share a transaction."""
    for entries, namespaces in requests:
        if error := find_wrong_namespace((entry.namespace for entry in entries), namespaces):
            raise error
    if rows := [
        audit_row(entry) for entries, _ in requests for entry in set_excess_aside(tx, entries)
    ]:
        tx.statements.insert_audit(tx.conn, rows)
    for shown in (
        entry.disclosure for entries, _ in requests for entry in entries if entry.disclosure
    ):
        for holder in shown.shown_to:
            insert_if_new(tx.conn, credential_holders, {"hash": shown.hash, "shown_to": holder})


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
    key, indexed, index = _choose_index(query)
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
    found = (audit_from_row(row._asdict()) for page in pages for row in conn.execute(page))
    return nlargest(query.limit, found, key=lambda entry: entry.id)


def _choose_index(query: ActionQuery) -> tuple[ColumnElement[str], str, str]:
    """Return the subject column, condition and name of the smallest index that covers a query."""
    kind, by_id, by_name = query.subject_type, audit.c.subject_id, audit.c.subject_name
    only_pauses = set(query.actions) <= {f"{kind}.pause", f"{kind}.resume"}
    if only_pauses and kind in {"job", "monitor"}:
        return by_id, PAUSING_BY_ID, "audit_pauses_by_id"
    if only_pauses and kind == "pool":
        return by_name, PAUSING_POOL, "audit_pool_pauses"
    if kind in {"job", "monitor", "incident"}:
        return by_id, KNOWN_BY_ID, "audit_subject_id"
    if kind == "silence" and query.subjects is None:
        return by_name, OF_SILENCE, "audit_silences"
    return by_name, KNOWN_BY_NAME, "audit_subject_name"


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
