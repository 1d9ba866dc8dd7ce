"""Sources as rows of ``documents``."""

from typing import Any

from sqlalchemy import Connection, bindparam, select

from tocsin.domain.monitors.model import Monitor
from tocsin.domain.resources.kinds import DocumentKind
from tocsin.domain.sources.model import Source
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.rows import sanitize_text
from tocsin.store.sql.resources.tables import documents

_SOURCE = StructCodec(Source)
_ALL = select(documents.c.data).where(documents.c.kind == DocumentKind.SOURCE.value)
_ONE = _ALL.where(
    documents.c.namespace == bindparam("namespace"), documents.c.name == bindparam("name")
)
_LOCKED = _ONE.with_for_update()


def source_key(source: Source) -> dict[str, str]:
    """Return the primary key of a source's row."""
    return {"kind": DocumentKind.SOURCE.value, "namespace": source.namespace, "name": source.name}


def source_row(source: Source) -> dict[str, Any]:
    """Encode a source."""
    # A new `updated_at` at each contact would make all nodes reload their channels and rules.
    times = {"created_at": source.created_at, "updated_at": source.created_at}
    return (
        source_key(source) | times | {"version": 1, "enabled": True, "data": _SOURCE.dump(source)}
    )


def list_sources(conn: Connection, namespace: str | None) -> list[Source]:
    """Load the readable sources, ordered by namespace and name."""
    query = _ALL.order_by(documents.c.namespace, documents.c.name)
    if namespace is not None:
        query = query.where(documents.c.namespace == sanitize_text(namespace))
    return _SOURCE.load_readable(conn.scalars(query))


def find_source(
    conn: Connection, namespace: str, name: str, *, lock: bool = False
) -> Source | None:
    """Load a source; ``None`` if it is missing or unreadable."""
    key = {"namespace": sanitize_text(namespace), "name": sanitize_text(name)}
    data = conn.scalar(_LOCKED if lock else _ONE, key)
    return None if data is None else _SOURCE.try_load(data)


class SourceLookup:
    """Finds the sources of monitors, and reads each once."""

    def __init__(self, conn: Connection) -> None:
        self._conn = conn
        self._found: dict[tuple[str, str], Source | None] = {}

    def find(self, monitor: Monitor) -> Source | None:
        """Return a monitor's source, if it has one."""
        if monitor.entry is None:
            return None
        key = monitor.namespace, monitor.entry.source
        if key not in self._found:
            self._found[key] = find_source(self._conn, *key)
        return self._found[key]
