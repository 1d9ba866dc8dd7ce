"""The steps that saving and deleting all kinds of documents share."""

from sqlalchemy import Connection, delete

from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.sql.alerts.incidents import request_review
from tocsin.store.sql.alerts.signals import lock_incidents
from tocsin.store.sql.alerts.tables import incidents
from tocsin.store.sql.common.rows import sanitize_text
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import put_if_version
from tocsin.store.sql.resources.tables import documents


def put_row(conn: Connection, document: Document, text: str, if_version: int | None) -> bool:
    """Store a document whose data is ``text``; return whether it had the expected version."""
    row = {column.name: getattr(document, column.name) for column in documents.columns}
    row |= {"kind": document.kind.value, "data": text}
    return put_if_version(conn, documents, row, if_version)


def delete_row(conn: Connection, kind: DocumentKind, namespace: str, name: str) -> bool:
    """Delete a document; return whether it existed."""
    key = {"kind": kind.value, "namespace": sanitize_text(namespace), "name": sanitize_text(name)}
    return conn.execute(delete(documents).filter_by(**key)).rowcount == 1


def request_incident_review(tx: Transaction, namespace: str) -> None:
    """Schedule a re-evaluation of a namespace's open incidents after a configuration change."""
    lock_incidents(tx.conn)
    request_review(tx, incidents.c.closed_at.is_(None), incidents.c.namespace == namespace)
