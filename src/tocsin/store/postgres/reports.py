"""PostgreSQL statements for report ingestion, with one array per column."""

from collections.abc import Sequence
from itertools import starmap
from typing import Any

from sqlalchemy import Connection

from tocsin.store.postgres.arrays import JSON_LINES, array_literal, column_arrays
from tocsin.store.sql.common.report_statements import MonitorStateRow

# Lock in a fixed order to avoid deadlocks.
_LOCK = """
    SELECT id::text, namespace, name, ping_id::text, slug, scheduler_id, origin, version,
        created_at, updated_at, spec, reports, data,
        (SELECT true FROM job_parents WHERE parent_id = monitor_id LIMIT 1) IS NOT NULL
    FROM monitors JOIN watches ON monitor_id = id
    WHERE monitor_id = ANY (%s::uuid[]) ORDER BY monitor_id FOR UPDATE OF watches"""
_INSERT = f"""
    INSERT INTO reports (monitor_id, id, at, said, size, data)
    SELECT * FROM unnest(
        %s::uuid[], %s::uuid[], %s::bigint[], %s::text[], %s::int[], {JSON_LINES})"""  # noqa: S608
_UPDATE = f"""
    UPDATE watches w SET health = v.health, due_at = v.due_at, look_at = v.look_at,
        reports = v.reports, data = v.data
    FROM unnest(%s::uuid[], %s::text[], %s::bigint[], %s::bigint[], %s::bigint[], {JSON_LINES})
        AS v (monitor_id, health, due_at, look_at, reports, data)
    WHERE w.monitor_id = v.monitor_id"""  # noqa: S608


class PostgresReportStatements:
    """The PostgreSQL statements that store monitor reports in bulk."""

    def lock_monitors(self, conn: Connection, ids: Sequence[str]) -> Sequence[MonitorStateRow]:
        """Load monitors by id and lock their states."""
        rows = _driver_connection(conn).execute(_LOCK, (array_literal(ids),)).fetchall()
        return list(starmap(MonitorStateRow, rows))

    def insert_reports(self, conn: Connection, rows: Sequence[Sequence[Any]]) -> None:
        """Insert rows into the ``reports`` table."""
        _driver_connection(conn).execute(_INSERT, tuple(column_arrays(rows, json_at=-1)))

    def update_monitor_states(self, conn: Connection, rows: Sequence[Sequence[Any]]) -> None:
        """Replace the states of monitors."""
        _driver_connection(conn).execute(_UPDATE, tuple(column_arrays(rows, json_at=-1)))


def _driver_connection(conn: Connection) -> Any:
    return conn.connection.driver_connection
