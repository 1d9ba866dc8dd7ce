"""The steps that saving and deleting all kinds of documents share."""

from sqlalchemy import Connection, delete

from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.sql.common.rows import sanitize_text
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
