"""Multi-row SQLite statements for report ingestion; see ``batches``."""

from collections.abc import Sequence
from itertools import starmap
from typing import Any

import orjson
from sqlalchemy import Connection

from tocsin.store.sql.common.report_statements import MonitorStateRow
from tocsin.store.sqlite.batches import BatchStatement

# Aggregate into one row, because the driver releases the GIL for each row.
_READ = f"""
    SELECT json_group_array(json_array({", ".join(MonitorStateRow.__struct_fields__[:-1])},
        EXISTS (SELECT 1 FROM job_parents WHERE parent_id = monitor_id)))
    FROM monitors CROSS JOIN watches ON monitor_id = id
    WHERE id IN (SELECT value FROM json_each(?))"""  # noqa: S608
_SIZES = range(256, 0, -16)
# OR FAIL: an error ends the transaction anyway, so SQLite need not copy pages to undo a statement.
_INSERT = BatchStatement(
    "INSERT OR FAIL INTO reports (monitor_id, id, at, said, size, data) VALUES (?, ?, ?, ?, ?, ?)",
    _SIZES,
)
_UPDATE = BatchStatement(
    """UPDATE OR FAIL watches SET health = v.column2, due_at = v.column3, look_at = v.column4,
        reports = v.column5, data = v.column6
    FROM (VALUES (?, ?, ?, ?, ?, ?)) AS v WHERE monitor_id = v.column1""",
    _SIZES,
)


class SqliteReportStatements:
    """The SQLite statements that store monitor reports in bulk."""

    def lock_monitors(self, conn: Connection, ids: Sequence[str]) -> Sequence[MonitorStateRow]:
        """Load monitors by id; the single writer needs no row locks."""
        found = conn.exec_driver_sql(_READ, (orjson.dumps(ids).decode(),)).scalar_one()
        return list(starmap(MonitorStateRow, orjson.loads(found)))

    def insert_reports(self, conn: Connection, rows: Sequence[Sequence[Any]]) -> None:
        """Insert rows into the ``reports`` table."""
        driver: Any = conn.connection.driver_connection
        _INSERT.run(driver, rows)

    def update_monitor_states(self, conn: Connection, rows: Sequence[Sequence[Any]]) -> None:
        """Replace the states of monitors."""
        driver: Any = conn.connection.driver_connection
        _UPDATE.run(driver, rows)
