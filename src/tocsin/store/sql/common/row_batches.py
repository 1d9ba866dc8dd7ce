"""Inserts and updates that send a batch of rows in one statement.

With ``executemany``, both drivers release the GIL for each row, and PostgreSQL runs a statement for
each. Beside a busy event loop, a transaction would then hold its locks several times as long.
"""

from collections.abc import Mapping, Sequence
from functools import cache, singledispatch
from typing import Literal, NamedTuple, TypeAlias

from sqlalchemy import Connection, Dialect, Table

Rows: TypeAlias = Sequence[Mapping[str, object]]
"""Values by column name. All rows have the same names."""

OnConflict: TypeAlias = Literal["fail", "skip", "replace"]

UPDATED_PER_STATEMENT = 200
"""Both databases may compare each row of an update's batch with each other."""


class BatchWrite(NamedTuple):
    """A statement in which each dialect replaces ``{rows}`` with its form of ``VALUES``."""

    sql: str
    table: Table
    names: tuple[str, ...]
    is_update: bool = False
    """If so, the first name is the key, and ``sql`` ends with a condition."""


def insert_rows(
    conn: Connection, table: Table, rows: Rows, on_conflict: OnConflict = "fail"
) -> None:
    """Insert rows in order; ``on_conflict`` applies to those whose key exists."""
    if not rows:
        return
    if on_conflict == "replace":
        rows = _keep_last(table, rows)
    names = tuple(rows[0])
    values = [[row[name] for name in names] for row in rows]
    send_rows(conn.dialect, conn, _build_insert(table, names, on_conflict), values)


def update_rows(conn: Connection, table: Table, rows: Rows) -> None:
    """Set columns of rows that the transaction has locked. Each row begins with its key."""
    if not rows:
        return
    names = tuple(rows[0])
    values = [[row[name] for name in names] for row in _keep_last(table, rows)]
    for start in range(0, len(values), UPDATED_PER_STATEMENT):
        part = values[start : start + UPDATED_PER_STATEMENT]
        send_rows(conn.dialect, conn, _build_update(table, names), part)


@singledispatch
def send_rows(
    dialect: Dialect, _conn: Connection, _write: BatchWrite, _rows: Sequence[Sequence[object]]
) -> None:
    """Run a statement for one or more rows; each dialect registers its own way."""
    raise NotImplementedError(dialect.name)


def _keep_last(table: Table, rows: Rows) -> Rows:
    """Keep the last row of each key, because one statement cannot write a row twice."""
    key = table.primary_key.columns.keys()
    return list({tuple(row[name] for name in key): row for row in rows}.values())


@cache
def _build_insert(table: Table, names: tuple[str, ...], on_conflict: OnConflict) -> BatchWrite:
    key = table.primary_key.columns.keys()
    others = (column.name for column in table.columns if not column.primary_key)
    replaced = ", ".join(f'"{name}" = excluded."{name}"' for name in others)
    clause = {
        "fail": "",
        "skip": "ON CONFLICT DO NOTHING",
        "replace": f"ON CONFLICT ({_quote(key)}) DO UPDATE SET {replaced}",
    }[on_conflict]
    return BatchWrite(f"INSERT INTO {table.name} ({_quote(names)}) {{rows}} {clause}", table, names)


@cache
def _build_update(table: Table, names: tuple[str, ...]) -> BatchWrite:
    (key,) = table.primary_key.columns.keys()
    if names[0] != key:
        raise ValueError(f"the rows for {table.name} do not begin with {key}")
    changes = ", ".join(f'"{name}" = v.column{place}' for place, name in enumerate(names[1:], 2))
    sql = f"UPDATE {table.name} SET {changes} FROM ({{rows}}) AS v WHERE {key} = v.column1"  # noqa: S608  # from the schema
    return BatchWrite(sql, table, names, is_update=True)


def _quote(names: Sequence[str]) -> str:
    return ", ".join(f'"{name}"' for name in names)
