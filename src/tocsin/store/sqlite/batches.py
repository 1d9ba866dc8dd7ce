"""Multi-row statements for SQLite.

The driver releases and reacquires the GIL at each step, so ``executemany`` contends with the event
loop once per row. Beside a busy thread, inserting and updating 1,000 rows took 58 µs per row with
``executemany`` and 14 µs with 200-row statements, which also use a fifth less CPU. A single JSON
parameter costs a third more, as does ``UPDATE … FROM (VALUES …)`` beyond a few hundred rows.
"""

import re
import sqlite3
from collections.abc import Mapping, Sequence
from functools import cache
from itertools import chain
from typing import Any, Final

import orjson
from sqlalchemy import Connection, func, select
from sqlalchemy.dialects.sqlite.base import SQLiteDialect
from sqlalchemy.exc import DataError
from sqlalchemy.ext.compiler import compiles
from sqlalchemy.sql.compiler import SQLCompiler

from tocsin.store.sql.common.bulk_query import AnySelect, fetch_rows
from tocsin.store.sql.common.id_lists import InIdList
from tocsin.store.sql.common.json_fields import JsonField
from tocsin.store.sql.common.row_batches import BatchWrite, send_rows
from tocsin.store.sql.jobs.names import HasName
from tocsin.store.sql.jobs.tables import NOT_DELETED

SIZES: Final = (200, 100, 60, 40, 20)
"""Rows per statement; any remainder takes one more. Each prepared size costs memory."""

LARGE: Final = (1_000, *SIZES)
"""Sizes for bulk inserts; 1,000 jobs use 11,000 of SQLite's 32,766 parameters."""

MAX_DOCUMENT: Final = 16_384
"""With a longer JSON document among them, rows are fetched one by one, to save the copies."""

_DOCUMENTS: Final = frozenset({"spec", "attempts", "input", "context"})
_ROW = re.compile(r"VALUES (\([^()]+\))")


class BatchStatement:
    """A statement whose ``VALUES (?, …)`` clause expands to any number of rows."""

    def __init__(self, statement: str, sizes: Sequence[int] = SIZES) -> None:
        match = _ROW.search(statement)
        if match is None:
            raise ValueError(f"there is no VALUES (?, …) in {statement!r}")
        before, after = statement[: match.start(1)], statement[match.end(1) :]
        self._text_for = cache(lambda size: before + ", ".join([match[1]] * size) + after)
        self._sizes = sizes

    def run(self, driver: sqlite3.Connection, rows: Sequence[Sequence[Any]]) -> int:
        """Execute the statement, and return the number of changed rows."""
        changed = start = 0
        while left := len(rows) - start:
            size = next((size for size in self._sizes if size <= left), left)
            values = tuple(chain.from_iterable(rows[start : start + size]))
            changed += driver.execute(self._text_for(size), values).rowcount
            start += size
        return changed


def fetch_all(
    driver: sqlite3.Connection, query: str, parameters: Sequence[Any], columns: tuple[str, ...]
) -> list[Any]:
    """Return the rows of a query of text and integer ``columns``, in one step if possible."""
    try:
        ((found, count),) = driver.execute(_aggregate(query, columns), parameters)
        if len(rows := orjson.loads(found)) == count:
            return list(map(tuple, rows))
    except (sqlite3.OperationalError, orjson.JSONDecodeError) as error:
        # A damaged row may have a value that JSON cannot hold. Other failures have their own code.
        if getattr(error, "sqlite_errorcode", sqlite3.SQLITE_ERROR) != sqlite3.SQLITE_ERROR:
            raise
    return driver.execute(query, parameters).fetchall()


@cache
def _aggregate(query: str, columns: tuple[str, ...]) -> str:
    names = ", ".join(f'"{name}"' for name in columns)
    # Since version 3.45, SQLite would read some BLOBs as binary JSON.
    fits = " AND ".join(
        f"typeof({name}) <> 'blob' AND ifnull(length({name}), 0) <= {MAX_DOCUMENT}"
        for name in columns
        if name in _DOCUMENTS
    )
    return f"""
        WITH bulk({names}) AS ({query})
        SELECT json_group_array(json_array({names})) FILTER (WHERE {fits or "true"}), count(*)
        FROM bulk"""  # noqa: S608  # from constants


@compiles(JsonField, "sqlite")
def _compile_json_field(element: JsonField, compiler: SQLCompiler, **options: Any) -> str:
    column, key = (compiler.process(clause, **options) for clause in element.clauses)
    field = f"({column}, '$.' || {key})"
    # SQLite extracts booleans as numbers.
    return (
        f"CASE WHEN NOT json_valid({column}) THEN NULL "
        f"WHEN json_type{field} IN ('true', 'false') THEN json_type{field} "
        f"ELSE json_extract{field} END"
    )


@compiles(InIdList, "sqlite")
def _compile_in_id_list(element: InIdList, compiler: SQLCompiler, **options: Any) -> str:
    column, ids = (compiler.process(clause, **options) for clause in element.clauses)
    # SQLite has no arrays.
    return f"{column} IN (SELECT value FROM json_each('[' || {ids} || ']'))"  # noqa: S608


@compiles(HasName, "sqlite")
def _compile_has_name(element: HasName, compiler: SQLCompiler, **options: Any) -> str:
    namespace, names = (compiler.process(clause, **options) for clause in element.clauses)
    listed = f"SELECT value FROM json_each({names})"  # noqa: S608
    return f"jobs.namespace = {namespace} AND jobs.name IN ({listed}) AND {NOT_DELETED}"


@send_rows.register
def _send_values(
    _: SQLiteDialect, conn: Connection, write: BatchWrite, rows: Sequence[Sequence[object]]
) -> None:
    driver: Any = conn.connection.driver_connection
    _with_values(write).run(driver, rows)


@cache
def _with_values(write: BatchWrite) -> BatchStatement:
    return BatchStatement(write.sql.format(rows=f"VALUES ({', '.join('?' * len(write.names))})"))


@fetch_rows.register
def _fetch_as_json(
    _: SQLiteDialect, conn: Connection, query: AnySelect, parameters: Mapping[str, object]
) -> Any:
    """Fetch all rows as one JSON value, which releases the GIL once."""
    try:
        return orjson.loads(conn.execute(_as_json(query), parameters).scalar_one())
    except DataError:  # The value would exceed SQLite's limit of 1 GB.
        return conn.execute(query, parameters).all()


@cache
def _as_json(query: AnySelect) -> AnySelect:
    return select(func.json_group_array(func.json_array(*query.subquery("bulk").c)))
