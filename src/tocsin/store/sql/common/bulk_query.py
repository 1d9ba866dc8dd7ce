"""Queries that return hundreds of rows while the node is busy.

SQLite's driver releases the GIL for each row, and a busy event loop takes up to a millisecond to
give it back. In a write transaction, all claims and results wait meanwhile.
"""

from collections import namedtuple
from collections.abc import Mapping, Sequence
from functools import singledispatch
from typing import Any, TypeAlias

from sqlalchemy import Connection, Dialect, Select

AnySelect: TypeAlias = Select[*tuple[Any, ...]]


class BulkQuery:
    """A query of text and integer columns, built once, whose rows are fetched in one step.

    SQLite returns a boolean as 0 or 1.
    """

    def __init__(self, query: AnySelect) -> None:
        self._query = query
        self._row: Any = namedtuple("Row", query.subquery().c.keys(), rename=True)  # type: ignore[misc]

    def all(self, conn: Connection, parameters: Mapping[str, object]) -> Sequence[Any]:
        """Return the rows as named tuples, sorted by their first columns, which must be a key."""
        return sorted(map(self._row._make, fetch_rows(conn.dialect, conn, self._query, parameters)))


@singledispatch
def fetch_rows(
    _: Dialect, conn: Connection, query: AnySelect, parameters: Mapping[str, object]
) -> Sequence[Sequence[Any]]:
    """Return a query's rows in any order; ``sqlite.batches`` registers a faster way."""
    return conn.execute(query, parameters).all()
