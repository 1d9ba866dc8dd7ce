"""The mark of a namespace whose staged batch is committed, but not yet fully inserted."""

from sqlalchemy import Connection, delete, exists

from tocsin.store.port.jobs import UnfinishedBatch
from tocsin.store.sql.common.metadata_keys import (
    get_metadata,
    has_prefix,
    list_metadata,
    set_metadata,
)
from tocsin.store.sql.common.tables import facts
from tocsin.store.sql.common.text_parts import find_first_section
from tocsin.store.sql.common.transaction import Transaction

_PREFIX = "staged_batch/"

HAS_UNFINISHED_BATCH = exists().where(has_prefix(_PREFIX))


def require_no_unfinished_batch(tx: Transaction, namespace: str, *, shared: bool = True) -> None:
    """Precede a write that takes a job's name, or changes a parent's name or a calendar.

    The rest of a batch was checked against these, and must not fail. The commit of a batch does
    not share the lock, so either its checks see such a write, or that write sees its mark.
    """
    tx.statements.lock_namespace(tx.conn, namespace, shared=shared)
    if find_unfinished_batch(tx.conn, namespace) is not None:
        raise UnfinishedBatch(namespace)


def find_unfinished_batch(conn: Connection, namespace: str, *, lock: bool = False) -> str | None:
    """Return the key of the text that holds the jobs which a namespace is yet to get."""
    return get_metadata(conn, _PREFIX + namespace, lock=lock)


def list_unfinished_batches(conn: Connection) -> dict[str, str]:
    """Implement ``JobStore.list_unfinished_batches``."""
    keys = list_metadata(conn, _PREFIX)
    return {namespace: f"{key}/{find_first_section(conn, key)}" for namespace, key in keys.items()}


def mark_unfinished(conn: Connection, namespace: str, key: str) -> None:
    """Commit the batch that is staged under a key."""
    set_metadata(conn, _PREFIX + namespace, key, if_value=None)


def mark_finished(conn: Connection, namespace: str) -> None:
    """Record that all jobs of a namespace's batch are inserted."""
    conn.execute(delete(facts).where(facts.c.name == _PREFIX + namespace))
