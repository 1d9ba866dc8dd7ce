"""Long lists of attempts, which claims and lists read for only some of their rows.

A run can have 100 attempts, and a claim or a page has a thousand runs. So their queries return null
in place of a long list, and ``complete_rows`` completes the rows that are used.
"""

from collections.abc import Sequence

from sqlalchemy import Connection, literal_column, select

from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.rows import EXECUTION_COLUMNS, EXECUTION_WIDTH, Row
from tocsin.store.sql.executions.tables import executions

FEW = 4
"""The most attempts that are read with their row."""

_IF_FEW = f"CASE WHEN {{0}}.attempt_count <= {FEW} THEN {{0}}.attempts END"

LIGHT_COLUMNS = [
    literal_column(_IF_FEW.format("executions")).label("attempts")
    if column.name == "attempts"
    else column
    for column in executions.columns
]
LIGHT_COLUMNS_SQL = ", ".join(
    _IF_FEW.format("e") if name == "attempts" else f'e."{name}"' for name in EXECUTION_COLUMNS
)
"""The same as text, for the alias ``e``."""

_COUNT = EXECUTION_COLUMNS.index("attempt_count")
_WHOLE = select(executions).where(in_ids(executions.c.id))


def unread_size(row: Row) -> int:
    """Return how many attempts a row of ``LIGHT_COLUMNS`` lacks."""
    count = row[_COUNT]
    # SQLite sorts the other types of a damaged row after all numbers.
    return (count if count > FEW else 0) if isinstance(count, int) else FEW + 1


def complete_rows(conn: Connection, rows: Sequence[Row]) -> list[Row]:
    """Replace the rows that lack attempts with whole ones, and omit those deleted since."""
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
