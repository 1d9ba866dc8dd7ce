"""Counts the statements that any store of this process sends through SQLAlchemy."""

from collections import Counter
from contextlib import contextmanager
from unittest.mock import patch

from sqlalchemy import Engine, event


@contextmanager
def count_statements(*, per_row=False):
    """Yield the counts by SQL. With ``per_row``, an ``executemany`` counts once for each row."""
    counts = Counter()

    def count(_conn, _cursor, statement, parameters, _context, executemany):
        counts[statement] += len(parameters) if executemany and per_row else 1

    # SQLAlchemy never clears this flag, which would slow down the statements of all later tests.
    with patch.object(Engine, "_has_events", new=True):
        event.listen(Engine, "before_cursor_execute", count)
        try:
            yield counts
        finally:
            event.remove(Engine, "before_cursor_execute", count)
