"""Queries that return hundreds of rows while the node is busy.

SQLite's driver releases the GIL for each row, and a busy event loop takes up to a millisecond to
give it back. In a write transaction, all claims and results wait meanwhile.
"""

from collections import namedtuple
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

import orjson
from sqlalchemy import Connection, Select, func, select
from sqlalchemy.exc import DataError


class BulkQuery:
    """A query of text and integer columns, whose rows SQLite returns as one JSON value."""

    def __init__(self, query: Select[*tuple[Any, ...]]) -> None:
        columns = query.subquery("bulk").c
        self._query = query
        self._as_json = select(func.json_group_array(func.json_array(*columns)))
        self._row: Any = namedtuple("Row", columns.keys(), rename=True)  # type: ignore[misc]

    def all(self, conn: Connection, parameters: Mapping[str, object]) -> Sequence[Any]:
        """Return the rows as named tuples, sorted by the first column, which must be unique."""
        if conn.dialect.name == "sqlite":
            with suppress(DataError):  # The value would exceed SQLite's limit of 1 GB.
                rows = orjson.loads(conn.execute(self._as_json, parameters).scalar_one())
                return sorted(map(self._row._make, rows))
        return sorted(map(self._row._make, conn.execute(self._query, parameters).all()))
