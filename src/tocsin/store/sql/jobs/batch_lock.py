"""The mark of a namespace whose staged batch is committed, but not yet fully inserted."""

from sqlalchemy import Connection, delete

from tocsin.store.sql.common.metadata_keys import get_metadata, list_metadata, set_metadata
from tocsin.store.sql.common.tables import facts

_PREFIX = "staged_batch/"


class UnfinishedBatch(Exception):
    """A write has to be repeated after the rest of a namespace's batch is inserted."""

    def __init__(self, namespace: str) -> None:
        super().__init__(namespace)
        self.namespace = namespace


def require_no_unfinished_batch(conn: Connection, namespace: str) -> None:
    """Precede a write that takes a job's name, or changes a parent's name or a calendar.

    The rest of a batch was checked against these, and must not fail.
    """
    # PostgreSQL has several writers, and stages nothing.
    if conn.dialect.name == "sqlite" and find_unfinished_batch(conn, namespace) is not None:
        raise UnfinishedBatch(namespace)


def find_unfinished_batch(conn: Connection, namespace: str) -> str | None:
    """Return the key of the text that holds the jobs which a namespace is yet to get."""
    return get_metadata(conn, _PREFIX + namespace)


def list_unfinished_namespaces(conn: Connection) -> list[str]:
    """Return the namespaces that have an unfinished batch."""
    return list(list_metadata(conn, _PREFIX))


def mark_unfinished(conn: Connection, namespace: str, key: str) -> None:
    """Commit the batch that is staged under a key."""
    set_metadata(conn, _PREFIX + namespace, key, if_value=None)


def mark_finished(conn: Connection, namespace: str) -> None:
    """Record that all jobs of a namespace's batch are inserted."""
    conn.execute(delete(facts).where(facts.c.name == _PREFIX + namespace))
