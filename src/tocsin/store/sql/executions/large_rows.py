"""Executions with many attempts or long parameters, of which claims and lists read only some.

A run can have 100 attempts and 80 kB of parameters, and a claim or a page has a thousand runs. So
their queries leave out long values, and ``complete_rows`` reads them for the rows that are used.
"""

from collections.abc import Sequence
from typing import Any

from sqlalchemy import Connection, Result, literal_column, select

from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.rows import EXECUTION_WIDTH, Row
from tocsin.store.sql.executions.tables import EXECUTION_COLUMNS, executions

FEW = 4
"""The most attempts that are read with their row."""

MAX_CONTEXT = 4_096
"""The characters of the longest context that is read with its row."""

CONTEXT_SIZE = 25
"""What a longer one counts as, in attempts. Measuring it would take as long as reading it."""

_IF_SMALL = {
    "attempts": f"CASE WHEN {{0}}.attempt_count <= {FEW} THEN {{0}}.attempts END",
    "context": (
        f"CASE WHEN substr({{0}}.context, {MAX_CONTEXT + 1}, 1) <> '' THEN '' "
        "ELSE {0}.context END"
    ),
}

LIGHT_COLUMNS = [
    literal_column(_IF_SMALL[column.name].format("executions")).label(column.name)
    if column.name in _IF_SMALL
    else column
    for column in executions.columns
]
LIGHT_COLUMNS_SQL = ", ".join(
    _IF_SMALL[name].format("e") if name in _IF_SMALL else f'e."{name}"'
    for name in EXECUTION_COLUMNS
)
"""The same as text, for the alias ``e``."""

_COUNT = EXECUTION_COLUMNS.index("attempt_count")
_CONTEXT = EXECUTION_COLUMNS.index("context")
_WHOLE = select(executions).where(in_ids(executions.c.id))


def unread_size(row: Row) -> int:
    """Return how much a row of ``LIGHT_COLUMNS`` lacks, in attempts."""
    count = row[_COUNT]
    # SQLite sorts the other types of a damaged row after all numbers.
    attempts = (count if count > FEW else 0) if isinstance(count, int) else FEW + 1
    return attempts + CONTEXT_SIZE if row[_CONTEXT] == "" else attempts


def complete_rows(conn: Connection, rows: Sequence[Row]) -> list[Row]:
    """Replace the rows that lack a value with whole ones, and omit those deleted since."""
    unread = {row[0] for row in rows if unread_size(row)}
    if not unread:
        return list(rows)
    whole = {
        row[0]: row for ids in sorted_chunks(unread) for row in conn.execute(_WHOLE, {"ids": ids})
    }
    return [
        (*whole[row[0]], *row[EXECUTION_WIDTH:]) if row[0] in whole else row
        for row in rows
        if row[0] in whole or row[0] not in unread
    ]


def take_rows(conn: Connection, result: Result[Any], max_size: int) -> tuple[list[Row], int, bool]:
    """Return the first rows of ``LIGHT_COLUMNS`` whole, with their size and whether more follow.

    A row counts as 1 plus its ``unread_size``. None is added once ``max_size`` is reached.
    """
    rows: list[Row] = []
    size, more = 0, False
    with result:  # SQLite computes only the rows that are fetched.
        for row in result:
            if more := size >= max_size:
                break
            rows.append(row)
            size += 1 + unread_size(row)
    return complete_rows(conn, rows), size, more
