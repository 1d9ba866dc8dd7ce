"""Copies all tables to another database, and verifies them before the target commits.

Rows are copied unchanged. Both dialects read sharded counters alike, and executions claimed by
stopped nodes are recovered as after any restart.
"""

import hashlib
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass

from sqlalchemy import Boolean, Connection, Table, inspect, text

from tocsin.domain.errors import Conflict, InvalidInput, NoTables, SchemaMismatch, StoreError
from tocsin.domain.instant import format_instant
from tocsin.store import migrations
from tocsin.store.sql.all_tables import metadata
from tocsin.store.sql.nodes.formats import load_format, store_format
from tocsin.store.sql.nodes.heartbeats import list_nodes
from tocsin.store.transfer.endpoints import Batch, TransferEndpoint


@dataclass(slots=True)
class _RowChecksum:
    """An order-independent row checksum, since the databases sort text differently."""

    count: int = 0
    total: int = 0

    def add(self, batch: Batch) -> None:
        self.count += len(batch)
        for row in batch:
            self.total += int.from_bytes(hashlib.sha256(repr(row).encode()).digest())


def copy_all_tables(
    source: TransferEndpoint, target: TransferEndpoint, *, copied: Callable[[str, int], None]
) -> None:
    """Copy all tables to an empty target, or raise ``TocsinError`` and change nothing.

    ``copied`` is called with each table's name and row count.
    """
    with source.read_transaction() as old:
        try:
            migrations.require_current_schema(old, source.name)
        except NoTables:
            raise NoTables(
                f"{source.name} has no tables of Tocsin; name the source first"
            ) from None
        if migrations.current_revision(old) != migrations.HEAD:
            raise SchemaMismatch(
                f"a newer Tocsin has added to {source.name}; copy it with that one"
            )
        _require_nodes_stopped(source, old)
        with target.write_transaction() as new:
            _require_empty_target(target, new)
            migrations.refuse_if_new(new, target.run_checks(new))
            migrations.upgrade(new, target.name)
            store_format(new, 0)  # Or the rows of old nodes that were killed would be refused.
            for table in metadata.sorted_tables:
                try:
                    count = _copy_table(table, source, old, target, new)
                except InvalidInput as error:
                    raise StoreError(f"table {table.name} {error.problems[0].message}") from error
                copied(table.name, count)
            store_format(new, load_format(old))
            # A supervisor may have started a node again.
            with source.read_transaction() as later:
                _require_nodes_stopped(source, later)


def _copy_table(
    table: Table,
    source: TransferEndpoint,
    old: Connection,
    target: TransferEndpoint,
    new: Connection,
) -> int:
    columns = ", ".join(
        f'CAST("{column.name}" AS INTEGER)'
        if isinstance(column.type, Boolean)
        else f'"{column.name}"'
        for column in table.columns
    )
    query = f"SELECT {columns} FROM {table.name}"  # noqa: S608
    sent, found = _RowChecksum(), _RowChecksum()
    with closing(source.read_batches(old, query)) as batches:
        for batch in batches:
            target.insert_rows(new, table, batch)
            sent.add(batch)
    with closing(target.read_batches(new, query)) as batches:
        for batch in batches:
            found.add(batch)
    if found != sent:
        raise StoreError(
            f"the {found.count:,} rows of {table.name} in {target.name} differ from the "
            f"{sent.count:,} that were sent; look for another program that writes there, and for "
            "values that were changed by hand"
        )
    return sent.count


def _require_nodes_stopped(source: TransferEndpoint, conn: Connection) -> None:
    now = source.now(conn)
    if running := [node for node in list_nodes(conn) if node.lease_until > now]:
        names = ", ".join(sorted({node.name for node in running}))
        until = format_instant(max(node.lease_until for node in running))
        raise Conflict(
            f"nodes still run on {source.name} ({names}), and the jobs would run twice; stop "
            f"them, or if they were killed wait until their leases end at {until}"
        )


def _require_empty_target(target: TransferEndpoint, conn: Connection) -> None:
    for name in sorted(metadata.tables.keys() & inspect(conn).get_table_names()):
        if conn.execute(text(f"SELECT 1 FROM {name} LIMIT 1")).first():  # noqa: S608
            raise Conflict(
                f"{target.name} is not empty (table {name}); name a new file, or a database on "
                "which no node has run"
            )
