"""Encoding of row batches as PostgreSQL array literals, one array per column.

A statement that takes arrays needs one round trip and one plan for any number of rows. This module
escapes a whole text column at once, which is many times faster than the driver's per-value
encoding.

See https://www.postgresql.org/docs/current/arrays.html#ARRAYS-INPUT.
"""

from collections.abc import Iterable, Sequence
from functools import cache
from typing import Any, Final

import orjson
from sqlalchemy import Connection, Dialect, Table
from sqlalchemy.dialects.postgresql.base import PGDialect
from sqlalchemy.ext.compiler import compiles
from sqlalchemy.sql.compiler import SQLCompiler

from tocsin.store.sql.common.id_lists import InIdList
from tocsin.store.sql.common.json_fields import JsonField
from tocsin.store.sql.common.row_batches import BatchWrite, send_rows
from tocsin.store.sql.jobs.names import HasName
from tocsin.store.sql.jobs.tables import NOT_DELETED

JSON_LINES: Final = "string_to_array(%s::text, chr(10), 'null')"
"""SQL for an array of JSON texts, avoiding a literal's slow-to-parse escaped quotes."""

_MAX_BIGINT: Final = (1 << 63) - 1


def unnest_sql(types: Sequence[str]) -> str:
    """Return SQL that turns one array parameter for each type into rows."""
    return "unnest(" + ", ".join(f"%s::{sql_type}[]" for sql_type in types) + ")"


def column_types(table: Table, names: Sequence[str] | None = None) -> list[str]:
    """Return the SQL types of some columns, or of all."""
    columns = [table.columns[name] for name in names or table.columns.keys()]
    # SQLAlchemy gives this class no types.
    dialect: Dialect = PGDialect()  # type: ignore[no-untyped-call]
    return [str(column.type.compile(dialect=dialect)).split()[0].lower() for column in columns]


def array_literal(values: Iterable[Any]) -> str:
    """Encode numbers, booleans, strings, bytes and ``None`` as an array literal.

    Raises ``ValueError`` for unstorable text and ``OverflowError`` for integers beyond 64 bits.
    """
    column = values if isinstance(values, tuple) else tuple(values)
    kinds = set(map(type, column))
    if len(kinds) == 1:
        (kind,) = kinds
        if issubclass(kind, str):
            return _encode_text_array(column)
        if kind is bool:
            return _encode_array_via_json(column)
        if kind is int:
            return _encode_integer_array(column)
    return "{" + ",".join(map(_encode_element, column)) + "}"


def column_arrays(rows: Sequence[Sequence[Any]], *, json_at: int | None = None) -> list[str]:
    """Encode one or more rows of equal length as one array literal per column.

    The column at index ``json_at`` holds JSON texts, and is encoded as one text per line instead.
    """
    found = list(zip(*rows, strict=True))
    lines = None if json_at is None else found[json_at]
    return [_join_lines(column) if column is lines else array_literal(column) for column in found]


def _join_lines(column: tuple[str | None, ...]) -> str:
    return "\n".join([text or "null" for text in column])


def join_with_nul(column: tuple[str, ...]) -> str:
    """Join strings with NUL; raise ``ValueError`` if any contains NUL or a lone surrogate."""
    joined = "\0".join(column)
    if joined.count("\0") != len(column) - 1:
        raise ValueError("PostgreSQL holds no text with a NUL character")
    if not joined.isascii():
        joined.encode()  # Rejects lone surrogates.
    return joined


def validate_integers(column: tuple[int, ...]) -> None:
    """Raise ``OverflowError`` if an integer does not fit in 64 bits."""
    if min(column) < -_MAX_BIGINT or max(column) > _MAX_BIGINT:
        raise OverflowError("an integer beyond 64 bits")


def _encode_text_array(column: tuple[str, ...]) -> str:
    joined = join_with_nul(column)
    if "\\" in joined:
        joined = joined.replace("\\", "\\\\")
    if '"' in joined:
        joined = joined.replace('"', '\\"')
    return '{"' + joined.replace("\0", '","') + '"}'


