"""Statements over many rows at once.

The driver lets go of the interpreter's lock at each step, and takes it back. Row by row
(``executemany``) that is once per row; and while the event loop is busy with calls, each time
means to wait for it, and to make it wait. A statement over 200 rows does so once. Beside a busy
thread, batches of 1,000 rows that are inserted and updated took 58 µs of wall time per row with
``executemany``, and 14 so; by themselves they cost a fifth less CPU time. Rows as one JSON
parameter are a third dearer, and beyond some hundred rows ``UPDATE … FROM (VALUES …)`` is, too.
"""

import re
import sqlite3
from collections.abc import Sequence
from functools import cache
from itertools import chain
from typing import Any, Final

SIZES: Final = (200, 100, 60, 40, 20)
"""Rows of one run. What is left below the smallest takes one more, so a group commit takes two or
three in all. Each size is a prepared statement, which costs memory."""

LARGE: Final = (1_000, *SIZES)
"""The same for rows that come by thousands: each run waits for the lock, at its beginning and at
its end, and 1,000 jobs have 11,000 parameters (SQLite takes 32,766)."""

_ROW = re.compile(r"VALUES (\([^()]+\))")


class Batch:
    """A statement that holds ``VALUES (?, …)`` once, for any number of rows."""

    def __init__(self, statement: str, sizes: Sequence[int] = SIZES) -> None:
        match = _ROW.search(statement)
        if match is None:
            raise ValueError(f"there is no VALUES (?, …) in {statement!r}")
        before, after = statement[: match.start(1)], statement[match.end(1) :]
        self._text_for = cache(lambda size: before + ", ".join([match[1]] * size) + after)
        self._sizes = sizes

    def run(self, driver: sqlite3.Connection, rows: Sequence[Sequence[Any]]) -> int:
        """Execute it; how many rows of the database were changed."""
        changed = start = 0
        while left := len(rows) - start:
            size = next((size for size in self._sizes if size <= left), left)
            values = tuple(chain.from_iterable(rows[start : start + size]))
            changed += driver.execute(self._text_for(size), values).rowcount
            start += size
        return changed
