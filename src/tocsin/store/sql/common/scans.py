"""Bounded scans, for lists with a filter that no index serves.

Such a list examines the next ``SCAN_LIMIT`` rows of an index. If they do not fill the page, it is
short or empty, and its cursor is the last row that was examined.
"""

from collections.abc import Callable, Sequence
from typing import Any, TypeVar

from sqlalchemy import Connection, Select, literal_column

from tocsin.store.port import Page

T = TypeVar("T")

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


def build_page(
    found: Sequence[T], limit: int, scan_end: str | None, id_of: Callable[[T], str]
) -> Page[T]:
    """Build a page from the first matches of a scan: one more than ``limit`` if there are more."""
    last = id_of(found[limit - 1]) if len(found) > limit else scan_end
    return Page(items=found[:limit], next=None if last is None else (last,))
