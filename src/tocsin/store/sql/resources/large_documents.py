"""An owner's record that is stored as a text in parts. Its own row then holds a reference."""

from sqlalchemy import ColumnElement, Connection, func, select

from tocsin.store.port.documents import DocumentKind, EncodedJson
from tocsin.store.sql.common import text_parts
from tocsin.store.sql.common.rows import dump_json, load_json, sanitize_text
from tocsin.store.sql.resources.tables import documents

_START = '{"text_key":'
_REFERENCES = select(documents.c.data).where(
    documents.c.kind == DocumentKind.OWNER.value,
    func.substr(documents.c.data, 1, len(_START)) == _START,
)


def encode_reference(key: str, record: EncodedJson) -> str:
    """Return what stands in a row for the record that is stored under a key."""
    return dump_json({"text_key": key, "length": sum(map(len, record.parts))})


def load_record(conn: Connection, data: str) -> EncodedJson:
    """Return the record that a row holds or refers to."""
    if data.startswith(_START):
        return EncodedJson(*text_parts.read_parts(conn, load_json(data)["text_key"]))
    return EncodedJson(data)


def list_text_keys(conn: Connection, namespace: str, name: str | None = None) -> list[str]:
    """Return the keys that the records of a namespace refer to, or one of them."""
    query = _REFERENCES.filter_by(namespace=sanitize_text(namespace))
    if name is not None:
        query = query.filter_by(name=sanitize_text(name))
    return [load_json(data)["text_key"] for data in conn.scalars(query)]


def measure_documents(conn: Connection, namespace: str | None, *kinds: DocumentKind) -> int:
    """Implement ``DocumentStore.measure_documents``."""
    selected: list[ColumnElement[bool]] = [documents.c.kind.in_([kind.value for kind in kinds])]
    if namespace is not None:
        selected.append(documents.c.namespace == sanitize_text(namespace))
    in_rows = conn.scalar(select(func.sum(func.length(documents.c.data))).where(*selected))
    references = conn.scalars(_REFERENCES.where(*selected))
    return int(in_rows or 0) + sum(int(load_json(data)["length"]) for data in references)
