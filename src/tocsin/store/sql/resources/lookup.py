"""Reading one document, or a field of many. A namespace's calendars can have hundreds of MB."""

from sqlalchemy import Connection, literal_column, null, select

from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.sql.alerts.policies import load_documents
from tocsin.store.sql.common.json_fields import JsonField
from tocsin.store.sql.common.rows import sanitize_text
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
    value = null() if field is None else JsonField(documents.c.data, literal_column(f"'{field}'"))
    query = select(documents.c.namespace, documents.c.name, value).where(
        documents.c.kind == kind.value
    )
    if namespace is not None:
        query = query.where(documents.c.namespace == sanitize_text(namespace))
    rows = conn.execute(query.order_by(documents.c.namespace, documents.c.name))
    return {(space, name): text for space, name, text in rows}
