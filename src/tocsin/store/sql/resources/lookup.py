"""Reading one document, or a field of many. A namespace's calendars can have hundreds of MB."""

from collections.abc import Sequence
from functools import cache

from sqlalchemy import Connection, Executable, bindparam, literal, literal_column, null, select

from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.sql.common.bulk_query import BulkQuery
from tocsin.store.sql.common.json_fields import JsonField
from tocsin.store.sql.common.rows import load_json, sanitize_text
from tocsin.store.sql.resources.owner_records import load_record
from tocsin.store.sql.resources.tables import documents


def get_document(
    conn: Connection, namespace: str, kind: DocumentKind, name: str
) -> Document | None:
    """Implement ``DocumentStore.get_document``."""
    return next(iter(load_documents(conn, namespace, kind, name=name)), None)


def index_documents(
    conn: Connection, namespace: str | None, kind: DocumentKind, field: str | None = None
) -> dict[tuple[str, str], str | None]:
    """Implement ``DocumentStore.index_documents``."""
    query = _select_index(field, is_namespaced=namespace is not None)
    rows = query.all(conn, {"of": kind.value, "space": sanitize_text(namespace or "")})
    return {(space, name): text for space, name, text in rows}


@cache
def _select_index(field: str | None, *, is_namespaced: bool) -> BulkQuery:
    # Appending nothing keeps SQLite from returning an object as nested JSON.
    value = (
        null()
        if field is None
        else JsonField(documents.c.data, literal_column(f"'{field}'")).concat("")
    )
    query = select(documents.c.namespace, documents.c.name, value.label("value")).where(
        documents.c.kind == bindparam("of")
    )
    if is_namespaced:
        query = query.where(documents.c.namespace == bindparam("space"))
    return BulkQuery(query)


@cache
def _select_documents(kinds: tuple[DocumentKind, ...], columns: tuple[str, ...]) -> Executable:
    """Return the query with a parameter for each column. Building it costs more than running it."""
    return (
        select(documents)
        .where(documents.c.kind.in_([literal(kind.value) for kind in kinds]))
        .where(*(documents.c[column] == bindparam(column) for column in columns))
        .order_by(documents.c.kind, documents.c.namespace, documents.c.name)
    )


def load_documents(
    conn: Connection, namespace: str | None, *kinds: DocumentKind, name: str | None = None
) -> Sequence[Document]:
    """Load documents of the given kinds, ordered by kind, namespace and name."""
    given = {"namespace": namespace, "name": name}
    filters = {column: sanitize_text(text) for column, text in given.items() if text is not None}
    query = _select_documents(kinds, tuple(filters))
    return [
        Document(
            kind=DocumentKind(row.kind),
            namespace=row.namespace,
            name=row.name,
            version=row.version,
            created_at=row.created_at,
            updated_at=row.updated_at,
            enabled=bool(row.enabled),
            data=load_record(conn, row) if row.kind == DocumentKind.OWNER else load_json(row.data),
            sealed=row.sealed,
        )
        for row in conn.execute(query, filters)
    ]
