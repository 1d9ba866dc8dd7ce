"""Keeping conflicting writes out of a namespace whose batch is committed, but not yet inserted."""

from sqlalchemy import Connection

from tocsin.store.port.jobs import UnfinishedBatch
from tocsin.store.port.operations import Operation, OperationKind
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.operations.rows import find_operation


def require_no_unfinished_batch(tx: Transaction, namespace: str, *, shared: bool = True) -> None:
    """Precede a write that takes a job's name, or changes a parent's name or a calendar.

    The rest of a batch was checked against these, and must not fail. The commit of a batch does
    not share the lock, so either its checks see such a write, or that write sees its operation.
    """
    tx.statements.lock_namespace(tx.conn, namespace, shared=shared)
    if find_unfinished_batch(tx.conn, namespace) is not None:
        raise UnfinishedBatch(namespace)


def find_unfinished_batch(conn: Connection, namespace: str) -> Operation | None:
    """Return the operation of a namespace's batch. Its state is the key of the sections."""
    return find_operation(conn, OperationKind.JOB_BATCH, namespace)
