"""Bounded scans, for lists with a filter that no index serves.

Such a list examines the next ``SCAN_LIMIT`` rows of an index. If they do not fill the page, it is
short or empty, and its cursor is the last row that was examined.
"""

from collections.abc import Callable, Sequence
from typing import Any

from sqlalchemy import Column, ColumnElement, Connection, Select, func, literal_column, select, text

from tocsin.store.port import Page
from tocsin.store.sql.common.rows import fold_case

SCAN_LIMIT = 5_000


def find_scan_end(
    conn: Connection, ordered_ids: Select[Any], rows: int | None = None
) -> str | None:
    """Return the last id that a scan examines, or ``None`` if it reaches the end of the list.

    ``rows`` makes the scan shorter than ``SCAN_LIMIT``.
    """
    length = min(rows or SCAN_LIMIT, SCAN_LIMIT)
    last: str | None = conn.scalar(ordered_ids.offset(length - 1).limit(1))
    return last


def has_at_most(conn: Connection, query: Select[Any], count: int) -> bool:
    """Return whether a query has at most ``count`` rows, without reading further ones."""
    rows: Select[Any] = query.with_only_columns(literal_column("1"), maintain_column_froms=True)
    return conn.scalar(rows.offset(count).limit(1)) is None


def build_page[T](
    found: Sequence[T], limit: int, scan_end: str | None, id_of: Callable[[T], str]
) -> Page[T]:
    """Build a page from the first matches of a scan: one more than ``limit`` if there are more."""
    last = id_of(found[limit - 1]) if len(found) > limit else scan_end
    return Page(items=found[:limit], next=None if last is None else (last,))


def contains_text(conn: Connection, column: ColumnElement[str], part: str) -> ColumnElement[bool]:
    """Build the condition that a case-folded search column contains a text."""
    # Avoid LIKE, which has wildcards and a pattern length limit.
    position = func.instr if conn.dialect.name == "sqlite" else func.strpos
    return position(column, fold_case(part)) > 0


def select_minimum(column: Column[Any], condition: str) -> Select[Any]:
    """Select the lowest value in a partial index."""
    # With a bound LIMIT parameter, PostgreSQL would replan each time.
    return select(column).where(text(condition)).order_by(column).limit(literal_column("1"))
