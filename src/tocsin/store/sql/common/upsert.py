"""Upserts and conditional inserts for both SQL dialects."""

from collections.abc import Callable, Mapping
from functools import cache
from typing import Any

from sqlalchemy import Connection, Table, update
from sqlalchemy.dialects import postgresql, sqlite

from tocsin.store.sql.common.row_batches import Rows, insert_rows

# SQLAlchemy offers ON CONFLICT only on dialect-specific inserts.
_INSERT: Mapping[str, Callable[[Table], Any]] = {
    "sqlite": sqlite.insert,
    "postgresql": postgresql.insert,
}


def upsert_rows(conn: Connection, table: Table, rows: Rows) -> None:
    """Insert rows, or replace those with the same key."""
    insert_rows(conn, table, rows, "replace")


def insert_new_rows(conn: Connection, table: Table, rows: Rows) -> None:
    """Insert rows, skipping those whose key exists."""
    insert_rows(conn, table, rows, "skip")


def insert_if_new(conn: Connection, table: Table, row: Mapping[str, object]) -> bool:
    """Insert a row unless its key exists; return whether it was inserted."""
    statement = _insert_new_statement(table, conn.dialect.name)
    return conn.execute(statement, row).first() is not None


def put_if_version(
    conn: Connection, table: Table, row: Mapping[str, object], version: int | None
) -> bool:
    """Write a row only if the stored version matches (``None`` for a new row); return success."""
    if version is None:
        return insert_if_new(conn, table, row)
    key = {column.name: row[column.name] for column in table.primary_key}
    return conn.execute(update(table).filter_by(**key, version=version).values(row)).rowcount == 1


@cache
def _insert_new_statement(table: Table, dialect: str) -> Any:
    return _INSERT[dialect](table).on_conflict_do_nothing().returning(*table.primary_key)