def _encode_integer_array(column: tuple[int, ...]) -> str:
    validate_integers(column)
    return _encode_array_via_json(column)


def _encode_array_via_json(column: tuple[int, ...]) -> str:
    return "{" + orjson.dumps(column).decode()[1:-1] + "}"


def _encode_element(value: Any) -> str:
    if value is None:
        return "NULL"
    if value is True:
        return "t"
    if value is False:
        return "f"
    if isinstance(value, bytes):
        return rf'"\\x{value.hex()}"'
    if isinstance(value, int):
        return _encode_integer_array((value,))[1:-1]
    return _encode_text_array((value,))[1:-1]


@send_rows.register
def _send_arrays(
    _: PGDialect, conn: Connection, write: BatchWrite, rows: Sequence[Sequence[object]]
) -> None:
    # A single row may have megabytes, which the server need not parse as an array.
    is_single = len(rows) == 1 and not write.is_update
    values = rows[0] if is_single else column_arrays(rows)
    keys = values[:1] if write.is_update else ()
    conn.exec_driver_sql(_fill_in_rows(write, is_single=is_single), (*values, *keys))


@cache
def _fill_in_rows(write: BatchWrite, *, is_single: bool) -> str:
    types = column_types(write.table, write.names)
    if is_single:
        return write.sql.format(
            rows=f"VALUES ({', '.join(f'%s::{sql_type}' for sql_type in types)})"
        )
    names = ", ".join(f"column{place + 1}" for place in range(len(types)))
    sql = write.sql.format(rows=f"SELECT * FROM {unnest_sql(types)} AS given ({names})")  # noqa: S608  # from the schema
    # Otherwise, with stale statistics, the join may read a whole index.
    return f"{sql} AND {write.names[0]} = ANY (%s::{types[0]}[])" if write.is_update else sql


@compiles(JsonField, "postgresql")
def _compile_json_field(element: JsonField, compiler: SQLCompiler, **options: Any) -> str:
    column, key = (compiler.process(clause, **options) for clause in element.clauses)
    # PostgreSQL rejects a document with an escaped NUL or lone surrogate, so escapes become text.
    document = rf"replace({column}, E'\\u', E'\\/u')"
    if (compiler.dialect.server_version_info or ()) >= (16,):
        is_valid = f"{document} IS JSON"
    else:  # This detects only truncation: without its strings, a row has unpaired braces.
        bare = rf"""regexp_replace({column}, $$"(?:[^"\\]|\\.)*"?$$, '', 'g')"""
        is_valid = f"length(replace({bare}, '{{', '')) = length(replace({bare}, '}}', ''))"
    return f"CASE WHEN {is_valid} THEN CAST({document} AS json) ->> {key} END"


@compiles(HasName, "postgresql")
def _compile_has_name(element: HasName, compiler: SQLCompiler, **options: Any) -> str:
    namespace, names = (compiler.process(clause, **options) for clause in element.clauses)
    # Only the index of names has this order. The subquery hides the namespace from the statistics.
    return f"""jobs.id = ANY (ARRAY(
        SELECT own.id FROM json_array_elements_text(CAST({names} AS json)) AS wanted, LATERAL (
            SELECT id, namespace, name FROM jobs
            WHERE (namespace, name) >= ((SELECT {namespace}), wanted) AND {NOT_DELETED}
            ORDER BY namespace, name LIMIT 1) AS own
        WHERE own.namespace || '' = {namespace} AND own.name = wanted))"""  # noqa: S608


@compiles(InIdList, "postgresql")
def _compile_in_id_list(element: InIdList, compiler: SQLCompiler, **options: Any) -> str:
    column, ids = (compiler.process(clause, **options) for clause in element.clauses)
    # The subquery parses the array once, not for each row.
    return f"{column} = ANY ((SELECT CAST('{{' || {ids} || '}}' AS uuid[]))::uuid[])"
