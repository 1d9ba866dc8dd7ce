"""The audit entries of a change that reaches very many jobs.

Its transaction stores them as compressed pages, in a third of the time that inserting them takes.
Each step then inserts one page.
"""

import zlib
from base64 import b64decode, b64encode
from collections.abc import Sequence

from tocsin.domain.access.audit import AuditEntry
from tocsin.store.port.operations import Operation, OperationKind
from tocsin.store.sql.access.rows import audit_row
from tocsin.store.sql.common.rows import dump_json, load_json
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.operations.rows import finish_operation, lock_operation, save_operation

MAX_AT_ONCE = 10_000
PAGE = 1_000


def set_excess_aside(tx: Transaction, entries: Sequence[AuditEntry]) -> Sequence[AuditEntry]:
    """Return those of a request's entries to insert now, and leave the others to later steps."""
    if len(entries) <= MAX_AT_ONCE:
        return entries
    for start in range(PAGE, len(entries), PAGE):
        first, rows = entries[start], list(map(audit_row, entries[start : start + PAGE]))
        state = b64encode(zlib.compress(dump_json(rows).encode(), 1)).decode()
        save_operation(tx.conn, Operation(OperationKind.AUDIT, first.id, first.namespace, state))
    return entries[:PAGE]


def insert_audit_page(tx: Transaction, operation: Operation) -> None:
    """Insert the entries of one operation."""
    if locked := lock_operation(tx.conn, operation):
        rows = load_json(zlib.decompress(b64decode(locked.state)).decode())
        tx.statements.insert_audit(tx.conn, rows)
        finish_operation(tx.conn, locked)
